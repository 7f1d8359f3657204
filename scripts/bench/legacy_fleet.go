package main

import (
	"context"
	"fmt"
	"math"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	popularProcesses    = 30 // of app-0, to which all processes subscribe; other applications have ten
	legacyConcurrency   = 20 // processes that start at the same time
	legacyPublishRate   = 50 // per second, while SQL statements are counted
	maxLoggedFailures   = 10
	processesPerAccount = 10
)

// legacyFleet is a fleet of processes on the Java SDK 1.4.8, with its servers and its results.
type legacyFleet struct {
	*series
	traffic

	kind     serverKind
	servers  *deployment
	hosts    []string // the nodes, or their proxy
	size     int
	round    time.Duration
	wait     time.Duration  // time limit for a change to reach all processes
	operator *legacyProcess // makes the changes
	logins   []url.Values   // the login form of each account; nil without authentication
	added    int            // instances that the operator has added, each on its own port
	running  sync.WaitGroup

	pushes, failures atomic.Int64
	complete         atomic.Bool // every list must now have all instances
	change           atomic.Pointer[legacyChange]
}

// legacyChange is a write that every process must receive.
type legacyChange struct {
	marker []byte       // occurs in the changed content
	seen   atomic.Int64 // number of processes
}

func appOf(process int) int {
	return max(0, process-popularProcesses+instancesPerService) / instancesPerService
}

func (f *legacyFleet) apps() int { return appOf(f.size-1) + 1 }

// newProcess returns process i, which has its own loopback address.
func (f *legacyFleet) newProcess(i, app int) *legacyProcess {
	ip := net.IPv4(127, byte(1+f.kind), byte(i/250), byte(i%250+1))
	return &legacyProcess{
		ip: ip, traffic: &f.traffic, idle: make(map[string][]*jdkConn),
		fleet: f, app: app, account: i / processesPerAccount, configHost: f.hosts[i%len(f.hosts)],
	}
}

// fail counts a failure, unless the fleet is stopping.
func (f *legacyFleet) fail(ctx context.Context, format string, args ...any) {
	if ctx.Err() == nil && f.failures.Add(1) <= maxLoggedFailures {
		progress("%s: %s", f.name, fmt.Sprintf(format, args...))
	}
}

// seed creates the fleet's accounts and configs, and waits for the deferred work.
func (f *legacyFleet) seed(ctx context.Context) error {
	if f.servers.token != "" {
		if err := f.createAccounts(ctx); err != nil {
			return fmt.Errorf("create the accounts: %w", err)
		}
	}
	f.operator = f.newProcess(f.size, 0)
	if err := f.operator.logIn(ctx); err != nil {
		return err
	}
	f.operator.publish(ctx, commonConfig, "first")
	for app := range f.apps() {
		f.operator.publish(ctx, fmt.Sprintf("app-%d.yaml", app), "first")
	}
	pause(ctx, f.round)
	return nil
}

// start starts the processes evenly over three rounds, which also spreads their long polls.
func (f *legacyFleet) start(ctx context.Context) error {
	g, starting := errgroup.WithContext(ctx)
	g.SetLimit(legacyConcurrency)
	for i, start := 0, time.Now(); i < f.size && starting.Err() == nil; i++ {
		pause(ctx, 3*f.round*time.Duration(i)/time.Duration(f.size)-time.Since(start))
		g.Go(func() error { return f.newProcess(i, appOf(i)).start(ctx) })
	}
	return g.Wait()
}

// measureIdle measures one round without clients. By default, three rounds include exactly one scan for
// SQL edits.
func (f *legacyFleet) measureIdle(ctx context.Context) error {
	c := f.servers
	wakeups := c.wakeups()
	used, before, start := c.startMeter(), c.databaseCPU(), time.Now()
	executed, err := c.countStatements(ctx, func() error { pause(ctx, min(f.round, scanInterval/3)); return nil })
	seconds, nodes := time.Since(start).Seconds(), used()
	f.add("idle CPU of the nodes, millicores", milliseconds(nodes)/seconds)
	f.add("idle wakeups per second", (c.wakeups()-wakeups)/seconds)
	f.add("idle private memory of the nodes, MB", c.private())
	if c.database != nil {
		f.add("idle CPU with the database, millicores", milliseconds(nodes+c.databaseCPU()-before)/seconds)
		f.add("idle SQL statements per second", float64(executed)/seconds)
	}
	return err
}

