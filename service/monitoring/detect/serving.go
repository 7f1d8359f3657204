package detect

import (
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/naming"
)

// StalledSyncs reports each Kubernetes sync that has outdated services.
func StalledSyncs(registry *naming.Service) (all []alarm.Finding) {
	services := map[service.Subject][]string{}
	registry.EachStalledSync(func(k naming.Key, origin string) {
		subject := service.Subject{Kind: "sync", Namespace: k.Namespace, Group: k.Group, Name: strings.TrimPrefix(origin, "kubernetes/")}
		services[subject] = append(services[subject], k.Service)
	})
	for subject, names := range services {
		slices.Sort(names)
		all = append(all, alarm.Found("sync_stalled", subject, "count", strconv.Itoa(len(names)), "services", strings.Join(names, ", ")))
	}
	return all
}

// StaleResponses reports the node self if it has recently served data that it knows is old.
func StaleResponses(self string, recent bool) []alarm.Finding {
	if !recent {
		return nil
	}
	return []alarm.Finding{alarm.Found(alarm.StaleResponses, service.Subject{Kind: "node", Name: self})}
}
