package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// While a node joins, clients send joinRate registrations and joinRate list requests per second.
// Each kind uses joinClients connections, so that one slow response does not delay later requests.
const joinRate, joinClients = 200, 50

// joinCluster is a two-node cluster that a third node joins.
type joinCluster struct {
	*bench

	dir, secret string
	ports       []int // includes the node that joins later
	nodes       []*target
	instances   int
	weight      int // instance weight set by the latest change
}

// joinInstances is the default number of instances in a joinCluster.
const joinInstances = 1_000_000

func (b *bench) newJoinCluster() *joinCluster {
	return &joinCluster{bench: b, secret: rand.Text(), instances: b.size(joinInstances), weight: 1}
}

// joinResult holds the measurements of a join.
type joinResult struct {
	ready, cpu           time.Duration // of the new node, until it is ready
	registrations, lists []float64     // latencies in milliseconds
}

// join measures how a third node loads the instances of two existing nodes, and what replicas cost
// each node.
func (b *bench) join(ctx context.Context) (err error) {
	g := b.newJoinCluster()
	defer g.close()
	if err := g.start(ctx); err != nil {
		return err
	}
	empty := g.nodes[0].rss()
	if err := g.populate(ctx); err != nil {
		return err
	}
	var c replicaCosts
	if c.two, err = g.measureCosts(ctx); err != nil {
		return err
	}
	n := g.instances
	r, err := g.addThird(ctx)
	if err != nil {
		return err
	}
	b.table("a third node joins two that have "+thousands(n)+" instances", "measured")
	b.row("from its start until it is ready and has them all, s", atMost(r.ready.Seconds(), 60))
	b.row("p99 of "+thousands(len(r.registrations))+" registrations meanwhile, none refused, ms", quantile(r.registrations, 0.99))
	b.row("p99 of "+thousands(len(r.lists))+" lists meanwhile, none refused, ms", quantile(r.lists, 0.99))
	c.load = float64(r.cpu.Microseconds()) / float64(n)
	if c.three, err = g.measureCosts(ctx); err != nil {
		return err
	}
	for _, t := range g.nodes {
		c.bytes = max(c.bytes, (t.rss()-empty)*(1<<20)/float64(g.instances), 1)
	}
	b.reportCosts(&c)
	return nil
}

// start starts the first two nodes.
func (g *joinCluster) start(ctx context.Context) (err error) {
	if g.dir, err = os.MkdirTemp("", "pharos-bench-"); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	if g.ports, _, err = clusterPorts(); err != nil {
		return err
	}
	g.nodes = make([]*target, 2)
	list := fmt.Sprintf("nacos.member.list=127.0.0.1:%d,127.0.0.1:%d", g.ports[0], g.ports[1])
	return g.onEach(func(i int) (err error) {
		g.nodes[i], err = g.launchNode(ctx, i, "--set", list)
		return err
	})
}

func (g *joinCluster) launchNode(ctx context.Context, i int, more ...string) (*target, error) {
	name := strconv.Itoa(i + 1)
	args := slices.Concat([]string{
		"--mode", "cluster", "--bind", "127.0.0.1", "--port", strconv.Itoa(g.ports[i]), "--data", filepath.Join(g.dir, name),
		"--set", "pharos.cluster.secret=" + g.secret, "--set", "nacos.console.port=0",
	}, more, strings.Fields(g.withArgs(longTTLArgs).args))
	return launch(ctx, "node "+name, g.ports[i], filepath.Join(g.dir, name+".log"), g.pharos, args...)
}

func (g *joinCluster) close() {
	for _, t := range g.nodes {
		if t != nil {
			t.kill()
		}
	}
	_ = os.RemoveAll(g.dir)
}

