// Package callers lists the callers of a service. It merges three sources: the service's
// subscribers, its recorded dependencies, and the callers that its intentions (access rules) deny.
package callers

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/inventory"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/governance/intention"
	"github.com/pharos-registry/pharos/service/governance/usage"
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	rpcCallers    = "callers"
	maxClients    = 100 // limit on the length of Row.Clients
	maxTextLength = 200 // limit in bytes on a client-supplied application name or user agent
)

// Service lists callers across all nodes.
type Service struct {
	naming *naming.Service
	usage  *usage.Service
	gate   *intention.Gate
	query  *peers.Query[callsRequest, callsResponse]
}

// New returns a Service; g may be nil. It must be called before the node serves requests.
func New(n *naming.Service, u *usage.Service, g *intention.Gate, others *peers.Nodes) *Service {
	s := &Service{naming: n, usage: u, gate: g}
	s.query = peers.NewQuery(others, rpcCallers, s.localCalls)
	return s
}

// Client is a subscriber, or a caller whose lookups are denied.
type Client struct {
	naming.Caller

	IP         string `json:"ip"` // as reported by the client; Address is the socket address
	Port       uint16 `json:"port,omitempty"`
	Agent      string `json:"agent,omitempty"`
	Subscribed bool   `json:"subscribed"`
	Denied     bool   `json:"denied"`             // intentions deny the client, or would if they were enforced
	Lookups    int64  `json:"lookups,omitempty"`  // number of denied lookups
	Last       int64  `json:"lastSeen,omitempty"` // time of the last denied lookup, in Unix ms
}

// Call links a Client to a service. From identifies the client as the dependency graph does.
type Call struct {
	Client

	From usage.Party `json:"from"`
	To   naming.Key  `json:"to"`

	row inventory.Row // see setRows
}

// Alias returns the application name of a denied lookup, or "" for a subscriber. Behind a proxy,
// the socket address differs from the address in the dependency graph, so only the application name
// can match the call to its edge in that graph.
func (c *Call) Alias() string {
	if c.Subscribed {
		return ""
	}
	return c.App
}

// callsRequest asks a node for the denied callers of all services in Namespace or, if Namespace is
// empty, for all callers of Service.
type callsRequest struct {
	Service   naming.Key
	Namespace string
}

type callsResponse struct {
	Calls    []Call
	Outlooks []outlook // only for a request that names a service
	Lossy    bool      // some calls were dropped because of a limit
}

func (s *Service) localCalls(q callsRequest) (resp callsResponse) {
	if q.Namespace == "" {
		s.appendCalls(&resp, q.Service, true)
		resp.Outlooks = s.localOutlooks(q.Service, resp.Calls)
	} else {
		for _, k := range s.gate.Limited(q.Namespace) {
			s.appendCalls(&resp, k, false)
		}
	}
	if len(resp.Calls) > peers.MaxRows {
		slices.SortFunc(resp.Calls, func(x, y Call) int { return trueFirst(x.Denied, y.Denied) })
		resp.Calls, resp.Lossy = resp.Calls[:peers.MaxRows], true
	}
	return resp
}

func trueFirst(x, y bool) int {
	switch {
	case x == y:
		return 0
	case x:
		return -1
	default:
		return 1
	}
}

func truncate(s string) string { return strings.ToValidUTF8(s[:min(len(s), maxTextLength)], "") }

// appendCalls adds this node's subscribers and denied lookups of service k to resp. Allowed
// subscribers are added only if includeAllowed is set.
func (s *Service) appendCalls(resp *callsResponse, k naming.Key, includeAllowed bool) {
	lookups := s.gate.Lookups(k)
	resp.Lossy = resp.Lossy || lookups.Lossy
	denials := map[naming.Caller]intention.Denial{}
	for _, d := range lookups.Callers {
		denials[d.Caller] = d
	}
	s.naming.EachSubscriber(k, func(sub naming.Subscriber, ownServices []naming.Key) {
		c := Client{Caller: sub.By, IP: sub.IP, Port: sub.Port, Agent: truncate(sub.Agent), Subscribed: true, Denied: s.gate.Denies(k, sub.By)}
		if !c.Denied && !includeAllowed {
			return
		}
		c.App = truncate(c.App)
		c.Lookups, c.Last = denials[c.Caller].Lookups, denials[c.Caller].Last
		delete(denials, c.Caller)
		c.App = cmp.Or(c.App, truncate(sub.App))
		for _, from := range ownServices {
			resp.Calls = append(resp.Calls, Call{Client: c, From: usage.OfService(from), To: k})
		}
		if len(ownServices) == 0 {
			resp.Calls = append(resp.Calls, Call{Client: c, From: s.usage.PartyAt(sub.IP, sub.App, sub.By.User), To: k})
		}
	})
	for _, d := range denials {
		c := Client{Caller: d.Caller, IP: d.Address, Denied: true, Lookups: d.Lookups, Last: d.Last}
		resp.Calls = append(resp.Calls, Call{Client: c, From: s.usage.PartyAt(d.Address, d.App, d.User), To: k})
	}
}

