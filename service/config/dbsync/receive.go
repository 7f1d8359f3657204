package dbsync

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/pharos-registry/pharos/consistency/backlog"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/config"
)

// handleReport serves the writes in a peer's report. It queues the changes that need the database, so that the
// reports of all peers can share a query. It returns once the changes are applied or in the backlog.
func (f *Follower) handleReport(ctx context.Context, c changeReport) (reportReceipt, error) {
	f.claims.reported(&c)
	f.applyEvents(&c)
	var tables sync.WaitGroup
	if c.Users {
		tables.Go(func() { f.applyTables(ctx, &c) })
	}
	if len(c.Configs) > 0 || c.All {
		f.configs.confirm(ctx, &changeReport{Configs: c.Configs, Found: c.Found, All: c.All})
	}
	tables.Wait()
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
			isServed[e.Key] = f.o.Tracker.ApplyReported(e)
		}
	}
	listed := len(c.Configs)
	c.Configs, c.Events = slices.DeleteFunc(c.Configs, func(k config.Key) bool { return isServed[k] }), nil
	f.stats.reported.Add(int64(listed - len(c.Configs)))
}

// applyTables serves the edits of c, and queues the tables if they must be read. A slow rebuild of the accounts
// makes the node behind, because the writer waits only briefly, and its next report waits for this one.
func (f *Follower) applyTables(ctx context.Context, c *changeReport) {
	if !f.o.Tracker.ApplyReportedEdits(c.Edits) || c.needsTables() {
		f.tables.queued.add(&changeReport{Users: true, Tables: c.Tables})
	}
	f.tables.source.Confirm(ctx)
}

// CatchUp returns nil once the reports so far have been applied, or reports are no longer applied.
func (f *Follower) CatchUp(ctx context.Context) error {
	tables := make(chan error, 1)
	go func() { tables <- f.catchUpTables(ctx) }()
	return errors.Join(f.configs.catchUp(ctx), <-tables)
}

func (f *Follower) catchUpTables(ctx context.Context) error {
	if err := f.tables.catchUp(ctx); err != nil {
		return err
	}
	return f.o.Auth.Refresh(ctx)
}

func (f *Follower) readTables(ctx context.Context, c *changeReport) error {
	return f.o.DB.Sync(persistence.OnPrimary(ctx), c.scope())
}

func (f *Follower) readConfigs(ctx context.Context, c *changeReport) error {
	err := f.o.DB.Sync(ctx, c.scope())
	if err == nil {
		f.stats.reported.Add(int64(len(c.Configs)))
	}
	return err
}

// inbox queues the reported changes that must be read from the database.
type inbox struct {
	queued   changeBuffer
	read     func(context.Context, *changeReport) error
	source   *backlog.Source // nil on a standalone server
	awaiting chan chan error // receives a channel for the result of reading queued
	stopped  chan struct{}   // closed when reports are no longer applied
}

func (in *inbox) open(read func(context.Context, *changeReport) error) {
	in.read, in.awaiting, in.stopped = read, make(chan chan error), make(chan struct{})
}

// confirm returns once the changes of c are applied or in the backlog.
func (in *inbox) confirm(ctx context.Context, c *changeReport) {
	in.queued.add(c)
	in.source.Confirm(ctx)
}

// catchUp returns nil once the queued changes have been applied, or reports are no longer applied.
func (in *inbox) catchUp(ctx context.Context) error {
	applied := make(chan error, 1)
	select {
	case in.awaiting <- applied:
	case <-in.stopped:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case err := <-applied:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// run reads the queued changes for the callers of catchUp, until ctx is canceled. It does not use the context of a
// caller, which may give up long before a slow database responds.
func (in *inbox) run(ctx context.Context, logFailure func(context.Context, error)) {
	defer close(in.stopped)
	for failing := false; ; {
		select {
		case <-ctx.Done():
			return
		case applied := <-in.awaiting:
			err := in.readQueued(ctx)
			if !failing {
				logFailure(ctx, err)
			}
			failing = err != nil
			applied <- err
		}
	}
}

// readQueued queues the changes again after a failure.
func (in *inbox) readQueued(ctx context.Context) error {
	c := in.queued.drain()
	if !c.hasChanges() {
		return nil
	}
	err := in.read(ctx, &c)
	if err != nil {
		in.queued.putBack(&c)
	}
	return err
}
