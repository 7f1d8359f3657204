package backlog_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/consistency/backlog"
	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/persistence/sleep"
)

// run calls fn in the background until the test ends.
func run(ctx context.Context, fn func(context.Context) error) {
	go func() { _ = fn(ctx) }()
}

// taking returns a catch-up function that needs the duration d.
func taking(d time.Duration) func(context.Context) error {
	return func(ctx context.Context) error {
		sleep.For(ctx, d)
		return ctx.Err()
	}
}

func TestQuickChangeLeavesNoBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := backlog.New()
		b.Add(taking(backlog.Patience / 2)).Confirm(t.Context())
		if b.IsBehind() {
			t.Error("the node is behind")
		}
	})
}

func TestFailingSourceStaysInTheBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := backlog.New()
		run(t.Context(), b.Run)
		var healed atomic.Bool
		s := b.Add(func(context.Context) error {
			if healed.Load() {
				return nil
			}
			return errors.New("the disk is full")
		})
		s.Confirm(t.Context())
		if !b.IsBehind() || b.IsOverdue() || b.Await(t.Context(), backlog.Limit) || !b.IsOverdue() {
			t.Fatalf("behind: %t, age: %v", b.IsBehind(), b.Age())
		}
		began := time.Now()
		s.Confirm(t.Context())
		if b.Await(t.Context(), backlog.Limit) || time.Since(began) != 0 {
			t.Errorf("an overdue backlog delayed a write and a request by %v", time.Since(began))
		}
		healed.Store(true)
		if !b.Await(t.Context(), time.Minute) || b.IsBehind() || b.Age() != 0 {
			t.Error("the node has not caught up")
		}
	})
}

func TestRequestWaitsOnlyForEarlierChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := backlog.New()
		run(t.Context(), b.Run)
		s := b.Add(taking(time.Second))
		s.Record()
		time.AfterFunc(time.Second/2, s.Record)
		if !b.Await(t.Context(), backlog.Limit) || !b.IsBehind() {
			t.Error("the first change is not applied, or the second is forgotten")
		}
		if !b.Await(t.Context(), backlog.Limit) || b.IsBehind() {
			t.Error("the second change is not applied")
		}
	})
}

func TestPauseCountsAsAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var clock lease.Clock
		var paused atomic.Bool
		run(lease.WithStalls(t.Context(), func() {
			for paused.Load() {
				time.Sleep(time.Millisecond)
			}
		}), clock.Run)
		b := backlog.New()
		b.WatchPauses(&clock, taking(time.Second/4))
		run(t.Context(), b.Run)
		for range 2 {
			time.Sleep(time.Minute)
			if b.IsBehind() {
				t.Fatal("the node is behind without a pause")
			}
			paused.Store(true)
			time.Sleep(time.Second)
			if !b.IsBehind() { // before the clock's next tick
				t.Error("the node is not behind after a pause")
			}
			paused.Store(false)
			time.Sleep(time.Second / 8)
			if !b.Await(t.Context(), backlog.Limit) || b.IsBehind() {
				t.Error("the node has not caught up")
			}
		}
	})
}
