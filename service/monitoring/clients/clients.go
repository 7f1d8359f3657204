// Package clients provides the console's client list. A client is an [inventory.Identity],
// together with its instances, subscriptions, config listeners, config reads and denials on all
// connections and nodes.
//
// The package also counts the requests of each client, and limits their rate; see [Limiter].
package clients

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/inventory"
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
	s.clientsQuery = peers.NewQuery(o.Peers, rpcClients, s.respondToPeer).WithTimeout(fullListTimeout)
	s.usersQuery = peers.NewQuery(o.Peers, rpcUsers, func(q usersRequest) Users { return s.localUsers(q.Key, o.Auth.Viewer(q.User)) })
	s.loudestQuery = peers.NewQuery(o.Peers, rpcLoudest, func(struct{}) []LoudClient { return o.Limiter.loudest(time.Now()) })
	return s
}

// Client is an application at an IP address.
type Client struct {
	Name     string `json:"name,omitempty"`     // display name: its account, a service that it registers, or its application
	Inferred bool   `json:"inferred,omitempty"` // Name is neither the client's account nor the name that it reports
	Account  string `json:"account,omitempty"`  // the user or token that it logs in with
	// Sender is set if the record holds only requests without valid credentials. It tells apart their
	// senders at one address.
	Sender string `json:"sender,omitempty"`

	App        string   `json:"app"` // "" if the client reports none
	IP         string   `json:"ip"`
	Service    string   `json:"serviceName"` // one of the services that it registers
	Agent      string   `json:"agent"`
	Nodes      []string `json:"nodes"`
	Seen       int64    `json:"lastSeen"`                                                             // time of the last activity, in Unix ms
	State      string   `json:"state" enum:"behind,denied,empty,gray,missing,off,ok,reads,unhealthy"` // the worst of its states
	Registers  int      `json:"registers"`                                                            // number of registered instances
	Subscribes int      `json:"subscribes"`                                                           // number of subscribed services
	Listens    int      `json:"listens"`                                                              // number of configs listened to
	Reads      int      `json:"reads"`                                                                // number of configs read without listening

	Outdated bool     `json:"outdated,omitempty"` // it has not fetched a change to a config
	Denials  []Denial `json:"denials,omitempty"`  // all denials and would-be denials that the viewer can see

	Denial *Denial `json:"denial,omitempty"` // the latest real denial
	Hidden bool    `json:"hidden,omitempty"` // peer RPC only: the client has only denials that the viewer cannot see
	Within bool    `json:"within,omitempty"` // peer RPC only: the client uses the requested namespace
	Detail *Detail `json:"detail,omitempty"`

	// Unattributed marks a partial record that has only instances whose sender is unknown, such as
	// persistent instances. It is only for the peer RPC.
	Unattributed bool `json:"persistent,omitempty"`

	shared sharedUses
}

func (c *Client) identity() inventory.Identity { return inventory.Identify(c.IP, c.App, c.Account) }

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
	State     string `json:"state" enum:"denied,empty,off,ok,unhealthy"`
}

func (c *Client) escalateState(state string) {
	if state != c.State && inventory.Rank(state) < inventory.Rank(c.State) {
		c.State = state
	}
}

func (c *Client) matches(text service.Search) bool {
	return text.Match(c.IP) || text.Match(c.App) || text.Match(c.Account) || text.Match(c.Service) ||
		(c.Sender != "" && text.Match(c.senderName()))
}

