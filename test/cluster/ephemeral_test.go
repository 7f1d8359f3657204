//go:build linux

package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// noExpiryMetadata is for instances that will be deregistered. They never expire, so expiry cannot
// hide a lost deregistration.
const noExpiryMetadata = `{"preserved.ip.delete.timeout":"86400000"}`

// heartbeatInterval is the mean time between heartbeats. It is shorter than in the SDKs, to
// increase the load.
const heartbeatInterval = 2 * time.Second

// ledger records the expected state of each instance, and counts the clients' operations.
type ledger struct {
	mu           sync.Mutex           // guards the following fields
	live         map[string]bool      // registered and sending heartbeats; every node must list these
	maybe        map[string]bool      // may or may not be listed; true if the instance must expire
	deregistered map[string]time.Time // when the deregistration was acknowledged; must not be listed again
	unconfirmed  map[string]int32     // deregistered but not yet verified on all nodes; the crash count at the time
	count        map[string]int

	// The following fields serve the checks in invariant_test.go.
	liveSince           map[string]time.Time
	hidden              map[string]bool
	required, forbidden map[string]time.Time // when each invariant took effect
}

func newLedger() *ledger {
	return &ledger{
		live: map[string]bool{}, maybe: map[string]bool{}, deregistered: map[string]time.Time{}, unconfirmed: map[string]int32{}, count: map[string]int{},
		liveSince: map[string]time.Time{}, hidden: map[string]bool{}, required: map[string]time.Time{}, forbidden: map[string]time.Time{},
	}
}

// allowLostDeregistrations permits unconfirmed deregistrations to be lost if a node has crashed
// since, because that node may have acknowledged them without replicating them.
func (g *ledger) allowLostDeregistrations(crashes int32) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for i, before := range g.unconfirmed {
		if before != crashes {
			g.maybe[i] = false
		}
	}
}

// confirm records that all nodes were checked. From then on, the deregistered instances must not
// reappear.
func (g *ledger) confirm() {
	g.mu.Lock()
	defer g.mu.Unlock()
	clear(g.unconfirmed)
}

func (g *ledger) countEvent(what string) {
	g.mu.Lock()
	g.count[what]++
	g.mu.Unlock()
}

func (g *ledger) markLive(i instance) {
	g.mu.Lock()
	delete(g.maybe, i.String())
	if !g.live[i.String()] {
		g.live[i.String()], g.liveSince[i.String()] = true, time.Now()
	}
	g.mu.Unlock()
}

func (g *ledger) markUncertain(i instance, expires bool) {
	g.mu.Lock()
	delete(g.live, i.String())
	g.maybe[i.String()] = expires
	g.mu.Unlock()
}

func (g *ledger) markDeregistered(i instance, crashes int32) {
	g.mu.Lock()
	delete(g.live, i.String())
	delete(g.maybe, i.String())
	g.deregistered[i.String()], g.unconfirmed[i.String()] = time.Now(), crashes
	g.mu.Unlock()
}

// instance is an address of a service. No address is reused.
type instance struct {
	service string
	ip      string
	port    int
}

func (i instance) String() string { return i.service + " " + i.ip + ":" + strconv.Itoa(i.port) }

func (i instance) form(more ...string) url.Values {
	v := values(more...)
	v.Set("serviceName", i.service)
	v.Set("ip", i.ip)
	v.Set("port", strconv.Itoa(i.port))
	v.Set("ephemeral", "true")
	return v
}

// provider is a simulated client that registers one instance after another.
type provider struct {
	w      *workload
	name   int
	stable bool // never replaces its first instance
	silent bool // will abandon its current instance without deregistering
	rand   *rand.Rand
	turn   int
}

func (p *provider) run(ctx context.Context) {
	for ctx.Err() == nil {
		if !p.w.gate.enter(ctx) {
			return
		}
		i := instance{p.w.service(p.name), fmt.Sprintf("10.1.%d.%d", p.name/200, 1+p.name%200), 1000 + p.turn}
		p.turn++
		p.silent = p.rand.IntN(5) == 0
		inFlight := p.register(ctx, i)
		if p.turn == 1 {
			p.w.startedProviders.Add(1)
		}
		p.w.gate.leave()
		if ctx.Err() != nil {
			return
		}
		for beats := 3 + p.rand.IntN(12); beats > 0 || p.stable; beats-- {
			if !p.heartbeat(ctx, i, &inFlight) {
				return
			}
		}
		if !p.w.gate.enterBeating(ctx, func() bool { return p.heartbeat(ctx, i, &inFlight) }) {
			return
		}
		p.leave(ctx, i, inFlight)
		p.w.gate.leave()
	}
}

// register tries random nodes until one accepts the instance. It reports whether a failed attempt
// may still be in flight.
func (p *provider) register(ctx context.Context, i instance) (inFlight bool) {
	p.w.ledger.markUncertain(i, false)
	form := i.form()
	if !p.stable && !p.silent {
		form.Set("metadata", noExpiryMetadata)
	}
	for ctx.Err() == nil {
		r := p.w.randomNode(p.rand).call(ctx, http.MethodPost, "/v1/ns/instance", form)
		if r.ok() {
			p.w.ledger.markLive(i)
			p.w.ledger.countEvent("register")
			return inFlight
		}
		p.w.ledger.countEvent("register failed")
		inFlight = inFlight || r.sent
		pause(ctx, 50*time.Millisecond)
	}
	return inFlight
}

