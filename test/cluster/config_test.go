//go:build linux

package cluster

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"
)

// configLoad writes and reads configs that have a single writer each. The content is an increasing
// version number, so readers can detect stale reads.
type configLoad struct {
	w *workload

	mu       sync.Mutex // guards the following fields
	acked    map[string]int
	unknown  map[string]int  // a last write with an unknown outcome, by key
	seen     map[nodeKey]int // highest version read
	notified map[nodeKey]int // version that the node's listener holds
	current  []string        // the current key of each writer
}

// nodeKey identifies a config as served by one node.
type nodeKey struct {
	node int
	key  string
}

const (
	group = "FAULTS"

	// longPollTimeout is how long a listener waits before it starts a new poll, which also picks up
	// new keys. The server would hold the poll for at least 9.5 s.
	longPollTimeout = 3 * time.Second
)

func newConfigLoad(w *workload, writers int) *configLoad {
	return &configLoad{
		w: w, acked: map[string]int{}, unknown: map[string]int{}, seen: map[nodeKey]int{}, notified: map[nodeKey]int{},
		current: make([]string, writers),
	}
}

// write publishes increasing versions of one key. When the outcome of a write is unknown, it
// continues with a new key.
func (p *configLoad) write(ctx context.Context, writer int) {
	r := rand.New(rand.NewPCG(p.w.seed, uint64(2000+writer)))
	for epoch := 0; ctx.Err() == nil; epoch++ {
		key := fmt.Sprintf("page-%d-%d", writer, epoch)
		p.mu.Lock()
		p.current[writer] = key
		p.mu.Unlock()
		for v := 1; p.publish(ctx, r, key, v); v++ {
			pause(ctx, p.w.pace+time.Duration(r.Int64N(int64(4*p.w.pace))))
		}
	}
}

// publish writes one version. It returns false if the outcome is unknown or ctx is done.
func (p *configLoad) publish(ctx context.Context, r *rand.Rand, key string, version int) bool {
	for {
		if !p.w.gate.enter(ctx) {
			return false
		}
		p.mu.Lock()
		p.unknown[key] = version // until the response arrives
		p.mu.Unlock()
		a := p.w.randomNode(r).call(ctx, http.MethodPost, "/v1/cs/configs", values("dataId", key, "group", group, "content", strconv.Itoa(version)))
		p.w.gate.leave()
		if ctx.Err() != nil {
			return false
		}
		if a.ok() && a.body == "true" {
			p.mu.Lock()
			p.acked[key] = version
			delete(p.unknown, key)
			p.mu.Unlock()
			p.w.ledger.countEvent("publish")
			return true
		}
		p.w.ledger.countEvent("publish failed")
		if a.sent && !isRejected(a) {
			p.w.l.logf("publish %s version %d: %v", key, version, a)
			pause(ctx, 200*time.Millisecond)
			return false
		}
		p.mu.Lock()
		delete(p.unknown, key)
		p.mu.Unlock()
		pause(ctx, 50*time.Millisecond)
	}
}

// isRejected reports whether a response guarantees that nothing was written.
func isRejected(a reply) bool {
	return a.status == http.StatusServiceUnavailable && strings.Contains(a.body, "nothing was written")
}

// ackedVersions returns the last acknowledged version of each key.
func (p *configLoad) ackedVersions() map[string]int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.acked)
}

func (p *configLoad) activeKeys() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	var out []string
	for _, k := range p.current {
		if p.acked[k] > 0 {
			out = append(out, k)
		}
	}
	return out
}

// get reads a key from a node, and fails the test if the node has already served a newer version. It
// compares only the responses from the data of a started node, because relayed responses come from varying nodes.
func (p *configLoad) get(ctx context.Context, n *node, key, how string) (version int, a reply, ok bool) {
	floor, pid := p.floor(n, key), n.pid.Load()
	hadStarted := n.hasStarted(ctx, pid)
	a = n.call(ctx, http.MethodGet, "/v1/cs/configs", values("dataId", key, "group", group), traceRelay, "1")
	switch {
	case a.status == http.StatusNotFound:
	case !a.ok():
		return 0, a, false
	default:
		var err error
		if version, err = strconv.Atoi(a.body); err != nil {
			p.w.l.t.Errorf("node %d has %q in %s", n.number, a.body, key)
			return 0, a, false
		}
	}
	if hadStarted && !a.relayed && n.pid.Load() == pid {
		p.observe(n, key, how, floor, version)
	}
	return version, a, true
}

