package tracker

import (
	"context"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
)

// Commit implements [persistence.Tracker].
func (t *Tracker) Commit(e *persistence.Event) { t.state.Commit(t.writeOf(e)) }

// writeOf converts the event of a write.
func (t *Tracker) writeOf(e *persistence.Event) *reconcile.Write {
	c := reconcile.Change{Key: reconcile.Key(e.Key).Retained(), Content: e}
	written := persistence.Versions{Main: e.Main}.Summary()
	switch e.Kind {
	case persistence.MainChanged:
		c.Part = reconcile.Main
	case persistence.MetadataChanged:
		c.Part = reconcile.Metadata
	case persistence.GrayChanged, persistence.GrayRemoved:
		g := &e.Grays[0]
		c.Part = reconcile.OneCanary
		written.Canaries = []reconcile.Canary{{Name: g.Name, Rule: g.Rule, MD5: g.MD5}}
	default: // c.Part stays reconcile.Whole
	}
	return &reconcile.Write{
		Change: c, Written: written, Row: reconcile.Mark{NID: e.HistoryID, At: e.Time.UnixMilli()},
		Logged: e.ReplacedMD5, Unlogged: t.db.HistoryLacksAttributes(),
	}
}

// CatchUp implements [persistence.Tracker].
func (t *Tracker) CatchUp(ctx context.Context, timeout time.Duration, keys ...persistence.ConfigKey) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	hints := reconcile.Hints{}
	for _, k := range keys {
		hints[reconcile.Key(k)] = 0
	}
	if err := t.state.Look(ctx, hints, false); err != nil {
		return err
	}
	for _, k := range keys {
		if t.state.HasUnsentRecords(reconcile.Key(k)) && t.record(ctx, &k) != nil {
			break // a broken local copy must not block requests
		}
	}
	return nil
}
