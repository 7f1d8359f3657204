package lists

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/inventory"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/operations/nodes"
)

// Peer RPC names.
const (
	rpcClients = "clients"
	rpcClient  = "client"
)

// Clients lists the clients of the registry on all nodes: the gRPC connections, and the addresses of HTTP
// instances and subscribers.
type Clients struct {
	naming    *naming.Service
	listeners *listeners.Service // nil if the config module is disabled
	self      string

	listQuery   *peers.Query[clientsQuery, clientRows]
	detailQuery *peers.Query[clientQuery, ClientDetail]
}

// NewClients returns a node's Clients. l may be nil. Call it before the node serves requests.
func NewClients(n *naming.Service, l *listeners.Service, others *peers.Nodes, users *auth.Service) *Clients {
	s := &Clients{naming: n, listeners: l, self: others.Self()}
	s.listQuery = peers.NewQuery(others, rpcClients, func(q clientsQuery) clientRows {
		return s.localClients(&q.Clients, users.Viewer(q.User), peers.Bounded(q.Rows))
	})
	s.detailQuery = peers.NewQuery(others, rpcClient, func(q clientQuery) ClientDetail { return s.localClient(q.ID, users.Viewer(q.User)) })
	return s
}

// kindConnection is the kind of a gRPC client. Other clients are Ephemeral or
// Persistent.
const kindConnection = "connection"

// maxDetailedPollers limits the clients whose subscriptions a node lists for the client table. Later rows
// show the highest subscription count of any node.
const maxDetailedPollers = 500

// ClientLine is a row in the console's client table.
type ClientLine struct {
	ID         string `json:"clientId"`
	IP         string `json:"ip"`
	Port       uint16 `json:"port"`
	Kind       string `json:"kind"`
	Seen       int64  `json:"lastSeen"`
	Publishes  int    `json:"publishes"`
	Subscribes int    `json:"subscribes"`
	App        string `json:"app"`
	Account    string `json:"account,omitempty"`
	Agent      string `json:"agent"`
	Node       string `json:"node"` // node that holds the connection or owns the client
}

// ClientDetail is a client with its registrations, subscriptions and config listeners.
type ClientDetail struct {
	ClientLine
	Published  []Place              `json:"published"`
	Subscribed []Place              `json:"subscribed"`
	Listens    []listeners.Listened `json:"listens"`

	Nodes []peers.Answer `json:"nodes,omitempty"`
	Own   bool           `json:"own,omitempty"` // the reporting node owns the client
}

// Place is a client's registration in a service, or its subscription to one.
type Place struct {
	Namespace string `json:"namespaceId"`
	Group     string `json:"groupName"`
	Service   string `json:"serviceName"`
	IP        string `json:"ip,omitempty"`
	Port      uint16 `json:"port,omitempty"`
	Cluster   string `json:"clusterName,omitempty"`
	Agent     string `json:"agent,omitempty"`
	App       string `json:"app,omitempty"`
}

// namingClient returns a naming client with the registrations and subscriptions that the viewer may
// see in namespace ns, or in any namespace if ns is empty. It returns false if the client is
// unknown or has nothing visible.
func (s *Clients) namingClient(who auth.Viewer, id, ns string) (ClientDetail, bool) {
	c, err := s.naming.Client(id)
	if err != nil {
		return ClientDetail{}, false
	}
	d := ClientDetail{ID: c.ID, IP: c.IP, Port: c.Port, Seen: c.Updated, Kind: Persistent, Node: s.self, Published: []Place{}, Subscribed: []Place{}}
	switch {
	case c.Connected:
		d.Kind = kindConnection
	case c.Ephemeral:
		d.Kind = Ephemeral
	}
	sees := func(k naming.Key) bool { return (ns == "" || k.Namespace == ns) && who.Sees(k.Resource()) }
	registrant, _ := s.naming.Registrant(id)
	d.App, d.Account = registrant.App, registrant.Account
	published, err := s.naming.Published(id)
	if err != nil {
		return d, false
	}
	for _, p := range published {
		if sees(p.Key) {
			d.Published = append(d.Published, Place{Namespace: p.Key.Namespace, Group: p.Key.Group, Service: p.Key.Service, IP: p.Instance.IP, Port: p.Instance.Port, Cluster: p.Instance.Cluster})
		}
	}
	subscribed, err := s.naming.Subscribed(id)
	if err != nil {
		return d, false
	}
	for i := range subscribed {
		if x := &subscribed[i]; sees(x.Key) {
			d.Agent, d.App, d.Account = x.Agent, x.App, x.Account
			d.Subscribed = append(d.Subscribed, Place{Namespace: x.Key.Namespace, Group: x.Key.Group, Service: x.Key.Service, Agent: x.Agent, App: x.App})
		}
	}
	d.Publishes, d.Subscribes = len(d.Published), len(d.Subscribed)
	return d, d.Publishes+d.Subscribes > 0
}

