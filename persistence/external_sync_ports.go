package persistence

import (
	"context"
	"errors"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
	"github.com/pharos-registry/pharos/persistence/internal/smalltable"
)

// trackedDatabase implements reconcile.Database.
type trackedDatabase struct{ *tracker }

// Snapshot implements reconcile.Database.
func (t trackedDatabase) Snapshot(ctx context.Context, read func(context.Context) error) error {
	// Startup reads every config, faster than the local copy can store them. No client is waiting yet, so
	// let the cache's write queue drain before each batch, instead of overflowing it.
	if t.cache != nil && t.cache.isStarting.Load() {
		_ = t.cache.flush(ctx, writeTimeout) // a slow or failing cache must not stop the read
	}
	return t.db.external.snapshot(ctx, read)
}

// Configs implements reconcile.Database.
func (t trackedDatabase) Configs(ctx context.Context, keys []reconcile.Key) ([]reconcile.Config, error) {
	stored, err := t.db.readVersions(OnPrimary(ctx), configKeys(keys))
	if errors.Is(err, errBatchFull) {
		return nil, reconcile.ErrTooLarge
	}
	all := make([]reconcile.Config, len(keys))
	for i, k := range keys {
		all[i] = stored[ConfigKey(k)].toConfig(ConfigKey(k))
	}
	return all, err
}

// Digests implements reconcile.Database.
func (t trackedDatabase) Digests(ctx context.Context, keys []reconcile.Key) (map[reconcile.Key]reconcile.Version, error) {
	all := make(map[reconcile.Key]reconcile.Version, len(keys))
	if len(keys) == 0 {
		return all, nil
	}
	return all, t.db.external.snapshot(ctx, func(ctx context.Context) error {
		digests, err := t.db.Digests(ctx, configKeys(keys))
		for k, d := range digests {
			all[reconcile.Key(k)] = d.summary()
		}
		return err
	})
}

// Rows implements reconcile.Database.
func (t trackedDatabase) Rows(ctx context.Context, keys []reconcile.Key, p reconcile.Position, verify bool) (map[reconcile.Key][]reconcile.Row, error) {
	q, err := t.db.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	return historyReader{q}.Rows(OnPrimary(ctx), keys, p, verify)
}

// KeysOf implements reconcile.Database.
func (t trackedDatabase) KeysOf(ctx context.Context, ids []int64) (all []reconcile.Key, _ error) {
	keys, err := t.db.KeysByIDs(WithoutFallback(OnPrimary(ctx)), ids)
	for _, k := range keys {
		all = append(all, reconcile.Key(k))
	}
	return all, err
}

// CompareNames implements reconcile.Database.
func (t trackedDatabase) CompareNames(ctx context.Context, found reconcile.Hints) error {
	const namesOnly = true
	mainVersions := allRanges()[:1]
	return t.compare(OnPrimary(ctx), mainVersions, namesOnly, found)
}

// trackedNode implements reconcile.Node. The content of a change is a versions value, or the *Event of
// a write.
type trackedNode struct{ *tracker }

// eventOf converts a change to the event that the observers and the local copy receive.
func eventOf(c *reconcile.Change) *Event {
	if e, ok := c.Content.(*Event); ok {
		if c.Superseded {
			e.Superseded = true
		}
		return e
	}
	v, _ := c.Content.(versions)
	e := &Event{Kind: ConfigChanged, Cause: Reloaded, Key: ConfigKey(c.Key), Main: v.Main, Grays: v.Grays}
	if c.Found {
		e.Cause = Found
	}
	switch c.Part {
	case reconcile.Main:
		e.Kind = MainChanged
	case reconcile.Metadata:
		// Metadata writes have returned above. The tracker itself changes metadata only to park a held
		// config, which gives it an ID that the database cannot assign to another row.
		e.Kind, e.Main = MetadataChanged, &ConfigInfo{ID: parkedID(e.Key, "")}
	case reconcile.Nothing:
		// The change only carries pending history rows. A metadata event without a parked ID has no effect.
		e.Kind, e.Main = MetadataChanged, &ConfigInfo{}
	default:
	}
	return e
}

// Now implements reconcile.Node.
func (trackedNode) Now() time.Time { return time.Now() }

// ParkedID implements reconcile.Node.
func (trackedNode) ParkedID(k reconcile.Key) int64 { return parkedID(ConfigKey(k), "") }

// Lock implements reconcile.Node.
func (t trackedNode) Lock(k reconcile.Key) func() {
	return t.db.external.writeLocks.acquire(ConfigKey(k))
}

// Emit implements reconcile.Node.
func (t trackedNode) Emit(c reconcile.Change) { t.db.feed.emit(eventOf(&c)) }

// Lacks implements reconcile.Node.
func (t trackedNode) Lacks(k reconcile.Key) bool {
	return t.cache != nil && t.cache.lacks(ConfigKey(k))
}

// HeldContent implements reconcile.Node.
func (t trackedNode) HeldContent(ctx context.Context, k reconcile.Key) reconcile.Content {
	if v, _ := t.heldVersions(ctx, ConfigKey(k)); v.Main != nil {
		return v
	}
	return nil
}

// Store implements reconcile.Node.
func (t trackedNode) Store(c reconcile.Change) bool {
	e := eventOf(&c)
	t.touch(e) // the next scan must compare this config
	return t.cache != nil && t.cache.addEvent(e, c.Records)
}

// StoreTable implements reconcile.Node.
func (t trackedNode) StoreTable(name string, rows [][]string, edits []Edit) {
	if t.cache != nil {
		t.cache.addTable(queuedTable{localCopyTable{name, smalltable.Named(name).Cols, rows}, edits})
	}
}

// Schedule implements reconcile.Node.
func (t trackedNode) Schedule(task reconcile.Task) {
	switch task {
	case reconcile.LookAtRequested:
		t.wakeSync.notify()
	case reconcile.CompareAll:
		t.requestAll()
	case reconcile.SendRecords:
		t.wakeRecorder.notify()
	case reconcile.ReopenRecords: // scheduled only if there is a local copy, which stores the records
		t.cache.addOp(reopenRecords{})
	case reconcile.SaveCheckpoint:
		t.checkpoint()
	}
}
