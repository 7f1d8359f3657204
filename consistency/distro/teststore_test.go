package distro_test

import (
	"context"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/consistency/peer"
)

const (
	unhealthyAfter = 15 * time.Second
	removeAfter    = 30 * time.Second
)

// item is a testStore record: an instance that sends heartbeats or is bound to a connection.
type item struct {
	value   string
	home    string
	healthy bool
	rev     uint64
	heard   time.Time
	seen    time.Time
	copied  time.Time // when it was replicated to this node; zero if written locally
}

func (i *item) version() distro.Version {
	return distro.Version{Rev: i.rev, Heard: i.heard, Seen: i.seen}
}

// testStore is a minimal instance registry.
type testStore struct {
	mu          sync.Mutex // guards the following fields
	items       map[string]*item
	addedAt     map[string]time.Time // when each ID was added
	merged      sync.Cond            // signaled after each merge
	beforeMerge func()               // if not nil, called once before the next merge
	afterMerge  func()               // if not nil, called with mu held after each merge

	beforeEncode func(id string) // if not nil, called without mu before a record is encoded
}

var _ distro.Store = (*testStore)(nil)

func newTestStore() *testStore {
	t := &testStore{items: map[string]*item{}, addedAt: map[string]time.Time{}}
	t.merged.L = &t.mu
	return t
}

// Each implements distro.Store.
func (t *testStore) Each(fn func(distro.Entry) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, x := range t.items {
		if !fn(distro.Entry{Version: x.version(), ID: id, Tag: id, Home: x.home}) {
			return
		}
	}
}

// Encode implements distro.Store.
func (t *testStore) Encode(id string) (distro.Record, bool) {
	t.mu.Lock()
	before := t.beforeEncode
	t.mu.Unlock()
	if before != nil {
		before(id)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	x := t.items[id]
	if x == nil {
		return distro.Record{}, false
	}
	data := []byte{0}
	if x.healthy {
		data[0] = 1
	}
	return distro.Record{Version: x.version(), ID: id, Home: x.home, Data: append(data, x.value...)}, true
}

// Merge implements distro.Store.
func (t *testStore) Merge(_ string, recs []distro.Record) (later []string) {
	t.mu.Lock()
	before := t.beforeMerge
	t.beforeMerge = nil
	t.mu.Unlock()
	if before != nil {
		before()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	defer t.merged.Broadcast()
	now := time.Now()
	for _, r := range recs {
		x := t.items[r.ID]
		switch {
		case r.Gone && x != nil && r.Ends(x.version()):
			delete(t.items, r.ID)
		case r.Gone && x != nil:
			later = append(later, r.ID)
		case r.Gone:
		case x == nil || r.Later(x.version()):
			if x == nil {
				t.addedAt[r.ID] = now
			}
			t.items[r.ID] = &item{value: string(r.Data[1:]), healthy: r.Data[0] == 1, home: r.Home, rev: r.Rev, heard: r.Heard, seen: now, copied: now}
		case r.Rev == x.rev:
			x.seen = now
		default:
			later = append(later, r.ID)
		}
	}
	if t.afterMerge != nil {
		t.afterMerge()
	}
	return later
}

// Of returns the subject of a record. The record newX succeeds the record oldX.
func (*testStore) Of(id string) string {
	if rest, ok := strings.CutPrefix(id, "old"); ok {
		return "new" + rest
	}
	return ""
}

// Successor implements distro.Subjects.
func (t *testStore) Successor(_, subject string) (distro.Record, bool) { return t.Encode(subject) }

// Renew implements distro.Store.
func (t *testStore) Renew(match func(distro.Entry) bool, at time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, x := range t.items {
		if match(distro.Entry{Version: x.version(), ID: id, Tag: id, Home: x.home}) {
			x.seen = at
		}
	}
}

func (t *testStore) snapshot() map[string]item {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := map[string]item{}
	for id, x := range t.items {
		out[id] = *x
	}
	return out
}

func (t *testStore) addTimes() map[string]time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.addedAt)
}

