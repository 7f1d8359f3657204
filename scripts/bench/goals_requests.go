package main

import (
	"context"
	"time"
)

// authOffArgs are server arguments that disable authentication.
const authOffArgs = "--set nacos.core.auth.enabled=false"

// rescanDelay is how long after a publish a node may read it again. Nodes scan for changes every 30
// seconds, and the scans overlap by 10 seconds.
const rescanDelay = 42 * time.Second

// startSingleEntry starts three nodes on MariaDB without authentication. All load goes to one node.
func (b *bench) startSingleEntry(ctx context.Context, p serverKind) (*deployment, error) {
	c, err := b.withArgs(authOffArgs).startOnMariaDB(ctx, p)
	if err == nil {
		c.singleEntry = true
	}
	return c, err
}

// mysqlPublish measures a publish on three nodes and MariaDB.
func (g goalTable) mysqlPublish(ctx context.Context) error {
	return compare(ctx, g.versions(), g.startSingleEntry, func(l deploymentSet) error {
		op := g.dataset().httpPublish()
		c, err := g.measureOperation(ctx, l, op, false)
		if err != nil {
			return err
		}
		g.add("Publish on three nodes and MariaDB, total CPU µs", &c.results, totalCPU, limits{release: mysqlPublishGoal})
		g.add("… of the nodes", &c.results, serverCPU, limits{})
		g.add("… of the database", &c.results, databaseCPU, limits{})
		g.add("… publishes per second", &c.results, perSecond, limits{})
		g.add("SQL statements per publish, at saturation", &c.results, statements, limits{value: statementsGoal})
		var alone results
		settle := rescanDelay
		if g.n > 0 {
			settle = fullIdle
		}
		err = runParallel(ctx, len(c.kinds), func(ctx context.Context, i int) error {
			return l[c.kinds[i]].countSpacedStatements(ctx, op, settle, &alone[c.kinds[i]])
		})
		g.add("SQL statements per publish, one at a time", &alone, statements, limits{value: statementsGoal})
		return err
	})
}

// countSpacedStatements adds the SQL statements per request to f, for requests that are too far apart
// to be batched. It includes the work that is deferred for up to settle, and subtracts what the
// cluster sends when it has been idle for that long.
func (c *deployment) countSpacedStatements(ctx context.Context, op *operation, settle time.Duration, f *samples) error {
	const requests, interval = 200, 50 * time.Millisecond
	const unusedIndex = 1 << 30 // gives content that no earlier request has published
	pause(ctx, settle)
	idle, err := c.countStatements(ctx, func() error { pause(ctx, settle); return nil })
	if err != nil {
		return err
	}
	host, start := c.nodes[0].host, time.Now()
	busy, err := c.countStatements(ctx, func() error {
		for i := range requests {
			if err := callOnce(ctx, host, op.httpRequest(host, c.token, unusedIndex+i)); err != nil {
				return err
			}
			pause(ctx, interval)
		}
		pause(ctx, settle)
		c.awaitIdle(ctx, fullIdle)
		return nil
	})
	if err == nil {
		polling := float64(idle) * time.Since(start).Seconds() / settle.Seconds()
		f.add(statements, (float64(busy)-polling)/requests)
	}
	return err
}

// clusterRegister compares an HTTP registration on three nodes and MariaDB with one on an embedded
// node. The versions do not take turns, because instances would expire between their turns.
func (g goalTable) clusterRegister(ctx context.Context) error {
	var three, one, ratio results
	err := g.eachVersion(func(b *bench, p serverKind) error {
		start := func(ctx context.Context, kind serverKind) (*deployment, error) {
			if kind != kindStandalone {
				return b.startSingleEntry(ctx, kind)
			}
			own := b.withArgs(authOffArgs)
			own.base = ""
			return single(own.open(ctx))
		}
		return compare(ctx, []serverKind{p, kindStandalone}, start, func(l deploymentSet) error {
			c, err := b.measureOperation(ctx, l, b.dataset().httpRegister(), false)
			if err == nil {
				three[p], one[p] = c.results[p], c.results[kindStandalone]
				ratio[p].add(serverCPU, three.median(p, serverCPU)/one.median(p, serverCPU))
			}
			return err
		})
	})
	g.add("HTTP registration on three nodes ÷ on one, CPU", &ratio, serverCPU, limits{value: clusterRegisterGoal})
	g.add("… on three nodes, µs", &three, serverCPU, limits{})
	g.add("… on one node, µs", &one, serverCPU, limits{})
	return err
}

// embeddedPublish measures the publish of the cluster benchmark.
func (g goalTable) embeddedPublish(ctx context.Context) error {
	op := g.dataset().httpPublish()
	op.name = "raft" // names the CPU profiles
	c, rnacosFailed, err := g.measureClustered(ctx, op, false)
	if err != nil {
		return err
	}
	title := "Publish on three embedded nodes, CPU µs"
	if rnacosFailed {
		title += " (r-nacos failed)"
	}
	g.add(title, &c.results, serverCPU, limits{rnacos: clusterPublishGoal})
	return nil
}

// readLatency measures the p99 latencies of the ops benchmark for reads, lists and listens.
func (g goalTable) readLatency(ctx context.Context) error {
	d := g.dataset()
	for _, group := range [][]*operation{{d.httpRead(), d.httpListen(), d.grpcRead(), d.grpcListen()}, {d.httpList()}, {d.grpcList()}} {
		err := compare(ctx, g.enabledKinds(), g.standalone, func(l deploymentSet) error {
			for _, op := range group {
				if err := g.latencyRow(ctx, l, op); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (g goalTable) latencyRow(ctx context.Context, l deploymentSet, op *operation) error {
	c := g.newComparison(op)
	if err := c.prepare(ctx, l); err != nil {
		return err
	}
	// One short round is enough to choose the rate.
	if err := c.runRounds(ctx, 1, c.kinds, func(t *workload, f *samples) error { return t.saturate(ctx, time.Second, f) }); err != nil {
		return err
	}
	if err := c.measureLatency(ctx, c.kinds); err != nil {
		return err
	}
	g.add(op.title+" at "+formatNumber(c.rate)+" per second, p99 ms", &c.results, latency, limits{rnacos: 1})
	return c.profileRound(ctx, func(t *workload) error { return t.measureLatency(ctx, c.rate, c.length, new(samples)) })
}