// collectAll merges the calls from all nodes that the viewer may see. A caller that polls several
// nodes yields a single Call.
func (s *Service) collectAll(ctx context.Context, q callsRequest, viewer auth.Viewer) (merged callsResponse, statuses []peers.Answer) {
	var all []Call
	responses, statuses := s.query.All(ctx, q)
	for _, r := range responses {
		all, merged.Lossy = append(all, r.Value.Calls...), merged.Lossy || r.Value.Lossy
		merged.Outlooks = append(merged.Outlooks, r.Value.Outlooks...)
	}
	all = slices.DeleteFunc(all, func(c Call) bool { return !viewer.Sees(c.To.Resource()) })
	slices.SortFunc(all, func(x, y Call) int { return compareCalls(&x, &y) })
	for i := range all {
		if c := &all[i]; c.From.Kind == usage.KindService && !viewer.Sees(c.From.Key().Resource()) {
			c.From = usage.Party{Kind: usage.KindOthers}
		}
	}
	setRows(all)
	merged.Calls = inventory.Merge(all, func(c *Call) inventory.Row { return c.row }, func(into, c *Call) {
		into.Lookups += c.Lookups
		into.Last = max(into.Last, c.Last)
	})
	return merged, statuses
}

// setRows describes sorted calls for the inventory. An HTTP subscriber is identified by its address and port,
// and a connection exists on only one node. Denied lookups belong to a subscription of the same Caller, if
// there is one.
func setRows(calls []Call) {
	subscriptions := map[inventory.Row]inventory.Row{} // by the row of their Caller
	for i := range calls {
		c := &calls[i]
		subject := inventory.Subject{Namespace: c.To.Namespace, Group: c.To.Group, Name: c.To.Service, Part: c.From.String()}
		caller := inventory.Row{Client: inventory.Identity{IP: c.Address, App: c.App}, Session: "user " + c.User, Subject: subject}
		switch {
		case !c.Subscribed:
			c.row = cmp.Or(subscriptions[caller], caller)
			continue
		case c.Port == 0:
			c.row = inventory.Row{Session: "connection " + strconv.Itoa(i)}
		default:
			c.row = inventory.Row{Session: naming.Address(c.IP, c.Port), Subject: subject}
		}
		subscriptions[caller] = c.row
	}
}

// compareCalls orders calls independently of the nodes that report them. Subscribers come first, so that
// the lookups of a client can be added to its subscription.
func compareCalls(x, y *Call) int {
	if c := cmp.Or(trueFirst(x.Subscribed, y.Subscribed), trueFirst(x.Denied, y.Denied), cmp.Compare(x.IP, y.IP), cmp.Compare(x.Port, y.Port)); c != 0 {
		return c
	}
	return cmp.Or(cmp.Compare(x.App, y.App), cmp.Compare(x.User, y.User), cmp.Compare(x.Address, y.Address), cmp.Compare(x.Agent, y.Agent),
		cmp.Compare(x.To.Service, y.To.Service), cmp.Compare(x.To.Group, y.To.Group), cmp.Compare(x.From.String(), y.From.String()))
}

// Denials are the calls in a namespace that intentions deny, or would deny.
type Denials struct {
	Calls    []Call
	Lossy    bool           // a node could not report all of its calls
	Answered []peers.Answer // response status of each node
}

