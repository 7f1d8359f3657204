// Package recoverycopy maintains the recovery copy: a replica, in the external database, of the embedded rows
// that have no place in the Nacos tables. It lets those rows survive the loss of all local disks.
//
// # Model
//
// Several servers can share an external database, but only one of them, the holder, writes the copy. A server is a
// standalone server or a whole cluster. This package has the protocol that decides between them. Package
// persistence runs the SQL; see [persistence.CopyTables] and [persistence.EmbeddedRows].
//
//   - The header of the copy names its owner, and has the owner's heartbeat (copy.go, heartbeat.go).
//   - A claim, which is stored in the embedded database, is a server's right to the copy (claim.go).
//   - A server that is not the holder follows the copy, or is independent of it (role.go, follow.go, inherit.go
//     and succession.go).
//   - An epoch fences a cluster after a successor was rebuilt from the copy (epoch.go, arbiter.go).
//   - A site reveals that the external database is a clone of another server's (clone.go).
//
// A [Copy] writes or follows the copy. An [Arbiter] decides when a cluster is rebuilt from it. Services learn the
// result from [persistence.DB.Standing].
//
// # Invariants
//
//   - The embedded database is the source of truth for its holder.
//   - Each change of role is a compare-and-swap of the claim, and each change of holder is a compare-and-swap of the
//     header.
//   - The rows and the header change in one transaction.
//   - An outage or a loading dump restarts the heartbeat timeout, because no holder can send heartbeats meanwhile.
//   - Claims, epochs and sites are stored as JSON, so fields may only be added.
//
// # Locks
//
// The package has no mutex. A Copy belongs to one goroutine, except for the methods that say otherwise, and the
// cached claim and the epoch are atomic values. A transaction on the external database takes a connection slot,
// then the header's row lock, and then the epoch's.
package recoverycopy
