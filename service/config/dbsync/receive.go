package dbsync

import (
	"cmp"
	"context"
	"slices"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/config"
)

// handleReport serves the writes in a peer's report. It queues the changes that need the database, so that the
// reports of all peers can share a query. It returns once the changes are applied or in the backlog.
func (f *Follower) handleReport(ctx context.Context, c changeReport) (reportReceipt, error) {
	f.claims.reported(&c)
	f.applyEvents(&c)
	if c.hasChanges() {
		f.incoming.add(&c)
		f.reports.Confirm(ctx)
	}
	if c.Scan != 0 {
		f.peerScan.Store(c.Scan)
		wake(f.peerScanned)
	}
	return reportReceipt{Confirmed: true}, nil
}

// applyEvents applies the events of c, and removes the configs that need nothing else.
func (f *Follower) applyEvents(c *changeReport) {
	isServed := make(map[config.Key]bool, len(c.Events))
	for _, e := range c.Events {
		if served, seen := isServed[e.Key]; served || !seen {
			isServed[e.Key] = f.o.DB.ApplyReported(e)
		}
	}
	listed := len(c.Configs)
	c.Configs, c.Events = slices.DeleteFunc(c.Configs, func(k config.Key) bool { return isServed[k] }), nil
	f.stats.reported.Add(int64(listed - len(c.Configs)))
}

// CatchUp returns nil once the reports so far have been applied, or reports are no longer applied.
func (f *Follower) CatchUp(ctx context.Context) error {
	applied := make(chan error, 1)
	select {
	case f.awaiting <- applied:
	case <-f.stopped:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case err := <-applied:
		if err != nil {
			return err
		}
		return f.o.Auth.Refresh(ctx)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// applyReports reloads the data that peers report as changed, until ctx is canceled. The reload does not
// use the context of a caller, which may give up long before a slow database responds.
func (f *Follower) applyReports(ctx context.Context) {
	defer close(f.stopped)
	for failing := false; ; {
		select {
		case <-ctx.Done():
			return
		case applied := <-f.awaiting:
			err := f.applyQueued(ctx)
			if !failing {
				f.logFailure(ctx, err)
			}
			failing = err != nil
			applied <- err
		}
	}
}

// applyQueued reloads the data in the queued reports. After a failure, the data is queued again.
func (f *Follower) applyQueued(ctx context.Context) error {
	c := f.incoming.drain()
	if !c.hasChanges() {
		return nil
	}
	var tablesErr error
	if c.Users { // a revocation must not wait for the configs
		// The tables come first. A reload would otherwise have to find out why a table is empty.
		tablesErr = f.o.DB.Sync(ctx, persistence.SyncScope{Reported: true, Tables: true, WrittenTables: c.Tables})
		f.o.Auth.Stale()
	}
	configs := c
	configs.Users, configs.Tables = false, nil
	if err := cmp.Or(f.o.DB.Sync(ctx, configs.scope()), tablesErr); err != nil {
		f.incoming.putBack(&c)
		return err
	}
	f.stats.reported.Add(int64(len(c.Configs)))
	return nil
}
