// Package distro replicates ephemeral records, such as the instances that a client has registered.
// Like the Nacos protocol of the same name, it is eventually consistent and needs no quorum.
//
// # Model
//
// Each record has one owner among the live nodes, and a replica on every other node. A record that
// is bound to a connection is owned by the node that holds the connection, its home. For any other
// record, a hash of its tag selects the owner. The publisher is the client that writes the record.
// The records live in a [Store]; a [Syncer] moves them between nodes in three ways:
//
//   - Push. The ID of a changed record is queued on one link per peer, which sends the record's
//     current state in batches.
//   - Anti-entropy. Each owner periodically sends every peer a digest with one checksum per bucket.
//     Matching buckets renew the peer's replicas. For the other buckets, the nodes compare record
//     versions and repair both sides.
//   - Initial load. A starting node copies all records and tombstones from a peer before it
//     reports that it is ready. The records arrive as a snapshot in the Store's format; see
//     [Snapshots].
//
// # Invariants
//
//   - Absence is never evidence of removal. A record is removed by a tombstone, or because nothing
//     renews it. An owner that lacks a record adopts it from a replica.
//   - Conflicts are resolved by [Version], not by who sent the record. The later publisher write
//     wins, and an expiry loses to a later heartbeat.
//   - A message that carries a tombstone also carries the sender's current record of the same
//     subject, and its receiver stores records first. Messages can therefore arrive in any order.
//   - Once a node is ready, it accepts no live record that is bound to itself from another node.
//   - A node starts no anti-entropy round and serves no dump or snapshot before it is ready.
//   - A comparison uses one membership view throughout, so that ownership cannot change midway.
//   - A change of ownership does not change when a record was last confirmed.
//
// # Locks
//
// Syncer.mu is acquired before link.mu. The locks of the tombstone set, the [Ring] and each [Index]
// bucket are leaves. No lock in this package is held during an RPC or a call to the Store, so a
// Store may call [Index.Put] and [Index.Drop] with its own locks held.
//
// # Reading order
//
// Start with store.go for versions and the Store contract, then owner.go, syncer.go and merge.go.
// Push is in link.go, anti-entropy in antientropy.go and handlers.go, and the initial load in
// initial_load.go and snapshot.go.
package distro
