package listeners

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
)

// rpcRollouts is the peer RPC that returns a node's listener counts for config rollouts.
const rpcRollouts = "rollouts"

// refreshTimeout limits the wait for the latest state of a config, so that its status stays available
// during an outage.
const refreshTimeout = time.Second

// maxPollGap is how long [Service.Candidates] waits for a client to start its next long poll.
const maxPollGap = 3 * time.Second

// Reach holds a canary version's listener counts. Total counts all listeners of the config.
type Reach struct {
	Total  int `json:"total"`
	Chosen int `json:"chosen"` // listeners that are served the canary version
	Have   int `json:"have"`   // listeners that currently hold it
}

// Rollout is an active canary version of a config.
type Rollout struct {
	Namespace string   `json:"namespaceId"`
	Group     string   `json:"groupName"`
	DataID    string   `json:"dataId"`
	Name      string   `json:"name"`
	Addresses []string `json:"addresses,omitempty"` // addresses and other target terms of a beta rule
	Tag       string   `json:"tag,omitempty"`
	Rule      string   `json:"rule"`
	MD5       string   `json:"md5"`
	Modified  int64    `json:"modified"`
	May       string   `json:"may"`                                        // the viewer's permissions on the config
	State     string   `json:"state,omitempty" enum:"failing,held,steady"` // steady, failing or held; set by traffic.Configs, like Guard
	Guard     string   `json:"guardAction,omitempty"`
	Reach
}

// Viewer returns the client attributes that determine which version the client is served.
func (l *Line) Viewer() config.Viewer { return config.Viewer{IP: l.IP, Tag: l.Tag, Labels: l.Labels} }

// ResolveTarget replaces the rollout target count:N by the addresses of N listeners of a config, on
// all nodes that respond. It returns any other target unchanged.
func (s *Service) ResolveTarget(ctx context.Context, k config.Key, target string) (string, error) {
	return s.configs.ResolveCount(k, target, func() []config.Viewer {
		var selected []string
		for _, g := range s.configs.Cache().Get(k).Grays() {
			selected = append(selected, g.IPs...)
		}
		n, _ := strconv.Atoi(strings.TrimPrefix(strings.Trim(target, ", "), "count:")) // ResolveCount has checked it
		lines := s.Candidates(ctx, k, n, selected)
		viewers := make([]config.Viewer, len(lines))
		for i := range lines {
			viewers[i] = lines[i].Viewer()
		}
		return viewers
	})
}

// Candidates returns the listeners from which the clients of a rollout are picked. A 1.x client does
// not listen between two long polls, while it applies a change to any of its configs. Candidates
// therefore collects listeners until it has n addresses, including every address among the terms of
// target, or until maxPollGap has passed.
func (s *Service) Candidates(ctx context.Context, k config.Key, n int, target []string) (all []Line) {
	missing := slices.DeleteFunc(slices.Clone(target), func(term string) bool {
		_, err := netip.ParseAddr(term)
		return err != nil
	})
	seen := map[string]bool{}
	for deadline := time.Now().Add(maxPollGap); ; {
		lines, _ := s.ConnectedOf(ctx, k) // a canary needs only some of the listeners, so a node may be missing
		lines = slices.DeleteFunc(lines, func(l Line) bool { return seen[service.CanonicalIP(l.IP)] })
		for i := range lines {
			seen[service.CanonicalIP(lines[i].IP)] = true
		}
		all = append(all, lines...)
		missing = slices.DeleteFunc(missing, func(ip string) bool { return seen[service.CanonicalIP(ip)] })
		if (len(seen) >= n && len(missing) == 0) || !time.Now().Before(deadline) {
			return all
		}
		select {
		case <-ctx.Done():
			return all
		case <-time.After(maxPollGap / 20):
		}
	}
}

// Holding is a listener's canary status. Gets names the canary version that it is served, and Has
// the one that it holds. An empty name means no canary version.
type Holding struct {
	Line

	Gets string `json:"gets"`
	Has  string `json:"has"`
}

