package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/stall"
)

// Default options.
const (
	DefaultPingEvery   = time.Second
	DefaultPingTimeout = time.Second
	// DefaultFailLimit corresponds to nacos.core.member.fail-access-cnt. A member is down once it
	// has missed more than this many consecutive pings.
	DefaultFailLimit = 3

	// DefaultFirstLoads corresponds to nacos.core.address-server.retry. It is the number of
	// attempts, one second apart, to load the member list before startup fails.
	DefaultFirstLoads = 5
)

// Options configures a Membership. ID, Self, Meta and Logger are required. Peer is nil on a
// standalone node.
type Options struct {
	ID     string // stable node ID, stored in the data directory
	Self   string // ip:port of this node's HTTP server
	Peer   *peer.Node
	Source Source      // nil means an empty member list
	Join   []string    // additional members to send join requests to
	Roster string      // file that stores joins and removals; empty disables it
	Meta   func() Meta // returns this node's metadata for each ping and view; must not block or call the Membership
	Logger *slog.Logger
	Relay  bool // route through another member if a direct link is broken

	Resolver Resolver // used by Existing; nil means the system resolver

	PingEvery   time.Duration // ping interval; 0 selects the default, as in the next three fields
	PingTimeout time.Duration
	FailLimit   int // missed pings beyond which a member is down
	FirstLoads  int // attempts to load the initial member list
}

// Membership tracks the cluster's members and their health, and publishes them as a View.
//
// Lock order: updateMu, then mu.
type Membership struct {
	opt       Options
	view      atomic.Pointer[View]
	pingNow   chan struct{} // triggers an immediate round of pings
	reloadNow chan struct{} // triggers an immediate reload of the source
	observers []func(before, after *View)

	updateMu sync.Mutex  // serializes updates, including observer calls
	saves    stall.Queue // writes the roster

	mu          sync.Mutex // guards the following fields
	source      Source
	listedAddrs []string // the member list in effect
	lastLoaded  []string // the list that the source returned last
	members     map[string]*Member
	selfAliases map[string]bool // listed addresses that turned out to be this node
	roster      roster
	state       State           // this node's own state
	pinging     map[string]bool // addresses with a ping in flight
	rerouting   map[string]bool // addresses with a route search in progress
}

// New returns a Membership that contains this node and the members in the roster file. It contacts
// no other node. Call Load to add the members from the source.
func New(o Options) (*Membership, error) {
	if _, err := parseAddr(o.Self, 0); err != nil {
		return nil, fmt.Errorf("invalid address for this node: %w", err)
	}
	if o.ID == "" || o.Logger == nil || o.Meta == nil {
		return nil, errors.New("cluster: ID, Logger and Meta are required")
	}
	if o.Source == nil {
		o.Source = Static(nil)
	}
	o.PingEvery = cmp.Or(o.PingEvery, DefaultPingEvery)
	o.PingTimeout = cmp.Or(o.PingTimeout, DefaultPingTimeout)
	o.FailLimit = cmp.Or(o.FailLimit, DefaultFailLimit)
	o.FirstLoads = cmp.Or(o.FirstLoads, DefaultFirstLoads)
	r, err := loadRoster(o.Roster)
	if err != nil {
		return nil, err
	}
	m := &Membership{
		opt: o, pingNow: make(chan struct{}, 1), reloadNow: make(chan struct{}, 1),
		source: o.Source, members: map[string]*Member{}, selfAliases: map[string]bool{}, roster: r, pinging: map[string]bool{},
		rerouting: map[string]bool{},
	}
	if o.Peer == nil {
		m.state = Up
	} else {
		m.registerHandlers()
	}
	m.update(func() {})
	return m, nil
}

// View returns the current membership. An operation should call it once, so that it sees a
// consistent snapshot.
func (m *Membership) View() *View { return m.view.Load() }

// Self returns this node's member address.
func (m *Membership) Self() string { return m.opt.Self }

// OnChange registers fn to be called after each change, in the order of the changes. fn must not
// block or modify the membership. Call OnChange before Run.
func (m *Membership) OnChange(fn func(before, after *View)) { m.observers = append(m.observers, fn) }

