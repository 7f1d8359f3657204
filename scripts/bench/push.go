package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/controller/rpc/message"
)

// The names of the service and the config that the subscribers watch.
const (
	pushedService = "pushed"
	pushedConfig  = "pushed.yaml"
)

// changeFunc makes one change, waits until all subscribers are notified, and adds the results to f.
type changeFunc func(a *subscriberGroup, ctx context.Context, f *samples) error

// push measures the time until all gRPC subscribers are notified of a change to a service with ten
// instances, and of a change to a config.
func (b *bench) push(ctx context.Context) error {
	n := max(b.size(1000), instancesPerService)
	kinds := b.withNacos(b.optionalRelease().enabledKinds())
	return compare(ctx, kinds, b.standalone, func(l deploymentSet) (err error) {
		var groups [numKinds]*subscriberGroup
		for _, p := range kinds {
			if groups[p], err = subscribeAll(ctx, l[p], n, b.wait); err != nil {
				return deploymentError{p, err}
			}
		}
		to := " to " + thousands(n) + " gRPC subscribers"
		rows := []*resultRow{{title: "Service change" + to}, {title: "Config change" + to}}
		for i, change := range []changeFunc{(*subscriberGroup).changeService, (*subscriberGroup).changeConfig} {
			if err := b.measurePush(ctx, kinds, groups, change, rows[i]); err != nil {
				return err
			}
			b.chart.add(sectionPush, rows[i].title, rows[i], latency)
		}
		b.printf("\nMedians of %d changes. The service has %d instances. Pharos's goal for the delay is the delay of r-nacos.", b.pushRounds(), instancesPerService)
		b.table("delay until the last subscriber is notified, ms", "Pharos", "r-nacos", "Nacos", "release")
		for _, r := range rows {
			b.row(r.title, r.latencyVerdict(), r.median(kindRnacos, latency), r.nacosCell(latency), r.median(kindRelease, latency))
		}
		b.table("CPU µs per subscriber", "Pharos", "r-nacos", "Nacos", "÷ r-nacos", "÷ Nacos", "÷ release")
		for _, r := range rows {
			b.row(r.title, r.median(kindPharos, serverCPU), r.median(kindRnacos, serverCPU), r.nacosCell(serverCPU),
				r.cpuVerdict(kindRnacos, grpcGoal), r.cpuRatio(kindNacos), r.cpuRatio(kindRelease))
		}
		return errors.Join(b.explainNacos(rows)...)
	})
}

func (b *bench) pushRounds() int { return 2*b.rounds - 1 }

// measurePush measures one kind of change on each server in turn.
func (b *bench) measurePush(ctx context.Context, kinds []serverKind, groups [numKinds]*subscriberGroup, change changeFunc, r *resultRow) error {
	if a := groups[kindNacos]; a != nil {
		stable, err := b.warmUp(ctx, a.jvm, r.title, func(f *samples) (int, error) { return len(a.sdks), change(a, ctx, f) })
		r.nacos = nacosOutcome{!stable, err}
	}
	for round := range 1 + b.pushRounds() {
		if round == 1 { // discard the first round, which may overlap the initial pushes
			r.results = results{}
		}
		for _, p := range kinds {
			if err := r.takeTurn(ctx, p, groups[p].deployment, func(f *samples) error { return change(groups[p], ctx, f) }); err != nil {
				return err
			}
		}
	}
	return nil
}

// subscriberGroup is the subscribers of one service and one config. The first ten also register
// the service's instances.
type subscriberGroup struct {
	*deployment

	timeout time.Duration // limit for the delivery of one change
	changes int           // number of changes so far
	content string        // current content of the config
	awaited atomic.Pointer[pendingPush]
}

// pendingPush tracks the delivery of one change.
type pendingPush struct {
	matches func(*message.Payload) bool // reports whether a push announces this change
	seen    []atomic.Bool
	missing atomic.Int64
	last    chan time.Time
}

func subscribeAll(ctx context.Context, c *deployment, n int, timeout time.Duration) (*subscriberGroup, error) {
	a := &subscriberGroup{deployment: c, timeout: timeout}
	if err := c.connect(ctx, n, a.handlePush); err != nil {
		return nil, err
	}
	for i, s := range c.sdks[:instancesPerService] { // no metadata yet, because r-nacos keeps the first metadata it receives
		if _, err := s.call("InstanceRequest", registerBody(pushedService, i, "")); err != nil {
			return nil, err
		}
	}
	if err := a.publish(); err != nil {
		return nil, err
	}
	return a, a.callAll("SubscribeServiceRequest", namingBody(pushedService, `"subscribe":true,"clusters":""`))
}

// callAll sends the same request from each subscriber.
func (a *subscriberGroup) callAll(kind, body string) error {
	for _, s := range a.sdks {
		if _, err := s.call(kind, body); err != nil {
			return err
		}
	}
	return nil
}

func (a *subscriberGroup) handlePush(i int, p *message.Payload) {
	if n := a.awaited.Load(); n != nil && n.matches(p) && !n.seen[i].Swap(true) && n.missing.Add(-1) == 0 {
		n.last <- time.Now()
	}
}

// changeService is a changeFunc that updates an instance's metadata.
func (a *subscriberGroup) changeService(ctx context.Context, f *samples) error {
	// Health checks, as SDKs send them, keep the server from probing its clients during the push.
	if err := a.callAll("HealthCheckRequest", internalBody); err != nil {
		return err
	}
	a.changes++
	mark := []byte(`"round":"` + strconv.Itoa(a.changes) + `"`)
	matches := func(p *message.Payload) bool {
		return bytes.Contains(p.Body, mark) && bytes.Count(p.Body, []byte(`"ip":`)) == instancesPerService
	}
	return a.measure(ctx, f, matches, func() error {
		_, err := a.sdks[0].call("InstanceRequest", registerBody(pushedService, 0, string(mark)))
		return err
	})
}

// changeConfig is a changeFunc that publishes new content.
func (a *subscriberGroup) changeConfig(ctx context.Context, f *samples) error {
	// An SDK listens again after each change, with the MD5 of the content that it has.
	if err := a.callAll("ConfigBatchListenRequest", listenBody(pushedConfig, a.content)); err != nil {
		return err
	}
	return a.measure(ctx, f, func(p *message.Payload) bool { return p.Type == "ConfigChangeNotifyRequest" }, a.publish)
}

func (a *subscriberGroup) publish() error {
	a.changes++
	a.content = kilobyte() + strconv.Itoa(a.changes)
	_, err := a.sdks[0].call("ConfigPublishRequest", publishBody(pushedConfig, a.content))
	return err
}

// measure calls change, and records the delay and the CPU cost of notifying all subscribers.
func (a *subscriberGroup) measure(ctx context.Context, f *samples, matches func(*message.Payload) bool, change func() error) error {
	n := &pendingPush{matches: matches, seen: make([]atomic.Bool, len(a.sdks)), last: make(chan time.Time, 1)}
	n.missing.Store(int64(len(a.sdks)))
	a.awaited.Store(n)
	used := a.startMeter()
	start := time.Now()
	if err := change(); err != nil {
		return err
	}
	select {
	case last := <-n.last:
		f.add(latency, milliseconds(last.Sub(start)))
	case <-time.After(a.timeout):
		return fmt.Errorf("%d subscribers were not notified within %v", n.missing.Load(), a.timeout)
	case <-ctx.Done():
		return ctx.Err()
	}
	pause(ctx, 200*time.Millisecond) // include the cost of the acknowledgments
	f.add(serverCPU, float64(used().Microseconds())/float64(len(a.sdks)))
	return nil
}
