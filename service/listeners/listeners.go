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
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/peers"
)

// The states of a client that listens to a config.
const (
	Current = "current" // it has the present content
	Gray    = "gray"    // it has that of a gray copy
	Behind  = "behind"  // it was notified of a change and has not fetched it yet
	Missing = "missing" // there is no such config
)

// Trouble selects, as the state of a Filter, the lines that are Troubled. With a namespace it also
// selects clients that ask another namespace in vain for a config of this one.
const Trouble = "trouble"

// stateWith returns the state of a client that is not behind, by the copy that it gets.
func stateWith(c *config.Copy) string {
	switch {
	case c == nil:
		return Missing
	case c.Gray != "":
		return Gray
	default:
		return Current
	}
}

// The questions that nodes ask each other.
const (
	askListeners = "listeners" // of one config
	askLists     = "lists"     // of all configs
	askCounts    = "counts"
	askWatched   = "watched" // by one address
	askRepush    = "repush"
)

// Service knows the clients that listen to configs.
type Service struct {
	configs *config.Service
	peers   *peers.Nodes
	namer   *func(auth.Viewer) func(ip, app string) string // may be nil; a pointer, because Service must stay comparable
}

// New returns the service of a node. It registers answers for the other nodes, so call it
// before the node serves.
func New(c *config.Service, p *peers.Nodes, users *auth.Service) *Service {
	s := &Service{configs: c, peers: p}
	peers.Handle(p, askListeners, func(q configQuestion) []Line { return s.Here(q.Config) })
	peers.Handle(p, askLists, func(q listsQuestion) peers.Rows[Line] {
		return s.listHere(&q.Listeners, users.Viewer(q.User), peers.Bounded(q.Rows))
	})
	peers.Handle(p, askCounts, func(q countsQuestion) []listenedTo { return s.countsFor(q.Config.Tenant, q.Keys) })
	peers.Handle(p, askWatched, func(q watchedQuestion) []Watched { return s.WatchedHere(q.IP) })
	peers.Handle(p, askRepush, func(q repushQuestion) []Repushed { return s.repushHere(q.Config, q.Tell) })
	peers.Handle(p, askRollouts, s.rolloutsHere)
	return s
}

// UseNamer sets the source of client names, usage.Service.Namer. Call it before the node serves.
func (s *Service) UseNamer(namer func(auth.Viewer) func(ip, app string) string) { s.namer = &namer }

// SetNames sets the name of each line's client.
func (s *Service) SetNames(lines []Line, who auth.Viewer) {
	if s.namer == nil {
		return
	}
	name := (*s.namer)(who)
	for i := range lines {
		lines[i].Name = name(lines[i].IP, lines[i].App)
	}
}

// Line is a client that listens to a config.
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
	Version   string `json:"version"` // the name of the release with that digest; set by the caller
	State     string `json:"state"`
	Since     int64  `json:"since"` // unix ms

	Name   string        `json:"name,omitempty"`   // of the client; see SetNames
	Labels config.Labels `json:"labels,omitempty"` // of its connection
	// Optional says of a missing config that the client gets another one of its family. Only lists
	// of all configs have it.
	Optional bool `json:"optional,omitempty"`
}

// Key returns the config of a line.
func (l *Line) Key() config.Key {
	return config.Key{Tenant: config.Namespace(l.Namespace), Group: l.Group, DataID: l.DataID}
}

// Troubled reports whether the client lacks something that it needs.
func (l *Line) Troubled() bool { return l.State == Behind || l.State == Missing && !l.Optional }

// Polls reports whether the client uses HTTP long polling.
func (l *Line) Polls() bool { return l.Transport == transportPoll }

// transportPoll is the transport of HTTP clients, which poll.
const transportPoll = "poll"

