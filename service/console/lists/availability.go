package lists

import (
	"context"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/governance/catalog"
	"github.com/pharos-registry/pharos/service/monitoring/sla"
	"github.com/pharos-registry/pharos/service/naming"
)

// Availability adds SLA status and catalog entries to service lists. With the zero value, every
// service has the state sla.Unknown.
type Availability struct {
	SLA     *sla.Service
	Catalog *catalog.Service
}

// Of returns a service's SLA status, updated with the current number of serving instances.
func (a Availability) Of(v *naming.View) sla.Status {
	st := a.status(v.Key)
	st.Serving = sla.Serving(v)
	st.Usual = max(st.Usual, st.Serving)
	return st
}

// Subscribers counts the subscribers of services on all nodes, and reports which nodes responded.
func (a Availability) Subscribers(ctx context.Context, keys []naming.Key) (map[naming.Key]int, []peers.Answer) {
	if a.SLA == nil {
		return nil, nil
	}
	return a.SLA.Subscribers(ctx, keys)
}

// status returns the recorded status of a service.
func (a Availability) status(k naming.Key) sla.Status {
	if a.SLA == nil {
		return sla.Status{State: sla.Unknown}
	}
	return a.SLA.Status(k)
}

// troubled returns the services that are expected to run but are down, shrunk or flapping.
func (a Availability) troubled() map[naming.Key]sla.Status {
	if a.SLA == nil {
		return nil
	}
	return a.SLA.Troubled()
}

// Missed returns the vanished services that match f and that the viewer may see: those that are
// down and that the registry has removed as empty. Most outages look like this, because the
// instances of SDKs disappear instead of becoming unhealthy.
func (a Availability) Missed(_ context.Context, n *naming.Service, viewer auth.Viewer, f *ServiceFilter) []*naming.View {
	return viewsOf(n, removedServices(n, viewer, f, a.troubled()))
}

// removedServices returns the services in troubled that are down, are not in the registry, match f and are
// visible to the viewer. If f.State is sla.Down, the kind and metadata in f are ignored.
func removedServices(n *naming.Service, viewer auth.Viewer, f *ServiceFilter, troubled map[naming.Key]sla.Status) (removed []*naming.Brief) {
	for k, st := range troubled {
		b := n.Brief(k)
		vanished := st.State == sla.Down && !b.Exists
		if !vanished || !f.matchesKey(k) || !viewer.Sees(k.Resource()) {
			continue
		}
		if f.State == sla.Down || f.matchesAttributes(b) {
			removed = append(removed, b)
		}
	}
	return removed
}
