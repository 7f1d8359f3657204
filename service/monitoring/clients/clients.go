// Package clients provides the console's client list. A client is an application at an IP address,
// together with its instances, subscriptions, config listeners and config reads on all connections
// and nodes.
//
// The package also counts the requests of each client, and limits their rate; see [Limiter].
package clients

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/governance/intention"
	"github.com/pharos-registry/pharos/service/governance/usage"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/operations/nodes"
)

// Peer RPC names.
const (
	rpcClients = "fleet"
	rpcUsers   = "fleet.users"
	rpcLoudest = "fleet.loudest"
)

// Options configures a Service.
type Options struct {
	Naming     *naming.Service    // nil if the naming module is disabled
	Listeners  *listeners.Service // nil if the config module is disabled
	Usage      *usage.Service
	Intentions *intention.Gate
	Peers      *peers.Nodes
	Auth       *auth.Service
	Denials    *Denials           // may be nil
	Namespaces *namespace.Service // may be nil
	Limiter    *Limiter           // counts this node's requests; may be nil

	Connections func() []nodes.Client // returns this node's gRPC connections
}

// Service lists the clients of all nodes.
type Service struct {
	o       Options
	missing *missingConfigCache

	clientsQuery *peers.Query[clientsRequest, clientsResponse]
	usersQuery   *peers.Query[usersRequest, Users]
	loudestQuery *peers.Query[struct{}, []LoudClient]
}

// New returns a node's Service. It registers peer RPC handlers, so call it before the node starts
// serving.
func New(o Options) *Service {
	s := &Service{o: o, missing: new(missingConfigCache)}
	if o.Denials != nil {
		o.Denials.connections = o.Connections
	}
	s.clientsQuery = peers.NewQuery(o.Peers, rpcClients, s.respondToPeer)
	s.usersQuery = peers.NewQuery(o.Peers, rpcUsers, func(q usersRequest) Users { return s.localUsers(q.Key, o.Auth.Viewer(q.User)) })
	s.loudestQuery = peers.NewQuery(o.Peers, rpcLoudest, func(struct{}) []LoudClient { return o.Limiter.loudest(time.Now()) })
	return s
}

// States of a client and of its instances, subscriptions and configs. A client or config can also
// have the state listeners.Behind, listeners.Missing or listeners.Gray.
const (
	stateDenied    = "denied"    // the client lacks a permission, or an intention denies one of its subscriptions
	stateEmpty     = "empty"     // a subscribed or requested service has no serving instance
	stateUnhealthy = "unhealthy" // a registered instance is unhealthy
	stateDisabled  = "off"       // a registered instance is disabled, has weight 0, or is excluded by a rollout
	stateOK        = "ok"
	stateReads     = "reads" // the client reads configs without listening for changes
)

// stateRank returns the sort key of a state. Worse states have lower keys.
func stateRank(state string) int {
	return slices.Index([]string{stateDenied, listeners.Behind, listeners.Missing, stateUnhealthy, stateEmpty, stateDisabled, listeners.Gray, stateOK, stateReads}, state)
}

// Client is an application at an IP address.
type Client struct {
	Name       string   `json:"name,omitempty"` // display name: a service at its address, or its application
	App        string   `json:"app"`            // "" if the client reports none
	IP         string   `json:"ip"`
	Service    string   `json:"serviceName"` // one of the services that it registers
	Agent      string   `json:"agent"`
	Nodes      []string `json:"nodes"`
	Seen       int64    `json:"lastSeen"`   // time of the last activity, in Unix ms
	State      string   `json:"state"`      // the worst of its states
	Registers  int      `json:"registers"`  // number of registered instances
	Subscribes int      `json:"subscribes"` // number of subscribed services
	Listens    int      `json:"listens"`    // number of configs listened to
	Reads      int      `json:"reads"`      // number of configs read without listening

	Outdated bool     `json:"outdated,omitempty"` // it has not fetched a change to a config
	Denials  []Denial `json:"denials,omitempty"`  // all denials and would-be denials that the viewer can see

	Denial     *Denial `json:"denial,omitempty"`     // the latest real denial
	Hidden     bool    `json:"hidden,omitempty"`     // peer RPC only: the client has only denials that the viewer cannot see
	Within     bool    `json:"within,omitempty"`     // peer RPC only: the client uses the requested namespace
	Persistent bool    `json:"persistent,omitempty"` // peer RPC only: this partial record has only persistent instances
	Detail     *Detail `json:"detail,omitempty"`

	shared       sharedUses
	onlyObserved bool // the client is known only from its would-be denials
}

