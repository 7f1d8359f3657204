//go:build linux

package cluster

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// workload is the set of simulated clients of a cluster, with the state that they expect to see.
type workload struct {
	l             *harness
	seed          uint64
	services      int
	names         []string      // names of all services
	faultDuration time.Duration // duration of the next fault
	extended      bool          // see workloadOptions
	rivalPace     int
	checks        []check // additional conditions that verify waits for
	consumers     []*consumer
	pace          time.Duration
	gate          *gate
	ledger        *ledger
	configs       *configLoad
	history       *history

	stop context.CancelFunc
	wg   sync.WaitGroup
	ctx  context.Context

	mu       sync.Mutex // guards the following field
	attached map[*node]context.CancelFunc

	subscribers      []*subscriber // set before the load begins
	startedProviders atomic.Int32  // providers that have registered their first instance
	memoryLost       atomic.Bool   // all nodes lost their memory, so lists may be empty
}

// check is a condition that must hold after each fault. problem returns "" if it does.
type check struct {
	what    string
	problem func() string
}

// workloadOptions sets the size and speed of a workload.
type workloadOptions struct {
	services, stable, moving int           // number of services; permanent and changing instances per service
	writers                  int           // config writers, each with its own key
	rivals                   int           // clients that compete for the same configs and persistent instances
	pace                     time.Duration // base delay of writers and readers, but not of rivals
	rivalPace                int           // multiplies the delays of rivals; 0 counts as 1
	extended                 bool          // adds gRPC consumers and the services with rollouts, and checks every list
}

// defaultOptions returns the standard workload. Under make test-long, writers and readers are four
// times as fast.
func defaultOptions() workloadOptions {
	pace := need.Size(200*time.Millisecond, 50*time.Millisecond)
	return workloadOptions{services: 6, stable: 3, moving: 4, writers: 4, rivals: 4, pace: pace}
}

// newWorkload starts the clients.
func newWorkload(l *harness, seed uint64, o workloadOptions) *workload {
	ctx, cancel := context.WithCancel(context.Background())
	w := &workload{
		l: l, seed: seed, services: o.services, pace: o.pace, gate: newGate(), ledger: newLedger(), stop: cancel, ctx: ctx,
		attached: map[*node]context.CancelFunc{}, faultDuration: faultDuration, extended: o.extended, rivalPace: max(1, o.rivalPace),
	}
	for i := range o.services {
		w.names = append(w.names, w.service(i))
	}
	if o.extended {
		w.names = append(w.names, canaryService, darkService)
	}
	w.configs = newConfigLoad(w, o.writers)
	w.history = newHistory(w)
	l.t.Cleanup(w.finish)
	for i := range o.services * (o.stable + o.moving) {
		p := &provider{w: w, name: i, stable: i < o.services*o.stable, rand: rand.New(rand.NewPCG(seed, uint64(1000+i)))}
		w.wg.Go(func() { p.run(ctx) })
	}
	// The checks begin after the first instances exist.
	wait.Equal(l.t, "providers with an instance", o.services*(o.stable+o.moving), func() int { return int(w.startedProviders.Load()) })
	w.verify()
	for _, n := range l.all() {
		w.attachClients(n)
	}
	w.subscribe(ctx)
	for i := range o.writers {
		w.wg.Go(func() { w.configs.write(ctx, i) })
	}
	for i := range o.rivals {
		w.wg.Go(func() { w.history.contend(ctx, i) })
	}
	return w
}

// finish stops the clients and logs their operation counts.
func (w *workload) finish() {
	w.stop()
	w.wg.Wait()
	w.ledger.mu.Lock()
	defer w.ledger.mu.Unlock()
	maps.Copy(w.ledger.count, w.history.total)
	w.l.logf("the load: %v", w.ledger.count)
	w.l.t.Logf("the load: %v", w.ledger.count)
}

// attachClients starts the clients that poll and listen on a node.
func (w *workload) attachClients(n *node) {
	ctx, cancel := context.WithCancel(w.ctx)
	w.mu.Lock()
	w.attached[n] = cancel
	w.mu.Unlock()
	if w.services > 0 {
		w.wg.Go(func() { w.pollLists(ctx, n) })
	}
	if w.extended {
		w.consume(ctx, n)
	}
	w.wg.Go(func() { w.configs.read(ctx, n) })
	w.wg.Go(func() { w.configs.listen(ctx, n) })
}

// detachClients stops the clients that attachClients started for a node.
func (w *workload) detachClients(n *node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.attached[n]()
	delete(w.attached, n)
}

// service returns the name of service i, modulo the number of services.
func (w *workload) service(i int) string { return fmt.Sprintf("svc-%d", i%w.services) }

