package clients

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/inventory"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/governance/usage"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/operations/nodes"
)

// readerTTL is how long a client is listed after a config read. A client that only reads gives no
// other sign of life.
const readerTTL = 24 * time.Hour

// lookupTTL is how long a client is listed after a misdirected lookup. It is short, because a client
// that has been corrected gives no sign of it.
const lookupTTL = 10 * time.Minute

// collector builds one node's partial client records, or parts. Merging the parts from all nodes
// gives the complete records.
type collector struct {
	Options

	viewer    auth.Viewer
	namespace string // "" means all
	onlyIP    string // IP address to collect details for; "" collects all clients without details

	parts    map[partKey]*Client
	conns    map[string]*nodes.Client // gRPC connections, keyed by both ID and socket address
	services map[naming.Key]*serviceState
	loggedIn auth.LoggedInRequests // read when it is first needed
}

// partKey identifies a partial record.
type partKey struct {
	inventory.Identity

	sender string // see Client.Sender
}

func (s *Service) newCollector(q *clientsRequest, viewer auth.Viewer) *collector {
	c := &collector{
		Options: s.o, viewer: viewer, namespace: q.Namespace, onlyIP: q.Only,
		parts: map[partKey]*Client{}, conns: map[string]*nodes.Client{}, services: map[naming.Key]*serviceState{},
	}
	all := s.o.Connections()
	for i := range all {
		c.conns[all[i].ID], c.conns[all[i].Remote] = &all[i], &all[i]
	}
	return c
}

// localClients returns this node's partial client records, and the number of addresses that it
// omitted. Only plain addresses can be omitted: those whose clients have no connection or
// subscription, and register only fault-free instances in one namespace.
func (s *Service) localClients(q *clientsRequest, roll naming.Roll) (parts []*Client, omitted int) {
	c := s.newCollector(q, roll.Who)
	if c.Naming != nil {
		if info, err := c.Naming.Client(q.Only); err == nil { // q.Only is a client ID instead of an address
			c.onlyIP = info.IP
		}
	}
	if c.Listeners != nil {
		c.addConfigs()
	}
	if c.Naming != nil {
		c.addMisdirectedLookups()
	}
	c.addDenials(q.NamespaceIDs)
	var ids []string // the naming clients to add
	switch {
	case c.Naming == nil: // the naming module is disabled
	case c.onlyIP != "":
		ids = c.Naming.ClientsAt(c.onlyIP, c.viewer)
	default:
		for id := range c.parts { // an address that already has a record must not be omitted
			roll.Also = append(roll.Also, id.IP)
		}
		ids, omitted = c.Naming.Roll(&roll)
	}
	for _, id := range ids {
		c.addNamingClient(id)
	}
	return slices.Collect(maps.Values(c.parts)), omitted
}

func (c *collector) includesIP(ip string) bool { return c.onlyIP == "" || service.SameIP(ip, c.onlyIP) }

func (c *collector) seesService(k naming.Key) bool { return c.viewer.Sees(k.Resource()) }

func (c *collector) seesConfig(k config.Key) bool { return c.viewer.Sees(config.Resource(k)) }

// partFor returns the partial record of a client, creating it if necessary.
func (c *collector) partFor(id inventory.Identity) *Client { return c.partOfSender(id, "") }

// partOfSender is like partFor, for a record with the given Client.Sender.
func (c *collector) partOfSender(id inventory.Identity, sender string) *Client {
	p := c.parts[partKey{id, sender}]
	if p == nil {
		p = &Client{IP: id.IP, App: id.App, Account: id.Account, Sender: sender, State: inventory.Reads, Nodes: []string{c.Peers.Self()}}
		if c.onlyIP != "" {
			p.Detail = &Detail{Connections: []Connection{}, Instances: []Use{}, Subscriptions: []Use{}, Configs: []listeners.Row{}}
		}
		c.parts[partKey{id, sender}] = p
	}
	return p
}

// namingPart returns the partial record for a naming client. The record's Unattributed flag stays set
// only while the sender of none of its naming clients is known.
func (c *collector) namingPart(info *naming.ClientInfo, subscribed []naming.Subscriber) *Client {
	id, known := c.Naming.Registrant(info.ID)
	var agent string
	if conn := c.conns[info.ID]; conn != nil {
		id, agent, known = conn.Identity, conn.Version, true
	}
	for i := range subscribed {
		x := &subscribed[i]
		id.App, id.Account, agent = cmp.Or(id.App, inventory.AppName(x.App)), cmp.Or(id.Account, x.Account), cmp.Or(agent, x.Agent)
		known = true
	}
	id.IP = info.IP
	isNew := c.parts[partKey{Identity: id}] == nil
	p := c.partFor(id)
	p.Unattributed = !known && (isNew || p.Unattributed)
	p.Agent = cmp.Or(agent, p.Agent)
	return p
}

