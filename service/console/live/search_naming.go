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
	services := f.includesKind(hitService)
	instances := f.includesKind(hitInstance) && strings.ContainsAny(f.Text, "0123456789") // an address search needs a digit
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
	mayContain, mayStartWith := b.MayHave(n.Text)
	if !mayContain || n.isOutranked(k.Namespace, k.Service, rankPrefix) {
		return
	}
	// If a substring match cannot be among the best hits, only a match at the start of an address counts.
	onlyAtStart := n.isOutranked(k.Namespace, k.Service, rankSubstring)
	if onlyAtStart && !mayStartWith {
		return
	}
	b.EachInstance(func(in *naming.Instance) {
		var buf [64]byte
		address := in.AppendAddress(buf[:0])
		if at := strings.Index(string(address), n.Text); at == 0 || (at > 0 && !onlyAtStart) {
			detail := string(address)
			n.addIfContains(Hit{Kind: hitInstance, Namespace: k.Namespace, Group: k.Group, Name: k.Service, Detail: detail}, detail)
		}
	})
}
