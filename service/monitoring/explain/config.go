package explain

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/listeners"
)

// ConfigQuestion is a query for the version of a config that a client receives.
type ConfigQuestion struct {
	Client

	Key    config.Key
	MD5    string        // the expected version; "" accepts any
	Tag    string        // the tag that the client requests
	Labels config.Labels // the client's labels; "" means those of its listener

	Connection string // ip:port that selects one listener at the address; "" means all
	Language   string // "zh" for Chinese, otherwise English
}

// Config explains which version of a config a client gets. The result names other configs only if
// the viewer may see them, and never includes content.
func (s *Service) Config(ctx context.Context, q ConfigQuestion, viewer auth.Viewer) (Explanation, error) {
	e := builder{language: q.Language}
	if allowed, err := s.checkAccess(ctx, &e, &q.Client, config.Resource(q.Key), viewer); !allowed {
		return e.Explanation, err
	}
	it := s.o.Config.Cache().Get(q.Key)
	known := s.addListenerSteps(ctx, &e, &q, it)
	v := config.Viewer{IP: q.IP, Tag: cmp.Or(q.Tag, known.Tag), Labels: cmp.Or(q.Labels, known.Labels)}
	got, err := s.o.Config.ReadAs(ctx, q.Key, v, q.Tag)
	if err != nil {
		return e.Explanation, err
	}
	digests := e.addVersionSteps(it, v, q.Tag, got)
	if q.MD5 != "" && !slices.Contains(digests, q.MD5) {
		e.add(outcomeNo, "not_current", e.sprintf("version"), "%s is not currently published; look for it in the config history", q.MD5)
	}
	if it == nil {
		var names []string
		for _, n := range listeners.NearNames(s.o.Config.Cache(), viewer)(q.Key) {
			names = append(names, n.Namespace+"/"+n.Group+"/"+n.DataID)
		}
		e.suggestNames(names)
	}
	switch {
	case got == nil:
		e.Summary = e.sprintf("The client gets no config.")
	case q.MD5 != "" && got.MD5 != q.MD5:
		e.Summary = e.sprintf("The client gets the %s (%s), not %s.", e.versionName(got.Copy), got.MD5, q.MD5)
	default:
		e.Gets, e.Summary = true, e.sprintf("The client gets the %s (%s).", e.versionName(got.Copy), got.MD5)
	}
	return e.Explanation, nil
}

func (b *builder) versionName(c *config.Copy) string {
	switch c.Gray {
	case "":
		return b.sprintf("current version")
	case "beta":
		return b.sprintf("new version")
	}
	return b.sprintf("new version %s", c.Gray)
}

// addVersionSteps adds a step for each version of a config, stating whether the client gets that
// version and why. It returns the MD5s of the versions.
func (b *builder) addVersionSteps(it *config.Item, v config.Viewer, tag string, got *config.Text) (digests []string) {
	first := it.View(v)
	for _, c := range it.Candidates(v) {
		digests = append(digests, c.MD5)
		switch {
		case !c.Matches:
			b.add(outcomeNo, "no_match", b.versionName(c.Copy), "is a rollout to %s; the client has %s", b.describeTarget(c.Rule), b.describeClient(v))
		case c.Copy != first:
			b.add(outcomeNo, "outranked", b.versionName(c.Copy), "matches the client, but the %s takes precedence", b.versionName(first))
		default:
			b.add(outcomeYes, "match", b.versionName(c.Copy), "is a rollout to %s; the client has %s", b.describeTarget(c.Rule), b.describeClient(v))
		}
	}
	main := b.sprintf("current version")
	switch {
	case it == nil || it.Formal == nil:
		b.add(outcomeNo, "missing", main, "does not exist")
		return digests
	case first != it.Formal:
		b.add(outcomeNo, "outranked", main, "is not served because the %s takes precedence", b.versionName(first))
	case got != nil:
		b.add(outcomeYes, "main", main, "is served because no rollout matches the client")
	case tag != "":
		b.add(outcomeNo, "tag_missing", main, "is not served because the client requests the tag %q", tag)
	default:
		b.add(outcomeNo, "blank", main, "contains only whitespace, so clients are told that the config does not exist")
	}
	return append(digests, it.Formal.MD5)
}

