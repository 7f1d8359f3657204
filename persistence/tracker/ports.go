package tracker

import (
	"context"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
	"github.com/pharos-registry/pharos/persistence/internal/smalltable"
)

// trackedDatabase implements reconcile.Database.
type trackedDatabase struct {
	*persistence.Source

	tracker *Tracker
}

// Snapshot implements reconcile.Database.
func (t trackedDatabase) Snapshot(ctx context.Context, read func(context.Context) error) error {
	// Startup reads every config, faster than the local copy can store them. No client is waiting yet, so
	// let the cache's write queue drain before each batch, instead of overflowing it.
	if c := t.tracker.cache; c != nil && c.isStarting.Load() {
		_ = c.flush(ctx, dbhost.WriteTimeout) // a slow or failing cache must not stop the read
	}
	return t.Source.Snapshot(ctx, read)
}

// CompareNames implements reconcile.Database.
func (t trackedDatabase) CompareNames(ctx context.Context, found reconcile.Hints) error {
	const namesOnly = true
	mainVersions := allRanges()[:1]
	return t.tracker.compare(persistence.OnPrimary(ctx), mainVersions, namesOnly, found)
}

// trackedNode implements reconcile.Node. The content of a change is a persistence.Versions value, or the *Event of
// a write.
type trackedNode struct{ *Tracker }

// eventOf converts a change to the event that the observers and the local copy receive.
func eventOf(c *reconcile.Change) *persistence.Event {
	if e, ok := c.Content.(*persistence.Event); ok {
		if c.Superseded {
			e.Superseded = true
		}
		return e
	}
	v, _ := c.Content.(persistence.Versions)
	e := &persistence.Event{Kind: persistence.ConfigChanged, Cause: persistence.Reloaded, Key: persistence.ConfigKey(c.Key), Main: v.Main, Grays: v.Grays}
	if c.Found {
		e.Cause = persistence.Found
	}
	switch c.Part {
	case reconcile.Main:
		e.Kind = persistence.MainChanged
	case reconcile.Metadata:
		// Metadata writes have returned above. The tracker itself changes metadata only to park a held
		// config, which gives it an ID that the database cannot assign to another row.
		e.Kind, e.Main = persistence.MetadataChanged, &persistence.ConfigInfo{ID: persistence.ParkedID(e.Key, "")}
	case reconcile.Nothing:
		// The change only carries pending history rows. A metadata event without a parked ID has no effect.
		e.Kind, e.Main = persistence.MetadataChanged, &persistence.ConfigInfo{}
	default:
	}
	return e
}

// Now implements reconcile.Node.
func (trackedNode) Now() time.Time { return time.Now() }

// ParkedID implements reconcile.Node.
func (trackedNode) ParkedID(k reconcile.Key) int64 {
	return persistence.ParkedID(persistence.ConfigKey(k), "")
}

// Lock implements reconcile.Node.
func (t trackedNode) Lock(k reconcile.Key) func() {
	return t.source.Lock(persistence.ConfigKey(k))
}

// Emit implements reconcile.Node.
func (t trackedNode) Emit(c reconcile.Change) { t.source.Emit(eventOf(&c)) }

// Lacks implements reconcile.Node.
func (t trackedNode) Lacks(k reconcile.Key) bool {
	return t.cache != nil && t.cache.lacks(persistence.ConfigKey(k))
}

// HeldContent implements reconcile.Node.
func (t trackedNode) HeldContent(ctx context.Context, k reconcile.Key) reconcile.Content {
	if v, _ := t.source.HeldVersions(ctx, persistence.ConfigKey(k)); v.Main != nil {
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
func (t trackedNode) StoreTable(name string, rows [][]string, edits []persistence.Edit) {
	if t.cache != nil {
		t.cache.addTable(persistence.TableUpdate{Table: name, Columns: smalltable.Named(name).Cols, Rows: rows, Edits: edits})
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
		t.cache.addOp(persistence.ReopenRecords{})
	case reconcile.SaveCheckpoint:
		t.checkpoint()
	}
}
