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

	// growingInstances limits the instances of a cluster that grows to nine nodes on one machine.
	growingInstances = 100_000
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

// reportCosts prints the costs measured before and after a join.
func (b *bench) reportCosts(c *replicaCosts) {
	b.table("what a node pays", "of 2 nodes", "of 3 nodes")
	b.row("memory (RSS) for an instance, own or replica, bytes", "", c.bytes)
	b.row("CPU to load a replica, µs", "", c.load)
	b.row("CPU at rest, cores", c.two.idle, c.three.idle)
	b.row("CPU for a change at its owner, with the request, µs", c.two.owner, c.three.owner)
	b.row("CPU for a change at each other node, µs", c.two.peer, c.three.peer)
}

// nodeCounts measures the costs of one cluster as it grows to 3, 5 and 9 nodes.
func (b *bench) nodeCounts(ctx context.Context) error {
	g := b.newJoinCluster()
	defer g.close()
	g.instances = min(g.instances, growingInstances)
	if err := g.start(ctx); err != nil {
		return err
	}
	if err := g.populate(ctx); err != nil {
		return err
	}
	b.table("nodes with "+thousands(g.instances)+" instances", "idle cores per node", "CPU per change on its owner, µs", "on each other node, µs", "memory per node, MB")
	for _, count := range []int{3, 5, 9} {
		if err := g.growTo(ctx, count); err != nil {
			return err
		}
		c, err := g.measureCosts(ctx)
		if err != nil {
			return err
		}
		var memory float64
		for _, t := range g.nodes {
			memory += t.rss()
		}
		b.row(count, c.idle, c.owner, c.peer, memory/float64(count))
	}
	return nil
}

// growTo adds nodes one at a time. Their ports ascend, because ownedBy assumes address order.
func (g *joinCluster) growTo(ctx context.Context, count int) error {
	for i := len(g.nodes); i < count; i++ {
		port, err := freePortFrom(g.ports[i-1] + 10)
		if err != nil {
			return err
		}
		g.ports = append(g.ports[:i], port)
		t, err := g.launchNode(ctx, i, "--join", g.nodes[0].host)
		if err != nil {
			return err
		}
		g.nodes = append(g.nodes, t)
	}
	pause(ctx, time.Duration(g.seconds)*time.Second) // exclude the ownership rebalancing
	return g.awaitAll(ctx)
}
