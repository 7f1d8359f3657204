package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	clusterSize = 3

	registrationRate = 1000 // registrations per second while measuring replication delay
	sampleEvery      = 10   // one in this many registrations is tracked
	trackerConns     = 64   // connections that poll for tracked registrations

	replicationTimeout = 5 * time.Second // a write not visible by then counts as lost
)

// cluster benchmarks three nodes on this machine. It compares durable and ephemeral writes with
// r-nacos and the last release, and then measures replication delay and leader failover.
func (b *bench) cluster(ctx context.Context) error {
	b.printf("\n%s The connections are spread across the nodes. CPU time and memory are totals for all nodes. In each pair, the first figure is for Pharos and the second for r-nacos.", b.describeMethod())
	b.table("on three nodes", "requests/s", "CPU µs", "÷ r-nacos", "÷ release", "p99 ms", "sync floor, ms", "p99 ÷ floor", "RSS (private), MB")
	var failed []string
	ops := []*operation{b.dataset().httpRegister(), b.dataset().httpPublish()}
	if b.short {
		ops = ops[1:]
	}
	for _, op := range ops {
		c, rnacosFailed, err := b.optionalRelease().measureClustered(ctx, op, true)
		if err != nil {
			return err
		}
		if rnacosFailed {
			failed = append(failed, op.title)
		}
		ratio, floorRatio := formatNumber(c.cpuRatio(kindRnacos)), ""
		if op.durable {
			ratio = c.cpuVerdict(kindRnacos, clusterPublishGoal)
			floorRatio = atMost(c.floorRatio(), syncFloorGoal)
		}
		b.row(op.title, c.pair(kindRnacos, perSecond), c.pair(kindRnacos, serverCPU), ratio,
			c.cpuRatio(kindRelease), c.pair(kindRnacos, latency), c.median(kindPharos, syncFloor), floorRatio,
			c.memory(kindPharos)+"; "+c.memory(kindRnacos))
	}
	if len(failed) > 0 {
		b.printf("\nThe r-nacos cluster failed to start or rejected requests in these rows: %s.", strings.Join(failed, "; "))
	}
	if b.short {
		return nil
	}
	return b.measureDelays(ctx)
}

// measureClustered measures an operation on three embedded nodes of each kind. If r-nacos fails, it
// measures again without r-nacos.
func (b *bench) measureClustered(ctx context.Context, op *operation, withLatency bool) (c *comparison, rnacosFailed bool, err error) {
	measure := func(l deploymentSet) (err error) {
		c, err = b.measureOperation(ctx, l, op, withLatency)
		return err
	}
	err = compare(ctx, b.enabledKinds(), b.startClustered, measure)
	if e, ok := errors.AsType[deploymentError](err); ok && e.kind == kindRnacos && ctx.Err() == nil {
		progress("%v", err)
		rnacosFailed, err = true, compare(ctx, b.versions(), b.startClustered, measure)
	}
	return c, rnacosFailed, err
}

// startClustered starts a three-node deployment of the given kind.
func (b *bench) startClustered(ctx context.Context, p serverKind) (*deployment, error) {
	if p == kindRnacos {
		return b.deployRnacos(ctx, clusterSize, false)
	}
	nodes, stop, err := b.version(p).openCluster(ctx)
	return &deployment{nodes: nodes, stop: stop}, err
}

// measureDelays measures how long a cluster takes to replicate a write and to replace its leader.
func (b *bench) measureDelays(ctx context.Context) error {
	nodes, stop, err := b.openCluster(ctx)
	if err != nil {
		return err
	}
	defer stop()
	b.table("delay, ms", "samples", "median", "p99", "maximum")
	took, err := b.publishDelays(ctx, nodes)
	if err != nil {
		return err
	}
	b.row("from an acknowledged publish until another node serves it", len(took), quantile(took, 0.5), "", atMost(quantile(took, 1), 1000))
	if took, err = b.registrationDelays(ctx, nodes); err != nil {
		return err
	}
	b.row("from an acknowledged registration until another node lists it, at "+thousands(registrationRate)+" per second",
		len(took), quantile(took, 0.5), atMost(quantile(took, 0.99), 100), quantile(took, 1))
	if took, err = b.failover(ctx, nodes); err != nil {
		return err
	}
	b.row("from `kill -9` of the leader until another node acknowledges a publish", len(took), quantile(took, 0.5), "", quantile(took, 1))
	return nil
}

// openCluster starts a fresh three-node Pharos cluster.
func (b *bench) openCluster(ctx context.Context) (nodes []*target, stop func(), err error) {
	ports, members, err := clusterPorts()
	if err != nil {
		return nil, nil, err
	}
	dir, err := os.MkdirTemp("", "pharos-bench-")
	if err != nil {
		return nil, nil, fmt.Errorf("data directory: %w", err)
	}
	secret := rand.Text()
	nodes, stopNodes, err := startNodes(func(i int) (*target, error) {
		args := append([]string{
			"--mode", "cluster", "--bind", "127.0.0.1", "--port", strconv.Itoa(ports[i]), "--data", filepath.Join(dir, strconv.Itoa(i)),
			"--set", "nacos.member.list=" + members, "--set", "pharos.cluster.secret=" + secret, "--set", "nacos.console.port=0",
		}, b.serverArgs()...)
		return launch(ctx, "node "+strconv.Itoa(i+1), ports[i], filepath.Join(dir, strconv.Itoa(i)+".log"), b.pharos, args...)
	})
	if err != nil {
		_ = os.RemoveAll(dir)
		return nil, nil, err
	}
	return nodes, func() {
		stopNodes()
		_ = os.RemoveAll(dir)
	}, nil
}