// randomNode returns a random node that clients can reach, which may be paused or partitioned.
func (w *workload) randomNode(r *rand.Rand) *node {
	for w.ctx.Err() == nil {
		if up := w.l.backends(); len(up) > 0 {
			return up[r.IntN(len(up))]
		}
		time.Sleep(10 * time.Millisecond) // all nodes are restarting
	}
	return w.l.all()[0] // the request is canceled anyway
}

// verify pauses writes, but not heartbeats and reads, and waits until every running node has
// exactly the expected state. It ends the test if the test has failed.
func (w *workload) verify() {
	w.l.t.Helper()
	w.gate.shut(w.l.t)
	defer w.gate.open()
	began := time.Now()
	w.ledger.allowLostDeregistrations(w.l.crashes.Load())
	w.l.waitUntil("every node lists exactly the live instances", w.findAnyListMismatch)
	w.ledger.confirm()
	w.l.waitUntil("every subscriber holds exactly the live instances", w.findStaleSubscriber)
	w.l.waitUntil("every node has every acknowledged config", func() string {
		for _, n := range w.l.running() {
			if reason := w.configs.findMismatch(w.ctx, n); reason != "" {
				return reason
			}
		}
		return w.configs.findStaleListener()
	})
	if w.extended {
		w.l.waitUntil("every gRPC client is up to date", w.outdatedConsumer)
		w.ledger.pin(began)
	}
	for _, c := range w.checks {
		w.l.waitUntil(c.what, c.problem)
	}
	w.history.finishRound()
	w.l.waitUntil("every node finds that all agree", w.findDivergence)
	if w.l.t.Failed() {
		w.l.t.FailNow()
	}
}

// findAnyListMismatch describes a node whose lists differ from the live instances, or returns "".
func (w *workload) findAnyListMismatch() string {
	for _, n := range w.l.running() {
		if reason := w.findListMismatch(w.ctx, n); reason != "" {
			return reason
		}
	}
	return ""
}

// findDivergence describes a node whose consistency check reports a difference, or returns "".
func (w *workload) findDivergence() string {
	up := w.l.running()
	if len(up) < 2 {
		return ""
	}
	for _, n := range up {
		r := n.callPatiently(w.ctx, http.MethodGet, "/v1/core/ops/divergence", nil, w.l.bearer()...)
		if !strings.Contains(r.body, `"agrees":true`) {
			return fmt.Sprintf("node %d: %s", n.number, r)
		}
	}
	return ""
}

// waitForExpiry waits until no node lists an abandoned instance.
func (w *workload) waitForExpiry() {
	w.l.t.Helper()
	w.gate.shut(w.l.t)
	defer w.gate.open()
	w.ledger.mu.Lock()
	maps.DeleteFunc(w.ledger.maybe, func(_ string, expires bool) bool { return expires })
	w.ledger.mu.Unlock()
	w.l.waitUntil("who fell silent is forgotten", w.findAnyListMismatch)
}

// gate pauses the clients' writes while the nodes are compared.
type gate struct {
	mu     sync.Mutex // guards the following fields
	closed bool
	inside int
	change chan struct{} // closed when the gate opens
}

func newGate() *gate { return &gate{change: make(chan struct{})} }

// enter waits until the gate is open, and enters. It returns false if ctx is done first.
func (g *gate) enter(ctx context.Context) bool {
	for {
		g.mu.Lock()
		if !g.closed {
			g.inside++
			g.mu.Unlock()
			return true
		}
		c := g.change
		g.mu.Unlock()
		select {
		case <-c:
		case <-ctx.Done():
			return false
		}
	}
}

// enterBeating is like enter, but calls beat repeatedly while the gate is closed.
func (g *gate) enterBeating(ctx context.Context, beat func() bool) bool {
	for {
		if g.tryEnter() {
			return true
		}
		if ctx.Err() != nil || !beat() {
			return false
		}
	}
}

// tryEnter enters if the gate is open.
func (g *gate) tryEnter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.closed {
		g.inside++
	}
	return !g.closed
}

func (g *gate) leave() {
	g.mu.Lock()
	g.inside--
	g.mu.Unlock()
}

// shut closes the gate and waits until no caller is inside.
func (g *gate) shut(tb testing.TB) {
	tb.Helper()
	wait.Equal(tb, "clients that cannot end their change", 0, func() int {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.closed = true
		return g.inside
	})
}

func (g *gate) open() {
	g.mu.Lock()
	g.closed = false
	close(g.change)
	g.change = make(chan struct{})
	g.mu.Unlock()
}

// randomSeed returns a random seed, or PHAROS_SEED if that is set to repeat a run.
func randomSeed(t *testing.T) uint64 {
	t.Helper()
	return seedFrom(t, rand.Uint64N(1<<32))
}