func (s *Service) line(k config.Key, c *config.Client) Line {
	return Line{
		Namespace: service.NamespaceID(k.Tenant), Group: k.Group, DataID: k.DataID, Address: c.Address, IP: c.IP, App: c.App, Agent: c.Agent, Tag: c.Tag,
		Transport: cmp.Or(c.Transport, transportPoll), Node: s.peers.Self(), Labels: c.Labels,
	}
}

// Here returns the clients of this node that listen to a config, those that are behind
// first.
func (s *Service) Here(k config.Key) []Line {
	cache := s.configs.Cache()
	it := cache.Get(k)
	// The waiting ones are read first: a client that returns at this moment is then missed
	// once, and never counted twice.
	waiting := cache.WatchersOf(k)
	var out []Line
	listed := map[string]bool{} // by the address of the connection
	for _, l := range s.configs.Lags().Of(k) {
		listed[l.Client.Address] = true
		out = append(out, s.outdatedLine(&l))
	}
	for _, w := range waiting {
		c := w.Client
		if c == nil {
			c = &config.Client{IP: w.Viewer.IP, Tag: w.Viewer.Tag}
		}
		if listed[c.Address] && c.Address != "" {
			continue
		}
		if c.Transport != "" { // a connection may spell the public namespace in two ways
			listed[c.Address] = true
		}
		line, v := s.line(k, c), it.View(w.Viewer)
		line.MD5, line.State = w.MD5, stateWith(v)
		if v != nil {
			line.Since = v.Modified
		}
		out = append(out, line)
	}
	return out
}

func (s *Service) outdatedLine(l *config.Lag) Line {
	line := s.line(l.Key, &l.Client)
	line.MD5, line.State, line.Since = l.MD5, Behind, l.Since.UnixMilli()
	return line
}

// OutdatedHere returns the lines of AllHere whose state is Behind, without scanning the others.
func (s *Service) OutdatedHere() (out []Line) {
	for _, l := range s.configs.Lags().All() {
		out = append(out, s.outdatedLine(&l))
	}
	return out
}

// configQuestion asks another node for the listeners of a config.
type configQuestion struct {
	Config config.Key `json:"config"`
}

// Of returns the clients of all nodes that listen to a config, those that are behind
// first, and which nodes have answered.
func (s *Service) Of(ctx context.Context, k config.Key) (lines []Line, nodes []peers.Answer) {
	lines = s.Here(k)
	nodes = peers.Ask(ctx, s.peers, askListeners, configQuestion{k}, func(more []Line) { lines = append(lines, more...) })
	slices.SortStableFunc(lines, func(x, y Line) int {
		rank := func(l *Line) int {
			if l.State == Behind {
				return 0
			}
			return 1
		}
		return cmp.Compare(rank(&x), rank(&y))
	})
	return lines, nodes
}

// Filter selects listeners. Blank fields select all.
type Filter struct {
	Namespace *string `json:"namespace,omitempty"` // "" is the public one; nil is all
	IP        string  `json:"ip,omitempty"`
	State     string  `json:"state,omitempty"`
	Text      string  `json:"text,omitempty"`
}

// listsQuestion asks another node for its first rows of the list of all listeners.
type listsQuestion struct {
	User      *string `json:"user,omitempty"` // the viewer; nil sees everything
	Listeners Filter  `json:"listeners"`
	Rows      int     `json:"rows"`
}

// List returns the first rows of the listeners of all nodes, as many of each node, and
// which nodes have answered. Compare is their order.
func (s *Service) List(ctx context.Context, f Filter, who auth.Viewer, rows int) (peers.Rows[Line], []peers.Answer) {
	all := s.listHere(&f, who, rows)
	nodes := peers.Ask(ctx, s.peers, askLists, listsQuestion{who.User, f, rows}, all.Add)
	return all, nodes
}

