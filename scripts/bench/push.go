package main

import (
	"bytes"
	"context"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/controller/rpc"
)

// push measures the time until all gRPC subscribers receive a change to a service with ten
// instances.
func (b *bench) push(ctx context.Context) error {
	n, changes := max(b.size(1000), hosts), 2*b.rounds-1
	return compare(ctx, b.entrants(), b.standalone, func(l lineup) (err error) {
		var audiences [places]*audience
		for _, p := range b.entrants() {
			if audiences[p], err = gather(ctx, l[p], n); err != nil {
				return contenderError{p, err}
			}
		}
		var t tally
		for round := range 1 + changes {
			if round == 1 { // discard the first round, which overlaps the initial pushes
				t = tally{}
			}
			for _, p := range b.entrants() {
				if err := audiences[p].change(ctx, round, b.wait, &t[p]); err != nil {
					return contenderError{p, err}
				}
			}
		}
		b.printf("\nMedians of %d changes. Pairs are Pharos; r-nacos. The goal of the time is that of r-nacos.", changes)
		b.table("push", "CPU µs for each subscriber", "÷ r-nacos", "÷ release", "ms until the last has it", "the release, ms")
		b.line(fmt.Sprintf("10 instances to %s gRPC subscribers", thousands(n)),
			t.pair(ofRnacos, serverCPU), t.cpuVerdict(true), t.cpuTo(ofRelease), t.latencyVerdict(), t.of(ofRelease, latency))
		return nil
	})
}

// subscriberGroup is the subscribers of one service. The first ten also register its instances.
type audience struct {
	*contender

	awaited atomic.Pointer[news]
}

// pendingPush tracks the delivery of one change.
type news struct {
	mark    []byte // identifies the change in a push
	seen    []atomic.Bool
	missing atomic.Int64
	last    chan time.Time
}

const pushedService = "pushed"

func gather(ctx context.Context, c *contender, n int) (*audience, error) {
	a := &audience{contender: c}
	if err := c.connect(ctx, n, a.saw); err != nil {
		return nil, err
	}
	for i, s := range c.sdks[:hosts] { // no metadata yet, because r-nacos keeps the first metadata it receives
		if _, err := s.call("InstanceRequest", registerBody(pushedService, i, "")); err != nil {
			return nil, err
		}
	}
	for _, s := range c.sdks {
		if _, err := s.call("SubscribeServiceRequest", namingBody(pushedService, `"subscribe":true,"clusters":""`)); err != nil {
			return nil, err
		}
	}
	return a, nil
}

func (a *audience) saw(i int, p *rpc.Payload) {
	n := a.awaited.Load()
	if n == nil || !bytes.Contains(p.Body, n.mark) || bytes.Count(p.Body, []byte(`"ip":`)) != hosts {
		return
	}
	if !n.seen[i].Swap(true) && n.missing.Add(-1) == 0 {
		n.last <- time.Now()
	}
}

// change updates an instance's metadata, and records the latency and CPU cost of notifying all
// subscribers.
func (a *audience) change(ctx context.Context, round int, limit time.Duration, f *figures) error {
	// Health checks, as SDKs send them, keep the server from probing its clients during the push.
	for _, s := range a.sdks {
		if _, err := s.call("HealthCheckRequest", internalBody); err != nil {
			return err
		}
	}
	mark := `"round":"` + strconv.Itoa(round) + `"`
	n := &news{mark: []byte(mark), seen: make([]atomic.Bool, len(a.sdks)), last: make(chan time.Time, 1)}
	n.missing.Store(int64(len(a.sdks)))
	a.awaited.Store(n)
	began, cpu := time.Now(), cpuOf(a.nodes)
	if _, err := a.sdks[0].call("InstanceRequest", registerBody(pushedService, 0, mark)); err != nil {
		return err
	}
	select {
	case last := <-n.last:
		f.add(latency, milliseconds(last.Sub(began)))
	case <-time.After(limit):
		return fmt.Errorf("%d subscribers were not told within %v", n.missing.Load(), limit)
	case <-ctx.Done():
		return ctx.Err()
	}
	pause(ctx, 200*time.Millisecond) // include the cost of the acknowledgments
	f.add(serverCPU, float64((cpuOf(a.nodes)-cpu).Microseconds())/float64(len(a.sdks)))
	return nil
}
