package live

import (
	"context"
	"maps"
	"slices"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/inventory"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/monitoring/clients"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/naming/push"
)

// rpcActivity is the peer RPC that returns a node's activity.
const rpcActivity = "activity"

// activityRequest requests a node's activity counters, filtered by the permissions of User. A nil
// User sees everything.
type activityRequest struct {
	User   *string  `json:"user,omitempty"`
	Within []string `json:"within,omitempty"` // see auth.Viewer.Within

	Namespace string `json:"namespace,omitempty"` // "" means all
}

// activity holds the counters that each node maintains separately.
type activity struct {
	Subscribers int         `json:"subscribers"`
	Clients     int         `json:"clients"` // number of naming clients that the node owns
	Pushes      push.Counts `json:"pushes"`
	Failing     int64       `json:"failing"` // number of recently failed pushes
	Listeners   int         `json:"listeners"`
	Behind      int         `json:"behind"`   // number of clients that have an outdated config
	Listened    []uint64    `json:"listened"` // hashes of existing configs with listeners, at most maxListenedConfigs

	Problems clients.Problems `json:"problems,omitzero"`
	Trends   Trends           `json:"trends,omitzero"`

	Lagging    []laggingSubscriber `json:"lagging,omitempty"`
	LargeLists []largeList         `json:"largeLists,omitempty"`

	// These fields identify the HTTP clients in the counts above, which other nodes may count too.
	Pollers       naming.Pollers `json:"pollers,omitzero"`
	BehindPollers inventory.IDs  `json:"behindPollers,omitempty"`

	DatabaseDown []alarm.Finding `json:"databaseDown,omitempty"`
}

// maxListenedConfigs limits the config hashes that a node returns. Beyond the limit, the overview
// undercounts the configs that have listeners.
const maxListenedConfigs = 20_000

// localActivity returns this node's counters.
func (m *Monitor) localActivity(namespace string, viewer auth.Viewer) (n activity) {
	n.Trends = m.localTrends()
	if m.o.Alarms != nil {
		n.DatabaseDown = m.o.Alarms.LocalDatabaseFindings()
	}
	if m.o.ClientList != nil {
		n.Problems = m.o.ClientList.LocalProblems(namespace, viewer)
	}
	if m.o.Naming != nil {
		n.Pushes, n.Failing = m.o.Pushes.Ever(), m.o.Pushes.FailedLately()
		m.addPushProblems(&n, namespace, viewer)
		n.Pollers = m.o.Naming.PollersHere(naming.Scope{Namespace: namespace, Who: viewer})
		if coversAll(namespace, viewer) {
			c := m.o.Naming.Counts()
			n.Clients, n.Subscribers = c.Owned, c.Subscribers
		} else {
			n.Clients, n.Subscribers = m.o.Naming.ClientCounts(naming.Scope{Namespace: namespace, Who: viewer})
		}
	}
	if m.o.Config != nil {
		m.countListeners(&n, namespace, viewer)
	}
	return n
}

// coversAll reports whether an overview includes every config and service, so that it may show the
// counts of whole nodes.
func coversAll(namespace string, viewer auth.Viewer) bool {
	const anyNamespace = "*" // only a permission for all namespaces matches it
	_, configs := viewer.SeesIn(anyNamespace, auth.Config)
	_, services := viewer.SeesIn(anyNamespace, auth.Naming)
	return namespace == "" && configs && services
}

// countListeners sets the config counters of n, for the configs that the viewer may see.
func (m *Monitor) countListeners(n *activity, namespace string, viewer auth.Viewer) {
	cache, all := m.o.Config.Cache(), coversAll(namespace, viewer)
	visible := func(k config.Key) bool {
		return all || ((namespace == "" || k.Tenant == config.Namespace(namespace)) && viewer.Sees(config.Resource(k)))
	}
	if all {
		n.Listeners = cache.Listeners()
	} else {
		n.Listeners = cache.ListenersOf(visible)
	}
	for _, k := range cache.ListenedKeys(maxListenedConfigs, visible) {
		n.Listened = append(n.Listened, inventory.ID(k.Tenant, k.Group, k.DataID))
	}
	connections, pollers := map[string]bool{}, map[uint64]bool{}
	for _, l := range m.o.Config.Lags().All() {
		switch {
		case !visible(l.Key): // not counted
		case l.Client.Transport == "": // a long poll; its connection may be a proxy's, shared with other clients
			pollers[inventory.ID(l.Client.IP, l.Client.App)] = true
		default:
			connections[l.Client.Address] = true
		}
	}
	n.Behind, n.BehindPollers = len(connections)+len(pollers), slices.Collect(maps.Keys(pollers))
}

// clusterActivity is the combined activity of all nodes.
type clusterActivity struct {
	activity

	listened map[uint64]bool
	nodes    []peers.Answer
}

// collectActivity queries all nodes and combines their activity.
func (m *Monitor) collectActivity(ctx context.Context, namespace string, viewer auth.Viewer) *clusterActivity {
	responses, statuses := m.activityQuery.All(ctx, activityRequest{viewer.User, viewer.Namespaces(), namespace})
	e := &clusterActivity{listened: map[uint64]bool{}, nodes: statuses}
	for i := range responses {
		n := &responses[i].Value
		if !coversAll(namespace, viewer) {
			n.Trends.Clients, n.Trends.Listeners = nil, nil // they cover the whole node
		}
		e.add(n)
	}
	if m.o.Naming != nil {
		pollers := slices.Compact(slices.Sorted(slices.Values(e.Pollers.Clients)))
		e.Clients += m.o.Naming.CountPureSubscribers(naming.Scope{Namespace: namespace, Who: viewer}, pollers)
	}
	return e
}

// add adds the counts of one node. Merge returns how many of the node's HTTP clients or subscriptions were
// already counted for another node, and that number is subtracted.
func (a *clusterActivity) add(n *activity) {
	a.Trends.add(&n.Trends)
	a.DatabaseDown = append(a.DatabaseDown, n.DatabaseDown...)
	a.Problems.Denied = append(a.Problems.Denied, n.Problems.Denied...)
	a.Problems.Outdated = append(a.Problems.Outdated, n.Problems.Outdated...)
	a.Problems.Missing = append(a.Problems.Missing, n.Problems.Missing...)
	a.Lagging, a.LargeLists = append(a.Lagging, n.Lagging...), append(a.LargeLists, n.LargeLists...)
	a.Subscribers += n.Subscribers - a.Pollers.Subscriptions.Merge(n.Pollers.Subscriptions)
	a.Clients += max(n.Clients-n.Pollers.Owned, 0) // collectActivity adds the pollers of all nodes
	a.Pollers.Clients = append(a.Pollers.Clients, n.Pollers.Clients...)
	a.Listeners += n.Listeners
	a.Behind += n.Behind - a.BehindPollers.Merge(n.BehindPollers)
	a.Failing += n.Failing
	a.Pushes.Total += n.Pushes.Total
	a.Pushes.Failed += n.Pushes.Failed
	a.Pushes.Acked += n.Pushes.Acked
	a.Pushes.Cost += n.Pushes.Cost
	a.Pushes.MaxCost = max(a.Pushes.MaxCost, n.Pushes.MaxCost)
	for _, d := range n.Listened {
		a.listened[d] = true
	}
}
