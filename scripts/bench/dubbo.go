package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"
)

const (
	minDubboProcesses = 100
	limitedLinkMbits  = 50

	linkConvergenceGoal = 5 // seconds after the last change, with gzip
	// slowDelayGoal limits the delay beside slow subscribers, relative to the delay without them. It allows
	// for the difference between the p99 of two runs.
	slowDelayGoal = 1.25
)

// dubbo measures a fleet of Dubbo applications that register each interface as a service.
func (b *bench) dubbo(ctx context.Context) error {
	b.printf("\nCPU time and memory are totals for all nodes. The delay is from a registration until a subscriber has the instance. " +
		"Convergence and the last push are timed from the last change. A server that compresses nothing is not measured again without gzip.")
	on := func(nodes int, run func(context.Context, int) error) func(context.Context) error {
		return func(ctx context.Context) error { return run(ctx, nodes) }
	}
	return b.runParts(ctx, []part{
		{"free", on(1, b.dubboUnlimited)},
		{"link", on(1, b.dubboLimited)},
		{"slow", on(1, b.dubboSlow)},
		{"free3", on(clusterSize, b.dubboUnlimited)},
		{"link3", on(clusterSize, b.dubboLimited)},
		{"slow3", on(clusterSize, b.dubboSlow)},
	})
}

// restPeriod returns the length of an idle measurement in the dubbo and goals benchmarks.
func (b *bench) restPeriod() time.Duration { return min(b.hold, 30*time.Second) }

// fullDubboScenario returns a fleet of large applications, whose deployment replaces five processes per
// second.
func (b *bench) fullDubboScenario(processes, nodes int) dubboScenario {
	s := dubboScenario{nodes: nodes, processes: max(processes, minDubboProcesses), exports: 20, imports: 100, rest: b.restPeriod()}
	s.roll = time.Duration(s.popular()) * time.Second / 5
	return s
}

// burstDubboScenario returns a fleet whose traffic is almost all from a fast deployment.
func (b *bench) burstDubboScenario(nodes int) dubboScenario {
	return dubboScenario{nodes: nodes, processes: max(b.size(600), minDubboProcesses), exports: popularImports, imports: popularImports, roll: 5 * time.Second}
}

func (s dubboScenario) title(network string) string {
	nodes := "one node"
	if s.nodes > 1 {
		nodes = "three nodes"
	}
	return thousands(s.processes) + " processes, " + nodes + ", " + network
}

func (b *bench) dubboUnlimited(ctx context.Context, nodes int) error {
	s := b.fullDubboScenario(b.size(1000), nodes)
	b.table(s.title("unlimited link"), "register: CPU s", "subscribe: CPU s", "sent, MB", "rest: memory, MB", "cores",
		"deploy: CPU s", "sent, MB", "pushes", "p99 delay, ms", "converged, s")
	return b.compareDubbo(ctx, s, func(_ serverKind, _ dubboScenario, r *dubboResult) ([]any, error) {
		return []any{
			r.register.cpu, r.subscribe.cpu, r.subscribe.sentMB, r.restMB, r.restCores,
			r.deploy.cpu, r.deploy.sentMB, r.deploy.pushes, r.delayMS, formatSettled(r.deploy.converged),
		}, nil
	})
}

func (b *bench) dubboLimited(ctx context.Context, nodes int) error {
	s := b.burstDubboScenario(nodes)
	s.linkRate = limitedLinkMbits * 1e6
	b.table(s.title(fmt.Sprint(limitedLinkMbits, " Mbit/s")), "deploy: CPU s", "sent, MB", "pushes", "p99 delay, ms", "converged, s", "last push, s", "disconnected")
	return b.compareDubbo(ctx, s, func(p serverKind, s dubboScenario, r *dubboResult) ([]any, error) {
		converged := formatSettled(r.deploy.converged)
		if p == kindPharos && !s.noGzip {
			converged = atMost(r.deploy.converged, linkConvergenceGoal)
		}
		return []any{r.deploy.cpu, r.deploy.sentMB, r.deploy.pushes, r.delayMS, converged, formatSettled(r.deploy.lastPush), r.disconnected}, nil
	})
}

// dubboSlow compares the delay of subscribers in a fleet without slow subscribers and in a fleet with
// them.
func (b *bench) dubboSlow(ctx context.Context, nodes int) error {
	s := b.burstDubboScenario(nodes)
	b.table(s.title(fmt.Sprintf("1 in %d subscribers at %d kbit/s", slowShare, slowLinkRate/1000)),
		"p99 delay without slow subscribers, ms", "beside them, ms", "ratio", "the others converged, s", "last push, s", "disconnected")
	return b.compareDubbo(ctx, s, func(p serverKind, s dubboScenario, without *dubboResult) ([]any, error) {
		s.withSlow = true
		r, err := b.runDubbo(ctx, p, s)
		if err != nil {
			return nil, err
		}
		ratio := formatNumber(r.delayMS / without.delayMS)
		if p == kindPharos {
			ratio = atMost(r.delayMS/without.delayMS, slowDelayGoal)
		}
		return []any{without.delayMS, r.delayMS, ratio, formatSettled(r.deploy.converged), formatSettled(r.deploy.lastPush), r.disconnected}, r.check()
	})
}

// dubboCells returns the cells of a table row. It may return them together with an error.
type dubboCells func(serverKind, dubboScenario, *dubboResult) ([]any, error)

// compareDubbo prints a row for each server, and another without gzip for each server that compresses.
// It returns only the failures of Pharos, because a failure of another server is a result.
func (b *bench) compareDubbo(ctx context.Context, s dubboScenario, cellsOf dubboCells) (failures error) {
	for _, p := range b.enabledKinds() {
		for _, s.noGzip = range []bool{false, true} {
			compressed, err := b.dubboRow(ctx, p, s, cellsOf)
			if p == kindPharos {
				failures = errors.Join(failures, err)
			}
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if !compressed {
				break
			}
		}
	}
	return failures
}

func (b *bench) dubboRow(ctx context.Context, p serverKind, s dubboScenario, cellsOf dubboCells) (compressed bool, _ error) {
	title := p.String()
	if s.noGzip {
		title += " without gzip"
	}
	progress("dubbo: %s", title)
	var cells []any
	r, err := b.runDubbo(ctx, p, s)
	if err == nil {
		cells, err = cellsOf(p, s, r)
		compressed, err = r.compressed, errors.Join(err, r.check())
	}
	if err != nil {
		progress("%s: %v", title, err)
	}
	if cells == nil {
		cells = []any{"**failed**"}
	}
	b.row(append([]any{title}, cells...)...)
	return compressed, err
}

// formatSettled formats a result of dubboFleet.settle.
func formatSettled(seconds float64) string {
	if math.IsInf(seconds, 1) {
		return fmt.Sprintf("over %.0f", settleTimeout.Seconds())
	}
	return formatNumber(seconds)
}
