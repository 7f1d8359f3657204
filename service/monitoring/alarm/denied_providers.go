package alarm

import (
	"slices"

	"github.com/pharos-registry/pharos/service/monitoring/sla"
	"github.com/pharos-registry/pharos/service/naming"
)

// Values of the parameter "cause" of ServiceDown.
const (
	downWithoutHeartbeat = "no_heartbeat" // the instances never sent a heartbeat
	downAfterDenial      = "denied"       // a login or a registration of the service's application was denied
)

const deniedParams = "cause=" + downAfterDenial

// downAndDenied returns the services that are down, and whose providers this node has denied.
func (s *Service) downAndDenied() (down []naming.Key) {
	if s.o.DeniedProviders == nil {
		return nil
	}
	for k, st := range s.o.SLA.Troubled() {
		if st.State == sla.Down {
			down = append(down, k)
		}
	}
	if len(down) == 0 {
		return nil
	}
	denied := s.o.DeniedProviders()
	return slices.DeleteFunc(down, func(k naming.Key) bool { return !denied[k] })
}

// noteDenials names a denial as the cause of the outages of services, unless they have another cause.
func (o *observation) noteDenials(services []naming.Key) {
	for _, k := range services {
		if f, ok := o.findings[Cause{ServiceDown, serviceSubject(k)}]; ok && f.Params == "" {
			f.Params = deniedParams
			o.findings[f.Cause] = f
		}
	}
}

// alarmsAfterDenial returns the firing alarms that name a denial as their cause.
func (s *Service) alarmsAfterDenial() map[Cause]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[Cause]bool{}
	for _, e := range s.ledger.active {
		if e.State == Firing && e.Condition == ServiceDown && e.Params == deniedParams {
			all[e.Cause] = true
		}
	}
	return all
}
