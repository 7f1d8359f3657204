package bulk

import (
	"cmp"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/naming"
)

// addLossWarnings adds a warning to the actions that together take all or most of a service's
// serving instances out of traffic, if the viewer may read the service.
func (a *Acts) addLossWarnings(viewer auth.Viewer, acts []Act, items []Item) {
	writes, indexes := map[naming.Key][]persistence.Op{}, map[naming.Key][]int{}
	for i, act := range acts {
		if u, ok := act.(*updateInstance); ok && items[i].Effect != None && viewer.Sees(u.key.Resource()) {
			writes[u.key], indexes[u.key] = append(writes[u.key], u.plannedWrite(a.naming)), append(indexes[u.key], i)
		}
	}
	for k := range writes {
		for _, w := range a.naming.View(k).LossWarnings(a.naming.ViewAfter(k, writes[k])) {
			warning := Warning{w.Key, w.Params}
			if w.Key == naming.LastServing {
				warning = newWarning("last") // the released key
			}
			for _, i := range indexes[k] {
				items[i].Warnings = append(items[i].Warnings, warning)
			}
		}
	}
}

// plannedWrite returns a write that has the same effect on traffic as the action.
func (u *updateInstance) plannedWrite(n *naming.Service) persistence.Op {
	if u.change.Deregister {
		return persistence.RemoveInstance{IP: u.in.IP, Port: u.in.Port}
	}
	base := u.override
	if !u.isUndo && !u.change.Reset {
		d, _ := n.DetailOf(u.key, u.in.at())
		base = d.Set
	}
	base = cmp.Or(base, &naming.Overlay{})
	return persistence.PutOverlays{Overlays: []persistence.Overlay{{
		IP: u.in.IP, Port: u.in.Port, Cluster: u.in.Cluster, Metadata: string(base.Metadata.AppendJSON(nil)),
		Weight: cmp.Or(u.change.Weight, base.Weight), Enabled: cmp.Or(u.change.Enabled, base.Enabled),
	}}}
}
