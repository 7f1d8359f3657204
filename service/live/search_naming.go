package live

import (
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

// namingSearch searches services and instances. It skips those that can no longer be among the best
// hits, so a common search term costs little more than a rare one.
type namingSearch struct {
	*hitCollector

	group, lowerGroup string // caches the lowercase form of the previous group, which rarely changes
}

func (m *Monitor) searchNaming(f *hitCollector) {
	services, instances := f.includesKind(hitService), f.includesKind(hitInstance) && strings.ContainsAny(f.Text, "0123456789")
	if !services && !instances {
		return
	}
	in := naming.Scope{Who: f.viewer}
	if f.Namespace != nil {
		in.Namespace = service.NamespaceID(*f.Namespace)
	}
	n := namingSearch{hitCollector: f}
	for _, b := range m.listServices(in) {
		k := b.Key()
		if services {
			n.matchService(k)
		}
		if instances && b.Exists {
			n.matchInstances(k, b)
		}
	}
}

func (n *namingSearch) matchService(k naming.Key) {
	if n.isOutranked(k.Namespace, k.Service, rankPrefix) {
		return
	}
	if k.Group != n.group {
		n.group, n.lowerGroup = k.Group, strings.ToLower(k.Group)
	}
	if m, ok := n.match(k.Namespace, k.Service, n.lowerGroup); ok && !n.isOutranked(k.Namespace, k.Service, m.rank) {
		n.addHit(Hit{Kind: hitService, Namespace: k.Namespace, Group: k.Group, Name: k.Service}, m)
	}
}

func (n *namingSearch) matchInstances(k naming.Key, b *naming.Brief) {
	if anywhere, first := b.MayHave(n.Text); !anywhere || n.isOutranked(k.Namespace, k.Service, rankPrefix) || (!first && n.isOutranked(k.Namespace, k.Service, rankSubstring)) {
		return
	}
	onlyAtStart := n.isOutranked(k.Namespace, k.Service, rankSubstring)
	b.EachInstance(func(in *naming.Instance) {
		var buf [64]byte
		address := in.AppendAddress(buf[:0])
		if at := strings.Index(string(address), n.Text); at == 0 || (at > 0 && !onlyAtStart) {
			detail := string(address)
			n.addIfContains(Hit{Kind: hitInstance, Namespace: k.Namespace, Group: k.Group, Name: k.Service, Detail: detail}, detail)
		}
	})
}