// heartbeat waits about one interval and sends a heartbeat, trying up to three random nodes. It
// registers the instance again if the node does not have it. It returns false once ctx is done.
func (p *provider) heartbeat(ctx context.Context, i instance, inFlight *bool) bool {
	pause(ctx, heartbeatInterval/2+rand.N(heartbeatInterval))
	for try := range 3 {
		if ctx.Err() != nil {
			return false
		}
		r := p.w.randomNode(p.rand).call(ctx, http.MethodPut, "/v1/ns/instance/beat", i.form())
		switch {
		case r.ok() && strings.Contains(r.body, "20404"):
			p.w.ledger.countEvent("beat: unknown instance")
			*inFlight = p.register(ctx, i) || *inFlight
			return ctx.Err() == nil
		case r.ok():
			p.w.ledger.countEvent("beat")
			return true
		}
		p.w.ledger.countEvent(fmt.Sprintf("beat failed %d", try+1))
	}
	return ctx.Err() == nil
}

// leave deregisters the instance, or abandons it if p.silent is set.
func (p *provider) leave(ctx context.Context, i instance, inFlight bool) {
	p.w.ledger.release(i)
	if p.silent {
		p.w.ledger.markUncertain(i, true)
		p.w.ledger.countEvent("ended without a word")
		return
	}
	crashes := p.w.l.crashes.Load()
	for ctx.Err() == nil {
		n := p.w.randomNode(p.rand)
		if r := n.call(ctx, http.MethodDelete, "/v1/ns/instance", i.form()); r.ok() {
			p.w.ledger.countEvent("deregister")
			if !inFlight { // otherwise a registration may still be in flight
				p.w.ledger.markDeregistered(i, crashes)
			}
			return
		}
		p.w.ledger.countEvent("deregister failed")
		pause(ctx, 50*time.Millisecond)
	}
}

// listInstances returns a node's instances of a service, mapped to whether they are healthy.
func (n *node) listInstances(ctx context.Context, service string) (map[string]bool, error) {
	r := n.call(ctx, http.MethodGet, "/v1/ns/instance/list", values("serviceName", service))
	if !r.ok() {
		return nil, fmt.Errorf("node %d, list of %s: %v", n.number, service, r)
	}
	out, err := parseHosts(service, []byte(r.body))
	if err != nil {
		return nil, fmt.Errorf("node %d, list of %s: %w", n.number, service, err)
	}
	return out, nil
}

// parseHosts decodes an instance list into a map from instance to health.
func parseHosts(service string, list []byte) (map[string]bool, error) {
	var body struct {
		Hosts []struct {
			IP      string
			Port    int
			Healthy bool
		}
	}
	if err := json.Unmarshal(list, &body); err != nil {
		return nil, err
	}
	out := map[string]bool{}
	for _, h := range body.Hosts {
		out[instance{service, h.IP, h.Port}.String()] = h.Healthy
	}
	return out, nil
}

// findListMismatch describes how a node's lists differ from the live instances, or returns "".
func (w *workload) findListMismatch(ctx context.Context, n *node) string {
	var wrong []string
	for _, service := range w.names {
		got, err := n.listInstances(ctx, service)
		if err != nil {
			return err.Error()
		}
		wrong = append(wrong, w.ledger.compare(service, got)...)
	}
	return formatProblems(fmt.Sprintf("node %d", n.number), wrong)
}

func formatProblems(who string, wrong []string) string {
	if len(wrong) == 0 {
		return ""
	}
	slices.Sort(wrong)
	return fmt.Sprintf("%s: %d wrong: %s", who, len(wrong), strings.Join(wrong[:min(4, len(wrong))], "; "))
}

// compare returns the differences between a service's instance list and the ledger.
func (g *ledger) compare(service string, got map[string]bool) (wrong []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for i := range g.live {
		if !strings.HasPrefix(i, service+" ") || g.hidden[i] {
			continue
		}
		if healthy, there := got[i]; !there {
			wrong = append(wrong, "lacks "+i)
		} else if !healthy {
			wrong = append(wrong, "has as unhealthy "+i)
		}
	}
	for i := range got {
		_, may := g.maybe[i]
		at, gone := g.deregistered[i]
		switch {
		case g.hidden[i]:
			wrong = append(wrong, "has "+i+", whose version is at 0%")
		case g.live[i], may:
		case gone:
			wrong = append(wrong, fmt.Sprintf("has %s, deregistered %v ago", i, time.Since(at).Round(time.Millisecond)))
		default:
			wrong = append(wrong, "has "+i+", which ended long ago")
		}
	}
	return wrong
}

// pollLists polls the instance lists of one node, as a subscriber does. A service with live
// instances must never look empty.
func (w *workload) pollLists(ctx context.Context, n *node) {
	for s := 0; ctx.Err() == nil; s = (s + 1) % len(w.names) {
		pause(ctx, 2*w.pace)
		if !w.l.isBackend(n) {
			continue
		}
		service, sent := w.names[s], time.Now()
		got, err := n.listInstances(ctx, service)
		if err != nil {
			w.ledger.countEvent("list failed")
			continue
		}
		w.ledger.countEvent("list")
		w.checkList(fmt.Sprint("an HTTP list from node ", n.number), service, got, sent)
		if len(got) == 0 && s < w.services && ctx.Err() == nil {
			w.l.t.Errorf("node %d lists nothing of %s", n.number, service)
		}
	}
}

// pause waits for d, or until ctx is done.
func pause(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}
