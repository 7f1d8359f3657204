// Package rpc serves the gRPC protocol of the Nacos 2.x and 3.x SDKs.
//
// # Model
//
// The protocol has one protobuf message, [Payload], which carries a type name and a JSON body. One
// HTTP/2 connection (a transport) is one client. The client opens a bidirectional stream and sends
// a setup request on it, which registers a [Conn]. It then sends requests as unary calls. The
// server pushes changes on the stream, and the client acknowledges them there.
//
// Each request type is described by a [Type], which names its handler and the permission it
// requires. [Naming], [Configs], [Fuzzy] and [Locks] provide the types, and adapt them to the
// services.
//
// The HTTP/2 server is the internal package h2grpc. Requests that are served from memory run on the
// goroutine that reads the connection. All others are detached from it first, so that a slow
// request never delays a health check. During a reconnect storm, the requests of new connections
// yield to all other work; see Call.awaitTurn.
//
// # Invariants
//
//   - A transport has at most one Conn. The Conn lives as long as the transport, even if its stream
//     ends. A push that then fails closes the transport.
//   - A failed request still has gRPC status OK. The error is in the payload: see [RefusalError]
//     and [ThrownError].
//   - [New] rejects a Type that does not declare its access rule. If the rule sets Each, the
//     handler checks permissions itself.
//   - Every push passes through the Conn's push.Link, which handles acknowledgments and timeouts.
//   - A Conn is marked closed before the [Server.OnClosed] callbacks run. Code that adds
//     per-connection state checks Conn.isClosed, so that the state cannot outlive the cleanup.
//
// # Locks
//
//   - transport.mu guards the transport's Conn. Registration acquires Server.mu, which guards the
//     connection map, while holding it.
//   - configClients.mu guards the map of listening connections.
//   - For config notifications, the order is the mutex of pace.Rounds, then configClient.mu, then
//     the locks of config.Cache.
//
// # Files
//
// Read server.go, request_type.go and request_dispatch.go first, then conn_stream.go and conn.go.
// The conn files manage connections and pushes, the request files decode and dispatch requests, and
// the wire files encode payloads. The config, naming, fuzzy and lock files hold the handlers.
package rpc
