// Package dbhost connects to the hosts of an external MySQL or PostgreSQL database. It knows no
// table; the caller supplies every statement that names one.
//
// A [Host] is the connection pool of one server. Its connections accept the same SQL on both
// products, abort stalled statements, and are replaced when the host name moves to another server.
// A [Group] selects the primary among its hosts, and limits the connections in use. [ClassOf],
// [Reason] and [Translate] interpret the errors of both drivers.
//
// Start with group.go and failover.go. hostSetup.mu is held during a host's first connection, and
// the other locks are leaf locks.
package dbhost
