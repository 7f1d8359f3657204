package push_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/service/naming/push"
)

// fakeRegistry supplies the hub's Options in tests.
type fakeRegistry struct {
	t       testing.TB
	stats   *push.Stats
	mu      sync.Mutex
	subs    map[push.Topic][]push.Subscriber
	version map[push.Topic]int
	renders int
	off     bool
	peers   map[string]*recorder
}

func (r *fakeRegistry) subscribe(t push.Topic, id, clusters string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.subs[t] = append(r.subs[t], push.Subscriber{ID: id, Clusters: clusters})
}

func (r *fakeRegistry) change(t push.Topic) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.version[t]++
}

func (r *fakeRegistry) options(window time.Duration) push.Options {
	return push.Options{
		Window: window,
		Retry:  time.Second,
		Subscribers: func(t push.Topic, into []push.Subscriber) []push.Subscriber {
			r.mu.Lock()
			defer r.mu.Unlock()
			return append(into, r.subs[t]...)
		},
		Render: func(t push.Topic, s push.Subscriber, f push.Form) (string, []byte) {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.renders++
			return "kind", fmt.Appendf(nil, "%s[%s]%d/%d", t.Service, s.Clusters, r.version[t], f)
		},
		Peer: func(id string) push.Conn {
			r.mu.Lock()
			defer r.mu.Unlock()
			if p, ok := r.peers[id]; ok {
				return p
			}
			return nil
		},
		Enabled: func() bool {
			r.mu.Lock()
			defer r.mu.Unlock()
			return !r.off
		},
		Stats: r.stats,
		Log:   slog.New(slog.DiscardHandler),
	}
}

func newFakeRegistry(tb testing.TB) *fakeRegistry {
	tb.Helper()
	return &fakeRegistry{t: tb, stats: &push.Stats{}, subs: map[push.Topic][]push.Subscriber{}, version: map[push.Topic]int{}, peers: map[string]*recorder{}}
}

// recorder is a connection that records each message with its time.
type recorder struct {
	start time.Time
	block chan struct{} // if not nil, Send blocks on it
	fail  int           // number of initial sends that fail

	mu     sync.Mutex
	got    []string
	closed bool
}

func (r *recorder) Send(m push.Message) error {
	if r.block != nil {
		<-r.block
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.fail > 0 {
		r.fail--
		return errors.New("refused")
	}
	r.got = append(r.got, fmt.Sprintf("%s@%d", m.Body, time.Since(r.start).Milliseconds()))
	return nil
}

func (r *recorder) Close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
}

func (r *recorder) received() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.got)
}

func topicOf(name string) push.Topic {
	return push.Topic{Namespace: "public", Group: "DEFAULT_GROUP", Service: name}
}

// withHub runs fn under fake time with a running hub.
func withHub(t *testing.T, window time.Duration, fn func(w *fakeRegistry, h *push.Hub)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := newFakeRegistry(t)
		h := push.New(w.options(window))
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- h.Run(ctx) }()
		fn(w, h)
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func checkReceived(tb testing.TB, got []string, want ...string) {
	tb.Helper()
	if d := cmp.Diff(want, got); d != "" {
		tb.Errorf("notified (-want +got):\n%s", d)
	}
}
