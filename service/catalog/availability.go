package catalog

import (
	"context"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/card"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/peers"
	"github.com/pharos-registry/pharos/service/sla"
	"github.com/pharos-registry/pharos/service/usage"
)

// Availability tells the lists of services what the record of availability knows. The zero value
// knows nothing.
type Availability struct {
	SLA   *sla.Service
	Usage *usage.Service // not used
	Cards *card.Service
}

// Of returns the one state of a service, with the instances that serve at this moment.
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

// troubled returns the services that are meant to run and do not run well.
func (a Availability) troubled() map[naming.Key]sla.Status {
	if a.SLA == nil {
		return nil
	}
	return a.SLA.Troubled()
}

// Missed returns the services that are down and that the registry has removed as empty. That is the
// usual outage, because the instances of SDKs disappear instead of becoming unhealthy.
func (a Availability) Missed(_ context.Context, n *naming.Service, who auth.Viewer, f *ServiceFilter) []*naming.View {
	return viewsOf(n, removedServices(n, who, f, a.troubled()))
}

func removedServices(n *naming.Service, who auth.Viewer, f *ServiceFilter, troubled map[naming.Key]sla.Status) (removed []*naming.Brief) {
	for k, st := range troubled {
		b := n.Brief(k)
		if st.State == sla.Down && !b.Exists && f.names(k) && who.Sees(k.Resource()) && (f.State == sla.Down || f.fits(b)) {
			removed = append(removed, b)
		}
	}
	return removed
}