func (s *Service) listHere(f *Filter, who auth.Viewer, rows int) (out peers.Rows[Line]) {
	ip, text := service.SearchFor(f.IP), service.SearchFor(f.Text)
	within := func(k config.Key) bool { return f.Namespace == nil || k.Tenant == *f.Namespace }
	out.Rows = slices.DeleteFunc(s.AllHere(func(k config.Key) bool { return (within(k) || f.State == Trouble) && who.Sees(config.Resource(k)) }), func(l Line) bool {
		fits := f.State == "" || f.State == l.State
		if f.State == Trouble {
			fits = l.Troubled() && (within(l.Key()) || s.Wants(&l, *f.Namespace, who))
		}
		return !fits || !ip.Match(l.IP) || !slices.ContainsFunc([]string{l.DataID, l.Group, l.App, l.Address, l.IP}, text.Match)
	})
	out.Total = len(out.Rows)
	out.Rows = service.Window(out.Rows, 0, rows, Compare)
	return out
}

// AllHere returns the clients of this node that listen to the configs that match, in no order.
func (s *Service) AllHere(match func(config.Key) bool) (out []Line) {
	keys := s.configs.Cache().Watching()
	for k := range s.configs.Lags().Count() {
		keys[k]++ // possibly without a client that waits
	}
	for k := range keys {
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
		cmp.Compare(x.Namespace, y.Namespace), cmp.Compare(x.Node, y.Node))
}

// defaultGroup is the group of a config without one, for the calls of Nacos's consoles.
const defaultGroup = "DEFAULT_GROUP"

// WatchersHere returns the addresses that listen to a config on this node, with the
// digest that each has.
func (s *Service) WatchersHere(k config.Key) map[string]string {
	if strings.TrimSpace(k.Group) == "" {
		k.Group = defaultGroup
	}
	m := map[string]string{}
	for _, w := range s.configs.Cache().WatchersOf(k) {
		m[w.Viewer.IP] = w.MD5
	}
	return m
}

// Watchers is WatchersHere for all nodes that answer.
func (s *Service) Watchers(ctx context.Context, k config.Key) map[string]string {
	if strings.TrimSpace(k.Group) == "" {
		k.Group = defaultGroup
	}
	m := s.WatchersHere(k)
	peers.Ask(ctx, s.peers, askListeners, configQuestion{k}, func(more []Line) {
		for i := range more {
			if l := &more[i]; l.State != Behind { // a client that is fetching does not listen now
				m[l.IP] = l.MD5
			}
		}
	})
	return m
}

// watchedQuestion asks another node for the configs that an address listens to there.
type watchedQuestion struct {
	IP string `json:"ip"`
}

// Watched is a config that an address listens to, with the digest that it has.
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

// WatchedBy is WatchedHere for all nodes that answer.
func (s *Service) WatchedBy(ctx context.Context, ip string) []Watched {
	all := s.WatchedHere(ip)
	peers.Ask(ctx, s.peers, askWatched, watchedQuestion{ip}, func(more []Watched) { all = append(all, more...) })
	return all
}

// Listened is a config that a client listens to, as the console shows it.
type Listened struct {
	Namespace string `json:"namespaceId"`
	Group     string `json:"groupName"`
	DataID    string `json:"dataId"`
	MD5       string `json:"md5"`
	State     string `json:"state"`
}

// Listened returns the configs that an address listens to on this node, each once, as far as
// a user may see them.
func (s *Service) Listened(who auth.Viewer, ip string) []Listened {
	out, listed := []Listened{}, map[config.Key]bool{}
	add := func(k config.Key, md5, state string) {
		if !listed[k] && who.Sees(config.Resource(k)) {
			listed[k] = true
			out = append(out, Listened{service.NamespaceID(k.Tenant), k.Group, k.DataID, md5, state})
		}
	}
	for _, l := range s.configs.Lags().All() { // first: a connection goes on waiting while it is behind
		if l.Client.IP == ip {
			add(l.Key, l.MD5, Behind)
		}
	}
	cache := s.configs.Cache()
	for _, w := range cache.WatchedBy(ip) {
		add(w.Key, w.MD5, stateWith(cache.Get(w.Key).View(w.Viewer)))
	}
	return out
}
