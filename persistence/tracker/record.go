package tracker

import (
	"context"
	"errors"

	"github.com/pharos-registry/pharos/persistence"
)

// A record is a history row for a change that SQL made directly; see [persistence.OutboxEntry].

// recordWhenSettled empties the outbox, unless a restore may be in progress.
func (t *Tracker) recordWhenSettled(ctx context.Context) error {
	if t.state.IsRewinding() {
		return nil // each review wakes the recorder
	}
	return t.record(ctx, nil)
}

// record adds the unsent outbox entries to the history. If only is not nil, it sends only that config's entries.
func (t *Tracker) record(ctx context.Context, only *persistence.ConfigKey) error {
	err := t.cache.flush(ctx, cacheReadTimeout)
	for more := true; more && err == nil; {
		err = t.recordTurn.run(ctx, func(ctx context.Context) error {
			entries, err := t.cache.file.ReadOutbox(ctx, only)
			more = len(entries) > 0
			if err != nil || !more {
				return err
			}
			return t.sendRecords(ctx, entries)
		})
	}
	return err
}

func (t *Tracker) sendRecords(ctx context.Context, entries []persistence.OutboxEntry) error {
	err := t.source.AddRecords(ctx, entries)
	if errors.Is(err, persistence.ErrValue) { // one row must not block the others
		if half := len(entries) / 2; half > 0 {
			return errors.Join(t.sendRecords(ctx, entries[:half]), t.sendRecords(ctx, entries[half:]))
		}
		k := entries[0].Record.Key
		t.log.Error("failed to record a change that was made with SQL", "data_id", k.DataID, "group", k.Group, "namespace", k.Tenant, "error", err)
	} else if err != nil {
		return err
	}
	for i := range entries {
		t.state.MarkSent(entries[i].Record.Key)
	}
	return t.cache.file.MarkSent(ctx, entries)
}
