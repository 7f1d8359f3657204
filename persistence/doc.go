// Package persistence stores Pharos's durable data in an embedded SQLite database and, optionally,
// in an external MySQL or PostgreSQL database with the Nacos schema.
//
// # Model
//
// A [DB] is either embedded ([OpenFile]) or external ([OpenExternal]). An [External] adds the methods
// that only an external database has. Reads are methods of DB. Each write is an [Op], a
// value that is applied in a transaction by one of three paths:
//
//   - A standalone server passes ops to [DB.Apply]. One writer goroutine commits them in groups.
//   - A cluster encodes ops with [DB.Seal] and replicates them through Raft. Each node applies
//     them with [Log.ApplyBatch], on the same writer goroutine.
//   - For an external database, [DB.Apply] runs each op in its own transaction on the primary
//     host, and retries after conflicts. A [ConfigBatch] is one op for many configs. Other nodes
//     write to the same tables concurrently.
//
// An external database holds configs, namespaces and accounts; see sharedTables. Service discovery
// state, locks, DNS zones and documents always stay in the embedded database. SQL is written once:
// a dialect covers the differences between products, and a layout those between Nacos versions.
//
// Two jobs have their own packages, which import this one. Their SQL and their ops are here, and their decisions
// are there:
//
//   - Package tracker follows the other writers of an external database. It reads through a [Source]. Reads and
//     writes consult it through the interface [Tracker].
//   - Package recoverycopy decides which server replicates its embedded-only rows to the external database. It uses
//     [EmbeddedRows] and [CopyTables], and implements [Standing] and [EpochGuard].
//
// Besides the recovery copy, data is copied between the two kinds of database in three ways:
//
//   - The [LocalCopy] mirrors the external database, and serves reads during an outage or a hold.
//   - A backup image ([Image]) holds both databases in one SQLite file.
//   - A migration ([Move]) copies the shared tables from the embedded to the external database.
//
// In identifiers, a tenant is a namespace, a gray is a canary version of a config, and to seal is
// to encrypt at rest.
//
// # Invariants
//
//   - Replicated ops are deterministic. They carry their own timestamps and limits, and do not read
//     the clock.
//   - Op codes, the ops' JSON encoding and [Refusal] values are stored or sent between nodes, so
//     they never change. A new op requires a new [LogVersion].
//   - An op that returns a Refusal has no effect, even if it shares a transaction with other ops.
//   - The applied index is committed together with the entries' changes, so a replayed entry is
//     skipped.
//   - Observers are called after the commit, and only for successful ops. They see all commits to
//     an embedded database in order. For an external database, they see only this node's writes,
//     in order for each config. [DB.Watch] reports the changes of all writers to both kinds.
//   - An MD5 that is read from an external database is computed from the content, because the md5
//     column may be stale. An embedded database is corrected once; see [DB.Rehash].
//   - Pharos creates the Nacos tables in a new database, but never alters or recreates them. Its own
//     tables start with "pharos_", and an external database gets them on first use.
//   - Writes to an external database pause while a dump is loading, and the layout is read again
//     afterward. Only external_restore.go decides whether a dump is loading.
//
// # Locks
//
// In an embedded database, the writer goroutine serializes all writes, and sqliteDB.runExclusive
// runs other work on it. Observers and hooks run on that goroutine, so they must not wait for a
// write. Queries hold one unit of sqliteConns.readers, and may then take readPool.mu. Only
// [Log.Restore] and [DB.Close] hold all units.
//
// A write to an external database acquires, in this order:
//
//  1. writeLocks.all, and then the lock of each config that the op names, in sorted order;
//  2. a connection slot;
//  3. the database's row locks, with the cluster's usage counter after the config's other rows.
//
// A [ConfigBatch] leaves out each config whose write lock or row lock is taken, instead of waiting.
//
// It holds the first two until the observers have returned. pharosTables.createMu is held while a
// Pharos table is created, which happens before step 1. pharosTables.mu
// and digestMemo.mu are leaf locks. dumpWatch.turn is never taken in a transaction. Nodes serialize
// schema creation and restores with a lock in the database; see withSchemaLock.
//
// Other writers' changes are applied under the config's write lock; see package tracker.
//
// # Files
//
// Start with op.go, db.go and db_txn.go, and then read table_config.go for a typical op. Each file is
// named after its job:
//
//	db*             what both kinds of database share: transactions, dialects, the change feed and health
//	table_*         ops and queries for each kind of data
//	embedded_*      the embedded database and the Raft state machine; see also internal/pagesum
//	external*       MySQL and PostgreSQL; see also internal/dbhost
//	external_sync*  the SQL for package tracker, and the reads and writes that consult it; see also internal/reconcile
//	localcopy*      the file of the local copy
//	recoverycopy_*  the SQL for package recoverycopy; see also internal/copyrow
//	backup*         backup images
//
// The packages textutil, sleep, panics, atomicfile and notes are not about databases, but stay under this directory,
// because persistence imports some of them and the fixed top level has no lower place.
package persistence
