package shared

import (
	"context"

	"github.com/pharos-registry/pharos/persistence"
)

// handleReport queues a peer's report of changed data and returns, so that the reports of all peers
// can share a query.
func (f *Follower) handleReport(_ context.Context, c changeReport) (struct{}, error) {
	f.claims.reported(&c)
	f.incoming.add(&c)
	wake(f.incomingReady)
	return struct{}{}, nil
}

// handleApplied returns once the reports so far have been applied. A node that is starting or stopping
// responds immediately.
func (f *Follower) handleApplied(ctx context.Context, _ []byte) ([]byte, error) {
	if f.o.Serving != nil && !f.o.Serving() {
		return nil, nil
	}
	return nil, f.awaitQueued(ctx)
}

// awaitQueued waits until the reports so far have been applied, or until reports are no longer applied.
func (f *Follower) awaitQueued(ctx context.Context) error {
	applied := make(chan struct{})
	select {
	case f.awaiting <- applied:
	case <-f.stopped:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case <-applied:
		_ = f.o.Auth.Refresh(ctx) // the auth service repeats and logs a failed reload
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// applyReports reloads the data that peers report as changed, until ctx is canceled.
func (f *Follower) applyReports(ctx context.Context) {
	defer close(f.stopped)
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.incomingReady:
			f.applyQueued(ctx)
		case applied := <-f.awaiting:
			f.applyQueued(ctx)
			close(applied)
		}
	}
}

// applyQueued reloads the data in the queued reports.
func (f *Follower) applyQueued(ctx context.Context) {
	c := f.incoming.drain()
	if c.isEmpty() {
		return
	}
	if c.Users { // a revocation must not wait for the configs
		// The tables come first. A reload would otherwise have to find out why a table is empty.
		f.logFailure(ctx, f.o.DB.Sync(ctx, persistence.SyncScope{Reported: true, Tables: true, WrittenTables: c.Tables}))
		f.o.Auth.Stale()
		c.Users, c.Tables = false, nil
	}
	f.stats.reported.Add(int64(len(c.Configs)))
	f.logFailure(ctx, f.o.DB.Sync(ctx, c.scope()))
	if c.Scan != 0 {
		f.peerScan.Store(c.Scan)
		wake(f.peerScanned)
	}
}
