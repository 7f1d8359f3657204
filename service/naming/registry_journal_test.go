package naming_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// eventLines returns a service's instance events, one string each.
func eventLines(s *naming.Service, k naming.Key) []string {
	var out []string
	all, _ := s.Happenings(k)
	for _, h := range all {
		line := fmt.Sprintf("%s %s:%d", h.Kind, h.IP, h.Port)
		if h.By != "" {
			line += " by " + h.By
		}
		if h.Set != nil && h.Set.Weight != nil {
			line += fmt.Sprintf(" weight %v", *h.Set.Weight)
		}
		if h.Set != nil && h.Set.Enabled != nil {
			line += fmt.Sprintf(" enabled %v", *h.Set.Enabled)
		}
		if h.Set != nil && h.Set.Metadata {
			line += " metadata"
		}
		out = append(out, line)
	}
	return out
}

func byUser(user string) func(*naming.Registration) {
	return func(r *naming.Registration) { r.By = user }
}

func TestInstanceEvents(t *testing.T) {
	for name, tt := range map[string]struct {
		do   func(*testing.T, *naming.Service)
		want []string
	}{
		"silence": {func(t *testing.T, s *naming.Service) {
			t.Helper()
			register(t, s, reg("x", "10.0.0.1", 80))
			register(t, s, reg("x", "10.0.0.1", 80)) // unchanged, so no event
			for range 5 {
				faketime.Pass(5 * time.Second)
				lightBeat(t, s, "x")
			}
			faketime.Pass(17 * time.Second)
			lightBeat(t, s, "x")
			faketime.Pass(32 * time.Second)
		}, []string{"registered 10.0.0.1:80", "unhealthy 10.0.0.1:80", "healthy 10.0.0.1:80", "unhealthy 10.0.0.1:80", "expired 10.0.0.1:80"}},
		"a client": {func(t *testing.T, s *naming.Service) {
			t.Helper()
			register(t, s, reg("x", "10.0.0.1", 80, byUser("li")))
			register(t, s, reg("x", "10.0.0.1", 80, byUser("li"), meta("a=1")))
			if err := s.Deregister(t.Context(), reg("x", "10.0.0.1", 80, byUser("wang"))); err != nil {
				t.Error(err)
			}
			if err := s.Deregister(t.Context(), reg("x", "10.0.0.1", 80)); err != nil {
				t.Error(err)
			}
		}, []string{"registered 10.0.0.1:80 by li", "altered 10.0.0.1:80 by li", "deregistered 10.0.0.1:80 by wang"}},
		"persistent": {func(t *testing.T, s *naming.Service) {
			t.Helper()
			register(t, s, reg("x", "10.0.0.1", 80, persistent, byUser("li")))
			register(t, s, reg("x", "10.0.0.1", 80, persistent, meta("a=1")))
			for _, healthy := range []bool{false, false, true} {
				if err := s.SetHealth(t.Context(), keyOf("x"), "10.0.0.1", 80, healthy); err != nil {
					t.Error(err)
				}
			}
			if err := s.Deregister(t.Context(), reg("x", "10.0.0.1", 80, persistent, byUser("wang"))); err != nil {
				t.Error(err)
			}
		}, []string{"registered 10.0.0.1:80 by li", "altered 10.0.0.1:80", "unhealthy 10.0.0.1:80", "healthy 10.0.0.1:80", "deregistered 10.0.0.1:80 by wang"}},
		"a connection": {func(t *testing.T, s *naming.Service) {
			t.Helper()
			s.Connect("one", "10.0.0.1")
			for _, ports := range [][]uint16{{80, 81, 82}, {81, 82}, {81, 82}} { // a change of slot is not an event
				var all []naming.Registration
				for _, port := range ports {
					all = append(all, *reg("x", "10.0.0.1", port, byUser("li")))
				}
				if err := s.Publish("one", keyOf("x"), all); err != nil {
					t.Error(err)
				}
			}
			if err := s.Publish("one", keyOf("x"), []naming.Registration{*reg("x", "10.0.0.1", 82)}); err != nil {
				t.Error(err)
			}
			s.Disconnect("one", false)
		}, []string{
			"registered 10.0.0.1:80 by li", "registered 10.0.0.1:81 by li", "registered 10.0.0.1:82 by li",
			"deregistered 10.0.0.1:80 by li", "deregistered 10.0.0.1:81", "disconnected 10.0.0.1:82",
		}},
	} {
		t.Run(name, func(t *testing.T) {
			withFakeTime(t, naming.Options{}, func(w fixture) {
				heard := 0
				w.s.OnHappening(func(naming.Key) { heard++ })
				tt.do(w.t, w.s)
				faketime.Pass(time.Millisecond)
				if d := cmp.Diff(tt.want, eventLines(w.s, keyOf("x"))); d != "" {
					w.t.Errorf("-want +got\n%s", d)
				}
				if heard != len(tt.want) {
					w.t.Errorf("heard of %d, not of %d", heard, len(tt.want))
				}
				if other := eventLines(w.s, keyOf("y")); other != nil {
					w.t.Errorf("of another service: %v", other)
				}
			})
		})
	}
}

// The journal keeps only the latest events of a noisy service, and reports since when they are
// complete.
func TestInstanceEventsAreBounded(t *testing.T) {
	withFakeTime(t, naming.Options{}, func(w fixture) {
		t, s := w.t, w.s
		_, began := s.Happenings(keyOf("x"))
		for range 1000 {
			register(t, s, reg("x", "10.0.0.1", 80))
			faketime.Pass(time.Second)
			if err := s.Deregister(t.Context(), reg("x", "10.0.0.1", 80)); err != nil {
				t.Fatal(err)
			}
		}
		all, since := s.Happenings(keyOf("x"))
		if len(all) != 512 || !since.After(began) || (all[0].At != since.Add(time.Second).UnixMilli() && all[0].At != since.UnixMilli()) {
			t.Errorf("%d are kept, since %v: the first of %v", len(all), since, time.UnixMilli(all[0].At))
		}
		for i := range all[1:] {
			if all[i].At > all[i+1].At {
				t.Fatal("they are in no order")
			}
		}
		if all[len(all)-1].Kind != naming.Deregistered {
			t.Errorf("the last is %+v", all[len(all)-1])
		}
	})
}
