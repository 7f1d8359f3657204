package live

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/monitoring/clients"
	"github.com/pharos-registry/pharos/service/monitoring/sla"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/naming/push"
	"github.com/pharos-registry/pharos/service/operations/nodes"
)

// Options configures a Monitor.
type Options struct {
	Nodes          *nodes.Service
	Peers          *peers.Nodes
	Config         *config.Service // nil if the config module is disabled
	Naming         *naming.Service // nil if the naming module is disabled
	Auth           *auth.Service
	Namespaces     *namespace.Service
	Alarms         *alarm.Service         // optional
	SLA            *sla.Service           // if nil, the state of every service is unknown
	ChangeRequests *changerequest.Service // optional
	Listeners      *listeners.Service     // if nil, clients are not searched
	ClientList     *clients.Service       // if nil, client problems are not reported
	Pushes         *push.Stats
	Hub            *push.Hub // if nil, push problems are not reported
	Masker         *mask.Masker
	Leader         func() Leadership // nil if the server does not use Raft
	Enforced       bool              // clients on other machines must authenticate
	Dev            bool              // this is a development server, which is open by design

	PublicSecrets string // the settings that are ignored because their values are publicly known

	// Requests returns the number of responses since startup, the number of failures among them,
	// and their total duration in nanoseconds.
	Requests func() (requests, failed, nano uint64)
}

// Monitor provides the console's overview, search, charts and change events.
type Monitor struct {
	Events *Events

	o       Options
	series  *Series
	leaders Leaders

	activityQuery *peers.Query[activityRequest, activity]
	isNodeQuery   *peers.Query[string, bool]

	configNames nameIndex
	deletions   atomic.Pointer[deletionList]
}

// New returns a node's Monitor. It registers a peer RPC handler, so call it before the node starts
// serving.
func New(o Options) *Monitor {
	s := &Monitor{Events: NewEvents(), o: o, series: NewSeries()}
	s.activityQuery = peers.NewQuery(o.Peers, rpcActivity, func(q activityRequest) activity {
		return s.localActivity(q.Namespace, o.Auth.Viewer(q.User).Within(q.Within))
	})
	s.isNodeQuery = peers.NewQuery(o.Peers, rpcIsNode, func(address string) bool { return address == s.Node() })
	if o.Alarms != nil {
		o.Alarms.OnChange(func() { s.Events.Changed(Topic{Kind: topicAlarms}) })
	}
	if o.Config != nil {
		o.Config.Cache().OnChange(s.noteConfigChange)
	}
	return s
}

// noteConfigChange updates the data that searches share.
func (m *Monitor) noteConfigChange(k config.Key) {
	m.configNames.noteChange(k)
	if m.deletions.Load() != nil && m.o.Config.MD5(k, "") == "" { // k was deleted, so the cached list is incomplete
		m.deletions.Store(nil)
	}
}

// Run samples this node's metrics and publishes change events until ctx is canceled.
func (m *Monitor) Run(ctx context.Context) error {
	done := make(chan error, 1)
	go func() { done <- m.Events.Run(ctx) }()
	tick := time.NewTicker(Fine)
	defer tick.Stop()
	var previous counterSnapshot
	for {
		elected := m.observeLeader(time.Now())
		select {
		case <-ctx.Done():
			return <-done
		case <-elected:
		case now := <-tick.C:
			v := m.sample(&previous, now)
			m.series.Add(now, v)
			m.Events.Tick(now, v)
		}
	}
}

// counterSnapshot holds the counters of the previous sample, from which rates are computed.
type counterSnapshot struct {
	at                           time.Time
	requests, failed, totalNanos uint64
	pushes                       push.Counts
	pushedBytes                  float64
}