// floor returns the highest version of a key that a node has served. Call it before the request,
// because a later response may overtake this one.
func (p *configLoad) floor(n *node, key string) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.seen[nodeKey{n.number, key}]
}

// observe records a version that a node has served, and fails the test if it is below floor.
func (p *configLoad) observe(n *node, key, how string, floor, version int) {
	k := nodeKey{n.number, key}
	p.w.ledger.countEvent("config " + how)
	p.mu.Lock()
	p.seen[k] = max(p.seen[k], version)
	p.mu.Unlock()
	if version < floor {
		p.w.l.t.Errorf("node %d gave version %d of %s after version %d (%s)", n.number, version, key, floor, how)
	}
}

// isLatest returns the acknowledged version of a key, and reports whether version is that one or
// the one whose outcome is unknown.
func (p *configLoad) isLatest(key string, version int) (acked int, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maybe, open := p.unknown[key]
	return p.acked[key], version == p.acked[key] || (open && version == maybe)
}

// read polls the current keys on one node until ctx is done.
func (p *configLoad) read(ctx context.Context, n *node) {
	for ctx.Err() == nil {
		for _, key := range p.activeKeys() {
			if p.w.l.isBackend(n) {
				p.get(ctx, n, key, "read")
			}
			pause(ctx, p.w.pace)
		}
		pause(ctx, p.w.pace)
	}
}

// listen long-polls one node for the current keys, and reads each key that changes.
func (p *configLoad) listen(ctx context.Context, n *node) {
	have := map[string]int{}
	poller := &node{Server: n.Server, client: &http.Client{Transport: &http.Transport{}}} // an application shares no connection with others
	defer poller.client.CloseIdleConnections()
	for p.w.l.awaitBackend(ctx, n) {
		var listening strings.Builder
		for _, key := range p.activeKeys() {
			sum := ""
			if v := have[key]; v > 0 {
				h := md5.Sum([]byte(strconv.Itoa(v)))
				sum = hex.EncodeToString(h[:])
			}
			listening.WriteString(key + "\x02" + group + "\x02" + sum + "\x01")
		}
		a := poller.callWithTimeout(ctx, longPollTimeout, http.MethodPost, "/v1/cs/configs/listener", values("Listening-Configs", listening.String()), "Long-Pulling-Timeout", "10000")
		if !a.ok() {
			pause(ctx, 50*time.Millisecond)
			continue
		}
		changed, _ := url.QueryUnescape(strings.TrimSpace(a.body))
		for entry := range strings.SplitSeq(changed, "\x01") {
			key, _, found := strings.Cut(entry, "\x02")
			if !found {
				continue
			}
			if v, _, ok := p.get(ctx, n, key, "told"); ok {
				have[key] = v
				p.mu.Lock()
				p.notified[nodeKey{n.number, key}] = v
				p.mu.Unlock()
			}
		}
	}
}

// findMismatch describes an acknowledged config that a node lacks or has in another version, or
// returns "".
func (p *configLoad) findMismatch(ctx context.Context, n *node) string {
	for key, want := range p.ackedVersions() {
		got, a, ok := p.get(ctx, n, key, "compared")
		if !ok {
			return fmt.Sprintf("node %d, config %s: %v", n.number, key, a)
		}
		p.mu.Lock()
		maybe, open := p.unknown[key]
		p.mu.Unlock()
		if got != want && (!open || got != maybe) {
			return fmt.Sprintf("node %d has version %d of %s, acknowledged is %d", n.number, got, key, want)
		}
	}
	return ""
}

// findStaleListener describes a listener on a running node that lacks the latest version, or
// returns "".
func (p *configLoad) findStaleListener() string {
	for _, n := range p.w.l.running() {
		p.w.mu.Lock()
		_, watched := p.w.attached[n]
		p.w.mu.Unlock()
		if !watched {
			continue
		}
		for _, key := range p.activeKeys() {
			p.mu.Lock()
			has, want := p.notified[nodeKey{n.number, key}], p.acked[key]
			maybe, open := p.unknown[key]
			p.mu.Unlock()
			if has != want && (!open || has != maybe) {
				return fmt.Sprintf("the listener of node %d has version %d of %s, acknowledged is %d", n.number, has, key, want)
			}
		}
	}
	return ""
}
