package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	popularImports = 3      // interfaces of the popular application that have subscribers
	slowShare      = 5      // one in this many subscribers can be slow
	slowLinkRate   = 10_000 // bits per second to each slow subscriber

	dubboConcurrency = 50                     // processes that start at the same time
	replaceOverlap   = 300 * time.Millisecond // how long a process runs beside its replacement
	settleTimeout    = time.Minute            // from the last change of a phase
	dubboTimeout     = 10 * time.Minute       // for a whole scenario

	authOffArgs = "--set nacos.core.auth.enabled=false"
)

// dubboScenario describes a fleet and its network. A tenth of the processes run one popular application,
// and the others form applications of ten. Every second application subscribes to the popular
// application, which is then redeployed.
type dubboScenario struct {
	nodes, processes int
	exports, imports int           // interfaces that each process registers and subscribes to
	rest, roll       time.Duration // lengths of the idle period and the deployment
	noGzip           bool
	linkRate         int  // bits per second to all clients during the deployment; 0 is unlimited
	withSlow         bool // some subscribers are slow during the deployment
}

// popular returns the number of processes of the popular application.
func (s dubboScenario) popular() int { return s.processes / 10 }

// dubboFleet is one run of a scenario.
type dubboFleet struct {
	dubboScenario

	servers *deployment
	hosts   []string               // gRPC addresses
	watched [popularImports]string // service names
	all     []*dubboProcess
	profile func(phase string) (stop func())

	received, pushes atomic.Int64 // bytes and instance lists

	mu           sync.Mutex                  // guards the following fields
	registeredAt [popularImports][]time.Time // of the deployment's instances
	delays       []time.Duration             // from each of those registrations to each subscriber that is not slow
	emptyLists   int
}

// phaseResult holds the measurements of one phase. Times are in seconds.
type phaseResult struct {
	cpu, sentMB         float64
	pushes              int
	converged, lastPush float64 // after the last change; infinite after settleTimeout
}

// dubboResult holds the measurements of a scenario.
type dubboResult struct {
	register, subscribe, deploy      phaseResult
	restMB, restPrivateMB, restCores float64
	delayMS                          float64 // p99 of dubboFleet.delays
	disconnected, emptyLists         int
}

// check returns an error unless the deployment reached every subscriber correctly.
func (r *dubboResult) check() error {
	switch {
	case r.disconnected > 0 || r.emptyLists > 0:
		return fmt.Errorf("%w: %d connections were closed, and %d lists were empty", errFleet, r.disconnected, r.emptyLists)
	case math.IsInf(r.deploy.lastPush, 1):
		return fmt.Errorf("%w: the pushes were not complete %v after the deployment", errFleet, settleTimeout)
	default:
		return nil
	}
}

// runDubbo runs a scenario on fresh servers of the given kind.
func (b *bench) runDubbo(ctx context.Context, p serverKind, s dubboScenario) (*dubboResult, error) {
	ctx, cancel := context.WithTimeout(ctx, dubboTimeout)
	defer cancel()
	b = b.version(p).withArgs(authOffArgs)
	b.base, b.nacosHeap = "", clusterHeap
	if p == kindRnacos || p == kindNacos {
		b.cpuProfiles = ""
	}
	start := b.standalone
	if s.nodes > 1 {
		start = b.startClustered
	}
	c, err := start(ctx, p)
	if err != nil {
		return nil, err
	}
	defer c.close()
	defer c.nodes[0].kill() // a graceful shutdown would wait for the clients
	c.countIdleWork()
	f := &dubboFleet{dubboScenario: s, servers: c, hosts: newClientPool(c.nodes).hosts, all: make([]*dubboProcess, s.processes)}
	for i := range f.watched {
		f.watched[i] = dubboService(0, i)
	}
	f.profile = func(phase string) func() {
		return b.startProfiles(ctx, "dubbo-"+phase, profileSeconds, hostsOf(c.nodes)...)
	}
	c.awaitIdle(ctx, shortIdle)
	r, err := f.run(ctx)
	return r, errors.Join(err, ctx.Err())
}

