package sla

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/service/naming"
)

const services, replicas = 500, 10

func newLoadedService(tb testing.TB) (*Service, []naming.Registration) {
	tb.Helper()
	registry, err := naming.New(naming.Options{})
	all := make([]naming.Registration, services*replicas)
	for i := 0; i < len(all) && err == nil; i++ {
		all[i] = naming.Registration{
			Key: naming.Key{Namespace: "public", Group: "G", Service: fmt.Sprint("s", i%services)},
			IP:  fmt.Sprintf("10.0.%d.%d", i/250, i%250), Port: 80, Cluster: "DEFAULT", Weight: 1, Healthy: true, Enabled: true, Ephemeral: true,
		}
		err = registry.Register(tb.Context(), &all[i])
	}
	if err != nil {
		tb.Fatal(err)
	}
	return &Service{
		o: Options{Naming: registry, Timings: new(Timings), Majority: func() bool { return true }}, clock: clock{Now: toUint32(time.Now().Unix())},
		records: map[naming.Key]*record{}, unsaved: map[naming.Key]*record{},
	}, all
}

// BenchmarkCost alternates between batches with and without measurement, and reports the median
// overhead. Each batch represents one second, so it includes one sample. The calls bypass HTTP and
// gRPC, which would make the overhead look smaller.
func BenchmarkCost(b *testing.B) {
	const perSecond = 50_000
	s, all := newLoadedService(b)
	registry := s.o.Naming
	for name, call := range map[string]func(*naming.Registration) bool{
		"register": func(r *naming.Registration) bool {
			r.Weight = 3 - r.Weight
			return registry.Register(b.Context(), r) == nil
		},
		"query": func(r *naming.Registration) bool { return len(registry.List(naming.List{Key: r.Key}).Body) > 0 },
	} {
		b.Run(name, func(b *testing.B) {
			batch := func(measured bool) float64 {
				feed := naming.OpenFeed(registry.Registry)
				s.sample(feed)
				if !measured {
					feed.Close()
				}
				began := time.Now()
				for i := range perSecond {
					if !call(&all[i%len(all)]) {
						b.Fatal("refused")
					}
				}
				if measured {
					s.sample(feed)
				}
				return float64(time.Since(began))
			}
			var ratios, plain []float64
			for first := true; b.Loop(); first = !first {
				took := map[bool]float64{first: batch(first), !first: batch(!first)}
				ratios, plain = append(ratios, took[true]/took[false]), append(plain, took[false])
			}
			slices.Sort(ratios)
			b.ReportMetric(slices.Min(plain)/perSecond, "ns/op")
			b.ReportMetric(100*(ratios[len(ratios)/2]-1), "%more")
		})
	}
}

// BenchmarkSample measures one sample in which every service has changed.
func BenchmarkSample(b *testing.B) {
	s, _ := newLoadedService(b)
	for b.Loop() {
		s.sample(naming.OpenFeed(s.o.Naming.Registry))
	}
}

// The live heap after garbage collection does not depend on machine load. This test must not run in
// parallel with others.
func TestMemoryPerInstance(t *testing.T) {
	heap := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	s, _ := newLoadedService(t)
	before := heap()
	s.sample(naming.OpenFeed(s.o.Naming.Registry))
	s.unsaved = nil
	for _, days := range []int{0, 2 * MaxDays} {
		for range days {
			s.clock.Now += day
			s.trim()
		}
		each := (heap() - before) / (services * replicas)
		t.Logf("after %d quiet days: %d bytes for each instance", days, each)
		if each > 120 || len(s.records) != services {
			t.Errorf("%d bytes for each instance of %d services", each, len(s.records))
		}
	}
}

// The record of a service that constantly fails and changes its addresses stays bounded and
// accurate.
func TestRecordStaysBounded(t *testing.T) {
	c := &clock{Now: 20_000 * day}
	r := &record{Booked: c.Now}
	const days = 3 * MaxDays
	for i := range Seconds(days) {
		r.update(c, []*naming.Instance{{IP: fmt.Sprint("host", i), Weight: 1, Healthy: true, Enabled: true}, {IP: "sick"}}, nil)
		c.Now += day - i - 1
		r.update(c, []*naming.Instance{{IP: "sick", Healthy: true}}, nil)
		c.Now += i + 1
		r.trim(c, c.firstDay(MaxDays))
	}
	sick := lastN(r.Instances, 1)[0]
	got := fmt.Sprint(len(r.Days), len(r.Instances), len(r.Trouble.Outages), len(r.Trouble.Peaks), len(sick.Past.Days), r.Days[MaxDays-2].Down)
	if want := fmt.Sprint(MaxDays, minDeparted+1, maxOutages, 1, MaxDays, days); got != want {
		t.Errorf("days, instances, outages, peaks, days of an instance, downtime of yesterday: %s, want %s", got, want)
	}
}
