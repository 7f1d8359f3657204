// Package naming implements the service registry: instances, subscriptions, heartbeat expiry, and
// the settings that operators store for services.
//
// # Model
//
// A [Registry] holds two tables in memory. A client is an ip:port that uses HTTP, or a connection.
// An entry is the state of one service name. A registration links a client to an entry and carries
// one [Instance]; a subscription links the two without an instance. [Service] adds the API
// operations, the database and the background work.
//
// Ephemeral instances are not in the database. In a cluster, Distro replicates each as a record,
// and each node saves them in a checkpoint file ([Memory]) for its next start. Persistent
// instances, service settings ([Meta]), operator overrides ([Overlay]) and [Switches] are durable:
// they are committed through [Options].Write, and applied to memory in commit order.
//
// Readers use a [View], an immutable snapshot of one service that is built on demand and caches
// its JSON. List pages and timers use the index, which holds totals and sort orders.
//
// # Invariants
//
//   - A published Instance, Metadata, Meta or Overlay is immutable. A write replaces the value.
//   - A change to a service's instances invalidates its View and marks its entry stale. The index
//     reindexes stale entries before a query, so callers read their own writes.
//   - An ephemeral registration is listed while its lease lasts; lease.go has the rule. Internal times
//     are timestamps of package lease, so setting the system clock does not affect them.
//   - Only the owner of an HTTP client expires its instances. Replicas forward heartbeats to it.
//   - If several clients register the same ephemeral instance, only one registration is listed,
//     normally the latest.
//   - A removed client or entry is never reused. Code that locks one must check that it is still
//     in the registry, as lockClient and lockEntry do.
//   - Subscriptions and instance events are local to a node.
//
// # Locks
//
// The main locks are acquired in this order:
//
//  1. Service.stripedLock, around a read-modify-write of durable data, or Memory.writeMu, around
//     a checkpoint write.
//  2. index.mu, which registrations and heartbeats never acquire.
//  3. client.mu.
//  4. entry.mu.
//  5. View.mu, of a newer View before an older one.
//
// The locks of the table shards, timer wheel, feed, journal, tombstones, drains and work queues may
// be acquired while holding client.mu or entry.mu. Observers registered with [Registry.Observe] are
// called after client.mu and entry.mu have been released.
//
// # Files
//
// Read registry_client.go, registry.go, service.go and view.go first. The rest is grouped by prefix:
//
//   - registry_*: the tables, deregistration, drains, queries and the event journal.
//   - heartbeat_*: heartbeats, their forwarding, and expiry.
//   - connection_*: clients with a connection, and batches.
//   - lease_*: grace periods, mass disconnects, and successors.
//   - subscriber_*: subscriptions. Package push sends the notifications.
//   - view_*: filtering, traffic splits and JSON rendering.
//   - index_*: totals and sort orders.
//   - durable_*, overlay_*, switches_*: the data that the database stores.
//   - distro_*: replication and partitions.
//   - checkpoint_*: the checkpoint file, and the snapshot that a starting node loads.
package naming