func (f *dubboFleet) run(ctx context.Context) (r *dubboResult, err error) {
	r = new(dubboResult)
	r.register, err = f.measure(ctx, dubboPhase{name: "register", steps: f.processes, step: func(i int) (err error) {
		f.all[i], err = f.startProcess(ctx, i, markOld, nil)
		return err
	}})
	if err != nil {
		return nil, err
	}
	r.subscribe, err = f.measure(ctx, dubboPhase{name: "subscribe", steps: f.processes, old: f.popular(), step: func(i int) error { return f.all[i].subscribe(ctx) }})
	if err != nil {
		return nil, err
	}
	if math.IsInf(r.subscribe.converged, 1) {
		return nil, fmt.Errorf("%w: subscribers did not receive all instances", errFleet)
	}
	used, start := f.servers.startMeter(), time.Now()
	pause(ctx, f.rest)
	r.restCores, r.restMB = used().Seconds()/time.Since(start).Seconds(), f.servers.rss()
	r.restPrivateMB = f.servers.private()
	if r.deploy, err = f.deploy(ctx); err != nil {
		return nil, err
	}
	for _, p := range f.all {
		if p.closed.Load() {
			r.disconnected++
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	r.delayMS, r.emptyLists = milliseconds(quantile(f.delays, 0.99)), f.emptyLists
	if math.IsInf(r.deploy.converged, 1) {
		r.delayMS = math.NaN() // the longest delays are unknown
	}
	return r, nil
}

// deploy limits the network, and replaces each process of the popular application.
func (f *dubboFleet) deploy(ctx context.Context) (phaseResult, error) {
	var shared *link
	if f.linkRate > 0 {
		shared = &link{bitsPerSecond: f.linkRate, removed: ctx.Done()}
	}
	slowness, endSlowness := context.WithCancel(ctx)
	defer endSlowness()
	for _, p := range f.all {
		p.link.Store(shared)
		if p.slow {
			p.link.Store(&link{bitsPerSecond: slowLinkRate, removed: slowness.Done()})
		}
	}
	replace := func(i int) (err error) {
		old := f.all[i]
		defer old.close()
		if f.all[i], err = f.startProcess(ctx, i, markNew, shared); err != nil {
			return err
		}
		if err := f.all[i].subscribe(ctx); err != nil {
			return err
		}
		pause(ctx, replaceOverlap)
		return old.sendInstances(ctx, "deregisterInstance")
	}
	return f.measure(ctx, dubboPhase{name: "deploy", steps: f.popular(), step: replace, length: f.roll, fresh: f.popular(), endSlowness: endSlowness})
}

// dubboPhase is a series of changes to a fleet.
type dubboPhase struct {
	name        string
	steps       int
	step        func(i int) error
	length      time.Duration // the steps start evenly over this period
	old, fresh  int           // instances in the final lists of the popular application, by marker
	endSlowness func()        // optional; called when the subscribers that are not slow have converged
}

// measure runs a phase, and waits until all subscribers have converged and the pushes have ended.
func (f *dubboFleet) measure(ctx context.Context, phase dubboPhase) (r phaseResult, _ error) {
	defer f.profile(phase.name)()
	f.received.Store(0)
	f.pushes.Store(0)
	self := &target{pid: os.Getpid()}
	used, ownCPU, start := f.servers.startMeter(), self.cpu(), time.Now()
	g, running := errgroup.WithContext(ctx)
	g.SetLimit(dubboConcurrency)
	for i := 0; i < phase.steps && running.Err() == nil; i++ {
		pause(running, phase.length*time.Duration(i)/time.Duration(phase.steps)-time.Since(start))
		g.Go(func() error { return phase.step(i) })
	}
	if err := errors.Join(g.Wait(), ctx.Err()); err != nil {
		return r, fmt.Errorf("%s: %w", phase.name, err)
	}
	took := time.Since(start)
	r.converged, r.lastPush = f.settle(ctx, phase)
	r.cpu, r.sentMB, r.pushes = used().Seconds(), float64(f.received.Load())/1e6, int(f.pushes.Load())
	progress("%s: %.1f s; converged %.2f s later; %.1f MB sent; %d pushes; CPU: servers %.2f s, clients %.2f s; memory: %.0f MB",
		phase.name, took.Seconds(), r.converged, r.sentMB, r.pushes, r.cpu, (self.cpu() - ownCPU).Seconds(), f.servers.rss())
	return r, nil
}

// settle returns the seconds until the subscribers that are not slow have converged, and until the last
// push to any subscriber.
func (f *dubboFleet) settle(ctx context.Context, phase dubboPhase) (converged, lastPush float64) {
	const interval, quietPeriod = 20 * time.Millisecond, 2 * time.Second
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	start, never := time.Now(), math.Inf(1)
	for f.isBehind(phase, false) {
		if !pause(ctx, interval) {
			return never, never
		}
	}
	converged = time.Since(start).Seconds()
	if phase.endSlowness != nil {
		phase.endSlowness()
	}
	last, pushes := time.Now(), f.pushes.Load()
	for time.Since(last) < quietPeriod || f.isBehind(phase, true) {
		if !pause(ctx, interval) {
			return converged, never
		}
		if n := f.pushes.Load(); n != pushes {
			last, pushes = time.Now(), n
		}
	}
	return converged, last.Sub(start).Seconds()
}

// isBehind reports whether a subscriber lacks a final list of the phase.
func (f *dubboFleet) isBehind(phase dubboPhase, includeSlow bool) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	outdated := func(l subscription) bool { return l.old != phase.old || l.fresh != phase.fresh }
	return slices.ContainsFunc(f.all, func(p *dubboProcess) bool {
		return p.usesPopular() && (includeSlow || !p.slow) && slices.ContainsFunc(p.lists[:], outdated)
	})
}
