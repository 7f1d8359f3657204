package link

import (
	"maps"
	"slices"
	"strconv"

	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/transfer"
)

// Nacos metadata keys that set how long an instance survives without heartbeats.
const (
	beatTimeout   = "preserved.heart.beat.timeout"
	deleteTimeout = "preserved.ip.delete.timeout"
)

func (m *mirrorer) timeout() string { return strconv.FormatInt(m.rules.Hold.Milliseconds(), 10) }

// mirrorsTo reports whether the rules mirror instances to a side.
func (m *mirrorer) feeds(side int) bool { return side == to || m.rules.Services.Direction == Both }

// loadManaged loads the link's mirrors from the state file, on the first successful call only.
func (m *mirrorer) recall() error {
	for i, side := range m.sides {
		if m.mine[i] != nil {
			continue
		}
		all, err := m.state.mirrors(side.Name)
		if err != nil {
			return err
		}
		m.mine[i] = all
	}
	return nil
}

// withManagedNamespaces adds the namespaces that contain this link's mirrors, which the rules may
// no longer select.
func (m *mirrorer) withMine(spaces []string) []string {
	all := slices.Clone(spaces)
	for _, mine := range m.mine {
		for k := range mine {
			all = append(all, k.Namespace)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// saveManaged records the mirrors that the link manages on a side. It runs before the steps are
// executed.
func (m *mirrorer) remember(side int, here *census, steps []*step) error {
	now := map[transfer.Key]bool{}
	for k := range here.mirrors {
		now[k] = true
	}
	for k := range here.strays {
		if m.mine[side][k] {
			now[k] = true
		}
	}
	for _, s := range steps {
		if _, stray := here.strays[s.in.Key]; !stray {
			now[s.in.Key] = true
		}
	}
	if err := m.state.setMirrors(m.sides[side].Name, m.mine[side], now); err != nil {
		return err
	}
	m.mine[side] = now
	return nil
}

// restoreOrigin restores the origin metadata of a managed mirror if a user has edited it. The
// timeouts distinguish a mirror from a real provider at the same address. The result is marked
// unhealthy, so that the mirror is registered again.
func (m *mirrorer) remarked(side int, in Instance) Instance {
	origin := m.sides[1-side].Name
	if !m.mine[side][in.Key] || in.Metadata[naming.MetaOrigin] == origin || in.Metadata[beatTimeout] != m.timeout() || in.Metadata[deleteTimeout] != m.timeout() {
		return in
	}
	in.Metadata, in.Healthy = maps.Clone(in.Metadata), false
	in.Metadata[naming.MetaOrigin] = origin
	return in
}