// ClientFilter selects rows of the client table.
type ClientFilter struct {
	Namespace string `json:"namespace,omitempty"` // empty means all namespaces
	Kind      string `json:"kind,omitempty"`
	Text      string `json:"text,omitempty"`
}

// clientsQuery requests matching clients from a peer. Rows limits the number of clients returned.
type clientsQuery struct {
	User    *string      `json:"user,omitempty"` // the user whose permissions apply; nil means unrestricted
	Clients ClientFilter `json:"clients"`
	Rows    int          `json:"rows"`
}

// clientQuery requests the details of one client from a peer.
type clientQuery struct {
	User *string `json:"user,omitempty"`
	ID   string  `json:"id"`
}

// List returns the first rows of each node's clients that match f, and the total number of such clients.
func (s *Clients) List(ctx context.Context, f ClientFilter, rows int, who auth.Viewer) (peers.Rows[ClientLine], peers.Statuses) {
	own := peers.Response[clientRows]{Value: s.localClients(&f, who, rows)}
	responses, statuses := s.listQuery.Others(ctx, clientsQuery{who.User, f, rows})
	var all peers.Rows[ClientLine]
	var pollers inventory.IDs
	var subscribed []subscriptionOf
	repeats := 0 // how often a poller was reported again by another node
	for _, r := range append(responses, own) {
		all.Add(r.Value.Rows)
		ids := make(inventory.IDs, len(r.Value.Pollers))
		for i, id := range r.Value.Pollers {
			ids[i] = inventory.ID(id)
		}
		repeats += pollers.Merge(ids)
		for id, places := range r.Value.Subscribed {
			for i := range places {
				subscribed = append(subscribed, subscriptionOf{id, &places[i]})
			}
		}
	}
	counts := map[string]int{} // of subscribed services, by client ID
	for _, x := range inventory.Merge(subscribed, func(x *subscriptionOf) inventory.Row { return inventory.Row{Session: x.id, Subject: x.place.subject()} }, nil) {
		counts[x.id]++
	}
	slices.SortFunc(all.Rows, CompareClients)
	reported := len(all.Rows)
	all.Rows = inventory.Merge(all.Rows, func(x *ClientLine) inventory.Row { return inventory.Row{Session: x.ID} }, (*ClientLine).add)
	for i := range all.Rows {
		all.Rows[i].Subscribes = max(all.Rows[i].Subscribes, counts[all.Rows[i].ID])
	}
	// repeats also covers clients beyond the returned rows. The number of merged rows is a lower bound.
	all.Total -= max(repeats, reported-len(all.Rows))
	return all, statuses
}

// subscriptionOf is a subscription of the client with the given ID.
type subscriptionOf struct {
	id    string
	place *Place
}

// add completes l with another node's row for the same client.
func (l *ClientLine) add(x *ClientLine) {
	l.Seen, l.Subscribes = max(l.Seen, x.Seen), max(l.Subscribes, x.Subscribes)
	l.App, l.Account, l.Agent = cmp.Or(l.App, x.App), cmp.Or(l.Account, x.Account), cmp.Or(l.Agent, x.Agent)
}

func (p *Place) subject() inventory.Subject {
	return inventory.Subject{Namespace: p.Namespace, Group: p.Group, Name: p.Service}
}

// clientRows is one node's part of the client table.
type clientRows struct {
	peers.Rows[ClientLine]

	Pollers    []string           `json:"pollers,omitempty"`    // IDs of the HTTP subscribers in Total
	Subscribed map[string][]Place `json:"subscribed,omitempty"` // subscriptions of the HTTP clients in Rows, by ID
}

// CompareClients orders the rows of the client table.
func CompareClients(x, y ClientLine) int {
	return cmp.Or(cmp.Compare(x.ID, y.ID), cmp.Compare(x.Node, y.Node))
}

