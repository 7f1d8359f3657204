package main

import (
	"context"
	"fmt"
	"net/url"
	"strconv"
	"time"
)

// The heartbeat workload, which models the steady load of a large registry.
const (
	manyInstances = 100_000
	manyServices  = 10_000
	beatInterval  = 5 * time.Second
	beatPasses    = 4 // the first pass is a warm-up

	// goalCores is the CPU goal on a machine where a heartbeat costs the baseline server
	// referenceBeatCPU. The goal is scaled for other machines.
	goalCores        = 0.5
	referenceBeatCPU = 17 * time.Microsecond
)

// heartbeats registers instances, sends their heartbeats at an even rate, and reports the server's
// memory and CPU use. The baseline server receives the same heartbeats, to calibrate the goal for
// this machine.
func (b *bench) heartbeats(ctx context.Context) error {
	t, err := b.open(ctx)
	if err != nil {
		return err
	}
	defer t.stop()
	baseline, err := openBaseline(ctx)
	if err != nil {
		return err
	}
	defer baseline.stop()
	n := b.size(manyInstances)
	baselineCost, err := sendHeartbeats(ctx, baseline, n)
	if err != nil {
		return err
	}
	err = sendAll(ctx, t.host, n, func(i int) []byte {
		return post(t.host, "/v1/ns/instance", url.Values{
			"serviceName": {manyServiceName(i)}, "ip": {address(i)}, "port": {"8000"}, "ephemeral": {"true"}, "metadata": {`{"v":"1"}`},
		})
	})
	if err != nil {
		return err
	}
	cost, err := sendHeartbeats(ctx, t, n)
	if err != nil {
		return err
	}
	if cost.failed > 0 {
		return fmt.Errorf("%d beats were %w", cost.failed, errRejected)
	}
	b.row(thousands(n)+" instances that beat every 5 s: memory (RSS), MB", atMost(t.rss(), 150))
	b.row("their CPU in cores; the goal is 0.5 where a beat costs the bare server 17 µs", atMost(cost.cores, goalCores*float64(baselineCost.perBeat)/float64(referenceBeatCPU)))
	return nil
}

// heartbeatCost is the measured cost of heartbeats on one server.
type heartbeatCost struct {
	cores   float64
	took    time.Duration // length of the measured period
	perBeat time.Duration // CPU time per heartbeat
	failed  int64         // number of non-200 responses
}

// sendHeartbeats sends beatPasses rounds of heartbeats for n instances.
func sendHeartbeats(ctx context.Context, t *target, n int) (heartbeatCost, error) {
	requests := make([][]byte, n)
	for i := range requests {
		requests[i] = query(t.host, "PUT", "/v1/ns/instance/beat", url.Values{
			"serviceName": {manyServiceName(i)}, "ip": {address(i)}, "port": {"8000"}, "namespaceId": {"public"}, "clusterName": {"DEFAULT"}, "beat": {""},
		})
	}
	var p heartbeatCost
	var used time.Duration
	var measured time.Time
	for pass := range beatPasses {
		if pass == 1 {
			measured, used, p.failed = time.Now(), t.cpu(), 0
		}
		failed, err := sendPaced(ctx, t.host, n, beatInterval, func(i int) []byte { return requests[i] })
		if err != nil {
			return p, err
		}
		p.failed += failed
	}
	p.took = time.Since(measured)
	used = t.cpu() - used
	p.cores = used.Seconds() / p.took.Seconds()
	p.perBeat = used / time.Duration(n*(beatPasses-1))
	return p, nil
}

func manyServiceName(i int) string { return "DEFAULT_GROUP@@many-" + strconv.Itoa(i%manyServices) }
