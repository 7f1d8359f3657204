// Package listeners reports which clients listen to configs, on all nodes of the cluster, and
// which version of a config each of them has.
package listeners

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/inventory"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
)

// Listener states.
const (
	Current = inventory.Current
	Gray    = inventory.Gray
	Behind  = inventory.Behind
	Missing = inventory.Missing
)

// Trouble is a value of Filter.State that selects the listeners that are outdated or listen to a
// missing config that is not optional. If the filter has a namespace, Trouble also selects clients
// that request one of that namespace's configs from the wrong namespace.
const Trouble = "trouble"

// stateForVersion returns the state of an up-to-date client that is served c. A nil c means that
// the config does not exist.
func stateForVersion(c *config.Copy) string {
	switch {
	case c == nil:
		return Missing
	case c.Gray != "":
		return Gray
	default:
		return Current
	}
}

// Peer RPC names.
const (
	rpcListeners = "listeners" // listeners of one config
	rpcList      = "lists"     // listeners of all configs
	rpcCounts    = "counts"
	rpcWatched   = "watched" // configs that one address listens to
	rpcRepush    = "repush"
)

// Service reports the clients that listen to configs.
type Service struct {
	configs *config.Service
	peers   *peers.Nodes
	namer   func(auth.Viewer) func(ip, app string) string // may be nil

	listenersQuery *peers.Query[listenersRequest, []Line]
	listQuery      *peers.Query[listRequest, peers.Rows[Line]]
	countsQuery    *peers.Query[countsRequest, []configCounts]
	watchedQuery   *peers.Query[watchedRequest, []Watched]
	repushQuery    *peers.Query[repushRequest, []Repushed]
	rolloutsQuery  *peers.Query[[]config.Key, []Rollout]
}

// New returns a node's Service that gets client names from namer, which is usually
// usage.Service.Namer. If namer is nil, clients have no names. New registers peer RPC
// handlers, so call it before the node starts serving.
func New(c *config.Service, p *peers.Nodes, users *auth.Service, namer func(auth.Viewer) func(ip, app string) string) *Service {
	s := &Service{configs: c, peers: p, namer: namer}
	s.listenersQuery = peers.NewQuery(p, rpcListeners, func(q listenersRequest) []Line { return s.Here(q.Config) })
	s.listQuery = peers.NewQuery(p, rpcList, func(q listRequest) peers.Rows[Line] {
		return s.listLocal(&q.Listeners, users.Viewer(q.User), peers.Bounded(q.Rows))
	})
	s.countsQuery = peers.NewQuery(p, rpcCounts, func(q countsRequest) []configCounts { return s.countsFor(q.Config.Tenant, q.Keys) })
	s.watchedQuery = peers.NewQuery(p, rpcWatched, func(q watchedRequest) []Watched { return s.WatchedHere(q.IP) })
	s.repushQuery = peers.NewQuery(p, rpcRepush, func(q repushRequest) []Repushed { return s.repushLocal(q.Config, q.Tell) })
	s.rolloutsQuery = peers.NewQuery(p, rpcRollouts, s.localRollouts)
	return s
}

// SetNames sets the client's display name in each listener. It does nothing if the Service has no
// namer.
func (s *Service) SetNames(lines []Line, viewer auth.Viewer) {
	if s.namer == nil {
		return
	}
	name := s.namer(viewer)
	for i := range lines {
		lines[i].Name, lines[i].Inferred = lines[i].Identity().DisplayName(name)
	}
}

// Line is a listener: one client listening to one config.
type Line struct {
	Namespace string `json:"namespaceId"`
	Group     string `json:"groupName"`
	DataID    string `json:"dataId"`
	Address   string `json:"address"`
	IP        string `json:"ip"`
	App       string `json:"app"`
	Agent     string `json:"agent"`
	Tag       string `json:"tag"`
	Transport string `json:"transport"`
	Node      string `json:"node"`
	MD5       string `json:"md5"`
	Version   string `json:"version"` // name of the version with that MD5; set by SetVersion
	State     string `json:"state" enum:"behind,current,gray,missing,reads"`
	Since     int64  `json:"since"` // Unix ms at which the client fell behind or, if it is up to date, its version was published

	Account  string        `json:"account,omitempty"`  // the user or token that the client logs in with
	Inferred bool          `json:"inferred,omitempty"` // Name is the service that is registered at the client's address
	Name     string        `json:"name,omitempty"`     // display name of the client; set by SetNames
	Labels   config.Labels `json:"labels,omitempty"`   // connection labels
	// Optional marks a missing config as unneeded, because the client gets another Spring Cloud
	// variant of its name. It is set only in lists that cover all configs.
	Optional bool `json:"optional,omitempty"`
	// Disconnected marks an outdated client whose connection has closed. It is listed for a while,
	// because it may be frozen, but it receives no further change.
	Disconnected bool `json:"disconnected,omitempty"`
	// VersionAt is the time at which Version was published, in Unix ms, if the history records it.
	VersionAt int64 `json:"versionAt,omitempty"`
}

