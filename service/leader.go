package service

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/persistence/sleep"
)

// LeaderLoop runs a periodic task on the cluster's leader only. The task must tolerate a brief
// period in which two nodes consider themselves the leader.
type LeaderLoop struct {
	Name    string                 // identifies the task in the log
	Leads   func() bool            // reports whether this node is the leader
	Elected func() <-chan struct{} // optional; returns a channel that closes when Leads may have changed, or nil if it never changes
	Every   time.Duration          // the interval between runs
	Late    bool                   // delays the first run until the interval Every has passed since Run was called
	Wake    <-chan struct{}        // optional; a value on this channel triggers a run immediately
	Log     *slog.Logger
}

// Run calls work periodically while this node is the leader, until ctx is canceled. The context
// passed to work is canceled when the node loses leadership. If work fails several times in a row,
// only the earliest failure is logged. Run always returns nil.
func (l LeaderLoop) Run(ctx context.Context, work func(context.Context) error) error {
	started := time.Now()
	for l.awaitLeadership(ctx, true) {
		term, cancel := context.WithCancel(ctx)
		var watch sync.WaitGroup
		watch.Go(func() {
			l.awaitLeadership(term, false)
			cancel()
		})
		l.runTerm(term, !l.Late || time.Since(started) >= l.Every, work) // the delay counts from startup, so that frequent elections cannot postpone the task forever
		watch.Wait()
	}
	return nil
}

// awaitLeadership blocks until Leads returns want. It returns false if ctx is canceled first.
func (l LeaderLoop) awaitLeadership(ctx context.Context, want bool) bool {
	for ctx.Err() == nil {
		var changed <-chan struct{}
		var poll <-chan time.Time
		if l.Elected != nil {
			changed = l.Elected()
		}
		if l.Elected == nil || changed != nil { // also poll, because Raft may announce a change just before it takes effect
			poll = sleep.Tick(time.Second)
		}
		if l.Leads() == want {
			return true
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-poll:
		}
	}
	return false
}

// runTerm calls work at each interval or wakeup until ctx is canceled, skipping the calls for which
// this node is not the leader. If due is set, the first call is immediate.
func (l LeaderLoop) runTerm(ctx context.Context, due bool, work func(context.Context) error) {
	tick := time.NewTicker(l.Every)
	defer tick.Stop()
	for failing := false; ctx.Err() == nil; due = true {
		if due && l.Leads() {
			err := work(ctx)
			if err != nil && !failing && ctx.Err() == nil {
				l.Log.Warn("background task failed; will retry", "work", l.Name, "error", err)
			}
			failing = err != nil
		}
		select {
		case <-ctx.Done():
		case <-tick.C:
		case <-l.Wake:
		}
	}
}

// Signal wakes one goroutine. Create it with a capacity of one.
type Signal chan struct{}

// Notify wakes the goroutine without blocking. Calls made before it wakes are coalesced.
func (s Signal) Notify() {
	select {
	case s <- struct{}{}:
	default:
	}
}
