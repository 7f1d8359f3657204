package peer

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/consistency/peer/peertest"
)

func TestPartitionAndHeal(t *testing.T) {
	for _, tt := range []struct {
		name string
		cut  func(*peertest.Network)
	}{
		{"both ways", func(n *peertest.Network) { n.Part("a:1", "b:1") }},
		{"requests are lost", func(n *peertest.Network) { n.Cut("a:1", "b:1") }},
		{"answers are lost", func(n *peertest.Network) { n.Cut("b:1", "a:1") }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nw := peertest.NewNetwork()
				a := newNode(t, nw, "a:1", secretCredentials(t, secret), nil)
				newNode(t, nw, "b:1", secretCredentials(t, secret), registerTestHandlers)
				call := func() error {
					ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
					defer cancel()
					_, err := Call[point, point](ctx, a, "b:1", "swap", point{})
					return err
				}
				if err := call(); err != nil {
					t.Fatal(err)
				}
				tt.cut(nw)
				if err := call(); !errors.Is(err, ErrTimeout) || NotSent(err) {
					t.Errorf("on the open connection: %v", err)
				}
				if err := call(); !errors.Is(err, ErrUnreachable) || !NotSent(err) {
					t.Errorf("on a new one: %v", err)
				}
				nw.HealAll()
				if err := call(); err != nil {
					t.Errorf("after the cut: %v", err)
				}
				nw.Reset("a:1", "b:1")
				synctest.Wait()
				if err := call(); err != nil {
					t.Errorf("after a reset: %v", err)
				}
			})
		})
	}
}

// A call that timed out during a partition is not executed after the partition heals.
func TestAbandonedCallIsNotExecuted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nw := peertest.NewNetwork()
		a := newNode(t, nw, "a:1", secretCredentials(t, secret), nil)
		var served atomic.Int64
		newNode(t, nw, "b:1", secretCredentials(t, secret), func(n *Node) {
			n.Handle("count", func(context.Context, []byte) ([]byte, error) {
				served.Add(1)
				return nil, nil
			})
		})
		if _, err := a.Call(t.Context(), "b:1", "count", nil); err != nil {
			t.Fatal(err)
		}
		nw.Cut("a:1", "b:1")
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		if _, err := a.Call(ctx, "b:1", "count", nil); !errors.Is(err, ErrTimeout) {
			t.Fatal(err)
		}
		nw.HealAll()
		time.Sleep(time.Second)
		synctest.Wait()
		if served.Load() != 1 {
			t.Errorf("made %d times", served.Load())
		}
	})
}

func TestDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nw := peertest.NewNetwork()
		a := newNode(t, nw, "a:1", secretCredentials(t, secret), nil)
		newNode(t, nw, "b:1", secretCredentials(t, secret), registerTestHandlers)
		for _, d := range []time.Duration{0, 30 * time.Millisecond} {
			nw.Delay("a:1", "b:1", d)
			nw.Delay("b:1", "a:1", d)
			for range 2 { // The very first call also dials.
				began := time.Now()
				if _, err := Call[point, point](t.Context(), a, "b:1", "swap", point{}); err != nil {
					t.Fatal(err)
				}
				if got := time.Since(began); got != 2*d {
					t.Errorf("a call took %v with a delay of %v each way", got, d)
				}
			}
		}
	})
}

// The next call after a peer's restart reconnects.
func TestPeerRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nw := peertest.NewNetwork()
		a := newNode(t, nw, "a:1", secretCredentials(t, secret), nil)
		for range 3 {
			b := newNode(t, nw, "b:1", secretCredentials(t, secret), registerTestHandlers)
			if _, err := Call[point, point](t.Context(), a, "b:1", "swap", point{}); err != nil {
				t.Fatal(err)
			}
			if err := b.Close(); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			if _, err := Call[point, point](t.Context(), a, "b:1", "swap", point{}); !errors.Is(err, ErrUnreachable) {
				t.Fatalf("with the peer gone: %v", err)
			}
		}
	})
}

// Canceling a call cancels the remote handler.
func TestCancelPropagates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nw := peertest.NewNetwork()
		a := newNode(t, nw, "a:1", secretCredentials(t, secret), nil)
		ended := make(chan time.Time, 1)
		newNode(t, nw, "b:1", secretCredentials(t, secret), func(n *Node) {
			n.Handle("hang", func(ctx context.Context, _ []byte) ([]byte, error) {
				<-ctx.Done()
				ended <- time.Now()
				return nil, ctx.Err()
			})
		})
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(300*time.Millisecond, cancel)
		began := time.Now()
		if _, err := a.Call(ctx, "b:1", "hang", nil); !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		if got := (<-ended).Sub(began); got != 300*time.Millisecond {
			t.Errorf("handler ended after %v", got)
		}
	})
}

func TestBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nw := peertest.NewNetwork()
		a := newNode(t, nw, "a:1", secretCredentials(t, secret), nil)
		newNode(t, nw, "b:1", secretCredentials(t, secret), registerTestHandlers)
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		for range maxInFlightRequests {
			wg.Go(func() { _, _ = Call[any, bool](ctx, a, "b:1", "hang", struct{}{}) })
		}
		synctest.Wait()
		if _, err := Call[point, point](t.Context(), a, "b:1", "swap", point{}); !errors.Is(err, ErrBusy) {
			t.Errorf("above the limit: %v", err)
		}
		cancel()
		wg.Wait()
		synctest.Wait()
		if _, err := Call[point, point](t.Context(), a, "b:1", "swap", point{}); err != nil {
			t.Errorf("below it again: %v", err)
		}
	})
}

func isTimeout(err error) bool {
	ne, ok := errors.AsType[net.Error](err)
	return ok && ne.Timeout()
}