// mergeFrom adds x, another partial record of the same client, to c.
func (c *Client) mergeFrom(x *Client) {
	c.App = cmp.Or(c.App, x.App)
	c.Unattributed = c.Unattributed && x.Unattributed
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

// compareClients sorts the worst state first. Among healthy providers, it has the order of naming.Roll.
func compareClients(a, b *Client) int {
	if order := inventory.Rank(a.State) - inventory.Rank(b.State); order != 0 {
		return order
	}
	if order := cmp.Compare(cmp.Or(a.Service, a.Account, a.App), cmp.Or(b.Service, b.Account, b.App)); order != 0 {
		return order
	}
	return cmp.Or(service.CompareAddresses(a.IP, b.IP), cmp.Compare(a.Account, b.Account), cmp.Compare(a.App, b.App), cmp.Compare(a.Sender, b.Sender))
}

// mergeParts combines partial records into sorted clients.
func mergeParts(parts []*Client) []*Client {
	// The first part determines the service and the agent, so the order must not depend on this node.
	slices.SortStableFunc(parts, func(a, b *Client) int { return cmp.Or(slices.Compare(a.Nodes, b.Nodes), cmp.Compare(a.App, b.App)) })
	all := inventory.Merge(parts, func(p **Client) inventory.Row {
		return inventory.Row{Client: (*p).identity(), Session: (*p).Sender, State: (*p).State}
	}, func(into, from **Client) { (*into).mergeFrom(*from) })
	slices.SortFunc(all, compareClients)
	return all
}

// setNames sets the display names of clients. A client without an account is named after the service
// that it registers, if that is the only one at its address. It is never named after the service of
// another client.
func (s *Service) setNames(viewer auth.Viewer, clients ...*Client) {
	name := s.o.Usage.Namer(viewer)
	for _, c := range clients {
		switch {
		case c.Sender != "":
			c.Name = cmp.Or(c.App, c.senderName())
		case c.Account != "" || c.Registers == 0:
			c.Name = c.identity().Name()
		default:
			c.Name = name(c.IP, c.App)
			if c.Name == "" && c.Registers == 1 {
				c.Name = c.Service
			}
		}
		c.Inferred = c.Name != c.identity().Name()
		c.Within, c.Unattributed = false, false // the fields are only for peers, so omit them from the response
	}
}

// senderName infers the name of a sender without valid credentials: the account that it fails to log in
// with, or the only service that it tries to register. It returns "" if there is neither.
func (c *Client) senderName() string {
	var services []string
	for i := range c.Denials {
		d := &c.Denials[i]
		if d.Login != "" {
			return d.Login
		}
		if r, ok := d.registeredService(); ok {
			services = append(services, r.Name)
		}
	}
	services = slices.Compact(services)
	if len(services) != 1 {
		return ""
	}
	return services[0]
}

// Selector selects one client.
type Selector struct {
	Name string // an IP address or a registry client ID

	// The following fields choose among the clients at an address. Empty fields prefer a client without
	// that property, and then the client in the worst state.
	App, Account, Sender string
}

// find returns the selected client, or nil.
func (x *Selector) find(all []*Client) *Client {
	app := inventory.AppName(x.App)
	for _, matches := range []func(*Client) bool{
		func(c *Client) bool {
			return slices.ContainsFunc(c.Detail.Connections, func(conn Connection) bool { return conn.ID == x.Name })
		},
		func(c *Client) bool { return c.App == app && c.Account == x.Account && c.Sender == x.Sender },
		func(c *Client) bool {
			return (app == "" || c.App == app) && (x.Account == "" || c.Account == x.Account) && x.Sender == ""
		},
	} {
		if at := slices.IndexFunc(all, matches); at >= 0 {
			return all[at]
		}
	}
	return nil
}

// One returns a client with its details.
func (s *Service) One(ctx context.Context, selected Selector, viewer auth.Viewer) (*Client, []peers.Answer, error) {
	f := s.collectClients(ctx, clientsRequest{Only: selected.Name}, 0, viewer)
	if len(f.Clients) > 0 && f.Clients[0].IP != selected.Name { // the name is a client ID, which not every node can resolve
		f = s.collectClients(ctx, clientsRequest{Only: f.Clients[0].IP}, 0, viewer)
	}
	c := selected.find(slices.Concat(f.Clients, f.senders))
	if c == nil {
		if err := f.Nodes.NotFound("the client"); err != nil {
			return nil, nil, err
		}
		return nil, nil, service.Errorf(service.NotFound, "client not found; it may have stopped or changed its address, so look for it under Clients in the console").
			Because("client_missing")
	}
	s.normalizeDetail(c, viewer)
	s.setNames(viewer, c)
	return c, f.Nodes, nil
}

// normalizeDetail deduplicates a client's detail rows, retaining the worst state of each, sorts
// them worst first, and recomputes the counts.
func (s *Service) normalizeDetail(c *Client, viewer auth.Viewer) {
	d := c.Detail
	slices.SortFunc(d.Connections, func(a, b Connection) int { return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Node, b.Node)) })
	d.Connections = inventory.Merge(d.Connections, func(x *Connection) inventory.Row { return inventory.Row{Session: x.ID} }, nil)
	d.Instances, d.Subscriptions = mergeUses(d.Instances), mergeUses(d.Subscriptions)
	d.Lookups = slices.DeleteFunc(mergeUses(d.Lookups), func(u Use) bool { return slices.Contains(d.Subscriptions, u) })
	d.Configs = inventory.MergeSorted(d.Configs, func(r *listeners.Row) inventory.Row {
		return inventory.Row{Subject: inventory.Subject{Namespace: r.Namespace, Group: r.Group, Name: r.DataID}, Version: r.MD5, State: listenerState(&r.Line)}
	})
	c.Registers = len(d.Instances)
	c.Subscribes = len(d.Subscriptions)
	c.Listens, c.Reads = 0, 0
	lines := make([]listeners.Line, len(d.Configs))
	for i := range d.Configs {
		lines[i] = d.Configs[i].Line
		if lines[i].State == inventory.Reads {
			c.Reads++
		} else {
			c.Listens++
		}
	}
	if s.o.Listeners != nil {
		d.Configs = s.o.Listeners.WithNear(lines, viewer)
	}
}

func mergeUses(all []Use) []Use {
	slices.SortStableFunc(all, func(a, b Use) int { return cmp.Or(service.CompareAddresses(a.IP, b.IP), cmp.Compare(a.Port, b.Port)) })
	return inventory.MergeSorted(all, func(u *Use) inventory.Row {
		return inventory.Row{Subject: inventory.Subject{Namespace: u.Namespace, Group: u.Group, Name: u.Service, Part: naming.Address(u.IP, u.Port)}, State: u.State}
	})
}

// listenerState returns the client state that a listener implies: inventory.OK if the listener is
// current or its missing config is optional, and otherwise the listener's own state.
func listenerState(l *listeners.Line) string {
	if l.State == listeners.Current || l.Optional {
		return inventory.OK
	}
	return l.State
}