func (b *builder) describeClient(v config.Viewer) string {
	has := []string{cmp.Or(v.IP, b.sprintf("no address"))}
	if v.Tag != "" {
		has = append(has, b.sprintf("the tag %s", v.Tag))
	}
	return strings.Join(append(has, strings.Fields(string(v.Labels))...), ", ")
}

// rpcListeners is the peer RPC that returns a config's listeners at one IP address.
const rpcListeners = "explain.listeners"

type listenersRequest struct {
	Key config.Key `json:"key"`
	IP  string     `json:"ip"`

	Connection string `json:"connection,omitempty"`
}

type listener struct {
	Node    string        `json:"node"`
	Address string        `json:"address"` // connection address
	Viewer  config.Viewer `json:"viewer"`
	MD5     string        `json:"md5"`
	Behind  bool          `json:"behind"` // the listener is outdated
}

// localListeners returns at most maxClients listeners on this node that q selects, one per connection. The
// outdated clients are added first, so they take precedence over a listener on the same connection.
func (s *Service) localListeners(q listenersRequest) (out []listener) {
	add := func(l listener) {
		selected := service.SameIP(l.Viewer.IP, q.IP) && (q.Connection == "" || q.Connection == l.Address)
		if !selected || len(out) >= maxClients {
			return
		}
		if !slices.ContainsFunc(out, func(x listener) bool { return x.Address == l.Address }) {
			out = append(out, l)
		}
	}
	self := s.o.Peers.Self()
	for _, l := range s.o.Config.Lags().Of(q.Key) {
		v := config.Viewer{IP: l.Client.IP, Tag: l.Client.Tag, Labels: l.Client.Labels}
		add(listener{Node: self, Address: l.Client.Address, Viewer: v, MD5: l.MD5, Behind: true})
	}
	for _, w := range s.o.Config.Cache().WatchersOf(q.Key) {
		if w.Client != nil {
			add(listener{Node: self, Address: w.Client.Address, Viewer: w.Viewer, MD5: w.MD5})
		}
	}
	return out
}

// addListenerSteps adds a step for each listener at the client's address, and for each node that
// did not respond. It returns the IP, tag and labels of the listener whose connection address sorts
// first, or the zero Viewer if there is no listener. It does nothing if q has no IP.
func (s *Service) addListenerSteps(ctx context.Context, e *builder, q *ConfigQuestion, it *config.Item) config.Viewer {
	if q.IP == "" {
		return config.Viewer{}
	}
	responses, nodes := s.listenersQuery.All(ctx, listenersRequest{q.Key, q.IP, q.Connection})
	all, complete := peers.Concat(responses), e.addMissingNodes(nodes)
	if len(all) == 0 {
		if complete {
			e.add(outcomeNote, "not_listening", q.IP, "is not listening, so it sees changes only when it reads the config again")
		}
		return config.Viewer{}
	}
	slices.SortFunc(all, func(a, b listener) int { return cmp.Or(cmp.Compare(a.Address, b.Address), cmp.Compare(a.Node, b.Node)) })
	for _, l := range all {
		if host, _, _ := net.SplitHostPort(l.Address); !service.SameIP(host, q.IP) { // the socket is a proxy's
			l.Address = q.IP
		}
		if l.Behind {
			e.add(outcomeNote, "behind", l.Address, "was notified by the node %s, but has not fetched the change; it still has %s", l.Node, cmp.Or(l.MD5, e.sprintf("nothing")))
		} else {
			e.add(outcomeNote, "listening", l.Address, "is listening on the node %s and gets %s", l.Node, cmp.Or(it.MD5(l.Viewer), e.sprintf("nothing")))
		}
	}
	return all[0].Viewer
}
