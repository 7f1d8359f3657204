package rollout

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/governance/usage"
)

const (
	rpcReaders = "rollout.readers"
	// maxSideMembers limits the observed canaries of a config rollout, and also its other instances.
	maxSideMembers = 200
	maxReaders     = 2000 // per node and request
)

// client is an application at one address that listens to a config, or has recently read it.
type client struct {
	IP        string `json:"ip"`
	App       string `json:"app"`
	LastRead  int64  `json:"lastRead"`
	Reads     int64  `json:"reads"`
	Connected bool   `json:"connected"` // the address has a gRPC connection

	listeners  int
	canary     bool // the rollout selects one of its listeners or, if it has none, its address
	polls      bool // it listens over HTTP
	fetched    bool // one of its listeners has the version that it is served
	unselected bool // one of its listeners gets the main version
}

type readerQuery struct {
	Config config.Key `json:"config"`
	Since  int64      `json:"since"`
}

func (c *Configs) localReaders(q readerQuery) (all []client) {
	reads, _ := c.o.Usage.ReadsHere(time.UnixMilli(q.Since), func(r *usage.Read) bool { return r.Key == q.Config })
	if len(reads) == 0 {
		return nil
	}
	slices.SortFunc(reads, func(a, b usage.Read) int { return cmp.Compare(b.Last, a.Last) })
	connected := c.o.Connected()
	for _, r := range reads[:min(len(reads), maxReaders)] {
		all = append(all, client{IP: r.IP, App: r.App, LastRead: r.Last, Reads: r.Count, Connected: connected[r.IP]})
	}
	return all
}

// observation is one look at the clients of a config and at their instances.
type observation struct {
	*Configs

	key       config.Key
	selects   func(config.Viewer) bool // reports whether a client gets the new version
	since     int64                    // earlier reads and departures are ignored
	changed   int64                    // when the canaries received the content
	tracking  bool                     // members comes from an earlier observation
	quick     bool                     // search only the services of the known members
	stale     bool                     // no leader may be updating members
	automatic bool                     // the rollout is automatic, and has not ended
	habitual  []string                 // see configGuard.Readers
	listed    []listeners.Line         // the listeners, if the caller has already listed them

	members   members
	clients   []*client      // canaries first; at one address, listeners come before clients that only read
	unmatched []*client      // the clients that cannot be matched to an instance
	nodes     peers.Statuses // which nodes have listed their listeners and readers
	exits     map[place][]exit
	byName    map[[2]string]*client // by address and application
	omitted   members               // the instances beyond maxSideMembers

	partialExits bool // a node did not report its exits
}

// selector returns a function that reports whether a client is served the named rollout, or any rollout
// if name is empty.
func (c *Configs) selector(k config.Key, name string) func(config.Viewer) bool {
	it := c.o.Configs.Cache().Get(k)
	return func(v config.Viewer) bool {
		served := it.View(v)
		return served != nil && served.Gray != "" && served.Gray == cmp.Or(name, served.Gray)
	}
}

// trial returns a function that reports whether a rollout to target would select a client.
func (c *Configs) trial(k config.Key, target string) func(config.Viewer) bool {
	trial := c.o.Configs.Trial(k, "", target)
	return func(v config.Viewer) bool { _, sees := trial(v); return sees }
}

// resume returns an observation that continues from the members of g. After a rollback, the canaries are
// the instances that had the new version.
func (c *Configs) resume(k config.Key, g *configGuard) *observation {
	o := &observation{
		Configs: c, key: k, selects: c.selector(k, persistence.BetaName), since: g.Since, changed: g.Since,
		members: g.Members, tracking: true, habitual: g.Readers, automatic: g.Auto.Seconds > 0 && !g.Withdrawn,
	}
	if g.Withdrawn {
		former := map[string]bool{}
		for i := range g.Members {
			former[g.Members[i].IP] = former[g.Members[i].IP] || g.Members[i].Canary
		}
		o.selects, o.changed = func(v config.Viewer) bool { return former[v.IP] }, 0
	}
	return o
}

