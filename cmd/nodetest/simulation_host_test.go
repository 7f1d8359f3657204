//go:build linux

package nodetest_test

import (
	"context"
	"math/rand/v2"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/consistency/stall"
)

// All nodes share the clock and the scheduler of one synctest bubble, so these faults are imitated:
//
//   - A stall holds back a node's traffic and the ticks of its lease clock. Its other timers still
//     fire, and no goroutine stops halfway through its work.
//   - CPU starvation is a dense series of short stalls.
//   - Clock skew and clock steps advance only the clock that issues revisions. That clock ignores a
//     step back. Code that reads the wall time elsewhere sees no change.

// hostFaults repeat until they are healed. They also apply to a standalone server.
var hostFaults = []fault{
	{"repeated stalls", delaysReplication, grantsGrace, repeat(func(s *simulation, _ *rand.Rand, i int) time.Duration {
		// Nodes ping at whole seconds. Begin just before, so that the stall outlasts a ping.
		time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(880 * time.Millisecond)))
		s.stall(i, 1300*time.Millisecond)
		return 6700 * time.Millisecond
	})},
	{"clock steps", noEffect, keepsLeases, repeat(func(s *simulation, r *rand.Rand, i int) time.Duration {
		s.advanceClock(r, i)
		return between(r, time.Second, 10*time.Second)
	})},
	{"CPU starvation", delaysReplication, grantsGrace, repeat(func(s *simulation, r *rand.Rand, i int) time.Duration {
		s.stall(i, between(r, 100*time.Millisecond, 1100*time.Millisecond))
		return between(r, 50*time.Millisecond, 400*time.Millisecond)
	})},
	{"client churn", noEffect, grantsGrace, repeat(func(s *simulation, r *rand.Rand, i int) time.Duration {
		s.churn(i, 100+r.IntN(20))
		return between(r, 8*time.Second, 13*time.Second)
	})},
}

func between(r *rand.Rand, low, high time.Duration) time.Duration {
	return low + time.Duration(r.Int64N(int64(high-low)))
}

// repeat returns an injector that calls once until it is healed. once returns the delay until its
// next call.
func repeat(once func(s *simulation, r *rand.Rand, node int) time.Duration) func(*simulation, int) func() {
	return func(s *simulation, node int) func() {
		done := make(chan struct{})
		var wg sync.WaitGroup
		wg.Go(func() {
			for more := true; more; {
				more = pause(done, once(s, s.hostRandom, node))
			}
		})
		return func() {
			close(done)
			wg.Wait()
		}
	}
}

// stallableTB gives the node that is starting a context through which it can be stalled.
type stallableTB struct {
	testing.TB

	s *simulation
}

func (tb stallableTB) Context() context.Context {
	node := int(tb.s.starting.Load())
	ctx := stall.WithDelays(tb.TB.Context(), tb.s.disks[node].wait)
	return lease.WithStalls(ctx, func() { tb.s.awaitResume(node) })
}

type interval struct{ from, to time.Time }

func (s *simulation) stall(node int, d time.Duration) {
	s.mu.Lock()
	s.stalls = append(s.stalls, interval{time.Now(), time.Now().Add(d)})
	s.resumes[node] = time.Now().Add(d)
	s.mu.Unlock()
	s.holdTraffic(node)
	// A paused process loses no packets after it resumes, so the network heals first.
	time.Sleep(d - time.Nanosecond)
	s.healNetwork()
	time.Sleep(time.Nanosecond)
}

func (s *simulation) awaitResume(node int) {
	s.mu.Lock()
	at := s.resumes[node]
	s.mu.Unlock()
	time.Sleep(time.Until(at))
}

// churn opens many connections, and closes them all at once. Every twentieth has an instance.
func (s *simulation) churn(node, count int) {
	for i := range count {
		if i%20 == 0 {
			if c, ip := s.connectMortal(node); c != nil {
				defer s.reportDeath(ip, hungUp, node)
				defer c.close()
			}
		} else if c, err := tryDial(s.t, s.lab, s.lab.Nodes[node], "naming"); err == nil {
			defer c.close()
		}
	}
	time.Sleep(time.Second)
}

// advanceClock sets the revision clock of a node ahead. It uses reflection so that the server
// needs no API for that.
func (s *simulation) advanceClock(r *rand.Rand, node int) {
	v := reflect.ValueOf(s.lab.Nodes[node].Node)
	for _, field := range []string{"naming", "service", "revisions"} {
		v = v.Elem().FieldByName(field)
	}
	const timeShift = 12 // the position of the microseconds in a revision
	by := []time.Duration{2 * time.Second, time.Minute, time.Hour, 24 * time.Hour}[r.IntN(4)]
	revisions := (*distro.Clock)(v.UnsafePointer())
	revisions.See(revisions.Next(0) + uint64(by.Microseconds())<<timeShift)
}
