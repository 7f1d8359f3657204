package barrier_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/consistency/barrier"
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
)

const (
	limit     = barrier.Limit
	roundTrip = 10 * time.Millisecond
)

// fixture is a barrier with one source and one peer.
type fixture struct {
	barrier *barrier.Barrier
	source  *barrier.Source
	calls   atomic.Int64

	mu    sync.Mutex // guards the following fields
	state cluster.State
	delay time.Duration
	err   error
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	f := &fixture{state: cluster.Up, delay: roundTrip}
	f.barrier = barrier.New(func() *cluster.View {
		f.mu.Lock()
		defer f.mu.Unlock()
		return &cluster.View{Self: "10.0.0.1:8848", Members: []cluster.Member{
			{Addr: "10.0.0.1:8848", State: cluster.Up}, {Addr: "10.0.0.2:8848", State: f.state},
		}}
	})
	t.Cleanup(func() { _ = f.barrier.Close() })
	f.source = f.barrier.Add(barrier.Replication{Confirm: f.confirm})
	return f
}

func (f *fixture) confirm(ctx context.Context, _ string, _ uint64) error {
	f.calls.Add(1)
	f.mu.Lock()
	delay, err := f.delay, f.err
	f.mu.Unlock()
	select {
	case <-time.After(delay):
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (f *fixture) setPeer(state cluster.State, delay time.Duration, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.state, f.delay, f.err = state, delay, err
}

// write records a write, and returns how long it waited.
func (f *fixture) write(ctx context.Context, timeLeft time.Duration) time.Duration {
	began, mark := time.Now(), f.barrier.Mark()
	f.source.Record()
	f.barrier.Wait(ctx, mark, timeLeft)
	return time.Since(began)
}

func TestWaitDependsOnThePeer(t *testing.T) {
	for name, c := range map[string]struct {
		state        cluster.State
		delay        time.Duration
		err          error
		first, later time.Duration
	}{
		"healthy":    {cluster.Up, roundTrip, nil, roundTrip, roundTrip},
		"starting":   {cluster.Starting, roundTrip, nil, roundTrip, roundTrip},
		"slow":       {cluster.Up, 2 * limit, nil, limit, 0},
		"frozen":     {cluster.Up, time.Hour, nil, limit, 0},
		"failing":    {cluster.Up, roundTrip, peer.ErrUnreachable, roundTrip, 0},
		"suspicious": {cluster.Suspicious, time.Hour, nil, 0, 0},
		"down":       {cluster.Down, time.Hour, nil, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(t)
				for range 2 {
					f.setPeer(c.state, c.delay, c.err)
					want := c.first
					for i := range 100 {
						if got := f.write(t.Context(), time.Minute); got != want {
							t.Fatalf("write %d waited for %v, want %v", i, got, want)
						}
						want = c.later
						time.Sleep(170 * time.Millisecond)
					}
					f.setPeer(cluster.Up, roundTrip, nil)
					time.Sleep(5 * time.Second)
					if got := f.write(t.Context(), time.Minute); got != roundTrip {
						t.Errorf("after the recovery, a write waited for %v, want %v", got, roundTrip)
					}
				}
			})
		})
	}
}

func TestWritesDuringAConfirmationShareTheNextOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		var wg sync.WaitGroup
		wg.Go(func() { f.write(t.Context(), time.Minute) })
		time.Sleep(roundTrip / 2)
		for range 50 {
			wg.Go(func() {
				if got, want := f.write(t.Context(), time.Minute), roundTrip/2+roundTrip; got != want {
					t.Errorf("a write waited for %v, want %v", got, want)
				}
			})
		}
		wg.Wait()
		if got := f.calls.Load(); got != 2 {
			t.Errorf("51 writes needed %d calls, want 2", got)
		}
	})
}

func TestOnlyTheWrittenSourceIsAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		flushes := 0
		other := f.barrier.Add(barrier.Replication{Flush: func(context.Context) { flushes++ }})
		f.source.Record()
		mark := f.barrier.Mark()
		f.barrier.Wait(t.Context(), mark, time.Minute)
		other.Record()
		f.barrier.Wait(t.Context(), mark, time.Minute)
		if calls := f.calls.Load(); calls != 0 || flushes != 1 {
			t.Errorf("got %d confirmations and %d flushes, want 0 and 1", calls, flushes)
		}
	})
}

func TestImpatientWriteDoesNotMarkThePeerAsLagging(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		if got := f.write(t.Context(), time.Millisecond); got != time.Millisecond {
			t.Errorf("a write with 1 ms left waited for %v", got)
		}
		if got, want := f.write(t.Context(), time.Minute), 2*roundTrip-time.Millisecond; got != want {
			t.Errorf("the next write waited for %v, want %v", got, want)
		}
	})
}

func TestPeerThatIsDownIsNotCalledAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.setPeer(cluster.Up, roundTrip, peer.ErrUnreachable)
		f.write(t.Context(), time.Minute)
		f.setPeer(cluster.Down, roundTrip, peer.ErrUnreachable)
		time.Sleep(time.Minute)
		if got := f.calls.Load(); got != 1 {
			t.Errorf("got %d calls, want 1", got)
		}
	})
}
