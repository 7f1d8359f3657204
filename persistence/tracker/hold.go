package tracker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/internal/limits"
	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
)

// Resolution is an operator's decision about [persistence.Missing] data.
type Resolution uint8

// The resolutions.
const (
	AcceptDatabase Resolution = iota + 1 // end the hold, and record the held configs as deleted
	WriteBack                            // store the held data in the database
	DismissLosses                        // stop reporting the lost changes
)

// Resolve carries out a decision. Peers learn of it through [Tracker.Exchange] and through the history.
func (t *Tracker) Resolve(ctx context.Context, r Resolution, by persistence.Writer) error {
	if t.cache == nil {
		return nil
	}
	defer t.checkpoint()
	ctx = persistence.OnPrimary(ctx)
	switch r {
	case AcceptDatabase:
		t.state.Accept()
		if err := t.review(ctx); err != nil {
			return err
		}
		_ = t.record(ctx, nil) // the recorder retries
	case WriteBack:
		return t.writeBack(ctx, by)
	case DismissLosses:
		t.state.Dismiss()
	}
	return nil
}

// writeBack continues after a config that the database rejects, and returns the first such error.
func (t *Tracker) writeBack(ctx context.Context, by persistence.Writer) error {
	m := t.db.Missing()
	if err := t.WriteBackTables(ctx, m.Tables); err != nil {
		return err
	}
	const writers = 8 // a large hold must be written before it expires
	var g errgroup.Group
	for keys := range slices.Chunk(m.Configs, max(len(m.Configs)/writers+1, limits.BatchRows)) {
		g.Go(func() error { return t.writeBackConfigs(ctx, keys, by) })
	}
	return g.Wait()
}

func (t *Tracker) writeBackConfigs(ctx context.Context, keys []persistence.ConfigKey, by persistence.Writer) (rejected error) {
	for _, k := range keys {
		by.Time = time.Now()
		if ctx.Err() != nil {
			return ctx.Err()
		}
		err := t.source.WriteBackConfig(context.WithoutCancel(ctx), k, by)
		if _, isRefusal := errors.AsType[persistence.Refusal](err); err != nil && !isRefusal {
			return err
		} else if err != nil && rejected == nil && t.state.IsHeld(reconcile.Key(k)) {
			rejected = fmt.Errorf("%s/%s/%s: %w", cmp.Or(k.Tenant, "public"), k.Group, k.DataID, err)
		}
	}
	return rejected
}