// recordActivity records that p uses a namespace and has the given state there.
func (c *collector) recordActivity(p *Client, namespace, state string) {
	p.escalateState(state)
	p.Hidden = false
	p.Within = p.Within || c.namespace == "" || namespace == c.namespace
}

// addNamingClient adds a naming client's subscriptions and instances. It ignores a client that has
// just disconnected.
func (c *collector) addNamingClient(id string) {
	info, err := c.Naming.Client(id)
	if err != nil {
		return
	}
	subscribed, _ := c.Naming.Subscribed(id)
	subscribed = slices.DeleteFunc(subscribed, func(x naming.Subscriber) bool { return !c.seesService(x.Key) })
	p := c.namingPart(&info, subscribed)
	p.Seen = max(p.Seen, info.Updated)
	if p.Detail != nil {
		p.Detail.Connections = append(p.Detail.Connections, Connection{id, c.Peers.Self(), info.Connected})
	}
	for i := range subscribed {
		k := subscribed[i].Key
		u := Use{Namespace: k.Namespace, Group: k.Group, Service: k.Service, State: c.serviceStateOf(k).stateFor(id, subscribed[i].Clusters)}
		c.recordActivity(p, k.Namespace, u.State)
		if !info.Connected { // an HTTP subscription, which another node may count too
			p.shared.Subscribed = append(p.shared.Subscribed, inventory.ID(id, k.Namespace, k.Group, k.Service, subscribed[i].Clusters))
		}
		p.Subscribes++
		if p.Detail != nil {
			p.Detail.Subscriptions = append(p.Detail.Subscriptions, u)
		}
	}
	if c.Naming.AnswersFor(id) { // otherwise the client's owner reports its instances
		c.addInstances(p, id)
	}
}

func (c *collector) addInstances(p *Client, id string) {
	var namespace string
	var seesAll bool // the viewer sees all of namespace, so per-service checks are skipped
	c.Naming.EachPublished(id, func(k *naming.Key, in *naming.Instance, allServing bool) {
		if k.Namespace != namespace {
			namespace = k.Namespace
			_, seesAll = c.viewer.SeesIn(namespace, auth.Naming)
		}
		if !seesAll && !c.seesService(*k) {
			return
		}
		state := inventory.OK
		if !allServing {
			state = cmp.Or(c.serviceStateOf(*k).faults[naming.At{IP: in.IP, Port: in.Port, Cluster: in.Cluster}], inventory.OK)
		}
		c.recordActivity(p, k.Namespace, state)
		if p.Service == "" {
			p.Service = k.Service
		}
		p.Registers++
		if p.Detail != nil {
			p.Detail.Instances = append(p.Detail.Instances, Use{k.Namespace, k.Group, k.Service, in.IP, in.Port, state})
		}
	})
}

// addMisdirectedLookups adds the clients that recently looked up a service without instances, while
// a service whose name differs only in group, namespace or letter case has instances. Other lookups
// are omitted, because frameworks routinely probe for services that do not exist.
func (c *collector) addMisdirectedLookups() {
	since := time.Now().Add(-lookupTTL).UnixMilli()
	missed := c.Usage.LookupsHere(func(l *usage.Lookup) bool { return l.Last >= since && c.includesIP(l.IP) })
	missed = slices.DeleteFunc(missed, func(l usage.Lookup) bool { return !c.seesService(l.Key) || len(c.Naming.View(l.Key).Instances) > 0 })
	if len(missed) == 0 {
		return
	}
	hasNamesake := map[string]bool{} // by lowercase service name
	for _, l := range missed {
		hasNamesake[strings.ToLower(l.Key.Service)] = false
	}
	for _, v := range c.Naming.Shown(func(k naming.Key) bool {
		_, sought := hasNamesake[strings.ToLower(k.Service)]
		return sought && c.seesService(k)
	}) {
		name := strings.ToLower(v.Key.Service)
		hasNamesake[name] = hasNamesake[name] || len(v.Instances) > 0
	}
	for _, l := range missed {
		if !hasNamesake[strings.ToLower(l.Key.Service)] {
			continue
		}
		p := c.partFor(inventory.Identify(l.IP, l.App, l.Account))
		c.recordActivity(p, l.Key.Namespace, inventory.Empty)
		p.Seen = max(p.Seen, l.Last)
		if p.Detail != nil {
			p.Detail.Lookups = append(p.Detail.Lookups, Use{Namespace: l.Key.Namespace, Group: l.Key.Group, Service: l.Key.Service, State: inventory.Empty})
		}
	}
}

