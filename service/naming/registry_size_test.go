package naming_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service/naming"
)

// startRunning returns a service without a database, and runs it until the test ends.
func startRunning(t *testing.T) *naming.Service {
	t.Helper()
	s, err := naming.New(naming.Options{Expire: true})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- s.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return s
}

func liveBytes() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

func publishService(tb testing.TB, s *naming.Service, service int) {
	tb.Helper()
	r := reg("s"+strconv.Itoa(service), "10.0.0.1", 80)
	if err := s.Publish("provider", r.Key, []naming.Registration{*r}); err != nil {
		tb.Fatal(err)
	}
}

func TestInstancesAreSmallAndLeaveNothingBehind(t *testing.T) {
	const n = 40_000
	for name, add := range map[string]func(*testing.T, *naming.Service, int){
		"ten in a service": func(t *testing.T, s *naming.Service, i int) {
			t.Helper()
			register(t, s, reg("s"+strconv.Itoa(i/10), fmt.Sprintf("10.0.%d.%d", i>>8, i&255), 80))
		},
		"a service each, of one connection": func(t *testing.T, s *naming.Service, i int) {
			t.Helper()
			publishService(t, s, i)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := startRunning(t)
				before := liveBytes()
				s.Connect("provider", "10.0.0.1")
				for i := range n {
					add(t, s, i)
				}
				full := liveBytes()
				s.Disconnect("provider", false)
				time.Sleep(5 * time.Minute)
				empty := liveBytes()
				const journal = 7 << 20 // the journal is bounded but never freed
				t.Logf("%d bytes an instance, and %d stay in all", (full-empty)/n, empty-before)
				if each := (full - empty) / n; each > 500 || empty-before > journal {
					t.Errorf("an instance takes %d bytes, and %d stay after all have ended", each, empty-before)
				}
			})
		})
	}
}

func TestUnusedViewsAreEvicted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startRunning(t)
		s.Connect("provider", "10.0.0.1")
		var views [3]*naming.View
		var lists [3]*naming.Answer
		listed := func(i int) *naming.Answer { return s.List(naming.List{Key: keyOf("s" + strconv.Itoa(i))}).Answer }
		viewed := func(i int) *naming.View { return s.View(keyOf("s" + strconv.Itoa(i))) }
		for i := range lists {
			publishService(t, s, i)
			lists[i], views[i] = listed(i), viewed(i)
		}
		for range 18 {
			time.Sleep(10 * time.Second)
			listed(0)
			viewed(1)
		}
		for i, want := range [][2]bool{{true, true}, {true, false}, {false, false}} {
			if kept := [2]bool{viewed(i) == views[i], listed(i) == lists[i]}; kept != want {
				t.Errorf("service %d: its View and its list are kept: %v, want %v", i, kept, want)
			}
			if !bytes.Equal(listed(i).Body, lists[i].Body) {
				t.Errorf("service %d is listed as %s, want %s", i, listed(i).Body, lists[i].Body)
			}
		}
	})
}

func TestAClientWithManyServicesKeepsThemInOrder(t *testing.T) {
	s, rnd := startRunning(t), rand.New(rand.NewPCG(1, 2))
	s.Connect("provider", "10.0.0.1")
	var want []naming.Key
	for step := range 3000 {
		service, grows := rnd.IntN(40), step/300%2 == 0
		k := keyOf("s" + strconv.Itoa(service))
		if grows != (rnd.IntN(40) == 0) {
			publishService(t, s, service)
			if !slices.Contains(want, k) {
				want = append(want, k)
			}
		} else {
			want = slices.DeleteFunc(want, func(x naming.Key) bool { return x == k })
			if err := s.Publish("provider", k, nil); err != nil {
				t.Fatal(err)
			}
		}
		got, err := s.Published("provider")
		if err != nil || !slices.EqualFunc(got, want, func(p naming.Publication, k naming.Key) bool { return p.Key == k }) {
			t.Fatalf("step %d: it publishes %v, want %v: %v", step, got, want, err)
		}
	}
}
