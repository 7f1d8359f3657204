package browse

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/console/lists"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/operations/nodes"
)

// kindConnection is the kind of a gRPC client. Other clients are lists.Ephemeral or
// lists.Persistent.
const kindConnection = "connection"

// maxDetailedPollers limits the clients whose subscriptions a node lists for the client table. Later rows
// show the highest subscription count of any node.
const maxDetailedPollers = 500

// clientLine is a row in the console's client table.
type clientLine struct {
	ID         string `json:"clientId"`
	IP         string `json:"ip"`
	Port       uint16 `json:"port"`
	Kind       string `json:"kind"`
	Seen       int64  `json:"lastSeen"`
	Publishes  int    `json:"publishes"`
	Subscribes int    `json:"subscribes"`
	App        string `json:"app"`
	Agent      string `json:"agent"`
	Node       string `json:"node"` // node that holds the connection or owns the client
}

// clientDetail is a client with its registrations, subscriptions and config listeners.
type clientDetail struct {
	clientLine
	Published  []placeOf            `json:"published"`
	Subscribed []placeOf            `json:"subscribed"`
	Listens    []listeners.Listened `json:"listens"`

	Nodes []peers.Answer `json:"nodes,omitempty"`
	Own   bool           `json:"own,omitempty"` // the reporting node owns the client
}

