package replication

import (
	"maps"
	"slices"
	"strconv"

	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/operations/transfer"
)

// Nacos metadata keys that set how long an instance survives without heartbeats.
const (
	beatTimeoutKey   = "preserved.heart.beat.timeout"
	deleteTimeoutKey = "preserved.ip.delete.timeout"
)

func (m *mirrorer) timeoutMillis() string { return strconv.FormatInt(m.rules.Hold.Milliseconds(), 10) }

// mirrorsTo reports whether the rules mirror instances to a side.
func (m *mirrorer) mirrorsTo(side int) bool {
	return side == targetSide || m.rules.Services.Direction == Both
}

// loadManaged loads the link's mirrors from the state file, on the first successful call only.
func (m *mirrorer) loadManaged() error {
	for i, side := range m.sides {
		if m.managed[i] != nil {
			continue
		}
		all, err := m.state.mirrors(side.Name)
		if err != nil {
			return err
		}
		m.managed[i] = all
	}
	return nil
}

// withManagedNamespaces adds the namespaces that contain this link's mirrors, which the rules may
// no longer select.
func (m *mirrorer) withManagedNamespaces(namespaceIDs []string) []string {
	all := slices.Clone(namespaceIDs)
	for _, managed := range m.managed {
		for k := range managed {
			all = append(all, k.Namespace)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// saveManaged records the mirrors that the link manages on a side. It runs before the steps are
// executed.
func (m *mirrorer) saveManaged(side int, local *inventory, steps []*mirrorStep) error {
	current := map[transfer.Key]bool{}
	for k := range local.mirrors {
		current[k] = true
	}
	for k := range local.unselectedMirrors {
		if m.managed[side][k] {
			current[k] = true
		}
	}
	for _, s := range steps {
		if _, stray := local.unselectedMirrors[s.in.Key]; !stray {
			current[s.in.Key] = true
		}
	}
	if err := m.state.setMirrors(m.sides[side].Name, m.managed[side], current); err != nil {
		return err
	}
	m.managed[side] = current
	return nil
}

// restoreOrigin returns in with its origin metadata restored if it is a managed mirror whose origin
// a user has edited, and unchanged otherwise. The heartbeat timeouts distinguish a mirror from a
// real provider at the same address. A restored instance is marked unhealthy, so that the mirror is
// registered again.
func (m *mirrorer) restoreOrigin(side int, in Instance) Instance {
	origin := m.sides[1-side].Name
	if !m.managed[side][in.Key] || in.Metadata[naming.MetaOrigin] == origin || in.Metadata[beatTimeoutKey] != m.timeoutMillis() || in.Metadata[deleteTimeoutKey] != m.timeoutMillis() {
		return in
	}
	in.Metadata, in.Healthy = maps.Clone(in.Metadata), false
	in.Metadata[naming.MetaOrigin] = origin
	return in
}
