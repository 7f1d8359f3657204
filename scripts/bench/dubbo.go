package main

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	minDubboProcesses = 100
	limitedLinkMbits  = 50
)

// dubbo measures a fleet of Dubbo applications that register each interface as a service.
func (b *bench) dubbo(ctx context.Context) error {
	b.printf("\nMeans of %d alternating rounds. CPU time and memory are totals for all nodes. The delay is from a registration until a subscriber has the instance. "+
		"Convergence and the last push are timed from the last change. A dash means a failure or a timeout.", b.rounds)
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

// fullDubboScenario returns a fleet of large applications, whose deployment replaces five processes per
// second.
func (b *bench) fullDubboScenario(processes, nodes int) dubboScenario {
	s := dubboScenario{nodes: nodes, processes: max(processes, minDubboProcesses), exports: 20, imports: 100, rest: min(b.hold, 30*time.Second)}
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
	return b.compareDubbo(ctx, b.fullDubboScenario(b.size(1000), nodes), "unlimited link")
}

func (b *bench) dubboLimited(ctx context.Context, nodes int) error {
	s := b.burstDubboScenario(nodes)
	s.linkRate = limitedLinkMbits * 1e6
	return b.compareDubbo(ctx, s, fmt.Sprint(limitedLinkMbits, " Mbit/s"))
}

func (b *bench) dubboSlow(ctx context.Context, nodes int) error {
	s := b.burstDubboScenario(nodes)
	s.withSlow = true
	return b.compareDubbo(ctx, s, fmt.Sprintf("1 in %d subscribers at %d kbit/s", slowShare, slowLinkRate/1000))
}

// compareDubbo runs a scenario on each server in alternating rounds. It returns only the failures of
// Pharos, because a failure of another server is a result.
func (b *bench) compareDubbo(ctx context.Context, s dubboScenario, network string) (failures error) {
	kinds := b.enabledKinds()
	if s.nodes == 1 {
		kinds = b.withNacos(kinds)
	}
	var all []*series
	for _, p := range kinds {
		all = append(all, newSeries(p.String()))
	}
	if !b.short {
		kinds, all = append(kinds, kindPharos), append(all, newSeries("Pharos without gzip"))
	}
	for turn := 0; turn < b.rounds*len(kinds) && ctx.Err() == nil; turn++ {
		i := turn % len(kinds)
		progress("dubbo: %s", all[i].name)
		s.noGzip = i > 0 && kinds[i] == kindPharos
		if err := b.dubboRound(ctx, kinds[i], s, all[i]); err != nil {
			b.printf("\nA round failed on %s: %q", all[i].name, err)
			if kinds[i] == kindPharos {
				failures = errors.Join(failures, err)
			}
		}
	}
	b.reportSeries(s.title(network), all...)
	return failures
}

// dubboRound runs a scenario once, and adds the results to f.
func (b *bench) dubboRound(ctx context.Context, p serverKind, s dubboScenario, f *series) error {
	r, err := b.runDubbo(ctx, p, s)
	if err != nil {
		return err
	}
	if s.rest > 0 {
		f.add("register: CPU, s", r.register.cpu)
		f.add("subscribe: CPU, s", r.subscribe.cpu)
		f.add("subscribe: sent, MB", r.subscribe.sentMB)
		f.add("idle: memory, MB", r.restMB)
		f.add("idle: private memory, MB", r.restPrivateMB)
		f.add("idle: CPU, millicores", 1000*r.restCores)
	}
	f.add("deploy: CPU, s", r.deploy.cpu)
	f.add("deploy: sent, MB", r.deploy.sentMB)
	f.add("deploy: pushes", float64(r.deploy.pushes))
	f.add("deploy: converged, s", r.deploy.converged)
	f.add("deploy: last push, s", r.deploy.lastPush)
	f.add("deploy: p99 delay, ms", r.delayMS)
	if err := r.check(); err != nil || !s.withSlow {
		return err
	}
	s.withSlow = false
	if r, err = b.runDubbo(ctx, p, s); err != nil {
		return err
	}
	f.add("p99 delay without slow subscribers, ms", r.delayMS)
	return r.check()
}
