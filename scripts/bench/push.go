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
	n, changes := max(b.size(1000), instancesPerService), 2*b.rounds-1
	return compare(ctx, b.enabledKinds(), b.standalone, func(l deploymentSet) (err error) {
		var audiences [numKinds]*subscriberGroup
		for _, p := range b.enabledKinds() {
			if audiences[p], err = subscribeAll(ctx, l[p], n); err != nil {
				return deploymentError{p, err}
			}
		}
		var t results
		for round := range 1 + changes {
			if round == 1 { // discard the first round, which overlaps the initial pushes
				t = results{}
			}
			for _, p := range b.enabledKinds() {
				if err := audiences[p].change(ctx, round, b.wait, &t[p]); err != nil {
					return deploymentError{p, err}
				}
			}
		}
		b.printf("\nMedians of %d changes. Pairs are Pharos; r-nacos. The goal of the time is that of r-nacos.", changes)
		b.table("push", "CPU µs for each subscriber", "÷ r-nacos", "÷ release", "ms until the last has it", "the release, ms")
		b.row(fmt.Sprintf("10 instances to %s gRPC subscribers", thousands(n)),
			t.pair(kindRnacos, serverCPU), t.cpuVerdict(true), t.cpuRatio(kindRelease), t.latencyVerdict(), t.median(kindRelease, latency))
		return nil
	})
}

// subscriberGroup is the subscribers of one service. The first ten also register its instances.
type subscriberGroup struct {
	*deployment

	awaited atomic.Pointer[pendingPush]
}

// pendingPush tracks the delivery of one change.
type pendingPush struct {
	mark    []byte // identifies the change in a push
	seen    []atomic.Bool
	missing atomic.Int64
	last    chan time.Time
}

const pushedService = "pushed"

func subscribeAll(ctx context.Context, c *deployment, n int) (*subscriberGroup, error) {
	a := &subscriberGroup{deployment: c}
	if err := c.connect(ctx, n, a.handlePush); err != nil {
		return nil, err
	}
	for i, s := range c.sdks[:instancesPerService] { // no metadata yet, because r-nacos keeps the first metadata it receives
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

func (a *subscriberGroup) handlePush(i int, p *rpc.Payload) {
	n := a.awaited.Load()
	if n == nil || !bytes.Contains(p.Body, n.mark) || bytes.Count(p.Body, []byte(`"ip":`)) != instancesPerService {
		return
	}
	if !n.seen[i].Swap(true) && n.missing.Add(-1) == 0 {
		n.last <- time.Now()
	}
}

// change updates an instance's metadata, and records the latency and CPU cost of notifying all
// subscribers.
func (a *subscriberGroup) change(ctx context.Context, round int, limit time.Duration, f *samples) error {
	// Health checks, as SDKs send them, keep the server from probing its clients during the push.
	for _, s := range a.sdks {
		if _, err := s.call("HealthCheckRequest", internalBody); err != nil {
			return err
		}
	}
	mark := `"round":"` + strconv.Itoa(round) + `"`
	n := &pendingPush{mark: []byte(mark), seen: make([]atomic.Bool, len(a.sdks)), last: make(chan time.Time, 1)}
	n.missing.Store(int64(len(a.sdks)))
	a.awaited.Store(n)
	start, cpu := time.Now(), cpuOf(a.nodes)
	if _, err := a.sdks[0].call("InstanceRequest", registerBody(pushedService, 0, mark)); err != nil {
		return err
	}
	select {
	case last := <-n.last:
		f.add(latency, milliseconds(last.Sub(start)))
	case <-time.After(limit):
		return fmt.Errorf("%d subscribers were not told within %v", n.missing.Load(), limit)
	case <-ctx.Done():
		return ctx.Err()
	}
	pause(ctx, 200*time.Millisecond) // include the cost of the acknowledgments
	f.add(serverCPU, float64((cpuOf(a.nodes)-cpu).Microseconds())/float64(len(a.sdks)))
	return nil
}
