package usage

import (
	"slices"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/naming"
)

// dubboOwners returns the callers under which the dependencies of the Dubbo interface k are recorded:
// its applications, and their application-level services. n may be nil.
func dubboOwners(n *naming.Service, k naming.Key) (owners []Party) {
	if n == nil {
		return nil
	}
	for _, app := range n.DubboApplications(k) {
		owners = append(owners, Party{Kind: KindApplication, Name: truncateName(app)}, Party{KindService, k.Namespace, k.Group, app})
	}
	return owners
}

// DubboInterfaces returns the Dubbo interfaces in a namespace that the viewer may see, keyed by the
// callers that provide them. An interface shares the dependencies of these callers. n may be nil.
func DubboInterfaces(n *naming.Service, namespace string, viewer auth.Viewer) map[Party][]Party {
	if n == nil {
		return nil
	}
	all := map[Party][]Party{}
	for _, k := range n.Names(namespace) {
		for _, owner := range dubboOwners(n, k) {
			if viewer.Sees(k.Resource()) {
				all[owner] = append(all[owner], OfService(k))
			}
		}
	}
	return all
}

// Uses returns the dependencies of a service, one edge per target. For a Dubbo interface, they include
// the dependencies of its applications.
func (r *Report) Uses(k naming.Key) []Edge {
	p, owners, out, index := OfService(k), dubboOwners(r.naming, k), []Edge{}, map[Party]int{}
	for i := range r.Edges {
		e := &r.Edges[i]
		if e.To == p || (e.From != p && !slices.Contains(owners, e.From)) {
			continue
		}
		if at, known := index[e.To]; !known {
			index[e.To], out = len(out), append(out, *e)
		} else if e.Last > out[at].Last {
			out[at] = *e
		}
	}
	return out
}

// dependentsByParty returns the callers of each target, and the interfaces of each Dubbo application.
// An application does not depend on its own interfaces.
func (r *Report) dependentsByParty() map[Party][]Party {
	all := r.callersByTarget()
	for owner, interfaces := range DubboInterfaces(r.naming, r.namespace, r.viewer) {
		for _, p := range interfaces {
			all[p] = slices.DeleteFunc(all[p], func(caller Party) bool { return caller == owner })
		}
		all[owner] = append(all[owner], interfaces...)
	}
	return all
}