// sample returns this node's current metrics and updates previous. It must not be called concurrently.
func (m *Monitor) sample(previous *counterSnapshot, now time.Time) map[string]float64 {
	load := m.o.Nodes.This().Load
	v := map[string]float64{
		"cpu": load.CPU, "load": load.Average, "memory": float64(load.Memory), "goroutines": float64(load.Goroutines), "connections": float64(load.Connections),
	}
	requests, failed, nano := m.o.Requests()
	pushes, pushedBytes := m.o.Pushes.Ever(), float64(m.o.Pushes.Bytes())
	if span := now.Sub(previous.at).Seconds(); !previous.at.IsZero() && span > 0 {
		n := requests - previous.requests
		v["http.rate"] = float64(n) / span
		v["http.errors"] = float64(failed-previous.failed) / span
		if n > 0 {
			v["http.millis"] = float64(nano-previous.totalNanos) / float64(n) / 1e6
		}
		v["push.rate"] = float64(pushes.Total-previous.pushes.Total) / span
		v["push.failures"] = float64(pushes.Failed-previous.pushes.Failed) / span
		v["push.bytes"] = (pushedBytes - previous.pushedBytes) / span
		if acked := pushes.Acked - previous.pushes.Acked; acked > 0 {
			v["push.millis"] = float64((pushes.Cost - previous.pushes.Cost).Microseconds()) / float64(acked) / 1e3
		}
	}
	previous.at = now
	previous.requests = requests
	previous.failed = failed
	previous.totalNanos = nano
	previous.pushes = pushes
	previous.pushedBytes = pushedBytes
	if m.o.Naming != nil {
		n := m.o.Naming.Counts()
		v["services"] = float64(n.Services)
		v["instances"] = float64(n.Instances)
		v["subscribers"] = float64(n.Subscribers)
		v["clients"] = float64(n.Clients)
		sum := m.o.Naming.Sum(naming.Scope{})
		v["instances.unhealthy"] = float64(m.o.Naming.Unhealthy())
		v["instances.serving"] = float64(sum.Serving)
		v["instances.healthy"] = float64(sum.Healthy)
		v["clients.owned"] = float64(n.Owned)
	}
	if m.o.Config != nil {
		v["configs"], v["listeners"] = float64(load.Configs), float64(load.Listeners)
	}
	return v
}

// seriesUnits returns the unit of each series. Series that are not listed have no unit.
func seriesUnits() map[string]string {
	return map[string]string{
		"http.rate": "1/s", "http.errors": "1/s", "http.millis": "ms", "push.rate": "1/s", "push.failures": "1/s", "push.millis": "ms",
		"cpu": "share", "memory": "bytes", "push.bytes": "bytes/s",
	}
}

// Figures holds one node's metric time series and their units.
type Figures struct {
	Node string `json:"node"`
	Window
	Units map[string]string `json:"units"`
}

// Figures returns this node's time series for the most recent span. If names is empty, it returns
// all series that the viewer may see.
func (m *Monitor) Figures(viewer auth.Viewer, span time.Duration, names []string) Figures {
	w := m.series.Since(span, names)
	w.Values = VisibleSeries(viewer, w.Values)
	return Figures{m.o.Peers.Self(), w, seriesUnits()}
}

// VisibleSeries returns the series that a viewer may see, without modifying all. The counts that
// cover every namespace require the same permission as the node list, which also has them.
func VisibleSeries[T any](viewer auth.Viewer, all map[string]T) map[string]T {
	if viewer.Sees(auth.Resource{Fixed: "/v1/core/cluster"}) {
		return all
	}
	visible := maps.Clone(all)
	maps.DeleteFunc(visible, func(name string, _ T) bool {
		family, _, _ := strings.Cut(name, ".")
		return !slices.Contains([]string{"http", "push", "cpu", "load", "memory", "goroutines"}, family)
	})
	return visible
}

// rpcIsNode is the peer request that finds the node with an address. Nodes that cannot receive a
// relayed request do not support it.
const rpcIsNode = "figures.holds"

// FiguresHolder returns the address of the node that holds the time series of node. The address is
// empty if node is empty, unknown or this node.
func (m *Monitor) FiguresHolder(ctx context.Context, node string) (string, error) {
	if node == "" || node == m.Node() {
		return "", nil
	}
	return peers.Locate(ctx, m.isNodeQuery, node, "the requested time series")
}

// Node returns the address of this node.
func (m *Monitor) Node() string { return m.o.Peers.Self() }
