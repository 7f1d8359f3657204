// Package tracker follows the changes that other writers make to an external database: other nodes, Nacos
// servers, and people with SQL.
//
// # Model
//
// [Open] opens the database with a [Tracker]. The work is divided between three packages:
//
//   - Package reconcile holds what the node serves, and decides about each change. It performs no I/O.
//   - Package persistence runs the SQL; see [persistence.Source] and [persistence.LocalCopy]. Its reads and
//     writes call the tracker through [persistence.Tracker].
//   - This package decides when and where to look, runs the background tasks, and talks to peers.
//
// The tracker finds changes in new history rows (history.go), by scanning modification times (scan.go), by
// reading the tables of accounts and namespaces (tables.go), and in the reports of peers (report.go). The caller
// polls; see [persistence.DB.Sync]. Each change goes to the watchers, and through a queue to the local copy
// (localcopy.go). A change that SQL made is also recorded in the history (record.go).
//
// If many configs vanish without history, the node continues to serve them from the local copy. This is a hold.
// Peers exchange holds (exchange.go), and an operator can end one (hold.go).
//
// # Invariants
//
//   - A tracker with a local copy is active from the start. Any other becomes active at the first sync.
//   - Without a local copy, nothing is held or recorded.
//   - Events never wait for the disk. If the queue is full, the content is read from the database again later.
//   - The position that is stored in the local copy is never ahead of its rows.
//   - Requests and responses between peers are JSON, so fields may only be added.
//
// # Locks
//
// A change is applied under the config's write lock, then the mutex of reconcile.Tracker, and then Tracker.mu or
// localCopy.mu, which are leaf locks. Tracker.tablesTurn and Tracker.recordTurn are taken before all of these, and
// are held over I/O with a timeout.
package tracker
