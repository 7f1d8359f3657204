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
	members = 3

	pace   = 1000 // registrations per second while measuring replication delay
	every  = 10   // one in this many registrations is tracked
	patrol = 64   // connections that poll for tracked registrations

	lost = 5 * time.Second // a write not visible by then counts as lost
)

// cluster benchmarks three nodes on this machine. It compares durable and ephemeral writes with
// r-nacos and the last release, and then measures replication delay and leader failover.
func (b *bench) cluster(ctx context.Context) error {
	b.printf("\n%s The connections are spread over the nodes, whose CPU time and memory are added up. Pairs are Pharos; r-nacos.", b.method())
	b.table("on three nodes", "requests/s", "CPU µs", "÷ r-nacos", "÷ release", "p99 ms", "memory, MB")
	var failed []string
	for _, op := range []*operation{b.population().httpRegister(), b.population().httpPublish()} {
		err := b.clusterRow(ctx, op)
		if e, ok := errors.AsType[contenderError](err); ok && e.of == ofRnacos && ctx.Err() == nil {
			progress("%v", err)
			without := *b
			without.rnacos, failed = "", append(failed, op.title)
			err = without.clusterRow(ctx, op)
		}
		if err != nil {
			return err
		}
	}
	if len(failed) > 0 {
		b.printf("\nThe cluster of r-nacos did not start, or refused requests, in: %s.", strings.Join(failed, "; "))
	}
	return b.delays(ctx)
}

func (b *bench) clusterRow(ctx context.Context, op *operation) error {
	return compare(ctx, b.entrants(), b.clustered, func(l lineup) error {
		return b.contests(ctx, l, []*operation{op}, true, func(op *operation, t *tally) {
			b.line(op.title, t.pair(ofRnacos, perSecond), t.pair(ofRnacos, serverCPU), t.cpuVerdict(false),
				t.cpuTo(ofRelease), t.latencyVerdict(), t.pair(ofRnacos, residentMB))
		})
	})
}

// startClustered starts a three-node deployment of the given kind.
func (b *bench) clustered(ctx context.Context, p place) (*contender, error) {
	if p == ofRnacos {
		return b.rnacosOf(ctx, members, false)
	}
	if p == ofRelease {
		b = b.former()
	}
	nodes, stop, err := b.openCluster(ctx)
	return &contender{nodes: nodes, stop: stop}, err
}

// measureDelays measures how long a cluster takes to replicate a write and to replace its leader.
func (b *bench) delays(ctx context.Context) error {
	nodes, stop, err := b.openCluster(ctx)
	if err != nil {
		return err
	}
	defer stop()
	b.table("milliseconds", "times", "median", "p99", "most")
	took, err := b.relayed(ctx, nodes)
	if err != nil {
		return err
	}
	b.line("from the answer to a publish until another node serves it", len(took), quantile(took, 0.5), "", atMost(quantile(took, 1), 1000))
	if took, err = b.listed(ctx, nodes); err != nil {
		return err
	}
	b.line("from the answer to a registration until another node lists it, at "+thousands(pace)+" a second",
		len(took), quantile(took, 0.5), atMost(quantile(took, 0.99), 100), quantile(took, 1))
	if took, err = b.failover(ctx, nodes); err != nil {
		return err
	}
	b.line("from `kill -9` of the leader until another node answers a publish", len(took), quantile(took, 0.5), "", quantile(took, 1))
	return nil
}

