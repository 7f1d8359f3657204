package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
)

// goalRelease is the commit of the release that the improvement goals refer to.
const goalRelease = "0250c2ae"

// Improvement goals, as fractions of the results of goalRelease.
const (
	mysqlPublishGoal  = 0.5
	reconnectTimeGoal = 0.6
	bystanderGoal     = 0.25
	joinTimeGoal      = 0.5
	joinLatencyGoal   = 0.1
)

// regressionGoal limits a cost relative to the last release. It allows for the difference between
// two runs of the same binary.
const regressionGoal = 1.15

// Goals that do not depend on a release.
const (
	statementsGoal      = 8 // SQL statements per publish, from all nodes
	clusterRegisterGoal = 3 // CPU time of a registration on three nodes, relative to one node
)

// goalTable is the report of the goals benchmark.
type goalTable struct {
	*bench

	releaseVersion string // output of the release's version command
}

// goals measures the goals for clusters and load spikes. The -ops flag selects a subset.
func (b *bench) goals(ctx context.Context) error {
	g := goalTable{b, versionOf(ctx, b.release)}
	parts, err := selectParts(b.only, []goalPart{
		{"publish", g.mysqlPublish},
		{"register", g.clusterRegister},
		{"raft", g.embeddedPublish},
		{"reconnect", g.reconnectTime},
		{"break", g.outageLatency},
		{"end", g.removalLatency},
		{"join", g.joinTime},
		{"latency", g.readLatency},
	})
	if err != nil {
		return err
	}
	b.printf("\n%s Goals are in parentheses.", b.describeMethod())
	b.table("measurement", "Pharos", "release", "r-nacos", "÷ release", "÷ r-nacos")
	var errs []error
	for _, part := range parts {
		if ctx.Err() != nil {
			break
		}
		progress("goals: %s", part.name)
		if err := part.run(ctx); err != nil {
			progress("%s: %v", part.name, err)
			b.row(part.name, "**failed**", "", "", "", "")
			errs = append(errs, fmt.Errorf("%s: %w", part.name, err))
		}
	}
	return errors.Join(errs...)
}

// goalPart measures one or more rows of a goalTable.
type goalPart struct {
	name string
	run  func(context.Context) error
}

// selectParts returns the parts in a comma-separated list, or all parts if the list is empty.
func selectParts(list string, all []goalPart) (selected []goalPart, _ error) {
	if list == "" {
		return all, nil
	}
	for name := range strings.SplitSeq(list, ",") {
		i := slices.IndexFunc(all, func(p goalPart) bool { return p.name == name })
		if i < 0 {
			return nil, fmt.Errorf("unknown part %q in -ops; run with -h to list the parts", name)
		}
		selected = append(selected, all[i])
	}
	return selected, nil
}

// limits holds the goals of one row: for Pharos's value, and for its ratios to the other servers.
// Zero means no goal.
type limits struct{ value, release, rnacos float64 }

// add prints the row of one metric.
func (g goalTable) add(title string, r *results, q metric, goal limits) {
	if goal.release != 0 && !strings.Contains(g.releaseVersion, goalRelease) {
		goal.release = regressionGoal // a later release already has the improvement
	}
	cell := func(x, limit float64) string {
		if limit == 0 || math.IsNaN(x) {
			return formatNumber(x)
		}
		return atMost(x, limit)
	}
	own, release, rnacos := r.median(kindPharos, q), r.median(kindRelease, q), r.median(kindRnacos, q)
	g.row(title, cell(own, goal.value), release, rnacos, cell(own/release, goal.release), cell(own/rnacos, goal.rnacos))
}

// eachVersion calls measure for Pharos and then for the release, even if the first call fails.
func (b *bench) eachVersion(measure func(*bench, serverKind) error) error {
	var errs []error
	for _, p := range b.versions() {
		if err := measure(b.version(p), p); err != nil {
			errs = append(errs, deploymentError{p, err})
		}
	}
	return errors.Join(errs...)
}

// reconnectTime measures the reconnections of the grpc benchmark.
func (g goalTable) reconnectTime(ctx context.Context) error {
	faults := fleetFaults()
	rows := make([]results, len(faults))
	err := g.eachVersion(func(b *bench, p serverKind) error {
		s, err := b.startFleet(ctx, true)
		if err != nil {
			return err
		}
		defer s.close()
		for i, fault := range faults {
			took, err := s.reconnect(ctx, fault)
			if err != nil {
				return err
			}
			rows[i][p].add(elapsed, took.Seconds())
		}
		return nil
	})
	for i, fault := range faults {
		g.add(thousands(g.fleetSize())+" clients reconnect, "+fault.title+", s", &rows[i], elapsed, limits{release: reconnectTimeGoal})
	}
	return err
}

func (g goalTable) outageLatency(ctx context.Context) error {
	return g.bystanderLatency(ctx, "a network outage", stormKind{"break", (*storm).networkBreak}, 1)
}

// removalLatency repeats its storm, which is too short for a reliable p99.
func (g goalTable) removalLatency(ctx context.Context) error {
	return g.bystanderLatency(ctx, "a mass removal", stormKind{"end", (*storm).massDisconnect}, g.rounds)
}

// bystanderLatency measures a storm of the storms benchmark, without the recovery after it.
func (g goalTable) bystanderLatency(ctx context.Context, title string, kind stormKind, rounds int) (err error) {
	var r results
	for round := 0; round < rounds && err == nil; round++ {
		err = g.eachVersion(func(b *bench, p serverKind) error {
			return b.withStorm(ctx, kind, func(ctx context.Context, s *storm, plan *stormPlan) error {
				plan.skipRecovery = true
				result, err := s.observe(ctx, plan)
				if err == nil {
					r[p].add(latency, quantile(result.calls, 0.99))
					r[p].add(elapsed, result.settled.Seconds())
				}
				return err
			})
		})
	}
	g.add("Another client's p99 in "+title+", ms", &r, latency, limits{release: bystanderGoal})
	g.add("… time until all clients have the final state, s", &r, elapsed, limits{})
	return err
}

// joinTime measures the join of the join benchmark, without the costs before and after it.
func (g goalTable) joinTime(ctx context.Context) error {
	var r results
	err := g.eachVersion(func(b *bench, p serverKind) error {
		c := b.newJoinCluster()
		defer c.close()
		if err := c.start(ctx); err != nil {
			return err
		}
		if err := c.populate(ctx); err != nil {
			return err
		}
		(&deployment{nodes: c.nodes}).awaitIdle(ctx, fullIdle)
		result, err := c.addThird(ctx)
		if err == nil {
			r[p].add(elapsed, result.ready.Seconds())
			r[p].add(latency, quantile(result.registrations, 0.99))
		}
		return err
	})
	g.add("A node joins "+thousands(g.size(joinInstances))+" instances, s", &r, elapsed, limits{release: joinTimeGoal})
	g.add("… p99 of registrations meanwhile, ms", &r, latency, limits{release: joinLatencyGoal})
	return err
}
