package live_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service/console/live"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

func TestSeriesResolutionAndRetention(t *testing.T) {
	t.Parallel()
	s := live.NewSeries()
	if w := s.Since(time.Hour, nil); w.T == nil || len(w.T) != 0 {
		t.Errorf("%+v", w)
	}
	at := time.Unix(1_800_000_000, 0)
	const hours = 26
	for i := range int(hours * time.Hour / live.Fine) {
		values := map[string]float64{"a": float64(i)}
		if i >= 1000 { // this series starts later
			values["b"] = 1
		}
		s.Add(at.Add(time.Duration(i)*live.Fine), values)
	}
	fine := s.Since(15*time.Minute, []string{"a"})
	if len(fine.T) != 180 || len(fine.Values) != 1 || len(fine.Values["a"]) != 180 || fine.Step != 5000 {
		t.Fatalf("%d times, %d series, step %d", len(fine.T), len(fine.Values), fine.Step)
	}
	if v := fine.Values["a"]; *v[179]-*v[178] != 1 || fine.T[179]-fine.T[178] != 5000 {
		t.Error("the values are not those of the times")
	}
	if hour := s.Since(time.Hour, nil); len(hour.T) != 720 {
		t.Errorf("an hour has %d times", len(hour.T))
	}
	day := s.Since(24*time.Hour, nil)
	if len(day.T) != 24*60 || len(day.Values["b"]) != len(day.T) || day.Step != 60_000 {
		t.Errorf("a day has %d times", len(day.T))
	}
	if v := day.Values["a"]; *v[100]-*v[99] != 12 { // each mean covers twelve samples
		t.Errorf("means %v and %v", *v[99], *v[100])
	}
}

func TestSeriesReportsMissingSamples(t *testing.T) {
	t.Parallel()
	s := live.NewSeries()
	at := time.Unix(1_800_000_000, 0)
	s.Add(at, map[string]float64{"a": 1})
	s.Add(at.Add(live.Fine), map[string]float64{"a": 2, "b": 3})
	w := s.Since(time.Hour, nil)
	if w.Values["b"][0] != nil || *w.Values["b"][1] != 3 {
		t.Errorf("%v", w.Values["b"])
	}
}

func topicKinds(ev live.Event) []string {
	var out []string
	for _, t := range ev.Topics {
		out = append(out, t.Kind)
	}
	slices.Sort(out)
	return out
}

// Changes are batched for one second, and each topic appears once in an event.
func TestEventsAreBatchedAndBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e := live.NewEvents()
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- e.Run(ctx) }()
		r, seq := e.Follow(1)
		if again, _ := e.Follow(1); again != nil {
			t.Error("more readers than there may be")
		}
		for range 100 {
			e.Changed(live.Topic{Kind: live.Nodes}, live.Topic{Kind: live.Access})
		}
		ev := <-r.C()
		if got := topicKinds(ev); !slices.Equal(got, []string{live.Access, live.Nodes}) || ev.Seq != seq+1 {
			t.Errorf("%+v", ev)
		}
		if all, last, known, _ := e.Since(seq); !known || len(all) != 1 || last != ev.Seq {
			t.Errorf("%v %d %v", all, last, known)
		}
		if got := e.Last(); got != ev.Seq {
			t.Errorf("the last event is said to be %d, and is %d", got, ev.Seq)
		}
		if _, _, known, _ := e.Since(e.Last() + 5); known {
			t.Error("events of another run are known")
		}

		for i := range 1000 {
			e.Changed(live.Topic{Kind: live.Config, Name: string(rune('a' + i%26)), Group: string(rune(i))})
		}
		if got := topicKinds(<-r.C()); !slices.Equal(got, []string{live.Everything}) {
			t.Errorf("of a thousand topics %d are sent", len(got))
		}

		for range 40 { // the reader falls behind
			e.Changed(live.Topic{Kind: live.Nodes})
			faketime.Pass(2 * time.Second)
		}
		n := 0
		for len(r.C()) > 0 {
			<-r.C()
			n++
		}
		e.Changed(live.Topic{Kind: live.Nodes})
		if got := topicKinds(<-r.C()); n > 16 || !slices.Equal(got, []string{live.Everything}) {
			t.Errorf("after %d events that were read late it receives %v", n, got)
		}
		r.Close()
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// Events are discarded while there are no readers, and the next reader learns of the gap.
func TestEventsAreDiscardedWithoutReaders(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e := live.NewEvents()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() { _ = e.Run(ctx) }()
		_, seq, _, _ := e.Since(0)
		time.Sleep(5 * time.Minute)
		e.Changed(live.Topic{Kind: live.Nodes})
		faketime.Pass(2 * time.Second)
		if _, _, known, _ := e.Since(seq); known {
			t.Error("what was missed is not said")
		}
	})
}
