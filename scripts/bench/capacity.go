package main

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"
)

const (
	// changeRate is the number of changes per second sent to one node while their cost is measured.
	changeRate = 2000

	// The resources assumed for capacity estimates: half of a node with 4 cores and 8 GB.
	usableCores = 2
	usableBytes = 4 << 30
)

// nodeCosts holds the CPU costs of the nodes in one cluster.
type nodeCosts struct {
	idle        float64 // average cores used by an idle node
	owner, peer float64 // additional CPU per change, in µs
}

// replicaCosts holds the costs of replicating every instance to every node.
type replicaCosts struct {
	two, three nodeCosts
	bytes      float64 // memory per instance, on the node that uses the most
	load       float64 // CPU per replica on the joining node, in µs
}

// measureCosts measures the cluster while idle, and then while the first node receives changes to
// instances that it owns.
func (g *joinCluster) measureCosts(ctx context.Context) (c nodeCosts, err error) {
	progress("join: %d nodes at rest, and with changes", len(g.nodes))
	own := g.ownedBy(0)
	span := 10 * time.Second // two anti-entropy rounds
	if g.n > 0 {
		span = time.Duration(g.seconds) * time.Second
	}
	rest, took, err := g.measureIdle(ctx, span)
	if err != nil {
		return c, err
	}
	n, end := 0, time.Now().Add(span)
	busy, tookBusy, err := g.measureCPU(func() error {
		sent, err := sendAtRate(ctx, g.nodes[0].host, changeRate, func(i int) []byte {
			g.weight = g.weight%9999 + 1
			return g.registration(0, own[i*7919%len(own)])
		}, func(i int) bool { return i == 0 || time.Now().Before(end) })
		n = len(sent)
		return err
	})
	for i := range g.nodes {
		cores := rest[i] / took
		c.idle += cores / float64(len(g.nodes))
		if each := (busy[i] - cores*tookBusy) * 1e6 / float64(n); i == 0 {
			c.owner = each
		} else {
			c.peer += each / float64(len(g.nodes)-1)
		}
	}
	return c, err
}

var errNotIdle = errors.New("the nodes do not come to rest")

// measureIdle returns the result of measureCPU for the first period in which all nodes are idle.
// Otherwise, the work that follows a fill or a join would count as idle cost and be subtracted from
// the cost of changes.
func (g *joinCluster) measureIdle(ctx context.Context, span time.Duration) (cpu []float64, took float64, err error) {
	// On a slow machine, idle nodes exceed quiet. A steady load below busy then counts as idle.
	const quiet, busy, tolerance = 0.15, 0.4, 0.1
	var previous float64
	for start := time.Now(); time.Since(start) < readyTimeout && ctx.Err() == nil; {
		cpu, took, _ = g.measureCPU(func() error { pause(ctx, span); return nil })
		cores := slices.Max(cpu) / took
		if cores < quiet || cores < busy && math.Abs(cores-previous) < tolerance*cores {
			return cpu, took, nil
		}
		previous = cores
		progress("join: a node still takes %.2f cores", cores)
	}
	return nil, 0, errNotIdle
}

// measureCPU runs work, and returns each node's CPU time and the elapsed time, in seconds.
func (g *joinCluster) measureCPU(work func() error) (cpu []float64, took float64, err error) {
	start := time.Now()
	for _, t := range g.nodes {
		cpu = append(cpu, -t.cpu().Seconds())
	}
	err = work()
	for i, t := range g.nodes {
		cpu[i] += t.cpu().Seconds()
	}
	return cpu, time.Since(start).Seconds(), err
}

// reportCosts prints the costs measured with n instances, and extrapolates them to larger clusters.
func (b *bench) reportCosts(c *replicaCosts, n int) {
	b.table("what a node pays", "of 2 nodes", "of 3 nodes")
	b.row("memory (RSS) for an instance, own or replica, bytes", "", c.bytes)
	b.row("CPU to load a replica, µs", "", c.load)
	b.row("CPU at rest, cores", c.two.idle, c.three.idle)
	b.row("CPU for a change at its owner, with the request, µs", c.two.owner, c.three.owner)
	b.row("CPU for a change at each other node, µs", c.two.peer, c.three.peer)

	b.printf("\nComputed from these costs, not measured: nodes of 4 cores and 8 GB that use half of each. Every further node " +
		"adds to the others' costs what the third has added. Heartbeats and queries are not counted.")
	b.table("nodes", "instances", "cores at rest with that many", "changes a second")
	instances := usableBytes / c.bytes
	for _, nodes := range []float64{3, 5, 9} {
		grown := func(two, three float64) float64 { return three + (nodes-3)*max(three-two, 0) }
		rest := grown(c.two.idle, c.three.idle) * instances / float64(n)
		change := (grown(c.two.owner, c.three.owner) + (nodes-1)*c.three.peer) / nodes
		b.row(int(nodes), twoDigits(instances), rest, twoDigits(max(usableCores-rest, 0)*1e6/change))
	}
}

// twoDigits truncates an estimate to two significant digits.
func twoDigits(x float64) float64 {
	unit := 1.0
	for x/unit >= 100 && unit < 1e12 {
		unit *= 10
	}
	return float64(int(x/unit)) * unit
}