// placeOf is a client's registration in a service, or its subscription to one.
type placeOf struct {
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
func (h *handlers) namingClient(who auth.Viewer, id, ns string) (clientDetail, bool) {
	c, err := h.Naming.Client(id)
	if err != nil {
		return clientDetail{}, false
	}
	d := clientDetail{ID: c.ID, IP: c.IP, Port: c.Port, Seen: c.Updated, Kind: lists.Persistent, Node: h.Peers.Self(), Published: []placeOf{}, Subscribed: []placeOf{}}
	switch {
	case c.Connected:
		d.Kind = kindConnection
	case c.Ephemeral:
		d.Kind = lists.Ephemeral
	}
	sees := visibleIn(who, ns)
	published, err := h.Naming.Published(id)
	if err != nil {
		return d, false
	}
	for _, p := range published {
		if sees(p.Key) {
			d.Published = append(d.Published, placeOf{Namespace: p.Key.Namespace, Group: p.Key.Group, Service: p.Key.Service, IP: p.Instance.IP, Port: p.Instance.Port, Cluster: p.Instance.Cluster})
		}
	}
	subscribed, err := h.Naming.Subscribed(id)
	if err != nil {
		return d, false
	}
	for _, s := range subscribed {
		if sees(s.Key) {
			d.Agent, d.App = s.Agent, s.App
			d.Subscribed = append(d.Subscribed, placeOf{Namespace: s.Key.Namespace, Group: s.Key.Group, Service: s.Key.Service, Agent: s.Agent, App: s.App})
		}
	}
	d.Publishes, d.Subscribes = len(d.Published), len(d.Subscribed)
	return d, d.Publishes+d.Subscribes > 0
}

// clientFilter selects rows of the client table.
type clientFilter struct {
	Namespace string `json:"namespace,omitempty"` // empty means all namespaces
	Kind      string `json:"kind,omitempty"`
	Text      string `json:"text,omitempty"`
}

// clientsQuery requests matching clients from a peer. Rows limits the number of clients returned.
type clientsQuery struct {
	User    *string      `json:"user,omitempty"` // the user whose permissions apply; nil means unrestricted
	Clients clientFilter `json:"clients"`
	Rows    int          `json:"rows"`
}

// clientQuery requests the details of one client from a peer.
type clientQuery struct {
	User *string `json:"user,omitempty"`
	ID   string  `json:"id"`
}

func (h *handlers) listClients(q *middleware.Request) (any, error) {
	f := form.Of(q)
	pageNo, size := f.Page()
	filter := clientFilter{f.Text("namespaceId"), f.Text("kind"), f.Text("q")}
	f.Search("q") // only validates the length
	if f.Err != nil {
		return nil, f.Err
	}
	who := q.Viewer()
	rows := h.Peers.Need(pageNo, size) // the number of rows to request from each node
	responses := []clientRows{h.localClients(&filter, who, rows)}
	others, peerStatus := h.clients.Others(q.Context(), clientsQuery{who.User, filter, rows})
	for _, r := range others {
		responses = append(responses, r.Value)
	}
	return dialect.Gather(mergeClients(responses), rows, pageNo, size, compareClients, peerStatus), nil
}

// clientRows is one node's part of the client table.
type clientRows struct {
	peers.Rows[clientLine]

	Pollers    []string             `json:"pollers,omitempty"`    // IDs of the HTTP subscribers in Total
	Subscribed map[string][]placeOf `json:"subscribed,omitempty"` // subscriptions of the HTTP clients in Rows, by ID
}

// mergeClients returns one row per client. An HTTP client subscribes on every node that it polls.
func mergeClients(responses []clientRows) (all peers.Rows[clientLine]) {
	pollers := map[string]bool{}
	subscribed := map[string][]placeOf{}
	repeats := 0 // how often a poller was reported again by another node
	for _, r := range responses {
		all.Add(r.Rows)
		for _, id := range r.Pollers {
			if pollers[id] {
				repeats++
			}
			pollers[id] = true
		}
		for id, more := range r.Subscribed {
			subscribed[id] = mergeSubscriptions(subscribed[id], more)
		}
	}
	slices.SortFunc(all.Rows, compareClients)
	var rows []clientLine
	for _, x := range all.Rows {
		if len(rows) == 0 || rows[len(rows)-1].ID != x.ID {
			rows = append(rows, x)
		}
		row := &rows[len(rows)-1]
		row.Seen = max(row.Seen, x.Seen)
		row.Subscribes = max(row.Subscribes, x.Subscribes, len(subscribed[x.ID]))
		row.App, row.Agent = cmp.Or(row.App, x.App), cmp.Or(row.Agent, x.Agent)
	}
	// repeats also covers clients beyond the returned rows. The number of duplicate rows that were
	// dropped above is a lower bound.
	duplicates := max(repeats, len(all.Rows)-len(rows))
	return peers.Rows[clientLine]{Total: all.Total - duplicates, Rows: rows}
}

// mergeSubscriptions returns the sorted subscriptions that one client has on two nodes, one per service.
func mergeSubscriptions(a, b []placeOf) []placeOf {
	compare := func(x, y placeOf) int {
		return cmp.Or(cmp.Compare(x.Service, y.Service), cmp.Compare(x.Group, y.Group), cmp.Compare(x.Namespace, y.Namespace))
	}
	a = append(a, b...)
	slices.SortStableFunc(a, compare)
	return slices.CompactFunc(a, func(x, y placeOf) bool { return compare(x, y) == 0 })
}

func compareClients(x, y clientLine) int {
	return cmp.Or(cmp.Compare(x.ID, y.ID), cmp.Compare(x.Node, y.Node))
}

// localClients returns the clients that this node owns or that subscribe through it. Replicas are
// omitted.
func (h *handlers) localClients(f *clientFilter, who auth.Viewer, rows int) (out clientRows) {
	text := service.SearchFor(f.Text)
	var match func(*naming.ClientInfo) bool
	if !text.Blank() || f.Kind != "" {
		match = func(c *naming.ClientInfo) bool {
			return text.Match(c.ID) && (f.Kind == "" || f.Kind == kindOfClient(c))
		}
	}
	scope := naming.Scope{Namespace: f.Namespace, Who: who}
	var ids []string
	ids, out.Total = h.Naming.FirstClients(scope, rows, match)
	out.Subscribed = map[string][]placeOf{}
	for _, id := range ids {
		d, ok := h.namingClient(who, id, f.Namespace)
		if !ok {
			continue
		}
		out.Rows.Rows = append(out.Rows.Rows, d.clientLine)
		if d.Kind != kindConnection && d.Subscribes > 0 && len(out.Subscribed) < maxDetailedPollers {
			out.Subscribed[id] = d.Subscribed
		}
	}
	if f.Kind == "" || f.Kind == lists.Ephemeral {
		out.Pollers = slices.DeleteFunc(h.Naming.PollersHere(scope).Clients, func(id string) bool { return !text.Match(id) })
	}
	return out
}

func kindOfClient(c *naming.ClientInfo) string {
	switch {
	case c.Connected:
		return kindConnection
	case c.Ephemeral:
		return lists.Ephemeral
	default:
		return lists.Persistent
	}
}

// getClient returns the details of one client, merged from the reports of all nodes.
func (h *handlers) getClient(q *middleware.Request) (any, error) {
	f := form.Of(q)
	id := f.FullText("clientId")
	if f.Err != nil {
		return nil, f.Err
	}
	who := q.Viewer()
	details := []clientDetail{h.localClient(id, who)}
	others, peerStatus := h.client.Others(q.Context(), clientQuery{who.User, id})
	for i := range others {
		details = append(details, others[i].Value)
	}
	// Put the owner's report first, because it has the client's latest registrations.
	slices.SortStableFunc(details, func(x, y clientDetail) int {
		return cmp.Or(cmp.Compare(reportPriority(&x), reportPriority(&y)), cmp.Compare(x.Node, y.Node))
	})
	d := details[0]
	for i := range details[1:] {
		x := &details[1+i]
		d.Seen = max(d.Seen, x.Seen)
		d.App, d.Agent = cmp.Or(d.App, x.App), cmp.Or(d.Agent, x.Agent)
		d.Subscribed = mergeSubscriptions(d.Subscribed, x.Subscribed)
		d.Listens = append(d.Listens, x.Listens...)
	}
	if d.ID == "" {
		return nil, cmp.Or(peerStatus.NotFound("the client"), nodes.ErrNoClient())
	}
	d.Listens = dedupeListens(d.Listens)
	d.Subscribes = len(d.Subscribed)
	d.Nodes = peerStatus
	d.Own = false // applies only to the report of a single node
	return d, nil
}

// dedupeListens keeps one row per config. If nodes disagree, it keeps the row in which the listener
// is outdated.
func dedupeListens(rows []listeners.Listened) []listeners.Listened {
	compareConfigs := func(x, y listeners.Listened) int {
		return cmp.Or(cmp.Compare(x.DataID, y.DataID), cmp.Compare(x.Group, y.Group), cmp.Compare(x.Namespace, y.Namespace))
	}
	slices.SortFunc(rows, func(x, y listeners.Listened) int { return cmp.Or(compareConfigs(x, y), cmp.Compare(x.State, y.State)) }) // "behind" sorts first
	return slices.CompactFunc(rows, func(x, y listeners.Listened) bool { return compareConfigs(x, y) == 0 })
}

func reportPriority(d *clientDetail) int {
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
func (h *handlers) localClient(id string, who auth.Viewer) clientDetail {
	d, ok := h.namingClient(who, id, "")
	if !ok {
		d = clientDetail{Published: []placeOf{}, Subscribed: []placeOf{}}
	}
	d.Own = ok && h.Naming.AnswersFor(id)
	d.Listens = []listeners.Listened{}
	if ip := cmp.Or(d.IP, ipFromClientID(id)); ip != "" && h.Listeners != nil {
		d.Listens = h.Listeners.Listened(who, ip)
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

// moveClient tells a gRPC client to reconnect to another node.
func (h *handlers) moveClient(q *middleware.Request) (any, error) {
	f := form.Of(q)
	id, to := f.FullText("clientId"), f.Text("to")
	if f.Err != nil {
		return nil, f.Err
	}
	return h.Nodes.Move(q.Context(), id, to)
}
