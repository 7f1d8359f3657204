package live

import (
	"strconv"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/naming"
)

// namespaceUsage counts the configs and services in a namespace.
type namespaceUsage struct{ configs, services int }

// unknownNamespaceFindings reports each namespace that contains data but was never created. As in
// Nacos, clients may write to such a namespace. The console cannot select such a namespace, so the
// finding is reported whichever namespace is selected.
func (m *Monitor) unknownNamespaceFindings(viewer auth.Viewer, created []namespace.Namespace) (all []alarm.Finding) {
	for id, h := range m.unknownNamespaces(viewer, created) {
		all = append(all, alarm.Found(alarm.UnknownNamespace, service.Subject{Kind: "namespace", Namespace: id, Name: id},
			"namespaceId", id, "configs", strconv.Itoa(h.configs), "services", strconv.Itoa(h.services)))
	}
	return all
}

// omittedNamespaces returns the IDs of the unknown namespaces among problems that have no incident.
func omittedNamespaces(problems []Problem, incidents []Incident) (ids []string) {
	isListed := map[string]bool{}
	for i := range incidents {
		for j := range incidents[i].Problems {
			if p := &incidents[i].Problems[j]; p.Kind == alarm.UnknownNamespace {
				isListed[p.Params["namespaceId"]] = true
			}
		}
	}
	for i := range problems {
		if p := &problems[i]; p.Kind == alarm.UnknownNamespace && !isListed[p.Params["namespaceId"]] {
			ids = append(ids, p.Params["namespaceId"])
		}
	}
	return ids
}

// unknownNamespaces counts the configs and services that the viewer may see in each namespace that was
// never created.
func (m *Monitor) unknownNamespaces(viewer auth.Viewer, created []namespace.Namespace) map[string]namespaceUsage {
	known, out := map[string]bool{}, map[string]namespaceUsage{}
	for _, n := range created {
		known[service.NamespaceID(n.ID)] = true
	}
	if m.o.Config != nil {
		cache := m.o.Config.Cache()
		for _, tenant := range cache.Tenants() {
			if id := service.NamespaceID(tenant); !known[id] {
				if n := cache.CountsFor(viewer, &tenant).Total; n > 0 {
					out[id] = namespaceUsage{configs: n}
				}
			}
		}
	}
	if m.o.Naming != nil {
		for _, id := range m.o.Naming.Namespaces() {
			if known[id] {
				continue
			}
			if n := m.o.Naming.Sum(naming.Scope{Namespace: id, Who: viewer}).Services; n > 0 {
				out[id] = namespaceUsage{out[id].configs, n}
			}
		}
	}
	return out
}
