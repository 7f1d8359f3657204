package shared

import "context"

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
	applied := make(chan struct{})
	select {
	case f.awaiting <- applied:
	case <-f.stopped:
		return nil, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	select {
	case <-applied:
		_ = f.o.Auth.Refresh(ctx) // the auth service repeats and logs a failed reload
		return nil, nil
	case <-ctx.Done():
		return nil, ctx.Err()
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
	if c.Users {
		f.o.Auth.Stale() // a revocation must not wait for the configs
	}
	f.stats.reported.Add(int64(len(c.Configs)))
	f.logFailure(ctx, f.o.DB.Sync(ctx, c.scope()))
	if c.Scan != 0 {
		f.peerScan.Store(c.Scan)
		wake(f.peerScanned)
	}
}