// Wait blocks until condition returns true for the current view, and returns that view. If ctx is
// canceled first, it returns the last view and the context's error.
func (m *Membership) Wait(ctx context.Context, condition func(*View) bool) (*View, error) {
	for {
		v := m.View()
		if condition(v) {
			return v, nil
		}
		select {
		case <-v.Changed():
		case <-ctx.Done():
			return v, ctx.Err()
		}
	}
}

// SetState sets this node's own state. A node is Starting until it can serve its records, and then
// Up. Leave sets it to Down.
func (m *Membership) SetState(s State) {
	m.update(func() { m.state = s })
	m.triggerPings()
}

// SourceName returns the name of the source in use.
func (m *Membership) SourceName() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.source.Name()
}

// SetSource replaces the source and triggers a reload.
func (m *Membership) SetSource(s Source) {
	m.mu.Lock()
	m.source = s
	m.mu.Unlock()
	signal(m.reloadNow)
}

// Remove removes the member at addr from the cluster; pings spread the removal to all nodes. The
// node cannot rejoin just by restarting, but needs an explicit join.
func (m *Membership) Remove(addr string) error {
	member, ok := m.View().Find(addr)
	if !ok {
		return fmt.Errorf("%s is not a member of the cluster", addr)
	}
	addr = member.Addr
	if addr == m.opt.Self {
		return errors.New("a node cannot remove itself; send the request to another node")
	}
	m.update(func() {
		if x := m.members[addr]; x != nil {
			m.roster.set(addr, true, x.ID)
		}
	})
	m.triggerPings()
	return nil
}

// Dismiss removes the member at addr from the cluster, unless the source lists it or it is this
// node. It reports whether a member was removed.
func (m *Membership) Dismiss(addr string) (removed bool) {
	m.mu.Lock()
	listed := slices.Contains(m.listedAddrs, addr)
	m.mu.Unlock()
	return !listed && m.Remove(addr) == nil
}

// update calls fn with m.mu held. It then saves the roster if it changed, publishes a new view and
// notifies the observers.
func (m *Membership) update(fn func()) {
	m.updateMu.Lock()
	defer m.updateMu.Unlock()
	m.mu.Lock()
	before := maps.Clone(m.roster)
	fn()
	m.reviewRetired()
	m.rebuildMembers()
	v := m.buildView()
	var save roster
	if !maps.Equal(before, m.roster) {
		save = maps.Clone(m.roster)
	}
	m.mu.Unlock()
	if save != nil {
		m.saveRoster(save)
	}
	old := m.view.Swap(v)
	if old == nil {
		return
	}
	close(old.changed)
	for _, a := range old.Members {
		if _, ok := v.Member(a.Addr); !ok && m.opt.Peer != nil {
			m.opt.Logger.Info("node left the cluster", "addr", a.Addr)
			m.opt.Peer.Forget(a.PeerAddr())
		}
	}
	for _, fn := range m.observers {
		fn(old, v)
	}
}

// rebuildMembers derives m.members from the member list and the roster. The caller must hold m.mu.
func (m *Membership) rebuildMembers() {
	want := map[string]State{}
	for _, a := range m.listedAddrs {
		if !m.roster[a].Left {
			want[a] = Up // As in Nacos, a listed member is up until a ping shows otherwise.
		}
	}
	for a, e := range m.roster {
		if _, ok := want[a]; !ok && !e.Left {
			want[a] = Starting
		}
	}
	delete(want, m.opt.Self)
	for a := range m.selfAliases {
		delete(want, a)
	}
	for a := range m.members {
		if _, ok := want[a]; !ok {
			delete(m.members, a)
		}
	}
	for a, s := range want {
		if m.members[a] == nil {
			m.members[a] = &Member{Addr: a, State: s, ID: m.roster[a].ID}
		}
	}
}

func (m *Membership) buildView() *View {
	members := make([]Member, 0, len(m.members)+1)
	for _, x := range m.members {
		members = append(members, *x)
	}
	self := m.selfMember()
	removed := map[string]string{}
	for a, e := range m.roster {
		if e.Left {
			removed[a] = e.ID
		}
	}
	return newView(m.opt.Self, append(members, self), removed)
}

