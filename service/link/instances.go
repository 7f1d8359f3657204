package link

import (
	"cmp"
	"context"
	"maps"
	"time"

	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/transfer"
)

// Instance is a service instance. Key.Kind distinguishes ephemeral from persistent instances.
type Instance struct {
	Key              transfer.Key
	Weight           float64
	Healthy, Enabled bool
	Metadata         map[string]string
}

// Registry reads and writes the instances of one side.
type Registry interface {
	Instances(ctx context.Context, namespace string) ([]Instance, error)
	Register(ctx context.Context, in Instance) error
	Deregister(ctx context.Context, in Instance) error
	Renew(ctx context.Context, in Instance) error
}

// inventory classifies the ephemeral instances of one side.
type census struct {
	own     map[transfer.Key]Instance // selected, healthy instances that the side's own clients registered
	mirrors map[transfer.Key]Instance // selected mirrors of the other side's instances
	strays  map[transfer.Key]Instance // mirrors that the rules do not select; they may belong to another link
	others  map[transfer.Key]bool     // like own, but not selected by the rules
	unseen  []Difference
}

// mirrorStep is an instance difference and the call that fixes it. do is nil if the fix must wait.
type step struct {
	in  Instance
	do  func(context.Context, Instance) error
	why string
}

// mirrorer mirrors ephemeral instances. It recognizes its mirrors by their origin metadata and from
// the state file. Its arrays are indexed by side.
type mirrorer struct {
	*Link

	spaces  []string
	heard   [2]time.Time                  // time of the last successful listing
	renewed [2]time.Time                  // time of the last mirror heartbeats
	orphans [2]map[transfer.Key]time.Time // for each stale mirror, when it was first found stale
	mine    [2]map[transfer.Key]bool      // the mirrors that this link manages, as recorded in the state file
}

func newMirrorer(l *Link) *mirrorer {
	return &mirrorer{Link: l, heard: [2]time.Time{time.Now(), time.Now()}}
}

func (m *mirrorer) round(ctx context.Context) outcome {
	out := outcome{began: time.Now(), equal: map[transfer.Kind]int{}, providers: map[string]int{}}
	if out.err = m.recall(); out.err != nil {
		return out
	}
	spaces, errs := m.namespaces(ctx, m.spaces)
	m.spaces = m.withMine(spaces)
	found, failed := both(m.Link, func(i int) (*census, error) {
		if errs[i] != nil {
			return nil, errs[i]
		}
		return m.list(ctx, i)
	})
	out.err = cmp.Or(errs[from], errs[to], failed[from], failed[to])
	for side, here := range found {
		if here == nil {
			m.orphans[side] = nil
			continue
		}
		out.providers[m.sides[side].Name] = len(here.own)
		out.differences = append(out.differences, here.unseen...)
		steps, same := m.plan(side, here, found[1-side])
		if err := m.remember(side, here, steps); err != nil {
			out.err = err
			return out
		}
		out.equal[transfer.Ephemeral] += same
		out.err = cmp.Or(out.err, m.apply(ctx, side, here, steps))
		for _, s := range steps {
			out.differences = append(out.differences, Difference{s.in.Key.String(), s.why})
		}
	}
	return out
}

func (m *mirrorer) list(ctx context.Context, side int) (*census, error) {
	all, unseen, err := m.instances(ctx, m.sides[side], m.spaces)
	if err != nil {
		return nil, err
	}
	c := &census{own: map[transfer.Key]Instance{}, mirrors: map[transfer.Key]Instance{}, strays: map[transfer.Key]Instance{}, others: map[transfer.Key]bool{}, unseen: unseen}
	for _, in := range all {
		in = m.remarked(side, in)
		mirror, selected := in.Metadata[naming.MetaOrigin] == m.sides[1-side].Name, m.rules.selects(in.Key)
		switch {
		case in.Key.Kind != transfer.Ephemeral:
		case mirror && selected && m.feeds(side):
			c.mirrors[in.Key] = in
		case mirror:
			c.strays[in.Key] = in
		case in.Metadata[naming.MetaOrigin] != "" || !in.Healthy:
		case selected:
			c.own[in.Key] = in
		default:
			c.others[in.Key] = true
		}
	}
	m.heard[side] = time.Now()
	return c, nil
}