// Denied returns the denied calls to the services in namespace that the viewer may see.
func (s *Service) Denied(ctx context.Context, namespace string, viewer auth.Viewer) Denials {
	if len(s.gate.Limited(namespace)) == 0 {
		return Denials{Answered: []peers.Answer{}}
	}
	merged, statuses := s.collectAll(ctx, callsRequest{Namespace: namespace}, viewer)
	return Denials{merged.Calls, merged.Lossy, statuses}
}

// Row is one caller of a service: another service, an application or an address.
type Row struct {
	From     usage.Party `json:"from"`
	Via      []string    `json:"via" enum:"dns,listener,query,subscription"` // access methods, such as usage.ViaQuery
	Inferred bool        `json:"inferred"`                                   // the caller was inferred from its address
	Queries  int64       `json:"queries"`
	Last     int64       `json:"lastSeen"` // time of the last use, in Unix ms
	Known    int         `json:"known"`    // total number of clients
	Denied   int         `json:"denied"`   // number of denied clients
	Clients  []Client    `json:"clients"`  // at most maxClients, denied clients first

	Outlook string `json:"outlook,omitempty" enum:"allowed,denied,unknown"` // the predicted result of the next lookup: allowed, denied or unknown
}

// List holds the callers of a service, denied callers first.
type List struct {
	usage.Coverage

	Rows       []*Row `json:"-"`
	Mode       string `json:"mode,omitempty" enum:"enforce,observe"` // mode of the service's intentions
	Denied     int    `json:"denied"`                                // number of rows with a denied client
	Blocked    int    `json:"blocked"`                               // number of rows with a denied client, or whose next lookup will be denied
	Unknown    int    `json:"unknown"`                               // number of other rows whose next lookup may be denied
	Incomplete bool   `json:"incomplete"`                            // a node could not report all of its clients
}

// Of returns the callers of service k. It merges the recorded dependencies in r, the usage report
// of the namespace, with the current clients.
func (s *Service) Of(ctx context.Context, k naming.Key, r *usage.Report, viewer auth.Viewer) List {
	rows, to := map[usage.Party]*Row{}, usage.OfService(k)
	callersByName := map[string]usage.Party{}
	for _, e := range r.Where(func(e *usage.Edge) bool { return e.To == to }) {
		callersByName[e.From.Name] = e.From
		rows[e.From] = &Row{From: e.From, Via: e.Via, Inferred: e.Inferred, Queries: e.Queries, Last: e.Last, Clients: []Client{}}
	}
	merged, statuses := s.collectAll(ctx, callsRequest{Service: k}, viewer)
	slices.SortStableFunc(merged.Calls, func(x, y Call) int {
		return cmp.Or(trueFirst(x.Denied, y.Denied), cmp.Compare(x.IP, y.IP), cmp.Compare(x.Port, y.Port), cmp.Compare(x.App, y.App))
	})
	list := List{Coverage: r.Coverage, Mode: s.gate.Mode(k), Incomplete: merged.Lossy}
	list.Answered = statuses
	for i := range merged.Calls {
		c := &merged.Calls[i]
		if from, ok := callersByName[c.Alias()]; ok && from.Name != "" && c.From.Name != from.Name {
			c.From = from
		}
		if rows[c.From] == nil {
			rows[c.From] = &Row{From: c.From}
		}
		if c.Denied && rows[c.From].Denied == 0 {
			list.Denied++
		}
		rows[c.From].add(&c.Client)
	}
	s.addOutlooks(&list, k, rows, merged.Outlooks, viewer)
	list.Rows = slices.SortedFunc(maps.Values(rows), func(x, y *Row) int {
		return cmp.Or(trueFirst(x.Denied > 0, y.Denied > 0), cmp.Compare(x.From.Name, y.From.Name), cmp.Compare(x.From.String(), y.From.String()))
	})
	return list
}

func (r *Row) add(c *Client) {
	r.Known++
	r.Last = max(r.Last, c.Last)
	if c.Denied {
		r.Denied++
	}
	if len(r.Clients) < maxClients {
		r.Clients = append(r.Clients, *c)
	}
	if c.Subscribed && !slices.Contains(r.Via, usage.ViaSubscription) {
		r.Via = append(r.Via, usage.ViaSubscription)
	}
	if len(r.Via) == 0 {
		r.Via = []string{usage.ViaQuery}
	}
}
