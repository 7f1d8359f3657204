package alarm_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
	"github.com/pharos-registry/pharos/test/support/need"
)

const (
	replicas = 10

	day, slot = 86_400, 3 * 3600 // seconds; a service has at most one incident per slot
)

// groundTruth records the failures that the generator injected into a service.
type groundTruth struct {
	Down      [7]int // downtime per day
	Outages   int
	Instances map[string][2]int // downtime and drop count per address
	Alarms    []string
}

type event struct {
	at int
	do func()
}

// failureGenerator generates random failures and records their expected results.
type failureGenerator struct {
	*rand.Rand
	*fixture

	events []event
	truth  map[string]*groundTruth
}

// fail schedules a range of instances to be unhealthy or deregistered for length seconds.
func (f *failureGenerator) fail(name string, from, to, at, length int) {
	kind := []health{unhealthy, deregistered}[f.IntN(2)]
	f.events = append(f.events, event{at, func() { f.setInstances(name, from, to, kind) }}, event{at + length, func() { f.setInstances(name, from, to, healthy) }})
	t := f.truth[name]
	for n := from; n < to; n++ {
		t.Instances[ip(n)] = [2]int{t.Instances[ip(n)][0] + length, t.Instances[ip(n)][1] + 1}
	}
	if to-from == replicas {
		t.Outages++
		t.Down[at/day] += length
	}
}

// addIncident schedules a random incident, and returns the condition that must fire, or "" if none
// must.
func (f *failureGenerator) addIncident(name string, at int) string {
	switch f.IntN(7) {
	case 0:
		f.fail(name, 0, replicas, at, 20+f.IntN(900))
		return alarm.ServiceDown
	case 1: // an outage that is too short for an alarm
		f.fail(name, 0, replicas, at, 1+f.IntN(9))
	case 2:
		f.fail(name, 0, 5+f.IntN(5), at, 70+f.IntN(900))
		return alarm.ServiceShrunk
	case 3: // too short for an alarm
		f.fail(name, 0, 6+f.IntN(4), at, 1+f.IntN(59))
	case 4: // too few instances for an alarm
		f.fail(name, 0, 1+f.IntN(4), at, 1+f.IntN(900))
	case 5: // a rolling restart
		for n := range replicas {
			f.fail(name, n, n+1, at+30*n, 5+f.IntN(50))
		}
	default:
		n, times, period := f.IntN(replicas), 2+f.IntN(5), 30+f.IntN(250)
		for i := range times {
			f.fail(name, n, n+1, at+period*i, 1+f.IntN(25))
		}
		if times >= 4 && 3*period <= 600 {
			return alarm.ServiceFlapping
		}
	}
	return ""
}

// restart schedules 100 seconds of server downtime. The server restarts with an empty registry, and
// clients take up to 50 more seconds to register again.
func (f *failureGenerator) restart(at int) {
	f.events = append(f.events, event{at, func() {
		f.stop()
		for name := range f.truth {
			f.setInstances(name, 0, replicas, deregistered)
		}
		faketime.Pass(99 * time.Second)
		f.start()
		f.closeDatabase()
	}})
	for i := range len(f.truth) {
		f.events = append(f.events, event{at + 101 + f.IntN(50), func() { f.setInstances(fmt.Sprint("s", i), 0, replicas, healthy) }})
	}
}

// Every injected outage and alarm is reported, and no others. The long mode simulates 5,000
// instances for a week. The default mode is shorter and denser, so that it also overflows the alarm
// history.
func TestRandomFailuresAreReportedExactly(t *testing.T) {
	services, days, oneSlotIn := need.Size(120, 500), need.Size(2, 7), need.Size(1, 8)
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		f, start := &failureGenerator{Rand: rand.New(rand.NewPCG(17, 2)), fixture: l, truth: map[string]*groundTruth{}}, time.Now()
		l.closeDatabase()
		for i := range services {
			name, want := fmt.Sprint("s", i), &groundTruth{Instances: map[string][2]int{}}
			f.truth[name] = want
			l.setInstances(name, 0, replicas, healthy)
			for at := 0; at < days*day; at += slot {
				if f.IntN(oneSlotIn) > 0 {
					continue
				}
				if condition := f.addIncident(name, at+300+f.IntN(900)); condition != "" {
					want.Alarms = append(want.Alarms, "firing "+condition, "resolved "+condition)
				}
			}
		}
		restarts, end := days/2, days*day-1
		for i := range restarts {
			f.restart((2*i+1)*day + slot)
		}
		slices.SortStableFunc(f.events, func(a, b event) int { return a.at - b.at })
		for _, e := range append(f.events, event{end, func() {}}) {
			faketime.Pass(time.Until(start.Add(time.Duration(e.at) * time.Second)))
			e.do()
		}

		notified, messages, outages, alarms := map[string][]string{}, l.drain(), 0, 0
		for _, m := range messages {
			for _, a := range m.Alarms {
				notified[a.Subject.Name] = append(notified[a.Subject.Name], a.State+" "+a.Condition)
			}
		}
		for name, want := range f.truth {
			r := l.report(name)
			got := &groundTruth{Outages: int(r.Outages), Instances: map[string][2]int{}, Alarms: notified[name]}
			for i, d := range r.Days[len(r.Days)-days:] {
				got.Down[i] = int(d.Down)
			}
			for _, in := range r.Instances {
				if in.Down+in.Drops > 0 {
					got.Instances[in.IP] = [2]int{int(in.Down), int(in.Drops)}
				}
			}
			st.Equal(t, name, got, want)
			// The first second is not observed, nor is each restart until the sample one minute
			// after it.
			st.Equal(t, "observed, instances, listed outages", fmt.Sprint(r.Observed, len(r.Instances), len(r.Recent)), fmt.Sprint(end-1-restarts*159, replicas, want.Outages))
			outages, alarms = outages+want.Outages, alarms+len(want.Alarms)/2
			if t.Failed() {
				return
			}
		}
		st.Equal(t, "alarms in the history", len(l.alarms.List(true, "en", unrestricted)), 500)
		t.Logf("%d events, %d outages, %d alarms in %d messages", len(f.events), outages, alarms, len(messages))
	})
}
