package main

import (
	"context"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/pharos-registry/pharos/controller/rpc/message"
)

// deployment is a server or cluster under comparison.
type deployment struct {
	nodes    []*target
	database *database // nil for embedded storage
	proxies  []*target // nil if clients connect to the nodes
	token    string    // client access token; empty if authentication is disabled
	jvm      *jvm      // nil unless the server is Nacos
	stop     func()

	sdks   []*sdk    // kept open so that their instances stay registered
	seeded time.Time // when the test data was last loaded
}

// serverKind identifies a deployment in a comparison.
type serverKind int

const (
	kindPharos serverKind = iota
	kindRnacos
	kindRelease
	kindBaseline
	kindNacos
	kindPostgres // Pharos on PostgreSQL, compared with Pharos on MySQL
	numKinds
)

func (p serverKind) String() string {
	return [numKinds]string{"Pharos", "r-nacos", "the last release", "empty Gin", "Nacos", "Pharos on PostgreSQL"}[p]
}

// deploymentError is a failure of one deployment.
type deploymentError struct {
	kind serverKind
	err  error
}

func (e deploymentError) Error() string { return e.kind.String() + ": " + e.err.Error() }
func (e deploymentError) Unwrap() error { return e.err }

// deploymentSet holds the deployments of a comparison by kind. Unused kinds are nil.
type deploymentSet [numKinds]*deployment

// enabledKinds returns Pharos and the other kinds whose binaries were given on the command line.
func (b *bench) enabledKinds() []serverKind {
	all := []serverKind{kindPharos}
	if b.rnacos != "" {
		all = append(all, kindRnacos)
	}
	if b.release != "" {
		all = append(all, kindRelease)
	}
	return all
}

// versions returns Pharos, and the last release if it was given on the command line.
func (b *bench) versions() []serverKind {
	return slices.DeleteFunc(b.enabledKinds(), func(p serverKind) bool { return p == kindRnacos })
}

// withNacos appends Nacos to kinds if a distribution was given on the command line.
func (b *bench) withNacos(kinds []serverKind) []serverKind {
	if b.nacosDir != "" {
		return append(kinds, kindNacos)
	}
	return kinds
}

// optionalRelease returns the options for a measurement in which no goal refers to the last
// release. With the -short flag, they omit the release.
func (b *bench) optionalRelease() *bench {
	other := *b
	if b.short {
		other.release = ""
	}
	return &other
}

// compare starts a deployment of each kind, runs work, and stops them.
func compare(ctx context.Context, at []serverKind, start func(context.Context, serverKind) (*deployment, error), work func(deploymentSet) error) error {
	var l deploymentSet
	for _, p := range at {
		c, err := start(ctx, p)
		if err != nil {
			return deploymentError{p, err}
		}
		l[p] = c
		defer c.close()
	}
	return work(l)
}

// standalone starts a single server with default settings.
func (b *bench) standalone(ctx context.Context, p serverKind) (*deployment, error) {
	switch p {
	case kindRnacos:
		return single(b.openRnacos(ctx))
	case kindRelease:
		return single(b.lastRelease().open(ctx))
	case kindNacos:
		return b.deployNacos(ctx)
	case kindBaseline:
		return single(openBaseline(ctx))
	default:
		return single(b.open(ctx))
	}
}

func single(t *target, err error) (*deployment, error) {
	if err != nil {
		return nil, err
	}
	return &deployment{nodes: []*target{t}, stop: t.stop}, nil
}

func (c *deployment) close() {
	for _, s := range c.sdks {
		s.close()
	}
	for _, t := range c.proxies {
		t.stop()
	}
	c.stop()
}

// connect opens gRPC connections until there are n. If pushed is not nil, it receives the pushes to
// the new connections.
func (c *deployment) connect(ctx context.Context, n int, pushed func(i int, p *message.Payload)) error {
	for i := len(c.sdks); i < n; i++ {
		ip, port, _ := net.SplitHostPort(c.nodes[i%len(c.nodes)].host) // a malformed address fails to connect
		number, _ := strconv.Atoi(port)
		s, err := connect(ctx, net.JoinHostPort(ip, strconv.Itoa(number+1000)), address(i), func(p *message.Payload) {
			if pushed != nil {
				pushed(i, p)
			}
		})
		if err != nil {
			return err
		}
		s.token = c.token
		c.sdks = append(c.sdks, s)
	}
	return nil
}

func (c *deployment) rss() (sum float64) {
	for _, t := range c.nodes {
		sum += t.rss()
	}
	return sum
}

// startMeter returns a function that reports the nodes' CPU time since this call. For a JVM, the
// result excludes JIT compilation and idle background work, because neither grows with the number
// of requests.
func (c *deployment) startMeter() func() time.Duration {
	overhead := func() time.Duration { return 0 }
	if j := c.jvm; j != nil {
		compiling, start := j.startCompilerMeter(), time.Now()
		overhead = func() time.Duration { return compiling() + time.Duration(j.idleCores*float64(time.Since(start))) }
	}
	before := cpuOf(c.nodes)
	return func() time.Duration { return max(cpuOf(c.nodes)-before-overhead(), 0) }
}

// countIdleWork makes startMeter include the background work of a JVM, as it does for other servers.
func (c *deployment) countIdleWork() {
	if c.jvm != nil {
		c.jvm.idleCores = 0
	}
}

// How long a cluster must be idle after it has loaded test data, and around a measurement.
const (
	shortIdle = 250 * time.Millisecond
	fullIdle  = 2 * time.Second // the interval at which nodes poll a database
)

// awaitDeferred waits for the work that a deployment does after it has responded. Only a cluster on a
// database defers much, and must become idle for the given period.
func (c *deployment) awaitDeferred(ctx context.Context, period time.Duration) {
	if c.database != nil && len(c.nodes) > 1 {
		c.awaitIdle(ctx, period)
	} else {
		pause(ctx, 50*time.Millisecond)
	}
}

// awaitIdle waits for a period in which the nodes and the database use less than 0.1 cores.
func (c *deployment) awaitIdle(ctx context.Context, period time.Duration) {
	const maxPeriods = 30
	for range maxPeriods {
		used, before := c.startMeter(), c.databaseCPU()
		if !pause(ctx, period) || used()+c.databaseCPU()-before < period/10 {
			return
		}
	}
	progress("the servers are still busy %v after the load; continuing", maxPeriods*period)
}

func cpuOf(all []*target) (sum time.Duration) {
	for _, t := range all {
		sum += t.cpu()
	}
	return sum
}