// openCluster starts a fresh three-node Pharos cluster.
func (b *bench) openCluster(ctx context.Context) (nodes []*target, stop func(), err error) {
	dir, err := os.MkdirTemp("", "pharos-bench-")
	if err != nil {
		return nil, nil, fmt.Errorf("data directory: %w", err)
	}
	var ports []int
	var list []string
	for first := 21000; len(ports) < members; first += 10 {
		if first, err = freePortFrom(first); err != nil {
			return nil, nil, err
		}
		ports = append(ports, first)
		list = append(list, "127.0.0.1:"+strconv.Itoa(first))
	}
	secret := rand.Text()
	nodes, errs := make([]*target, members), make([]error, members)
	var wg sync.WaitGroup
	for i, port := range ports {
		wg.Go(func() {
			args := append([]string{
				"--mode", "cluster", "--bind", "127.0.0.1", "--port", strconv.Itoa(port), "--data", filepath.Join(dir, strconv.Itoa(i)),
				"--set", "nacos.member.list=" + strings.Join(list, ","), "--set", "pharos.cluster.secret=" + secret, "--set", "nacos.console.port=0",
			}, strings.Fields(b.args)...)
			nodes[i], errs[i] = launch(ctx, "node "+strconv.Itoa(i+1), port, filepath.Join(dir, strconv.Itoa(i)+".log"), b.pharos, args...)
		})
	}
	wg.Wait()
	stop = func() {
		for _, n := range nodes {
			if n != nil {
				n.stop()
			}
		}
		_ = os.RemoveAll(dir)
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
func (b *bench) listed(ctx context.Context, nodes []*target) ([]float64, error) {
	n := max(b.size(pace*max(10, b.seconds)), pace)
	f := &follower{ctx: ctx, nodes: nodes, todo: make(chan followed, n*members)}
	var wg sync.WaitGroup
	for range patrol {
		wg.Go(f.run)
	}
	began := time.Now()
	err := sideBySide(ctx, workers, func(_ context.Context, worker int) error { return f.register(worker, n, began) })
	progress("%d registrations took %.1f s", n, time.Since(began).Seconds())
	close(f.todo)
	wg.Wait()
	if err == nil && f.failed > 0 {
		err = fmt.Errorf("%d of %d were not listed in time, such as: %w", f.failed, len(f.took), f.err)
	}
	return f.took, err
}

// trackedInstance is a newly registered instance that has yet to appear on another node.
type followed struct {
	service, ip string
	on          int // index of the node to poll
	at          time.Time
}

// replicationTracker registers instances and polls for them on the other nodes.
type follower struct {
	ctx   context.Context
	nodes []*target
	todo  chan followed

	mu     sync.Mutex // guards the following fields
	took   []float64  // milliseconds
	failed int
	err    error // most recent failure
}

// register sends one worker's share of the registrations on schedule.
func (f *follower) register(worker, n int, began time.Time) error {
	with := worker % len(f.nodes)
	host := f.nodes[with].host
	w, err := dial(f.ctx, host)
	if err != nil {
		return err
	}
	defer w.close()
	for i := worker; i < n; i += workers {
		due := time.Duration(i) * time.Second / pace
		if ahead := due - time.Since(began); ahead > 0 && !pause(f.ctx, ahead) {
			return f.ctx.Err()
		}
		one := followed{service: "listed-" + strconv.Itoa(i%services), ip: address(i)}
		form := map[string][]string{"serviceName": {one.service}, "ip": {one.ip}, "port": {"9000"}, "ephemeral": {"true"}}
		if err := w.succeeds(post(host, "/v1/ns/instance", form)); err != nil {
			return err
		}
		if i%every == 0 {
			one.at = time.Now()
			for on := range f.nodes {
				if one.on = on; on != with {
					f.todo <- one
				}
			}
		}
	}
	return nil
}

// run polls for each tracked instance in turn and records its delay.
func (f *follower) run() {
	for one := range f.todo {
		t := f.nodes[one.on]
		d, err := t.until(f.ctx, one.at, query(t.host, "GET", "/v1/ns/instance/list", map[string][]string{"serviceName": {one.service}}), `"ip":"`+one.ip+`"`)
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
func (t *target) until(ctx context.Context, since time.Time, request []byte, text string) (time.Duration, error) {
	w, err := dial(ctx, t.host)
	if err != nil {
		return 0, err
	}
	defer w.close()
	for {
		status, body, err := w.call(request, readyLimit)
		d := time.Since(since)
		switch {
		case err != nil:
			return 0, err
		case status == 200 && strings.Contains(string(body), text):
			return d, nil
		case d > lost:
			return d, fmt.Errorf("%s does not have %s after %v", t.name, text, lost)
		}
		if !pause(ctx, time.Millisecond) {
			return 0, ctx.Err()
		}
	}
}
