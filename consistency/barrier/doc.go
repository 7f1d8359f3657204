// Package barrier delays the response to a write until the other nodes have applied it or know that
// they are behind, so that the client's next request can go to any node.
//
// A [Barrier] tracks this node's writes to each [Source], and how far each peer has confirmed them. A
// [Member] adds the sources and the peer requests of a cluster member.
//
// # Invariants
//
//   - The wait is short and cannot fail, because the write has already succeeded. A peer whose oldest
//     unconfirmed write is older than [Limit] is skipped until it has caught up.
//   - A node confirms a write only after it has applied the write, or has added it to its backlog.
//   - The peers do not wait for a node that was starting, paused or partitioned. Such a node first announces
//     itself, and then fetches what it has missed, so that no write falls between the two steps.
package barrier