// SetVersion names the version that the client holds. names is the result of
// [config.Service.ReleaseNames].
func (l *Line) SetVersion(names map[string]config.NamedVersion) {
	l.Version, l.VersionAt = names[l.MD5].Name, names[l.MD5].At
}

// Key returns the key of the line's config.
func (l *Line) Key() config.Key {
	return config.Key{Tenant: config.Namespace(l.Namespace), Group: l.Group, DataID: l.DataID}
}

// Identity returns the identity of the line's client.
func (l *Line) Identity() inventory.Identity { return inventory.Identify(l.IP, l.App, l.Account) }

// Troubled reports whether the client is outdated, or listens to a missing config that is not
// optional.
func (l *Line) Troubled() bool { return l.State == Behind || (l.State == Missing && !l.Optional) }

// Polls reports whether the client uses HTTP long polling.
func (l *Line) Polls() bool { return l.Transport == transportPoll }

// transportPoll is the transport of HTTP long-polling clients.
const transportPoll = "poll"

func (s *Service) newLine(k config.Key, c *config.Client) Line {
	return Line{
		Namespace: service.NamespaceID(k.Tenant), Group: k.Group, DataID: k.DataID, Address: c.Address, IP: c.IP, App: c.App, Agent: c.Agent, Tag: c.Tag,
		Transport: cmp.Or(c.Transport, transportPoll), Node: s.peers.Self(), Labels: c.Labels, Account: c.Account,
	}
}

// Here returns this node's listeners of a config, outdated ones first.
func (s *Service) Here(k config.Key) []Line { return s.linesOf(k, nil) }

// linesOf is like Here, but returns only the listeners whose client passes the filter.
func (s *Service) linesOf(k config.Key, filter clientFilter) []Line {
	cache := s.configs.Cache()
	it := cache.Get(k)
	// Read the waiting clients before the outdated ones. A client that resumes listening in between
	// is then missed once instead of counted twice.
	waiting := cache.WatchersOf(k)
	var out []Line
	listed := map[[2]string]bool{} // by connection and client address, because a proxy shares its connections
	for _, l := range s.configs.Lags().Of(k) {
		listed[[2]string{l.Client.Address, l.Client.IP}] = true
		if filter.accepts(&l.Client) {
			out = append(out, s.outdatedLine(&l))
		}
	}
	for _, w := range waiting {
		c := w.Client
		if c == nil {
			c = &config.Client{IP: w.Viewer.IP, Tag: w.Viewer.Tag}
		}
		if !filter.accepts(c) || (listed[[2]string{c.Address, c.IP}] && c.Address != "") {
			continue
		}
		if c.Transport != "" { // a connection may listen under both names of the public namespace
			listed[[2]string{c.Address, c.IP}] = true
		}
		line, v := s.newLine(k, c), it.View(w.Viewer)
		line.MD5, line.State = w.MD5, stateForVersion(v)
		if v != nil {
			line.Since = v.Modified
		}
		out = append(out, line)
	}
	return out
}

func (s *Service) outdatedLine(l *config.Lag) Line {
	line := s.newLine(l.Key, &l.Client)
	line.MD5, line.State, line.Since, line.Disconnected = l.MD5, Behind, l.Since.UnixMilli(), !l.Connected()
	return line
}

// OutdatedHere returns this node's outdated listeners, whose state is Behind. Unlike AllHere, it
// does not scan the other listeners.
func (s *Service) OutdatedHere() (out []Line) {
	for _, l := range s.configs.Lags().All() {
		out = append(out, s.outdatedLine(&l))
	}
	return out
}

// listenersRequest requests a node's listeners of a config.
type listenersRequest struct {
	Config config.Key `json:"config"`
}

// Of returns a config's listeners on all nodes, outdated ones first, and which nodes responded.
func (s *Service) Of(ctx context.Context, k config.Key) (lines []Line, nodes peers.Statuses) {
	responses, nodes := s.listenersQuery.All(ctx, listenersRequest{k})
	lines = withoutStalePolls(s.configs.Cache().Get(k), peers.Concat(responses))
	slices.SortFunc(lines, compareOutdatedFirst)
	return lines, nodes
}

// ConnectedOf is like Of, but returns only the listeners that a change would reach.
func (s *Service) ConnectedOf(ctx context.Context, k config.Key) ([]Line, peers.Statuses) {
	lines, nodes := s.Of(ctx, k)
	return slices.DeleteFunc(lines, func(l Line) bool { return l.Disconnected }), nodes
}

// Filter selects listeners. An empty field matches all listeners.
type Filter struct {
	Namespace *string `json:"namespace,omitempty"` // "" is the public namespace; nil means all
	IP        string  `json:"ip,omitempty"`
	State     string  `json:"state,omitempty"`
	Text      string  `json:"text,omitempty"`

	// PerClient selects one listener for each namespace and client, and matches Text
	// only with the client. Line.Optional is then not set.
	PerClient bool `json:"perClient,omitempty"`
}

