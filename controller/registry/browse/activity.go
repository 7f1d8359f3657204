package browse

import (
	"cmp"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/naming"
)

// Limits for instance events.
const (
	// An instance is flapping if its registration or health changes more than flapThreshold times
	// within flapWindow. Two restarts cause four changes.
	flapWindow    = 10 * time.Minute
	flapThreshold = 4

	defaultEventLimit = 200
	maxEventLimit     = 1000
)

// instanceEvents holds the instance events that one node has recorded for a service.
type instanceEvents struct {
	Since int64          `json:"since"` // Unix milliseconds; Items is complete from this time on
	Items []happenedLine `json:"items"`
}

// eventsQuery requests a peer's instance events for a service.
type eventsQuery struct {
	Service naming.Key `json:"service"`
}

// happenedLine is an instance event, such as a registration or a health change.
type happenedLine struct {
	At      int64        `json:"at"`
	Kind    string       `json:"kind" enum:"altered,deregistered,disconnected,expired,healthy,operated,registered,unhealthy"`
	IP      string       `json:"ip"`
	Port    uint16       `json:"port"`
	Cluster string       `json:"clusterName"`
	By      string       `json:"by"`
	Set     *operatorDid `json:"set"`
	Node    string       `json:"node"`
}

// operatorDid describes the overrides that an operator set in an instance event.
type operatorDid struct {
	Weight   *service.Double `json:"weight"`
	Enabled  *bool           `json:"enabled"`
	Metadata bool            `json:"metadata"`
}

// flap describes a flapping instance.
type flap struct {
	IP      string `json:"ip"`
	Port    uint16 `json:"port"`
	Cluster string `json:"clusterName"`
	Changes int    `json:"changes"`
	First   int64  `json:"first"` // time of the earliest change, in Unix milliseconds
	Last    int64  `json:"last"`
}

// localEvents returns the events that this node has recorded for the instances of k.
func (h *handlers) localEvents(k naming.Key) instanceEvents {
	all, since := h.Naming.Happenings(k)
	out := instanceEvents{Since: since.UnixMilli()}
	for i := range all {
		event := &all[i]
		line := happenedLine{At: event.At, Kind: event.Kind, IP: event.IP, Port: event.Port, Cluster: event.Cluster, By: event.By, Node: h.Peers.Self()}
		if event.Set != nil {
			line.Set = &operatorDid{Enabled: event.Set.Enabled, Metadata: event.Set.Metadata}
			if w := event.Set.Weight; w != nil {
				d := service.Double(*w)
				line.Set.Weight = &d
			}
		}
		out.Items = append(out.Items, line)
	}
	return out
}

// listInstanceEvents returns a service's instance events from all nodes, newest first, and its
// flapping instances.
func (h *handlers) listInstanceEvents(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := naming.Key{Namespace: f.Namespace(), Group: f.Optional("groupName", naming.DefaultGroup), Service: f.FullText("serviceName")}
	from, limit := f.Millis("from"), f.Integer("limit", defaultEventLimit)
	if f.Err != nil {
		return nil, f.Err
	}
	if err := q.MayRequested(k.Resource(), auth.Read); err != nil {
		return nil, err
	}
	var all instanceEvents
	responses, nodes := h.events.All(q.Context(), eventsQuery{k})
	for _, r := range responses {
		all.Items, all.Since = append(all.Items, r.Value.Items...), max(all.Since, r.Value.Since)
	}
	flapping := findFlapping(all.Items, time.Now().Add(-flapWindow).UnixMilli())
	items := slices.DeleteFunc(all.Items, func(l happenedLine) bool { return l.At < from })
	slices.SortStableFunc(items, func(x, y happenedLine) int { return cmp.Or(cmp.Compare(x.At, y.At), cmp.Compare(x.Node, y.Node)) })
	slices.Reverse(items) // newest first, even among events with equal timestamps
	total := len(items)
	items = items[:min(total, max(limit, 1), maxEventLimit)]
	if items == nil {
		items = []happenedLine{}
	}
	return serviceActivity{
		Items: items, Total: total, Since: all.Since, Flapping: flapping,
		Window: flapWindow.Milliseconds(), Usual: flapThreshold, Nodes: nodes,
	}, nil
}

type serviceActivity struct {
	Flapping []flap         `json:"flapping"`
	Items    []happenedLine `json:"items"`
	Nodes    []peers.Answer `json:"nodes"`
	Since    int64          `json:"since"` // the time since which the event list is complete
	Total    int            `json:"total"`
	Usual    int            `json:"usual"`
	Window   int64          `json:"window"`
}

// findFlapping returns the instances with more than flapThreshold registration or health changes
// since the given Unix millisecond time, most changes first.
func findFlapping(events []happenedLine, since int64) []flap {
	type at struct {
		ip      string
		port    uint16
		cluster string
	}
	byInstance := map[at]*flap{}
	for i := range events {
		l := &events[i]
		if l.At < since || l.Kind == naming.Operated || l.Kind == naming.Altered {
			continue
		}
		k := at{l.IP, l.Port, l.Cluster}
		f := byInstance[k]
		if f == nil {
			f = &flap{IP: l.IP, Port: l.Port, Cluster: l.Cluster, First: l.At, Last: l.At}
			byInstance[k] = f
		}
		f.Changes++
		f.First, f.Last = min(f.First, l.At), max(f.Last, l.At)
	}
	out := []flap{}
	for _, f := range byInstance {
		if f.Changes > flapThreshold {
			out = append(out, *f)
		}
	}
	slices.SortFunc(out, func(x, y flap) int {
		return cmp.Or(cmp.Compare(y.Changes, x.Changes), cmp.Compare(x.IP, y.IP), cmp.Compare(x.Port, y.Port), cmp.Compare(x.Cluster, y.Cluster))
	})
	return out
}