// measurePublishes counts all SQL statements during a series of config updates and their deferred work.
func (f *legacyFleet) measurePublishes(ctx context.Context) error {
	if f.servers.database == nil {
		return nil
	}
	var sent atomic.Int64
	senders := make([]requestFunc, 4*clusterSize)
	for i := range senders {
		p := f.newProcess(f.size+1+i, 0)
		p.configToken = f.operator.configToken
		senders[i] = func() error {
			sent.Add(1)
			p.publish(ctx, fmt.Sprintf("written-%d.yaml", i), strconv.FormatInt(time.Now().UnixNano(), 10))
			return nil
		}
	}
	databaseBefore := f.servers.databaseCPU()
	executed, err := f.servers.countStatements(ctx, func() error {
		start := time.Now()
		_, err := openLoop(ctx, senders, legacyPublishRate, f.round*2/5)
		f.add("publishes per second", float64(sent.Load())/time.Since(start).Seconds())
		pause(ctx, fullIdle)
		return err
	})
	f.add("SQL statements per publish", float64(executed)/float64(sent.Load()))
	f.add("CPU of the database per publish, ms", milliseconds(f.servers.databaseCPU()-databaseBefore)/float64(sent.Load()))
	return err
}

// measureSteady measures one round in which nothing changes.
func (f *legacyFleet) measureSteady(ctx context.Context) error {
	for _, counter := range []*atomic.Int64{&f.requests, &f.dials, &f.bodyBytes, &f.pushes} {
		counter.Store(0)
	}
	c := f.servers
	used, databaseBefore, proxyBefore, start := c.startMeter(), c.databaseCPU(), cpuOf(c.proxies), time.Now()
	pause(ctx, f.round)
	scale, requests := 30/time.Since(start).Seconds(), float64(f.requests.Load())
	f.add("requests in 30 s", requests*scale)
	f.add("new connections per request", float64(f.dials.Load())/requests)
	f.add("response bodies in 30 s, MB", float64(f.bodyBytes.Load())/1e6*scale)
	f.add("CPU of the nodes in 30 s, s", used().Seconds()*scale)
	if c.database != nil {
		f.add("CPU of the database in 30 s, s", (c.databaseCPU()-databaseBefore).Seconds()*scale)
	}
	if c.proxies != nil {
		f.add("CPU of nginx in 30 s, s", (cpuOf(c.proxies)-proxyBefore).Seconds()*scale)
	}
	f.add("memory of the nodes, MB", c.rss())
	f.add("private memory of the nodes, MB", c.private())
	f.add("UDP pushes in 30 s without changes", float64(f.pushes.Load())*scale)
	return nil
}

// measureChanges changes the common config, and then adds and removes an instance of app-0.
func (f *legacyFleet) measureChanges(ctx context.Context) error {
	const pushPeriod = 2 * time.Second
	f.added++
	p, port := f.operator, 9000+f.added
	self := &target{pid: os.Getpid()}
	used, ownCPU, overflows := f.servers.startMeter(), self.cpu(), listenOverflows()
	f.add("a config change reaches all processes, ms", f.timeChange(ctx, func(marker string) { p.publish(ctx, commonConfig, marker) }))
	f.add("meanwhile: CPU of the nodes, ms", milliseconds(used()))
	f.add("meanwhile: CPU of the clients, ms", milliseconds(self.cpu()-ownCPU))
	f.add("meanwhile: connection attempts dropped", listenOverflows()-overflows)
	pause(ctx, time.Second) // let the processes poll again
	f.pushes.Store(0)
	f.add("a new instance reaches all processes, ms", f.timeChange(ctx, func(marker string) { p.register(ctx, port, `{"change":"`+marker+`"}`) }))
	pause(ctx, pushPeriod)
	p.naming(ctx, http.MethodDelete, "", p.instanceParams(port)+"&ephemeral=true", "", "ok")
	pause(ctx, pushPeriod)
	f.add("UDP pushes per change and subscriber", float64(f.pushes.Load())/float64(2*f.size))
	return nil
}

// timeChange returns the milliseconds until all processes have received a write, or NaN after a timeout.
func (f *legacyFleet) timeChange(ctx context.Context, write func(marker string)) float64 {
	start := time.Now()
	c := &legacyChange{marker: fmt.Appendf(nil, "change-%d", start.UnixNano())}
	f.change.Store(c)
	defer f.change.Store(nil)
	write(string(c.marker))
	for int(c.seen.Load()) < f.size {
		if time.Since(start) > f.wait || !pause(ctx, 2*time.Millisecond) {
			f.fail(ctx, "a change reached only %d of %d processes", c.seen.Load(), f.size)
			return math.NaN()
		}
	}
	return milliseconds(time.Since(start))
}