// listRequest requests a node's listeners that match a filter. Rows limits their number.
type listRequest struct {
	User      *string `json:"user,omitempty"` // the viewer; nil sees everything
	Listeners Filter  `json:"listeners"`
	Rows      int     `json:"rows"`
}

// List returns up to maxRows matching listeners from each node, and the response status of each
// node. Each node selects its first rows in the order of Compare.
func (s *Service) List(ctx context.Context, f Filter, viewer auth.Viewer, maxRows int) (peers.Rows[Line], []peers.Answer) {
	all := s.listLocal(&f, viewer, maxRows)
	responses, nodes := s.listQuery.Others(ctx, listRequest{viewer.User, f, maxRows})
	for _, r := range responses {
		all.Add(r.Value)
	}
	return all, nodes
}

// AllHere returns this node's unsorted listeners of the configs for which match is true.
func (s *Service) AllHere(match func(config.Key) bool) (out []Line) {
	for k := range s.listenedKeys() {
		if match(k) {
			out = append(out, s.Here(k)...)
		}
	}
	markOptional(out)
	return out
}

// Compare orders listeners by address, then by config.
func Compare(x, y Line) int {
	return cmp.Or(service.CompareAddresses(x.IP, y.IP), cmp.Compare(x.Address, y.Address), cmp.Compare(x.DataID, y.DataID), cmp.Compare(x.Group, y.Group),
		cmp.Compare(x.Namespace, y.Namespace), cmp.Compare(x.Node, y.Node), cmp.Compare(x.App, y.App))
}

// defaultGroup replaces an empty group in requests from Nacos consoles.
const defaultGroup = "DEFAULT_GROUP"

// WatchersHere returns the MD5 held by each IP address that listens to a config on this node.
func (s *Service) WatchersHere(k config.Key) map[string]string {
	if strings.TrimSpace(k.Group) == "" {
		k.Group = defaultGroup
	}
	m := map[string]string{}
	for _, w := range s.configs.Cache().WatchersOf(k) {
		m[w.Viewer.IP] = max(m[w.Viewer.IP], w.MD5) // for clients that share an address, every node picks the same MD5
	}
	return m
}

// Watchers returns the MD5 held by each IP address that listens to a config on any node that
// responds.
func (s *Service) Watchers(ctx context.Context, k config.Key) (map[string]string, peers.Statuses) {
	if strings.TrimSpace(k.Group) == "" {
		k.Group = defaultGroup
	}
	m := s.WatchersHere(k)
	responses, nodes := s.listenersQuery.Others(ctx, listenersRequest{k})
	remote := peers.Concat(responses)
	for i := range remote {
		if l := &remote[i]; l.State != Behind || (!l.Polls() && !l.Disconnected) { // a poller does not listen while it fetches
			m[l.IP] = max(m[l.IP], l.MD5)
		}
	}
	return m, nodes
}

// watchedRequest requests the configs that an IP address listens to on a node.
type watchedRequest struct {
	IP string `json:"ip"`
}

// Watched is a config that an IP address listens to, with the MD5 that the client holds.
type Watched struct {
	Key config.Key `json:"key"`
	MD5 string     `json:"md5"`
}

// WatchedHere returns the configs that an address listens to on this node.
func (s *Service) WatchedHere(ip string) []Watched {
	out := []Watched{}
	for _, w := range s.configs.Cache().WatchedBy(ip) {
		out = append(out, Watched{w.Key, w.MD5})
	}
	return out
}

// WatchedBy returns the configs that an address listens to on any node that responds. A config may
// be listed more than once.
func (s *Service) WatchedBy(ctx context.Context, ip string) ([]Watched, peers.Statuses) {
	responses, nodes := s.watchedQuery.All(ctx, watchedRequest{ip})
	return peers.Concat(responses), nodes
}

// Listened is a config that a client listens to, as the console shows it.
type Listened struct {
	Namespace string `json:"namespaceId"`
	Group     string `json:"groupName"`
	DataID    string `json:"dataId"`
	MD5       string `json:"md5"`
	State     string `json:"state"`
}

// Listened returns the distinct configs that an IP address listens to on this node and that the viewer may
// see.
func (s *Service) Listened(viewer auth.Viewer, ip string) []Listened {
	out, listed := []Listened{}, map[config.Key]bool{}
	add := func(k config.Key, md5, state string) {
		if !listed[k] && viewer.Sees(config.Resource(k)) {
			listed[k] = true
			out = append(out, Listened{service.NamespaceID(k.Tenant), k.Group, k.DataID, md5, state})
		}
	}
	for _, l := range s.configs.Lags().All() { // add outdated listeners first, because they also appear among the waiting ones
		if service.SameIP(l.Client.IP, ip) {
			add(l.Key, l.MD5, Behind)
		}
	}
	cache := s.configs.Cache()
	for _, w := range cache.WatchedBy(ip) {
		add(w.Key, w.MD5, stateForVersion(cache.Get(w.Key).View(w.Viewer)))
	}
	return out
}