// Detail lists a client's connections, instances, subscriptions and configs.
type Detail struct {
	Connections   []Connection    `json:"connections"`
	Instances     []Use           `json:"instances"`
	Subscriptions []Use           `json:"subscriptions"`
	Configs       []listeners.Row `json:"configs"` // configs read without listening have the state "reads"

	Lookups []Use `json:"lookups,omitempty"` // services that it recently looked up in the wrong group or namespace
}

// Connection is a naming client, identified by its ID in the registry.
type Connection struct {
	ID      string `json:"clientId"`
	Node    string `json:"node"`
	Movable bool   `json:"movable"` // true for a gRPC connection
}

// Use is an instance that a client registers, or a service that it subscribes to.
type Use struct {
	Namespace string `json:"namespaceId"`
	Group     string `json:"groupName"`
	Service   string `json:"serviceName"`
	IP        string `json:"ip,omitempty"`
	Port      uint16 `json:"port,omitempty"`
	State     string `json:"state"`
}

func (c *Client) escalateState(state string) {
	if state != c.State && stateRank(state) < stateRank(c.State) {
		c.State = state
	}
}

func (c *Client) matches(text service.Search) bool {
	return text.Match(c.IP) || text.Match(c.App) || text.Match(c.Service)
}

// mergeFrom adds x, another partial record of the same client, to c.
func (c *Client) mergeFrom(x *Client) {
	c.escalateState(x.State)
	c.mergeDenial(x.Denial)
	c.Denials = append(c.Denials, x.Denials...)
	c.Outdated = c.Outdated || x.Outdated
	c.Hidden = c.Hidden && x.Hidden
	c.Service = cmp.Or(c.Service, x.Service)
	c.Agent = cmp.Or(c.Agent, x.Agent)
	c.Seen = max(c.Seen, x.Seen)
	c.Within = c.Within || x.Within
	c.mergeCounts(x)
	c.Nodes = slices.Compact(slices.Sorted(slices.Values(append(c.Nodes, x.Nodes...))))
	if d, e := c.Detail, x.Detail; d != nil && e != nil {
		d.Connections = append(d.Connections, e.Connections...)
		d.Instances = append(d.Instances, e.Instances...)
		d.Subscriptions = append(d.Subscriptions, e.Subscriptions...)
		d.Configs = append(d.Configs, e.Configs...)
		d.Lookups = append(d.Lookups, e.Lookups...)
	}
}

func compareClients(a, b *Client) int {
	return cmp.Or(stateRank(a.State)-stateRank(b.State), cmp.Compare(cmp.Or(a.App, a.Service), cmp.Or(b.App, b.Service)), service.CompareAddresses(a.IP, b.IP), cmp.Compare(a.App, b.App))
}

// clientIdentity is the map key of a client.
type clientIdentity struct {
	ip, app    string
	persistent bool // separates persistent instances from a denial at the same address
}

// newClientIdentity returns a client's identity. It treats the placeholders that SDKs send for a missing
// application name as empty.
func newClientIdentity(ip, app string) clientIdentity {
	if app == "unknown" || app == "-" {
		app = ""
	}
	return clientIdentity{ip: ip, app: app}
}

// mergeParts combines partial records into sorted clients. SDKs send their application name only in
// some requests, so an unnamed part is assigned to the application at its address if there is
// exactly one.
func mergeParts(parts []*Client) []*Client {
	// The first part determines the service and the agent, so the order must not depend on this node.
	slices.SortStableFunc(parts, func(a, b *Client) int { return slices.Compare(a.Nodes, b.Nodes) })
	all, apps := map[clientIdentity]*Client{}, map[string][]*Client{}
	for _, p := range parts {
		if known := all[clientIdentity{ip: p.IP, app: p.App}]; known != nil {
			known.mergeFrom(p)
			continue
		}
		all[clientIdentity{ip: p.IP, app: p.App}] = p
		if p.App != "" {
			apps[p.IP] = append(apps[p.IP], p)
		}
	}
	for ip, named := range apps {
		if unnamed := all[clientIdentity{ip: ip}]; unnamed != nil && len(named) == 1 {
			named[0].mergeFrom(unnamed)
			delete(all, clientIdentity{ip: ip})
		}
	}
	return slices.SortedFunc(maps.Values(all), compareClients)
}

// setNames sets the display names of clients. A client with no other name is named after the service
// of its only instance. Several instances can belong to unrelated applications on one host, so they
// provide no name. A denied client that registers nothing is named only after its application.
func (s *Service) setNames(viewer auth.Viewer, clients ...*Client) {
	name := s.o.Usage.Namer(viewer)
	for _, c := range clients {
		if (c.Denial != nil && c.Registers == 0) || c.onlyObserved { // a service at the same address may be unrelated
			c.Name = c.App
			continue
		}
		c.Name = name(c.IP, c.App)
		if c.Name == "" && c.Registers == 1 {
			c.Name = c.Service
		}
	}
}

