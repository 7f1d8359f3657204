package live

import (
	"cmp"
	"slices"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/monitoring/sla"
	"github.com/pharos-registry/pharos/service/naming"
)

const maxHealthMapServices = 20_000

// HealthMap lists the health of services, worst first.
type HealthMap struct {
	Services []ServiceHealth `json:"services"`
	Total    int             `json:"total"` // includes services omitted from the list
}

// ServiceHealth is a service in a HealthMap.
type ServiceHealth struct {
	Namespace string `json:"namespaceId"`
	Group     string `json:"groupName"`
	Name      string `json:"name"`
	State     string `json:"state"` // an SLA state, such as sla.Down
	Level     string `json:"level" enum:"bad,idle,ok,warn"`
	Healthy   int    `json:"healthy"`
	Serving   int    `json:"serving"`
	Total     int    `json:"total"` // registered instances; while down or shrunk, at least the usual count
}

// HealthMap returns the health of the services that the viewer may see in the namespace ns, or in all
// namespaces if ns is empty. It includes services that are down and that the registry has removed
// as empty.
func (m *Monitor) HealthMap(viewer auth.Viewer, ns string) HealthMap {
	if m.o.Naming == nil {
		return HealthMap{Services: []ServiceHealth{}}
	}
	briefs := m.listServices(naming.Scope{Namespace: ns, Who: viewer})
	all := make([]ServiceHealth, len(briefs))
	for i, b := range briefs {
		all[i] = m.healthOf(b)
	}
	slices.SortFunc(all, func(a, b ServiceHealth) int {
		if a.Level != b.Level {
			return cmp.Compare(levelRank(a.Level), levelRank(b.Level))
		}
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Group, b.Group))
	})
	return HealthMap{all[:min(len(all), maxHealthMapServices)], len(all)}
}

// listServices returns the registered services of a scope, followed by the services that are down
// and were removed as empty.
func (m *Monitor) listServices(in naming.Scope) []*naming.Brief {
	return append(m.o.Naming.Briefs(in), m.removedServices(in)...)
}

// removedServices returns the services of a scope that are down and that the registry has removed
// as empty. The service list includes the same services.
func (m *Monitor) removedServices(in naming.Scope) (removed []*naming.Brief) {
	if m.o.SLA == nil {
		return nil
	}
	for k, status := range m.o.SLA.Troubled() {
		if status.State != sla.Down || (in.Namespace != "" && k.Namespace != in.Namespace) || !in.Who.Sees(k.Resource()) {
			continue
		}
		if b := m.o.Naming.Brief(k); !b.Exists {
			removed = append(removed, b)
		}
	}
	return removed
}

// healthOf returns the health of a service. Its level is the one that the console's service list
// shows.
func (m *Monitor) healthOf(b *naming.Brief) ServiceHealth {
	k, status := b.Key(), sla.Status{State: sla.Unknown}
	if m.o.SLA != nil {
		status = m.o.SLA.Status(k)
	}
	h := status.HealthOf(b)
	return ServiceHealth{k.Namespace, k.Group, k.Service, status.State, h.Level, b.Healthy(), h.Serving, h.Expected}
}

// hasRecovered reports whether v is a ServiceDown or ServiceShrunk alarm whose service has since
// improved. Such an alarm keeps firing for a while to avoid repeated notifications.
func (m *Monitor) hasRecovered(v *alarm.View) bool {
	if m.o.SLA == nil || (v.Condition != alarm.ServiceDown && v.Condition != alarm.ServiceShrunk) {
		return false
	}
	state := m.o.SLA.Status(serviceKey(&v.Subject)).State
	return state == sla.Up || state == sla.Flapping || (state == sla.Shrunk && v.Condition == alarm.ServiceDown)
}