// localClients returns the clients that this node owns or that subscribe through it. Replicas are
// omitted.
func (s *Clients) localClients(f *ClientFilter, who auth.Viewer, rows int) (out clientRows) {
	text := service.SearchFor(f.Text)
	var match func(*naming.ClientInfo) bool
	if !text.Blank() || f.Kind != "" {
		match = func(c *naming.ClientInfo) bool {
			return text.Match(c.ID) && (f.Kind == "" || f.Kind == kindOfClient(c))
		}
	}
	scope := naming.Scope{Namespace: f.Namespace, Who: who}
	var ids []string
	ids, out.Total = s.naming.FirstClients(scope, rows, match)
	out.Subscribed = map[string][]Place{}
	for _, id := range ids {
		d, ok := s.namingClient(who, id, f.Namespace)
		if !ok {
			continue
		}
		out.Rows.Rows = append(out.Rows.Rows, d.ClientLine)
		if d.Kind != kindConnection && d.Subscribes > 0 && len(out.Subscribed) < maxDetailedPollers {
			out.Subscribed[id] = d.Subscribed
		}
	}
	if f.Kind == "" || f.Kind == Ephemeral {
		out.Pollers = slices.DeleteFunc(s.naming.PollersHere(scope).Clients, func(id string) bool { return !text.Match(id) })
	}
	return out
}

func kindOfClient(c *naming.ClientInfo) string {
	switch {
	case c.Connected:
		return kindConnection
	case c.Ephemeral:
		return Ephemeral
	default:
		return Persistent
	}
}

// One returns the details of one client, merged from the reports of all nodes.
func (s *Clients) One(ctx context.Context, id string, who auth.Viewer) (*ClientDetail, error) {
	details := []ClientDetail{s.localClient(id, who)}
	others, statuses := s.detailQuery.Others(ctx, clientQuery{who.User, id})
	for i := range others {
		details = append(details, others[i].Value)
	}
	// Put the owner's report first, because it has the client's latest registrations.
	slices.SortStableFunc(details, func(x, y ClientDetail) int {
		return cmp.Or(cmp.Compare(reportPriority(&x), reportPriority(&y)), cmp.Compare(x.Node, y.Node))
	})
	d := &details[0]
	for i := range details[1:] {
		x := &details[1+i]
		d.add(&x.ClientLine)
		d.Subscribed, d.Listens = append(d.Subscribed, x.Subscribed...), append(d.Listens, x.Listens...)
	}
	if d.ID == "" {
		return nil, cmp.Or(statuses.NotFound("the client"), nodes.ErrNoClient())
	}
	d.Subscribed = inventory.MergeSorted(d.Subscribed, func(p *Place) inventory.Row { return inventory.Row{Subject: p.subject()} })
	d.Listens = inventory.MergeSorted(d.Listens, func(l *listeners.Listened) inventory.Row {
		return inventory.Row{Subject: inventory.Subject{Namespace: l.Namespace, Group: l.Group, Name: l.DataID}, Version: l.MD5, State: l.State}
	})
	d.Subscribes, d.Nodes = len(d.Subscribed), statuses
	d.Own = false // applies only to the report of a single node
	return d, nil
}

func reportPriority(d *ClientDetail) int {
	switch {
	case d.Own:
		return 0
	case d.ID != "":
		return 1
	default:
		return 2
	}
}

// localClient returns this node's details for a client. If the client has no visible registration
// or subscription on this node, the ID is empty and the result holds only the config listeners at
// the client's address.
func (s *Clients) localClient(id string, who auth.Viewer) ClientDetail {
	d, ok := s.namingClient(who, id, "")
	if !ok {
		d = ClientDetail{Published: []Place{}, Subscribed: []Place{}}
	}
	d.Own = ok && s.naming.AnswersFor(id)
	d.Listens = []listeners.Listened{}
	if ip := cmp.Or(d.IP, ipFromClientID(id)); ip != "" && s.listeners != nil {
		d.Listens = s.listeners.Listened(who, ip)
	}
	return d
}

// ipFromClientID returns the IP address in a client ID of the form ip:port#ephemeral, or "" for any
// other ID.
func ipFromClientID(id string) string {
	address, _, ok := strings.Cut(id, "#")
	if i := strings.LastIndexByte(address, ':'); ok && i > 0 {
		return address[:i]
	}
	return ""
}
