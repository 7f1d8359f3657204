package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sync/errgroup"
)

const minLegacyProcesses, maxLegacyProcesses = 50, 50_000

// legacy measures a fleet on the Java SDK 1.4.8. The compared servers run simultaneously, each with its
// own fleet.
func (b *bench) legacy(ctx context.Context) error {
	own := *b
	own.base = ""
	b.printf("\nMeans of %d simultaneous rounds of %v. Each ratio is Pharos divided by the other server, with its range over the rounds.", b.rounds, b.legacyRound())
	topology := func(name, title string, start func(context.Context, serverKind) (*deployment, error)) part {
		return part{name, func(ctx context.Context) (err error) {
			measure := func(l deploymentSet) error { return (&legacyRun{bench: b, part: name}).run(ctx, title, l) }
			if kinds := b.enabledKinds(); len(kinds) > 1 || b.nacosDir == "" {
				err = compare(ctx, kinds, start, measure)
			}
			if b.nacosDir != "" && ctx.Err() == nil { // separately, because JVMs can starve the other servers
				err = errors.Join(err, compare(ctx, []serverKind{kindNacos, kindPharos}, start, measure))
			}
			return err
		}}
	}
	return b.runParts(ctx, []part{
		topology("one", "one node", own.withArgs(authOffArgs).standalone),
		topology("three", "three nodes on MySQL", b.startOnMySQL),
		topology("nginx", "three nodes on MySQL behind nginx", b.startBehindNginx),
	})
}

// legacyRound returns the length of a round. By default, a process lists each of its services once.
func (b *bench) legacyRound() time.Duration { return min(b.hold, listInterval) }

// legacyRun is one comparison of the legacy benchmark.
type legacyRun struct {
	*bench

	part   string
	fleets []*legacyFleet // the first uses Pharos
}

// run prints the comparison. Failed requests are an error only for Pharos.
func (r *legacyRun) run(ctx context.Context, title string, l deploymentSet) error {
	size := r.size(1000)
	if nacos := l[kindNacos]; nacos != nil && len(nacos.nodes) > 1 {
		size = r.size(200) // with the full fleet, three JVMs overload two cores
	}
	size = min(max(size, minLegacyProcesses), maxLegacyProcesses) / instancesPerService * instancesPerService
	for p := range numKinds {
		c := l[p]
		if c == nil {
			continue
		}
		f := &legacyFleet{series: newSeries(p.String()), kind: p, servers: c, hosts: hostsOf(c.nodes), size: size, round: r.legacyRound(), wait: r.wait}
		if c.proxies != nil {
			f.hosts = hostsOf(c.proxies)
		}
		c.countIdleWork()
		r.fleets = append(r.fleets, f)
	}
	running, stop := context.WithCancel(ctx)
	err := r.runPhases(running)
	stop()
	var all []*series
	for _, f := range r.fleets {
		f.running.Wait()
		f.add("errors in the whole run", float64(f.failures.Load()))
		all = append(all, f.series)
	}
	r.reportSeries(thousands(size)+" processes, "+title, all...)
	if n := r.fleets[0].failures.Load(); n > 0 {
		err = errors.Join(err, fmt.Errorf("%w: %d errors", errFleet, n))
	}
	return err
}

// runPhases runs each round of each phase on all fleets at the same time, except for the changes. A change
// needs all cores for a moment, so simultaneous changes would each take as long as all of them together.
func (r *legacyRun) runPhases(ctx context.Context) error {
	profiles, idleProfiles := 0, 0
	if r.cpuProfiles != "" {
		profiles = 1
		if len(r.fleets[0].servers.nodes) > 1 {
			idleProfiles = 1
		}
	}
	self := &target{pid: os.Getpid()}
	for _, phase := range []struct {
		name   string
		rounds int
		run    func(*legacyFleet, context.Context) error
	}{
		{"seed", 1, (*legacyFleet).seed},
		{"idle", r.rounds, (*legacyFleet).measureIdle},
		{"idle profiles", idleProfiles, func(f *legacyFleet, ctx context.Context) error { return r.profile(ctx, f, "idle") }},
		{"publishes", r.rounds, (*legacyFleet).measurePublishes},
		{"start", 1, (*legacyFleet).start},
		{"warm-up", 1, func(f *legacyFleet, ctx context.Context) error { return r.warmUpFleet(ctx, f) }},
		{"steady", r.rounds, (*legacyFleet).measureSteady},
		{"steady profiles", profiles, func(f *legacyFleet, ctx context.Context) error { return r.profile(ctx, f, "steady") }},
		{"changes", r.rounds, (*legacyFleet).measureChanges},
	} {
		for range phase.rounds {
			start, before := time.Now(), self.cpu()
			var g errgroup.Group
			if phase.name == "changes" {
				g.SetLimit(1)
			}
			for _, f := range r.fleets {
				g.Go(func() error { return phase.run(f, ctx) })
			}
			if err := errors.Join(g.Wait(), ctx.Err()); err != nil {
				return fmt.Errorf("%s: %w", phase.name, err)
			}
			progress("%s: %.1f s; the clients used %.1f s of CPU", phase.name, time.Since(start).Seconds(), (self.cpu() - before).Seconds())
		}
	}
	return nil
}

// warmUpFleet waits until all processes have subscribed, and until a JVM is warm.
func (r *legacyRun) warmUpFleet(ctx context.Context, f *legacyFleet) error {
	defer f.complete.Store(true)
	pause(ctx, max(f.round*3/2, beatInterval))
	if f.servers.jvm == nil {
		return nil
	}
	stable, err := r.warmUp(ctx, f.servers.jvm, "legacy fleet", func(step *samples) (int, error) {
		used, before := f.servers.startMeter(), f.requests.Load()
		pause(ctx, f.round)
		n := f.requests.Load() - before
		step.add(serverCPU, float64(used().Microseconds())/float64(n))
		return int(n), ctx.Err()
	})
	if !stable {
		r.printf("\nNacos did not stabilize within %v, so the next table may overstate its cost. Increase `-warmup`.", r.warmup)
	}
	return err
}

// profile saves the profiles of Pharos nodes in an additional round.
func (r *legacyRun) profile(ctx context.Context, f *legacyFleet, phase string) error {
	if f.kind != kindPharos && f.kind != kindRelease {
		return nil
	}
	return r.version(f.kind).saveProfiles(ctx, "legacy-"+r.part+"-"+phase, f.round, f.servers.nodes)
}