// clusterPorts returns a free port for each node of a cluster, and the cluster's member list.
func clusterPorts() (ports []int, members string, err error) {
	var list []string
	for port := 21000; len(ports) < clusterSize; port += 10 {
		if port, err = freePortFrom(port); err != nil {
			return nil, "", err
		}
		ports, list = append(ports, port), append(list, "127.0.0.1:"+strconv.Itoa(port))
	}
	return ports, strings.Join(list, ","), nil
}

// startNodes starts the nodes of a cluster concurrently. If one fails, it stops the others.
func startNodes(start func(i int) (*target, error)) (nodes []*target, stop func(), _ error) {
	nodes, errs := make([]*target, clusterSize), make([]error, clusterSize)
	var wg sync.WaitGroup
	for i := range nodes {
		wg.Go(func() { nodes[i], errs[i] = start(i) })
	}
	wg.Wait()
	stop = func() {
		for _, n := range nodes {
			if n != nil {
				n.kill() // a graceful shutdown would hand the node's work to the others
				n.stop()
			}
		}
	}
	if err := errors.Join(errs...); err != nil {
		stop()
		return nil, nil, err
	}
	return nodes, stop, nil
}

// registrationDelays registers instances at a fixed rate, spread over the nodes, and tracks a
// sample of them. It returns the milliseconds from each response until each other node lists the
// instance.
func (b *bench) registrationDelays(ctx context.Context, nodes []*target) ([]float64, error) {
	n := max(b.size(registrationRate*max(10, b.seconds)), registrationRate)
	f := &replicationTracker{ctx: ctx, nodes: nodes, todo: make(chan trackedInstance, n*clusterSize)}
	var wg sync.WaitGroup
	for range trackerConns {
		wg.Go(f.run)
	}
	start := time.Now()
	err := runParallel(ctx, workers, func(_ context.Context, worker int) error { return f.register(worker, n, start) })
	progress("%d registrations took %.1f s", n, time.Since(start).Seconds())
	close(f.todo)
	wg.Wait()
	if err == nil && f.failed > 0 {
		err = fmt.Errorf("%d of %d instances were not listed in time; last error: %w", f.failed, len(f.took), f.err)
	}
	return f.took, err
}

// trackedInstance is a newly registered instance that has yet to appear on another node.
type trackedInstance struct {
	service, ip string
	node        int // index of the node to poll
	at          time.Time
}

// replicationTracker registers instances and polls for them on the other nodes.
type replicationTracker struct {
	ctx   context.Context
	nodes []*target
	todo  chan trackedInstance

	mu     sync.Mutex // guards the following fields
	took   []float64  // milliseconds
	failed int
	err    error // most recent failure
}

// register sends one worker's share of the registrations on schedule.
func (f *replicationTracker) register(worker, n int, start time.Time) error {
	with := worker % len(f.nodes)
	host := f.nodes[with].host
	w, err := dial(f.ctx, host)
	if err != nil {
		return err
	}
	defer w.close()
	for i := worker; i < n; i += workers {
		due := time.Duration(i) * time.Second / registrationRate
		if ahead := due - time.Since(start); ahead > 0 && !pause(f.ctx, ahead) {
			return f.ctx.Err()
		}
		one := trackedInstance{service: "listed-" + strconv.Itoa(i%defaultServices), ip: address(i)}
		form := map[string][]string{"serviceName": {one.service}, "ip": {one.ip}, "port": {"9000"}, "ephemeral": {"true"}}
		if err := w.callOK(post(host, "/v1/ns/instance", form)); err != nil {
			return err
		}
		if i%sampleEvery == 0 {
			one.at = time.Now()
			for on := range f.nodes {
				one.node = on
				if on != with {
					f.todo <- one
				}
			}
		}
	}
	return nil
}

// run polls for each tracked instance in turn and records its delay.
func (f *replicationTracker) run() {
	for one := range f.todo {
		t := f.nodes[one.node]
		d, err := t.pollUntil(f.ctx, one.at, query(t.host, "GET", "/v1/ns/instance/list", map[string][]string{"serviceName": {one.service}}), `"ip":"`+one.ip+`"`)
		f.mu.Lock()
		if err != nil {
			f.failed++
			f.err = err
		}
		f.took = append(f.took, milliseconds(d))
		f.mu.Unlock()
	}
}

// pollUntil repeats a request until the response contains text, and returns the time elapsed from
// since.
func (t *target) pollUntil(ctx context.Context, since time.Time, request []byte, text string) (time.Duration, error) {
	w, err := dial(ctx, t.host)
	if err != nil {
		return 0, err
	}
	defer w.close()
	for {
		status, body, err := w.call(request, readyTimeout)
		d := time.Since(since)
		switch {
		case err != nil:
			return 0, err
		case status == 200 && strings.Contains(string(body), text):
			return d, nil
		case d > replicationTimeout:
			return d, fmt.Errorf("%s does not have %s after %v", t.name, text, replicationTimeout)
		}
		if !pause(ctx, time.Millisecond) {
			return 0, ctx.Err()
		}
	}
}
