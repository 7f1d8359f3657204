package rollout

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service/base/inventory"
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	rpcCallers = "split callers"
	maxCallers = 100
)

// Callers lists the subscribers of a service, grouped by application. It omits callers that poll or
// use DNS.
type Callers struct {
	Groups      []Caller `json:"groups"`
	SilentNodes int      `json:"silentNodes,omitempty"` // the number of nodes that did not respond
}

// Caller summarizes the subscribers of one application. The load balancer runs in the caller and
// does not report to the server, so Weights is inferred from the instances that the caller and the
// service register.
type Caller struct {
	App       string   `json:"app"`
	Framework string   `json:"framework,omitempty"`                     // dubbo or spring-cloud
	Weights   string   `json:"weights" enum:"ignored,optional,unknown"` // whether it honors weights: ignored, optional (depends on a setting) or unknown
	Count     int      `json:"count"`
	Addresses []string `json:"addresses"` // up to maxSampledAddresses of the subscribers' addresses
}

func (c *Callers) add(more Caller) {
	i := slices.IndexFunc(c.Groups, func(g Caller) bool { return g.App == more.App && g.Framework == more.Framework })
	switch {
	case i >= 0:
		g := &c.Groups[i]
		g.Count, g.Addresses = g.Count+more.Count, sampleAddresses(append(g.Addresses, more.Addresses...))
	case len(c.Groups) < maxCallers:
		c.Groups = append(c.Groups, more)
	}
}

// nodeCallers is the response of one node.
type nodeCallers struct {
	Callers

	Pollers map[string]inventory.IDs `json:"pollers,omitempty"` // the HTTP subscribers, by Caller.groupKey
}

func (c *Caller) groupKey() string { return c.Framework + "/" + c.App }

// appendPoller appends the ID of a subscription to k if its client uses HTTP, because such a client
// subscribes on every node that it polls.
func appendPoller(ids inventory.IDs, k naming.Key, clientID, clusters string) inventory.IDs {
	if !strings.Contains(clientID, "#") { // an HTTP client's ID is ip:port#true
		return ids
	}
	return append(ids, inventory.ID(clientID, k.Namespace, k.Group, k.Service, clusters))
}

// queryCallers returns the subscribers of k on all nodes. A node that is down is not reported,
// because its subscribers move to the other nodes.
func (s *Service) queryCallers(ctx context.Context, k naming.Key) Callers {
	responses, statuses := s.callersQuery.All(ctx, k)
	all, pollers := Callers{Groups: []Caller{}, SilentNodes: statuses.Unresponsive()}, map[string]inventory.IDs{}
	for _, a := range responses {
		for _, g := range a.Value.Groups {
			known := pollers[g.groupKey()]
			g.Count -= known.Merge(a.Value.Pollers[g.groupKey()])
			pollers[g.groupKey()] = known
			all.add(g)
		}
	}
	slices.SortFunc(all.Groups, func(a, b Caller) int {
		return cmp.Or(cmp.Compare(a.Weights, b.Weights), cmp.Compare(a.App, b.App), cmp.Compare(a.Framework, b.Framework))
	})
	return all
}

func (s *Service) localCallers(k naming.Key) nodeCallers {
	subscribers := map[string]naming.Caller{}
	s.o.Naming.Followers(k, func(f naming.Follower) { subscribers[f.ClientID] = f.By })
	all, isDubboService := Callers{Groups: []Caller{}}, slices.ContainsFunc(s.o.Naming.View(k).Instances, isDubbo)
	pollers := map[string]inventory.IDs{}
	for id, caller := range subscribers {
		c := Caller{App: caller.App, Weights: "unknown", Count: 1, Addresses: []string{caller.Address}}
		published, _ := s.o.Naming.Published(id) // the client may have disconnected since
		if (c.App == "" || c.App == "unknown" || c.App == "-") && len(published) == 1 && published[0].Key.Namespace == k.Namespace {
			c.App = published[0].Key.Service
		}
		switch {
		case slices.ContainsFunc(published, func(p naming.Publication) bool { return isSpringCloud(p.Instance) }):
			c.Framework, c.Weights = "spring-cloud", "optional"
		case isDubboService:
			c.Framework, c.Weights = "dubbo", "ignored"
		}
		all.add(c)
		pollers[c.groupKey()] = appendPoller(pollers[c.groupKey()], k, id, "")
	}
	return nodeCallers{all, pollers}
}

func isDubbo(in *naming.Instance) bool {
	return slices.ContainsFunc(in.Metadata.Pairs(), func(p naming.Pair) bool { return p.Name == "dubbo" || strings.HasPrefix(p.Name, "dubbo.") })
}

func isSpringCloud(in *naming.Instance) bool {
	source, _ := in.Metadata.Get("preserved.register.source")
	return source == "SPRING_CLOUD"
}