// mirrorOf returns the mirror of an instance. Long heartbeat timeouts keep the mirror registered if
// this process dies.
func (m *mirrorer) mirrorOf(in Instance, origin int) Instance {
	meta, timeout := map[string]string{}, m.timeout()
	maps.Copy(meta, in.Metadata)
	meta[naming.MetaOrigin], meta[beatTimeout], meta[deleteTimeout] = m.sides[origin].Name, timeout, timeout
	in.Metadata = meta
	return in
}

// plan returns the steps that update the mirrors on a side, and the number of mirrors that are up
// to date. origin is nil if the other side did not respond.
func (m *mirrorer) plan(side int, here, origin *census) (steps []*step, same int) {
	if origin == nil {
		if time.Since(m.heard[1-side]) < m.rules.Hold {
			m.orphans[side] = nil
			return nil, 0
		}
		origin = &census{}
	}
	stale := maps.Clone(here.mirrors)
	for k, in := range here.strays { // remove our own, and any whose original no longer exists
		if m.mine[side][k] || m.feeds(side) && origin.others != nil && !origin.others[k] {
			stale[k] = in
		}
	}
	served := map[transfer.Key]bool{} // services that have an instance on this side other than stale mirrors
	for k, in := range here.own {
		if in.Enabled {
			served[k.As(transfer.Service, "")] = true
		}
	}
	for k, in := range origin.own {
		if _, moved := here.own[k]; moved || !in.Enabled || !m.feeds(side) {
			continue
		}
		delete(stale, k)
		want, has := m.mirrorOf(in, 1-side), here.mirrors[k]
		if has.Healthy && has.Enabled && float32(has.Weight) == float32(want.Weight) && maps.Equal(has.Metadata, want.Metadata) { // r-nacos stores weights as float32
			served[k.As(transfer.Service, "")] = true
			same++
			continue
		}
		steps = append(steps, &step{want, m.sides[side].Registry.Register, "mirror is missing or does not match the instance on " + m.sides[1-side].Name})
	}
	return append(steps, m.retire(side, stale, served)...), same
}

// planRemovals removes a mirror once it is stale in two consecutive listings. The last mirrors of a
// service wait for the grace period, because a restarted server is empty until its clients
// reconnect.
func (m *mirrorer) retire(side int, stale map[transfer.Key]Instance, served map[transfer.Key]bool) (steps []*step) {
	orphans := map[transfer.Key]time.Time{}
	for k, in := range stale {
		s := &step{in: in, why: "original instance no longer exists on " + m.sides[1-side].Name}
		if !m.rules.selects(k) || !m.feeds(side) {
			s.why = "mirror is no longer selected for replication"
		}
		since, again := m.orphans[side][k]
		if !again {
			since = time.Now()
		} else if served[k.As(transfer.Service, "")] || time.Since(since) >= m.rules.Grace {
			s.do = m.sides[side].Registry.Deregister
		}
		orphans[k], steps = since, append(steps, s)
	}
	m.orphans[side] = orphans
	return steps
}

// apply executes the steps on a side, and sends heartbeats for the side's other mirrors if they are
// due.
func (m *mirrorer) apply(ctx context.Context, side int, here *census, steps []*step) error {
	if m.state == nil {
		return nil
	}
	dst, others := m.sides[side], maps.Clone(here.mirrors)
	var due []*step
	for _, s := range steps {
		if s.do != nil {
			due = append(due, s)
			delete(others, s.in.Key)
			m.count(&m.status.Writes)
		}
	}
	if time.Since(m.renewed[side]) >= dst.Beat {
		m.renewed[side] = time.Now()
		for _, in := range others {
			due = append(due, &step{in: in, do: dst.Registry.Renew})
		}
	}
	return each(ctx, due, func(s *step) error {
		err := s.do(ctx, s.in)
		if err != nil {
			s.why = dst.Name + ": " + err.Error()
		}
		return err
	})
}
