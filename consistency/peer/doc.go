// Package peer is the authenticated transport between the nodes of a cluster.
//
// # Model
//
// All traffic between nodes uses one port, whose host:port is the node's peer address. Each
// connection runs TLS 1.3, followed by a hello exchange that authenticates both ends, negotiates
// the protocol version and names the connection's purpose:
//
//   - Calls are request-response RPCs, multiplexed over two connections per peer so that large
//     requests do not delay small ones. See [Call] and [Handle].
//   - A [Stream] provides raw connections, which Raft uses.
//   - Forwarded HTTP requests are calls on a third connection. Large requests run on a stream.
//     See [Node.HTTP].
//   - A relay connection tunnels any of these through a third node. See [Node.Reroute].
//
// The package neither interprets the messages nor discovers nodes; package cluster does the latter.
//
// # Invariants
//
//   - An unauthenticated host receives nothing beyond the TLS handshake, and its hello is not
//     parsed.
//   - An error for which [NotSent] is true guarantees that the peer did not execute the request.
//     [Node.Call] retries only a request that never left this node.
//   - An abandoned request should not be executed later. Closing a dialed connection discards its
//     undelivered data, and a forwarded HTTP request carries a deadline in the receiver's clock.
//   - A node rejects peers that are older than the previous release; see release.go.
//   - Handlers and streams are registered before [Node.Run], and are then read without a lock.
//
// # Locks
//
// Node.mu guards the listener, the connection pool and the set of open connections. A pool lane's
// lock is acquired before clientConn.mu. No other locks are nested, and no mutex is held while
// dialing or waiting for a response; a semaphore per lane serializes dials.
//
// # Reading order
//
// Start with peer.go, then credentials.go and handshake.go. The client side of a call is in pool.go
// and conn.go, the server side in serve.go, and the wire format in frame.go. Forwarding is in
// http.go, http_call.go and clock.go.
package peer