func holdings(it *config.Item, lines []Line) []Holding {
	out, grays := make([]Holding, len(lines)), it.Grays()
	for i := range lines {
		h := &out[i]
		h.Line = lines[i]
		served := it.View(h.Viewer())
		if served != nil {
			h.Gets = served.Gray
		}
		if served != nil && served.MD5 == h.MD5 {
			h.Has = h.Gets
		} else if n := slices.IndexFunc(grays, func(g config.GrayCopy) bool { return g.MD5 == h.MD5 }); n >= 0 {
			h.Has = grays[n].Name
		}
	}
	return out
}

// rolloutsOf returns a config's rollouts, with listener counts computed from the given listeners.
func rolloutsOf(k config.Key, it *config.Item, holders []Holding) []Rollout {
	out := []Rollout{}
	for _, g := range it.Grays() {
		r := Rollout{
			Namespace: service.NamespaceID(k.Tenant), Group: k.Group, DataID: k.DataID, Name: g.Name,
			Addresses: g.IPs, Tag: g.Tag, Rule: g.Rule, MD5: g.MD5, Modified: g.Modified, Total: len(holders),
		}
		for i := range holders {
			if holders[i].Gets == g.Name {
				r.Chosen++
			}
			if holders[i].Has == g.Name {
				r.Have++
			}
		}
		out = append(out, r)
	}
	return out
}

// Rollout returns a config's rollouts and its listeners on all nodes. Listeners that are switching
// versions come first, followed by listeners that hold a canary version.
func (s *Service) Rollout(ctx context.Context, k config.Key, viewer auth.Viewer) ([]Rollout, []Holding, []peers.Answer) {
	s.refresh(ctx, k)
	lines, nodes := s.Of(ctx, k)
	it := s.configs.Cache().Get(k)
	all := holdings(it, lines)
	rank := func(h *Holding) int {
		switch {
		case h.Gets != h.Has:
			return 0
		case h.Has != "":
			return 1
		default:
			return 2
		}
	}
	slices.SortFunc(all, func(a, b Holding) int { return cmp.Or(cmp.Compare(rank(&a), rank(&b)), Compare(a.Line, b.Line)) })
	running := rolloutsOf(k, it, all)
	for i := range running {
		running[i].May = viewer.Rights(config.Resource(k))
	}
	return running, all, nodes
}

// refresh applies the acknowledged writes to config k, because a load balancer may have sent the caller's
// last write to another node. After an error, the cached state remains.
func (s *Service) refresh(ctx context.Context, k config.Key) {
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	_ = cmp.Or(s.configs.CatchUp(ctx), s.configs.Current(ctx, k))
}

func (s *Service) localRollouts(keys []config.Key) []Rollout {
	out := []Rollout{}
	for _, k := range keys {
		it := s.configs.Cache().Get(k)
		out = append(out, rolloutsOf(k, it, holdings(it, s.Here(k)))...)
	}
	return out
}

// Rollouts returns the rollouts of at most limit configs that the viewer may see, and the total
// number of such configs. A nil tenant means all namespaces.
func (s *Service) Rollouts(ctx context.Context, tenant *string, viewer auth.Viewer, limit int) (all []Rollout, configCount int, nodes []peers.Answer) {
	keys := slices.DeleteFunc(s.configs.Cache().Grayed(), func(k config.Key) bool {
		return (tenant != nil && k.Tenant != *tenant) || !viewer.Sees(config.Resource(k))
	})
	configCount = len(keys)
	keys = keys[:min(len(keys), limit)]
	all = s.localRollouts(keys)
	if len(all) == 0 {
		return all, configCount, []peers.Answer{}
	}
	id := func(r *Rollout) [4]string { return [4]string{r.Namespace, r.Group, r.DataID, r.Name} }
	known := map[[4]string]*Rollout{}
	for i := range all {
		r := &all[i]
		known[id(r)] = r
		r.May = viewer.Rights(config.Resource(config.Key{Tenant: config.Namespace(r.Namespace), Group: r.Group, DataID: r.DataID}))
	}
	responses, nodes := s.rolloutsQuery.Others(ctx, keys)
	remote := peers.Concat(responses)
	for i := range remote {
		if r := known[id(&remote[i])]; r != nil {
			r.Reach = Reach{r.Total + remote[i].Total, r.Chosen + remote[i].Chosen, r.Have + remote[i].Have}
		}
	}
	return all, configCount, nodes
}