// One returns a client with its details. The name is an IP address or a registry client ID. Among
// the clients at an address, app selects one. If app is empty, One returns the unnamed client or,
// if there is none, the client in the worst state.
func (s *Service) One(ctx context.Context, name, app string, viewer auth.Viewer) (*Client, []peers.Answer, error) {
	f := s.collectClients(ctx, clientsRequest{Only: name}, 0, viewer)
	if len(f.Clients) > 0 && f.Clients[0].IP != name { // name is a client ID, which not every node can resolve
		f = s.collectClients(ctx, clientsRequest{Only: f.Clients[0].IP}, 0, viewer)
	}
	app = newClientIdentity("", app).app
	if !slices.ContainsFunc(f.Clients, func(c *Client) bool { return app == "" || c.App == app }) {
		f.Clients = append(f.Clients, f.scripts...)
	}
	at := slices.IndexFunc(f.Clients, func(c *Client) bool {
		return slices.ContainsFunc(c.Detail.Connections, func(x Connection) bool { return x.ID == name })
	})
	if at < 0 {
		at = slices.IndexFunc(f.Clients, func(c *Client) bool { return c.App == app })
	}
	if at < 0 && (app != "" || len(f.Clients) == 0) {
		if err := f.Nodes.NotFound("the client"); err != nil {
			return nil, nil, err
		}
		return nil, nil, service.Errorf(service.NotFound, "client not found; it may have stopped or changed its address, so look for it under Clients in the console").
			Because("client_missing")
	}
	c := f.Clients[max(at, 0)] // without a match, the first client, which is in the worst state
	s.normalizeDetail(c, viewer)
	s.setNames(viewer, c)
	return c, f.Nodes, nil
}

// normalizeDetail deduplicates a client's detail rows, retaining the worst state of each, sorts
// them worst first, and recomputes the counts.
func (s *Service) normalizeDetail(c *Client, viewer auth.Viewer) {
	d := c.Detail
	slices.SortFunc(d.Connections, func(a, b Connection) int { return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Node, b.Node)) })
	d.Connections = slices.CompactFunc(d.Connections, func(a, b Connection) bool { return a.ID == b.ID && !a.Movable })
	useState := func(u Use) string { return u.State }
	useName := func(a, b Use) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Group, b.Group), cmp.Compare(a.Namespace, b.Namespace),
			service.CompareAddresses(a.IP, b.IP), cmp.Compare(a.Port, b.Port))
	}
	d.Instances = dedupeByWorstState(d.Instances, useState, useName)
	d.Subscriptions = dedupeByWorstState(d.Subscriptions, useState, useName)
	d.Lookups = slices.DeleteFunc(dedupeByWorstState(d.Lookups, useState, useName), func(u Use) bool { return slices.Contains(d.Subscriptions, u) })
	d.Configs = dedupeByWorstState(d.Configs, func(r listeners.Row) string { return listenerState(&r.Line) }, func(a, b listeners.Row) int {
		return cmp.Or(cmp.Compare(a.DataID, b.DataID), cmp.Compare(a.Group, b.Group), cmp.Compare(a.Namespace, b.Namespace))
	})
	c.Within = false // the field is only for peers, so omit it from the response
	c.Registers = len(d.Instances)
	c.Subscribes = len(d.Subscriptions)
	c.Listens, c.Reads = 0, 0
	lines := make([]listeners.Line, len(d.Configs))
	for i := range d.Configs {
		lines[i] = d.Configs[i].Line
		if lines[i].State == stateReads {
			c.Reads++
		} else {
			c.Listens++
		}
	}
	if s.o.Listeners != nil {
		d.Configs = s.o.Listeners.WithNear(lines, viewer)
	}
}

func dedupeByWorstState[T any](all []T, state func(T) string, name func(a, b T) int) []T {
	worse := func(a, b T) int { return stateRank(state(a)) - stateRank(state(b)) }
	slices.SortStableFunc(all, func(a, b T) int { return cmp.Or(name(a, b), worse(a, b)) })
	all = slices.CompactFunc(all, func(a, b T) bool { return name(a, b) == 0 })
	slices.SortStableFunc(all, worse)
	return all
}

// listenerState returns the client state that a listener implies: stateOK if the listener is
// current or its missing config is optional, and otherwise the listener's own state.
func listenerState(l *listeners.Line) string {
	if l.State == listeners.Current || l.Optional {
		return stateOK
	}
	return l.State
}