// serviceState holds the facts about a service that determine the states of its clients.
type serviceState struct {
	view         *naming.View
	hasNoServing bool
	faults       map[naming.At]string // states of the instances that get no traffic
	denied       map[string]bool      // whether an intention denies a subscriber, keyed by subscriber ID
}

func (s *serviceState) stateFor(subscriber, clusters string) string {
	switch {
	case s.denied[subscriber]:
		return inventory.Denied
	case s.hasNoServing, !s.view.HasInstanceIn(clusters):
		return inventory.Empty
	default:
		return inventory.OK
	}
}

// serviceStateOf returns the state of a service, which it computes once per collector.
func (c *collector) serviceStateOf(k naming.Key) *serviceState {
	if o := c.services[k]; o != nil {
		return o
	}
	v := c.Naming.View(k)
	o := &serviceState{v, v.Serving() == 0, map[naming.At]string{}, map[string]bool{}}
	for _, in := range v.Served().Instances {
		switch at := (naming.At{IP: in.IP, Port: in.Port, Cluster: in.Cluster}); {
		case !in.Healthy:
			o.faults[at] = inventory.Unhealthy
		case !in.Serving():
			o.faults[at] = inventory.Disabled
		}
	}
	if c.Intentions.Covers(k) {
		c.Naming.Followers(k, func(f naming.Follower) { o.denied[f.ClientID] = c.Intentions.Hides(k, f.By) })
	}
	c.services[k] = o
	return o
}

// addConfigs adds config listeners and clients that have recently read a config.
func (c *collector) addConfigs() {
	type pair struct {
		client inventory.Identity
		config config.Key
	}
	listened, now := map[pair]bool{}, time.Now()
	lines := c.Listeners.AllHere(c.seesConfig)
	for i := range lines {
		l := &lines[i]
		if !c.includesIP(l.IP) {
			continue
		}
		id := l.Identity()
		if conn := c.conns[l.Address]; conn != nil && !l.Polls() { // the client may have logged in after it began to listen
			id.Account = cmp.Or(conn.Identity.Account, id.Account)
		}
		p := c.addListener(id, l)
		p.Seen = max(p.Seen, c.lastSeen(l, now))
		p.Within = p.Within || (l.Troubled() && c.Listeners.Wants(l, config.Namespace(c.namespace), c.viewer))
		if !listened[pair{id, l.Key()}] {
			p.Listens++
			p.shared.Listened = append(p.shared.Listened, configID(l.Key()))
		}
		listened[pair{id, l.Key()}] = true
	}
	reads, _ := c.Usage.ReadsHere(now.Add(-readerTTL), func(r *usage.Read) bool { return c.includesIP(r.IP) })
	for _, r := range reads {
		if id := inventory.Identify(r.IP, r.App, r.Account); !listened[pair{id, r.Key}] && c.seesConfig(r.Key) {
			p := c.addListener(id, &listeners.Line{
				Namespace: service.NamespaceID(r.Key.Tenant), Group: r.Key.Group, DataID: r.Key.DataID, IP: r.IP, App: id.App, Account: id.Account,
				Node: c.Peers.Self(), State: inventory.Reads, Since: r.Last,
			})
			p.Reads++
			p.Seen = max(p.Seen, r.Last)
			p.shared.Read = append(p.shared.Read, configID(r.Key))
		}
	}
}

func (c *collector) addListener(id inventory.Identity, l *listeners.Line) *Client {
	p := c.partFor(id)
	c.recordActivity(p, l.Namespace, listenerState(l))
	p.Outdated = p.Outdated || l.State == listeners.Behind
	p.Agent = cmp.Or(p.Agent, l.Agent)
	if p.Detail != nil {
		p.Detail.Configs = append(p.Detail.Configs, listeners.Row{Line: *l})
	}
	return p
}

// lastSeen returns the time of a listener's last activity in Unix ms. A pending long poll counts as
// current activity, and an outdated listener without a connection was last seen when it fell
// behind.
func (c *collector) lastSeen(l *listeners.Line, now time.Time) int64 {
	switch conn := c.conns[l.Address]; {
	case conn != nil:
		return conn.Active.UnixMilli()
	case l.State == listeners.Behind:
		return l.Since
	default:
		return now.UnixMilli()
	}
}
