package live

import (
	"cmp"
	"slices"

	"github.com/pharos-registry/pharos/service/alarm"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/sla"
)

const maxHealthMap = 20_000

// HealthMap is the health of many services, the worst first.
type HealthMap struct {
	Services []ServiceHealth `json:"services"`
	Total    int             `json:"total"` // including those beyond the limit
}

// ServiceHealth is a service in a HealthMap.
type ServiceHealth struct {
	Namespace string `json:"namespaceId"`
	Group     string `json:"groupName"`
	Name      string `json:"name"`
	State     string `json:"state"` // as in sla.Status
	Level     string `json:"level"`
	Healthy   int    `json:"healthy"`
	Serving   int    `json:"serving"`
	Total     int    `json:"total"` // see sla.Health.Expected
}

// HealthMap returns the services that a user may see, in one namespace or, if ns is "", in all. It
// includes services that are down and that the registry has removed as empty.
func (s *Monitor) HealthMap(who auth.Viewer, ns string) HealthMap {
	if s.o.Naming == nil {
		return HealthMap{Services: []ServiceHealth{}}
	}
	in, unlisted := naming.Scope{Namespace: ns, Who: who}, map[naming.Key]bool{}
	for _, f := range s.serviceFindings(in) {
		unlisted[serviceKey(&f.Subject)] = true
	}
	briefs := s.o.Naming.Briefs(in)
	all := make([]ServiceHealth, 0, len(briefs))
	for _, b := range briefs {
		all = append(all, s.healthOf(b))
		delete(unlisted, b.Key())
	}
	for k := range unlisted {
		all = append(all, s.healthOf(s.o.Naming.Brief(k)))
	}
	slices.SortFunc(all, func(a, b ServiceHealth) int {
		if a.Level != b.Level {
			return cmp.Compare(levelRank(a.Level), levelRank(b.Level))
		}
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Group, b.Group))
	})
	return HealthMap{all[:min(len(all), maxHealthMap)], len(all)}
}

// healthOf returns the health of a service. The level is the same as in the service list.
func (s *Monitor) healthOf(b *naming.Brief) ServiceHealth {
	k, status := b.Key(), sla.Status{State: sla.Unknown}
	if s.o.SLA != nil {
		status = s.o.SLA.Status(k)
	}
	h := status.HealthOf(b)
	return ServiceHealth{k.Namespace, k.Group, k.Service, status.State, h.Level, b.Healthy(), h.Serving, h.Expected}
}

// hasRecovered reports whether v is an outage or capacity alarm whose service has left that state.
// Such an alarm keeps firing for a while to avoid repeated notifications.
func (s *Monitor) hasRecovered(v *alarm.View) bool {
	if s.o.SLA == nil || v.Condition != alarm.ServiceDown && v.Condition != alarm.ServiceShrunk {
		return false
	}
	state := s.o.SLA.Status(serviceKey(&v.Subject)).State
	return state == sla.Up || state == sla.Flapping || state == sla.Shrunk && v.Condition == alarm.ServiceDown
}