// waitForCount waits until n distinct IDs have been added.
func (t *testStore) waitForCount(n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for len(t.addedAt) < n {
		t.merged.Wait()
	}
}

// put registers an instance or, if beat is true, records a heartbeat. It returns false for a
// heartbeat from an unknown instance.
func (n *node) put(id, value, home string, beat bool) bool {
	t := n.store
	t.mu.Lock()
	x := t.items[id]
	if x == nil {
		if beat {
			t.mu.Unlock()
			return false
		}
		x = &item{}
		t.items[id] = x
		t.addedAt[id] = time.Now()
	}
	x.heard = time.Now()
	changed := !x.healthy || !beat
	if changed {
		x.rev = n.syncer.Clock().Next(x.rev)
		x.healthy = true
	}
	if !beat {
		x.value, x.home = value, home
	}
	t.mu.Unlock()
	if changed {
		n.syncer.Changed(id)
	}
	return true
}

// del removes an instance. It creates a tombstone even for an unknown ID, which another node may
// have.
func (n *node) del(id string) {
	t := n.store
	t.mu.Lock()
	prev := uint64(0)
	if x := t.items[id]; x != nil {
		prev = x.rev
	}
	v := distro.Version{Rev: n.syncer.Clock().Next(prev), Heard: time.Now()}
	delete(t.items, id)
	t.mu.Unlock()
	n.syncer.RemovedSubject(id, n.store.Of(id), v)
}

// sweep checks the instances that this node owns for missed heartbeats.
func (n *node) sweep(now time.Time) {
	if !n.sweptAt.IsZero() && now.Sub(n.sweptAt) > 5*time.Second { // The server's lease clock omits such a pause.
		n.ring.RestartOwnership(now)
	}
	n.sweptAt = now
	gone := map[string]distro.Version{}
	var quiet []string
	t := n.store
	t.mu.Lock()
	for id, x := range t.items {
		since, owned := n.ring.Since(id)
		if x.home == addr(n.i) && !x.copied.IsZero() && now.Sub(x.copied) > unhealthyAfter { // a connection from the previous run
			gone[id] = distro.Version{Rev: n.syncer.Clock().Next(x.rev), Heard: now}
			delete(t.items, id)
		}
		if x.home != "" || !owned {
			continue
		}
		idle := min(now.Sub(x.heard), now.Sub(x.seen), now.Sub(since))
		switch {
		case idle > removeAfter:
			gone[id] = x.version()
			delete(t.items, id)
		case idle > unhealthyAfter && x.healthy:
			x.healthy, x.rev = false, n.syncer.Clock().Quiet(x.rev)
			quiet = append(quiet, id)
		}
	}
	t.mu.Unlock()
	for id, v := range gone {
		n.syncer.Removed(id, v)
	}
	for _, id := range quiet {
		n.syncer.Changed(id)
	}
}

func (n *node) runSweeper(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			n.sweep(now)
		}
	}
}

// write is a client request.
type write struct {
	Op, ID, Value string
}

const rpcWrite = "toy.write"

// handle executes w locally or forwards it to the owner, as the Distro middleware does.
func (n *node) handle(ctx context.Context, w write) (bool, error) {
	v := n.members.View()
	owner := distro.Owner(v, w.ID)
	if distro.Responsible(v, w.ID) {
		return n.applyLocally(w), nil
	}
	m, ok := v.Member(owner)
	if !ok {
		return false, peer.ErrUnreachable
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	return peer.Call[write, bool](ctx, n.peer, m.PeerAddr(), rpcWrite, w)
}

func (n *node) applyLocally(w write) bool {
	switch w.Op {
	case "put":
		return n.put(w.ID, w.Value, "", false)
	case "beat":
		return n.put(w.ID, "", "", true)
	default:
		n.del(w.ID)
		return true
	}
}
