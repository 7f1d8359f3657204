package config_test

import (
	"context"
	"maps"
	"math/rand/v2"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/config"
)

// TestListenersAreCounted subscribes and cancels at random, and checks the incrementally maintained
// counts.
func TestListenersAreCounted(t *testing.T) {
	c, r := config.NewCache(), rand.New(rand.NewPCG(3, 1))
	listeners, waiters := make([]countingListener, 100), make([]config.Waiter, 400)
	for range 2000 {
		i := r.IntN(len(waiters))
		if w := &waiters[i]; w.Waiting() {
			w.Cancel()
		} else {
			c.WatchAny(w, config.Key{DataID: strconv.Itoa(r.IntN(300))}, &listeners[i%len(listeners)])
		}
		want, clients := map[config.Key]int{}, map[int]bool{}
		for i := range waiters {
			if waiters[i].Waiting() {
				want[waiters[i].Key()]++
				clients[i%len(listeners)] = true
			}
		}
		if got := c.Watching(); !maps.Equal(got, want) || c.Listeners() != len(clients) {
			t.Fatalf("%d clients listen to %v, not %d to %v", c.Listeners(), got, len(clients), want)
		}
	}
}

// TestDigestsAreFollowed calls FollowDigests when some configs already exist.
func TestDigestsAreFollowed(t *testing.T) {
	s, r := newService(t), rand.New(rand.NewPCG(4, 1))
	got := map[config.Key]uint64{}
	for i := range 100 {
		if i == 20 {
			s.Cache().FollowDigests(func(k config.Key, old, now uint64) {
				if got[k] != old {
					t.Errorf("%v was %d, not %d", k, got[k], old)
				}
				got[k] = now
				if now == 0 {
					delete(got, k)
				}
			})
		}
		k := config.Key{Group: "G", DataID: strconv.Itoa(r.IntN(20))}
		if r.IntN(3) > 0 {
			publish(t, s, config.Publish{Key: k, Content: pickOne(r, "1", "2"), Tag: pickOne(r, "", "", "blue")})
		} else if err := s.Remove(t.Context(), k, pickOne(r, "", "blue"), config.Author{}); err != nil {
			t.Fatal(err)
		}
	}
	if want := maps.Collect(s.Cache().Digests); !maps.Equal(got, want) || s.Cache().Len() != len(want) {
		t.Errorf("%d configs with %v, not %v", s.Cache().Len(), got, want)
	}
}

func TestRecountOnlyWhenUsageIsWrong(t *testing.T) {
	path := t.TempDir() + "/pharos.db"
	synctest.Test(t, func(t *testing.T) {
		db, err := persistence.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = db.Close() }()
		recounts := make(chan struct{}, 10)
		db.Observe(func(op persistence.Op, _ persistence.Result) {
			if _, ok := op.(persistence.CorrectUsage); ok {
				recounts <- struct{}{}
			}
		})
		s, careless := newServiceOn(t, db), newServiceOn(t, db, func(o *config.Options) { o.CountUsage = false })
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go func() { _ = s.Run(ctx) }()
		for want, svc := range []*config.Service{s, careless} {
			publish(t, svc, config.Publish{Key: config.Key{Group: "G", DataID: strconv.Itoa(want)}, Content: "x"})
			publish(t, svc, config.Publish{Key: config.Key{Tenant: "dev", Group: "G", DataID: strconv.Itoa(want)}, Content: "x"})
			time.Sleep(3*time.Hour + time.Minute)
			if len(recounts) != want {
				t.Errorf("counted %d times, not %d", len(recounts), want)
			}
		}
	})
}