// run finds the members and updates their states.
func (o *observation) run(ctx context.Context) *observation {
	o.members, o.unmatched, o.omitted = slices.Clone(o.members), nil, nil
	o.findClients(ctx)
	ips := map[string]bool{}
	for _, c := range o.clients {
		ips[c.IP] = true
	}
	for i := range o.members {
		ips[o.members[i].IP] = true
	}
	if len(ips) > 0 {
		o.exits, o.partialExits = o.s.queryExits(ctx, exitQuery{IPs: ips, Since: o.since})
		o.match()
		o.update()
	}
	return o
}

// findClients sets o.clients and o.byName from the config's listeners and recent readers on all nodes.
func (o *observation) findClients(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	lines := o.listed
	o.nodes = nil
	var listing sync.WaitGroup
	if lines == nil {
		listing.Go(func() { lines, o.nodes = o.o.Listeners.ConnectedOf(ctx, o.key) })
	}
	readers, statuses := o.readersQuery.All(ctx, readerQuery{o.key, o.since})
	listing.Wait()
	if len(o.nodes.Missing()) == 0 {
		o.nodes = statuses
	}

	all := map[[2]string]*client{}
	o.byName = all
	find := func(ip, app string) *client {
		if all[[2]string{ip, app}] == nil {
			all[[2]string{ip, app}] = &client{IP: ip, App: app}
		}
		return all[[2]string{ip, app}]
	}
	for i := range lines {
		c := find(lines[i].IP, lines[i].App)
		c.listeners++
		selected := o.selects(lines[i].Viewer())
		c.Connected = true
		c.polls = lines[i].Polls()
		c.fetched = c.fetched || lines[i].State != listeners.Behind
		c.canary = c.canary || selected
		c.unselected = c.unselected || !selected
	}
	for _, r := range peers.Concat(readers) {
		c := find(r.IP, r.App)
		c.Reads += r.Reads
		c.LastRead = max(c.LastRead, r.LastRead)
		c.Connected = c.Connected || r.Connected
		if c.listeners == 0 {
			c.canary = o.selects(config.Viewer{IP: c.IP})
		}
	}
	rank := map[bool]int{false: 1} // canaries have rank 0, so they come first
	o.clients = slices.SortedFunc(maps.Values(all), func(a, b *client) int {
		return cmp.Or(rank[a.canary]-rank[b.canary], service.CompareAddresses(a.IP, b.IP), b.listeners-a.listeners, cmp.Compare(a.App, b.App))
	})
}

// update sets the state of each member from the registry and from o.exits.
func (o *observation) update() {
	incomplete := o.partialExits || o.s.o.Naming.Incomplete()
	o.members.update(o.s.o.Naming.View, o.exits, o.changed, incomplete)
	for i := range o.members {
		m := &o.members[i]
		o.anticipateExpiry(m)
		if m.Left != 0 && !m.Replaced && !incomplete {
			o.followRestart(m)
		}
	}
}

// followRestart observes the replacement of a member that has left. An application that cannot start
// with a config never registers; it only reads the config, and then closes its connection.
func (o *observation) followRestart(m *member) {
	// Find the client that is most likely the replacement: the latest reader with m's application name that has
	// m's address, or else has no instance and is on m's side of the rollout. If m was selected by a label, the
	// side of a client that does not listen is unknown, so such a client qualifies too.
	latest := &client{}
	selectedByLabel := m.Canary && !o.selects(config.Viewer{IP: m.IP})
	for _, c := range o.clients {
		if c.App != m.App || c.LastRead <= latest.LastRead {
			continue
		}
		sameSide := c.canary == m.Canary || (selectedByLabel && c.listeners == 0)
		if c.IP == m.IP || (sameSide && slices.Contains(o.unmatched, c)) {
			latest = c
		}
	}
	// The first pass after the departure sets the baseline. Only a later read shows a restart.
	m.LastRead = cmp.Or(m.LastRead, max(latest.LastRead, m.Left))
	if latest.LastRead <= m.LastRead {
		return
	}
	m.Restarted = cmp.Or(m.Restarted, latest.LastRead)
	closedConnection := !latest.Connected && !m.Polls
	if closedConnection || time.Now().UnixMilli()-m.Restarted > startupLimit {
		m.Fault = faultStartup
	} else if m.Fault == faultLost { // the replacement is still starting
		m.Fault = ""
	}
}
