package tracker

import (
	"context"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
)

// followHistory applies the configs of new history rows, and then makes the decisions that are due.
func (t *Tracker) followHistory(ctx context.Context, tail *persistence.HistoryTail) error {
	ctx = persistence.OnPrimary(ctx)
	to := reconcile.Position{End: reconcile.Mark{NID: tail.Last.NID, At: tail.Last.Modified.UnixMilli()}}
	for _, r := range tail.Unread {
		to.Unread = append(to.Unread, [2]int64{r.First, r.Last})
	}
	rows := make([]reconcile.Entry, len(tail.Rows))
	for i, r := range tail.Rows {
		rows[i] = reconcile.Entry{Key: reconcile.Key(r.ConfigKey), NID: r.NID, At: r.Modified.UnixMilli()}
	}
	if err := t.state.FollowHistory(ctx, to, rows, tail.Rewound); err != nil {
		return err
	}
	return t.lookAtHeldTables(ctx)
}

// review carries out the decisions that depend on time.
func (t *Tracker) review(ctx context.Context) error {
	if err := t.state.Review(ctx); err != nil {
		return err
	}
	return t.lookAtHeldTables(ctx)
}
