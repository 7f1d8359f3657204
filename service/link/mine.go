package link

import (
	"maps"
	"slices"
	"strconv"

	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/transfer"
)

// The metadata that keep a mirror without heartbeats.
const (
	beatTimeout   = "preserved.heart.beat.timeout"
	deleteTimeout = "preserved.ip.delete.timeout"
)

func (m *mirrorer) timeout() string { return strconv.FormatInt(m.rules.Hold.Milliseconds(), 10) }

// feeds reports whether the rules want mirrors at a side.
func (m *mirrorer) feeds(side int) bool { return side == to || m.rules.Services.Direction == Both }

// recall reads, once, which mirrors the link has left at the sides.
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

// withMine adds the namespaces that have mirrors of the link, which the rules may have dropped.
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

// remember notes the mirrors at a side that the link answers for, before the steps are taken.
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

// remarked gives a mirror of the link the mark that somebody has edited away. A provider that has
// moved to its address differs by the time-outs. The mirror counts as unhealthy, so that it is
// registered again.
func (m *mirrorer) remarked(side int, in Instance) Instance {
	origin := m.sides[1-side].Name
	if !m.mine[side][in.Key] || in.Metadata[naming.MetaOrigin] == origin || in.Metadata[beatTimeout] != m.timeout() || in.Metadata[deleteTimeout] != m.timeout() {
		return in
	}
	in.Metadata, in.Healthy = maps.Clone(in.Metadata), false
	in.Metadata[naming.MetaOrigin] = origin
	return in
}
