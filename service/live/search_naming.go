package live

import (
	"cmp"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

// namingSearch searches services and instances. It skips those that can no longer be among the best
// hits, so a common search term costs little more than a rare one.
type namingSearch struct {
	*hitCollector

	limit int  // number of hits to retain
	worst *Hit // worst retained hit; nil until the hits are first truncated

	group, lowerGroup string // caches the lowercase form of the previous group, which rarely changes
}

func (m *Monitor) searchNaming(f *hitCollector, limit int) {
	services, instances := f.includesKind(hitService), f.includesKind(hitInstance) && strings.ContainsAny(f.Text, "0123456789")
	if !services && !instances {
		return
	}
	in := naming.Scope{Who: f.viewer}
	if f.Namespace != nil {
		in.Namespace = service.NamespaceID(*f.Namespace)
	}
	n := namingSearch{hitCollector: f, limit: max(limit, 0) + 1} // one extra hit shows that more exist
	for _, b := range m.listServices(in) {
		k := b.Key()
		if services {
			n.matchService(k)
		}
		if instances && b.Exists {
			n.matchInstances(k, b)
		}
		if len(f.hits)/2 > n.limit {
			f.hits = service.Window(f.hits, 0, n.limit, compareHits)
			n.worst = new(f.hits[n.limit-1])
		}
	}
}

// isOutranked reports whether a hit with the given rank in service k would be worse than all
// retained hits.
func (n *namingSearch) isOutranked(k naming.Key, rank int) bool {
	if n.worst == nil {
		return false
	}
	if n.Prefer != "" && k.Namespace != n.Prefer {
		rank += otherNamespacePenalty
	}
	return cmp.Or(rank-n.worst.rank, len(k.Service)-len(n.worst.Name), strings.Compare(k.Service, n.worst.Name)) > 0
}

func (n *namingSearch) matchService(k naming.Key) {
	if n.isOutranked(k, rankPrefix) {
		return
	}
	if k.Group != n.group {
		n.group, n.lowerGroup = k.Group, strings.ToLower(k.Group)
	}
	if m, ok := n.match(k.Namespace, k.Service, n.lowerGroup); ok && !n.isOutranked(k, m.rank) {
		n.addHit(Hit{Kind: hitService, Namespace: k.Namespace, Group: k.Group, Name: k.Service}, m)
	}
}

func (n *namingSearch) matchInstances(k naming.Key, b *naming.Brief) {
	if anywhere, first := b.MayHave(n.Text); !anywhere || n.isOutranked(k, rankPrefix) || !first && n.isOutranked(k, rankSubstring) {
		return
	}
	onlyAtStart := n.isOutranked(k, rankSubstring)
	b.EachInstance(func(in *naming.Instance) {
		var buf [64]byte
		address := in.AppendAddress(buf[:0])
		if at := strings.Index(string(address), n.Text); at == 0 || at > 0 && !onlyAtStart {
			detail := string(address)
			n.addIfContains(Hit{Kind: hitInstance, Namespace: k.Namespace, Group: k.Group, Name: k.Service, Detail: detail}, detail)
		}
	})
}
