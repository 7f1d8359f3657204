package live

import (
	"cmp"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

// namingSearch searches services and instances. It skips those that can no longer be among the best
// hits, so a common search term costs no more than a rare one.
type namingSearch struct {
	*finding

	best int  // number of hits to retain
	last *Hit // worst retained hit; nil until the hits are first truncated

	group, lowered string // caches the lowercase form of the previous group, which rarely changes
}

func (s *Monitor) searchNaming(f *finding, limit int) {
	services, instances := f.wants(hitService), f.wants(hitInstance) && strings.ContainsAny(f.Text, "0123456789")
	if !services && !instances {
		return
	}
	in := naming.Scope{Who: f.who}
	if f.Namespace != nil {
		in.Namespace = service.NamespaceID(*f.Namespace)
	}
	n := namingSearch{finding: f, best: max(limit, 0) + 1} // one extra hit shows that more exist
	for _, b := range s.listServices(in) {
		k := b.Key()
		if services {
			n.service(k)
		}
		if instances && b.Exists {
			n.instances(k, b)
		}
		if len(f.hits)/2 > n.best {
			f.hits = service.Window(f.hits, 0, n.best, compareHits)
			n.last = new(f.hits[n.best-1])
		}
	}
}

// isOutranked reports whether a hit with the given rank in service k would be worse than all
// retained hits.
func (n *namingSearch) beaten(k naming.Key, rank int) bool {
	if n.last == nil {
		return false
	}
	if n.Prefer != "" && k.Namespace != n.Prefer {
		rank += elsewhere
	}
	return cmp.Or(rank-n.last.rank, len(k.Service)-len(n.last.Name), strings.Compare(k.Service, n.last.Name)) > 0
}

func (n *namingSearch) service(k naming.Key) {
	if n.beaten(k, atStart) {
		return
	}
	if k.Group != n.group {
		n.group, n.lowered = k.Group, strings.ToLower(k.Group)
	}
	if m, ok := n.match(k.Namespace, k.Service, n.lowered); ok && !n.beaten(k, m.rank) {
		n.keep(Hit{Kind: hitService, Namespace: k.Namespace, Group: k.Group, Name: k.Service}, m)
	}
}

func (n *namingSearch) instances(k naming.Key, b *naming.Brief) {
	if anywhere, first := b.MayHave(n.Text); !anywhere || n.beaten(k, atStart) || !first && n.beaten(k, within) {
		return
	}
	onlyAtStart := n.beaten(k, within)
	b.EachInstance(func(in *naming.Instance) {
		var buf [64]byte
		address := in.AppendAddress(buf[:0])
		if at := strings.Index(string(address), n.Text); at == 0 || at > 0 && !onlyAtStart {
			detail := string(address)
			n.add(Hit{Kind: hitInstance, Namespace: k.Namespace, Group: k.Group, Name: k.Service, Detail: detail}, detail)
		}
	})
}