// onEach runs fn for all nodes concurrently.
func (g *joinCluster) onEach(fn func(node int) error) error {
	errs := make([]error, len(g.nodes))
	var wg sync.WaitGroup
	for i := range g.nodes {
		wg.Go(func() { errs[i] = fn(i) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// ownedBy returns the indexes of the instances that a node owns under the Nacos Distro hash. The
// node does not forward requests for them.
func (g *joinCluster) ownedBy(node int) (own []int) {
	for i := range g.instances {
		var h int32
		for _, c := range loopback(i) + ":80" {
			h = 31*h + c
		}
		if h %= math.MaxInt32; int(max(h, -h))%len(g.nodes) == node {
			own = append(own, i)
		}
	}
	return own
}

// registration returns a request that registers instance i on a node, using the same service names
// as fill.
func (g *joinCluster) registration(node, i int) []byte {
	return registerLongTTL(g.nodes[node].host, "s"+strconv.Itoa(i/instancesPerService), i, g.weight)
}

// populate registers each instance at its owner.
func (g *joinCluster) populate(ctx context.Context) error {
	progress("join: registering %s instances", thousands(g.instances))
	pause(ctx, 2*time.Second) // let the nodes discover each other
	err := g.onEach(func(node int) error {
		own := g.ownedBy(node)
		return sendPipelined(ctx, g.nodes[node].host, len(own), func(i int) []byte { return g.registration(node, own[i]) })
	})
	if err != nil {
		return err
	}
	return g.awaitAll(ctx)
}

// awaitAll waits until each node has all instances.
func (g *joinCluster) awaitAll(ctx context.Context) error {
	return g.onEach(func(node int) error {
		for start := time.Now(); ; {
			has, err := g.nodes[node].instanceCount(ctx)
			if err != nil || has == g.instances {
				return err
			}
			if time.Since(start) > readyTimeout || !pause(ctx, 500*time.Millisecond) {
				return fmt.Errorf("node %d has %d instances, not %d", node+1, has, g.instances)
			}
		}
	})
}

// addThird starts the third node while clients register on the first and list on the second.
func (g *joinCluster) addThird(ctx context.Context) (*joinResult, error) {
	defer g.startProfiles(ctx, "join", profileSeconds, append(hostsOf(g.nodes), "127.0.0.1:"+strconv.Itoa(g.ports[2]))...)()
	progress("join: the third node starts")
	n, host := g.instances, g.nodes[1].host
	requests := []func(int) []byte{
		func(i int) []byte { return g.registration(0, n+i) },
		func(i int) []byte {
			return query(host, http.MethodGet, "/v1/ns/instance/list", url.Values{"serviceName": {"s" + strconv.Itoa(i*7919%n/instancesPerService)}})
		},
	}
	var joined atomic.Bool
	took, ended := make([][]float64, len(requests)), make(chan error)
	go func() {
		ended <- g.onEach(func(node int) (err error) {
			took[node], err = sendAtJoinRate(ctx, g.nodes[node].host, requests[node], func(int) bool { return !joined.Load() })
			return err
		})
	}()
	third, err := g.launchNode(ctx, 2, "--join", g.nodes[0].host)
	var has int
	var cpu time.Duration
	if err == nil {
		cpu = third.cpu()
		has, err = third.instanceCount(ctx)
		pause(ctx, time.Duration(g.seconds)*time.Second) // include the ownership rebalancing
	}
	joined.Store(true)
	err = errors.Join(err, <-ended)
	g.nodes, g.instances = append(g.nodes, third), n+len(took[0])
	if err != nil {
		return nil, err
	}
	if has < n {
		return nil, fmt.Errorf("the third node is ready with %d instances of %d", has, n)
	}
	return &joinResult{third.ready, cpu, took[0], took[1]}, g.awaitAll(ctx)
}

// sendAtJoinRate runs sendAtRate on joinClients connections, which share joinRate and one sequence
// of request indexes.
func sendAtJoinRate(ctx context.Context, host string, request func(i int) []byte, more func(i int) bool) ([]float64, error) {
	var next atomic.Int64
	var wg sync.WaitGroup
	took, errs := make([][]float64, joinClients), make([]error, joinClients)
	for c := range joinClients {
		wg.Go(func() {
			pause(ctx, time.Duration(c)*time.Second/joinRate)
			took[c], errs[c] = sendAtRate(ctx, host, joinRate/joinClients, func(int) []byte { return request(int(next.Add(1) - 1)) }, more)
		})
	}
	wg.Wait()
	return slices.Concat(took...), errors.Join(errs...)
}

// sendAtRate sends rate requests per second over one connection while more returns true. It returns
// each latency in milliseconds, measured from when the request was due. A rejected request is an
// error.
func sendAtRate(ctx context.Context, host string, rate int, request func(i int) []byte, more func(i int) bool) (took []float64, err error) {
	w, err := dial(ctx, host)
	if err != nil {
		return nil, err
	}
	defer w.close()
	for i, start := 0, time.Now(); more(i); i++ {
		due := start.Add(time.Duration(i) * time.Second / time.Duration(rate))
		if ahead := time.Until(due); ahead > 0 && !pause(ctx, ahead) {
			return took, ctx.Err()
		}
		if err := w.callOK(request(i)); err != nil {
			return took, err
		}
		took = append(took, milliseconds(time.Since(due)))
	}
	return took, nil
}
