package main

import (
	"context"
	"math"
	"time"
)

// A paced load leaves a server mostly idle, as a fleet does. Waking the server then costs more than a request.
const (
	pacedRate        = 700 // requests per second
	pacedConnections = 500 // each is idle for most of a second between its requests
)

// measurePaced sends the operation at a low rate to each deployment. It skips gRPC and durable operations.
func (c *comparison) measurePaced(ctx context.Context) error {
	if c.op.isGRPC() || c.op.durable {
		return nil
	}
	wide := *c.bench
	wide.conns = pacedConnections
	return c.runRounds(ctx, c.rounds, c.kinds, func(t *workload, f *samples) error {
		paced, err := wide.newWorkload(ctx, t.to, c.op, int(c.dataset())*instancesPerService)
		if err != nil {
			return err
		}
		return paced.pace(ctx, c.length, f)
	})
}

// pace runs one round in which the connections take turns, and adds the cost of a request to f.
func (t *workload) pace(ctx context.Context, length time.Duration, f *samples) error {
	return t.withConnections(ctx, length, func(senders []requestFunc) error {
		sent, wakeups, used := 0, t.to.wakeups(), t.to.startMeter()
		inTurn := func() error {
			sent++
			return senders[sent%len(senders)]()
		}
		_, err := openLoop(ctx, []requestFunc{inTurn}, pacedRate, length)
		f.add(pacedCPU, float64(used().Microseconds())/float64(sent))
		f.add(pacedWakeups, (t.to.wakeups()-wakeups)/float64(sent))
		return err
	})
}

func (b *bench) reportPaced(all []*comparison) {
	b.table("CPU µs per paced request", "Pharos", "r-nacos", "÷ r-nacos", "÷ release", "÷ empty Gin", "wakeups: Pharos; r-nacos")
	for _, c := range all {
		own, other := c.median(kindPharos, pacedCPU), c.median(kindRnacos, pacedCPU)
		verdict := formatNumber(other)
		if !math.IsNaN(other) {
			verdict = atMost(own/other, pacedGoal)
		}
		if !math.IsNaN(own) {
			b.row(c.title, own, other, verdict, own/c.median(kindRelease, pacedCPU), own/c.median(kindBaseline, pacedCPU), c.pair(kindRnacos, pacedWakeups))
		}
	}
}