// selfMember returns this node's own entry. The caller must hold m.mu.
func (m *Membership) selfMember() Member {
	return Member{Addr: m.opt.Self, ID: m.opt.ID, State: m.state, Refresh: time.Now(), Meta: m.opt.Meta()}
}

// Load loads the initial member list from the source, making up to FirstLoads attempts.
func (m *Membership) Load(ctx context.Context) error {
	var err error
	for range m.opt.FirstLoads {
		if err = m.reloadSource(ctx, true); err == nil {
			m.checkOwnPort()
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Second):
		}
	}
	return fmt.Errorf("failed to load the cluster member list: %w", err)
}

// Run joins the cluster, pings the members and polls the source, all concurrently, until ctx is
// canceled. On a standalone node, it only waits for ctx.
func (m *Membership) Run(ctx context.Context) error {
	if m.opt.Peer == nil {
		<-ctx.Done()
		return nil
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { m.joinCluster(ctx); return nil })
	g.Go(func() error { m.pollSource(ctx); return nil })
	g.Go(func() error { m.runPingLoop(ctx); return nil })
	return g.Wait()
}

// pollSource reloads the source at its interval, and after SetSource.
func (m *Membership) pollSource(ctx context.Context) {
	var failed error
	for {
		m.mu.Lock()
		every := m.source.Every()
		m.mu.Unlock()
		var tick <-chan time.Time
		if every > 0 {
			tick = time.After(every)
		}
		immediate := false
		select {
		case <-ctx.Done():
			return
		case <-tick:
		case <-m.reloadNow:
			immediate = true
		}
		err := m.reloadSource(ctx, immediate)
		if err != nil && ctx.Err() == nil && (failed == nil || failed.Error() != err.Error()) {
			m.opt.Logger.Warn("failed to reload member list; still using the previous list", "error", err)
		}
		failed = err
	}
}

// reloadSource loads the member list and applies any change. Unless immediate is set, a change in an
// authoritative source takes effect only after two consecutive loads agree. A file can be read while
// it is half written, and a missing address would count as a removal by an operator.
func (m *Membership) reloadSource(ctx context.Context, immediate bool) error {
	m.mu.Lock()
	s := m.source
	before := m.listedAddrs
	lastLoaded := m.lastLoaded
	m.mu.Unlock()
	list, err := s.Load(ctx)
	if err != nil {
		return err
	}
	list = respell(list, append([]string{m.opt.Self}, before...))
	for _, a := range list {
		if _, err := parseAddr(a, 0); err != nil {
			return err
		}
	}
	if !slices.Equal(list, before) && (immediate || !s.Decides() || slices.Equal(list, lastLoaded)) {
		m.update(func() { m.applyList(before, list, s.Decides()) })
		m.triggerPings()
	}
	m.mu.Lock()
	// Set this after the update, so that Lists does not drop an address before its successor is a member.
	m.lastLoaded = list
	m.mu.Unlock()
	return nil
}

// applyList replaces the member list oldList with newList. The caller must hold m.mu.
//
// If the source is authoritative, a dropped address is removed on all nodes through the roster.
// Otherwise, a dropped address stays listed unless its member is down. Listing a removed address
// again readmits it. The first nonempty list after startup never changes the roster.
func (m *Membership) applyList(oldList, newList []string, authoritative bool) {
	if oldList == nil {
		m.listedAddrs = newList
		return
	}
	for _, a := range newList {
		if !slices.Contains(oldList, a) && m.roster[a].Left {
			m.roster.set(a, false, "") // readmit
		}
	}
	keep := slices.Clone(newList)
	for _, a := range oldList {
		if slices.Contains(newList, a) || a == m.opt.Self {
			continue
		}
		if authoritative {
			m.roster.set(a, true, "") // remove
		} else if x := m.members[a]; x != nil && x.State != Down {
			keep = append(keep, a)
		}
	}
	slices.Sort(keep)
	m.listedAddrs = keep
}
