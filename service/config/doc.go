// Package config implements configuration management: publishing, reading and watching configs, with
// their rollouts, history, change sets and archives.
//
// # Model
//
// A config is identified by a [Key]. It has at most one main version, and may have canary versions,
// each with a rule that selects clients. Identifiers follow Nacos and call these "formal" and "gray".
// A client receives the first canary version that matches it, or else the main version. An [Item] is
// a snapshot of a config's versions. A [Copy] holds the MD5 and metadata of one version, and a [Text]
// adds its content.
//
// The database is the source of truth. [Cache] holds the Item and the listeners of every config. A
// separate size-limited cache holds content, and reads the database on a miss. An operation on
// several configs is planned as a change set ([Set]), which a journal ([Applier]) completes after a
// crash.
//
// # Invariants
//
//   - Every config write is a persistence.Op that passes through Service.write, which enforces
//     approvals and adds the op to the [service.Plan] of its context, if there is one.
//   - Requests never modify the cached items directly. Service.handleEvent applies the change feed, and
//     Load uses compare-and-swap, so that it cannot overwrite a later event.
//   - Items and Copies are immutable, so readers use them without a lock. Content is cached by *Copy,
//     so it always matches its MD5.
//   - [Cache.Watch] compares and subscribes under one lock, so a listener misses no change.
//   - The writes of a Set are compare-and-set operations (except metadata updates), so a set can be
//     retried without overwriting later content.
//
// # Locks
//
// Each of the 64 cache shards has a lock, shard.mu, and no code holds two of them. index.mu, Lags.mu
// and clientCounter.mu may be acquired under a shard lock, and are never nested in each other. None
// of these locks is held during I/O or a call to Listener.Changed. Set.mu guards a set
// during planning, and is acquired before any shard lock.
//
// # Files
//
// Start with service.go, item.go, cache.go and publish.go. The file name prefixes are:
//
//   - cache: the metadata cache and its indexes, the content cache, and loading
//   - publish: writes, validation, quotas and the approval gate
//   - watch: listeners, outdated clients and long-polling switches
//   - gray: gray rules, rollout targets and promotion
//   - changeset: planning, applying and journaling change sets; an external database gets their writes in batches
//   - history: the config history, releases and undo
//   - import, export: archives and cloning
//   - search: searches and permission-filtered lists
package config
