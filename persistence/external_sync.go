package persistence

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
)

// Tracker follows the changes that other writers make to an external database. Package tracker implements it, and
// reads the database through a [Source].
type Tracker interface {
	// Start starts the background work, which ends when run is canceled. outage is the cause if the database is
	// already unavailable.
	Start(ctx, run context.Context, done *sync.WaitGroup, outage error)
	// IsActive reports whether the node serves the tracker's state. Until then, only Start and Sync are called.
	IsActive() bool
	// ServesAccounts reports whether that state includes the accounts.
	ServesAccounts() bool

	// Sync carries out [DB.Sync].
	Sync(ctx context.Context, s *SyncScope) error
	// SyncAccounts carries out [External.SyncAccounts].
	SyncAccounts(ctx context.Context) error
	// CatchUp applies the changes to the given configs, and tries to record them in the history.
	CatchUp(ctx context.Context, timeout time.Duration, keys ...ConfigKey) error

	// WriteBackTables stores the rows of the given small tables, if they are held, in the database.
	WriteBackTables(ctx context.Context, names []string) error
	// Commit serves a local write to a config, and passes its event to the watchers.
	Commit(e *Event)
	// CommitEdits serves a local write to the given small tables.
	CommitEdits(op Op, tables []string, edits []Edit)

	CopyQueue
}

// CopyQueue holds the changes that have not reached the [LocalCopy] yet. It is used only if there is a local copy.
type CopyQueue interface {
	// Flush waits a limited time until the local copy has everything that was queued before the call.
	Flush(ctx context.Context) error
	// IsQueued reports whether a change to a config is waiting.
	IsQueued(k ConfigKey) bool
	// QueuedContent returns the content with the given MD5 digest, if it is waiting.
	QueuedContent(k ConfigKey, digest string) (string, bool)
	// RequestCopy schedules a config whose content the local copy lacks to be copied again.
	RequestCopy(k ConfigKey)
}

var errUntracked = errors.New("the external database was opened without a tracker; open it with tracker.Open")

// tracking is what the reads and writes of a tracked database consult.
type tracking struct {
	Tracker

	state *reconcile.Tracker // what the node serves
	db    *DB
	cache *LocalCopy // nil without a local copy; nothing is then held or recorded
}

// tracker returns the tracking of an external database that is being followed, and otherwise nil.
func (d *DB) tracker() *tracking {
	if d.external == nil || d.external.tracker == nil || !d.external.tracker.IsActive() {
		return nil
	}
	return d.external.tracker
}

// SyncScope says where [DB.Sync] looks for changes. Its fields can be combined.
type SyncScope struct {
	// Keys lists configs to read. Each yields an event, even if it is unchanged.
	Keys []ConfigKey
	// Written lists the configs that peers have written.
	Written []ConfigKey
	// Reported means that a peer asked for the sync, so that no event has the cause Found.
	Reported bool

	History  *HistoryTail // the configs of new history rows
	Modified bool         // the rows whose modification times have changed
	All      bool         // every config and table

	Tables        bool     // the accounts and namespaces
	WrittenTables []string // like Tables, and names the tables that a peer has written
}

// HistoryTail is the result of reading the new history rows.
type HistoryTail struct {
	Rows    []Change
	Last    Change    // the last row that has been read; only NID and Modified are set
	Unread  []IDRange // where further rows can appear
	Rewound bool      // the previous last row is gone
}

// Sync looks for changes that this node did not make, and passes them to the watchers before it
// returns; see [DB.Watch]. An embedded database has no other writers, and honors only Keys.
func (d *DB) Sync(ctx context.Context, s SyncScope) error {
	switch {
	case d.external == nil:
		return d.repeatEmbedded(ctx, s.Keys)
	case d.external.rehearsal:
		return nil
	case d.external.tracker == nil:
		return errUntracked
	}
	return d.external.tracker.Sync(ctx, &s)
}

// repeatEmbedded emits the state of configs between two commits.
func (d *DB) repeatEmbedded(ctx context.Context, keys []ConfigKey) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	for _, k := range keys {
		if err := d.file.runExclusive(func() error {
			stored, err := d.readVersions(ctx, []ConfigKey{k})
			if err == nil {
				d.feed.emit(&Event{Kind: ConfigChanged, Cause: Reloaded, Key: k, Main: stored[k].Main, Grays: stored[k].Grays})
			}
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}

// Served returns the MD5 of each main version that this node serves from an external database, which is the
// result of all events so far. The MD5 is "" for a config that has only canary versions.
func (d *DB) Served() map[ConfigKey]string {
	all := map[ConfigKey]string{}
	if t := d.tracker(); t != nil {
		t.state.EachServed(func(k reconcile.Key, v reconcile.Version, _ bool) { all[ConfigKey(k)] = v.MD5 })
	}
	return all
}
