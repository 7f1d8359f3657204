package replication

import (
	"cmp"
	"context"
	"maps"
	"time"

	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/operations/transfer"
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
type inventory struct {
	own               map[transfer.Key]Instance // selected, healthy instances that the side's own clients registered
	mirrors           map[transfer.Key]Instance // selected mirrors of the other side's instances
	unselectedMirrors map[transfer.Key]Instance // mirrors that the rules do not select; they may belong to another link
	unselectedOwn     map[transfer.Key]bool     // healthy instances of the side's own clients that the rules do not select
	unlisted          []Difference
}

// mirrorStep is an instance difference and the call that fixes it. The fix field is nil if the call
// must wait.
type mirrorStep struct {
	in     Instance
	fix    func(context.Context, Instance) error
	reason string
}

// mirrorer mirrors ephemeral instances. It recognizes its mirrors by their origin metadata and from
// the state file. Its arrays are indexed by side.
type mirrorer struct {
	*Link

	namespaceIDs []string
	listedAt     [2]time.Time                  // time of the last successful listing
	renewedAt    [2]time.Time                  // time of the last mirror heartbeats
	staleSince   [2]map[transfer.Key]time.Time // for each stale mirror, when it was first found stale
	managed      [2]map[transfer.Key]bool      // the mirrors that this link manages, as recorded in the state file
}

func newMirrorer(l *Link) *mirrorer {
	return &mirrorer{Link: l, listedAt: [2]time.Time{time.Now(), time.Now()}}
}

func (m *mirrorer) runRound(ctx context.Context) roundResult {
	out := roundResult{start: time.Now(), equal: map[transfer.Kind]int{}, providers: map[string]int{}}
	out.err = m.loadManaged()
	if out.err != nil {
		return out
	}
	namespaceIDs, errs := m.namespaces(ctx, m.namespaceIDs)
	m.namespaceIDs = m.withManagedNamespaces(namespaceIDs)
	found, listErrs := callBoth(m.Link, func(i int) (*inventory, error) {
		if errs[i] != nil {
			return nil, errs[i]
		}
		return m.takeInventory(ctx, i)
	})
	out.err = cmp.Or(errs[sourceSide], errs[targetSide], listErrs[sourceSide], listErrs[targetSide])
	for side, local := range found {
		if local == nil {
			m.staleSince[side] = nil
			continue
		}
		out.providers[m.sides[side].Name] = len(local.own)
		out.differences = append(out.differences, local.unlisted...)
		steps, same := m.planMirrors(side, local, found[1-side])
		if err := m.saveManaged(side, local, steps); err != nil {
			out.err = err
			return out
		}
		out.equal[transfer.Ephemeral] += same
		out.err = cmp.Or(out.err, m.apply(ctx, side, local, steps))
		for _, s := range steps {
			out.differences = append(out.differences, Difference{s.in.Key.String(), s.reason})
		}
	}
	return out
}

func (m *mirrorer) takeInventory(ctx context.Context, side int) (*inventory, error) {
	all, unlisted, err := m.listInstances(ctx, m.sides[side], m.namespaceIDs)
	if err != nil {
		return nil, err
	}
	inv := &inventory{own: map[transfer.Key]Instance{}, mirrors: map[transfer.Key]Instance{}, unselectedMirrors: map[transfer.Key]Instance{}, unselectedOwn: map[transfer.Key]bool{}, unlisted: unlisted}
	for _, in := range all {
		in = m.restoreOrigin(side, in)
		mirror := in.Metadata[naming.MetaOrigin] == m.sides[1-side].Name
		selected := m.rules.selects(in.Key)
		switch {
		case in.Key.Kind != transfer.Ephemeral: // only ephemeral instances are mirrored
		case mirror && selected && m.mirrorsTo(side):
			inv.mirrors[in.Key] = in
		case mirror:
			inv.unselectedMirrors[in.Key] = in
		case in.Metadata[naming.MetaOrigin] != "" || !in.Healthy: // skip mirrors from other origins, and unhealthy instances
		case selected:
			inv.own[in.Key] = in
		default:
			inv.unselectedOwn[in.Key] = true
		}
	}
	m.listedAt[side] = time.Now()
	return inv, nil
}

// mirrorOf returns the mirror of an instance. Long heartbeat timeouts keep the mirror registered if
// this process dies.
func (m *mirrorer) mirrorOf(in Instance, origin int) Instance {
	meta := map[string]string{}
	timeout := m.timeoutMillis()
	maps.Copy(meta, in.Metadata)
	meta[naming.MetaOrigin] = m.sides[origin].Name
	meta[beatTimeoutKey] = timeout
	meta[deleteTimeoutKey] = timeout
	in.Metadata = meta
	return in
}

// planMirrors returns the steps that update the mirrors on a side, and the number of mirrors that
// are up to date. The origin inventory is nil if the other side did not respond. The mirrors are
// then left alone until Rules.Hold has passed.
func (m *mirrorer) planMirrors(side int, local, origin *inventory) (steps []*mirrorStep, same int) {
	if origin == nil {
		if time.Since(m.listedAt[1-side]) < m.rules.Hold {
			m.staleSince[side] = nil
			return nil, 0
		}
		origin = &inventory{}
	}
	// Every selected mirror counts as stale until its original is found below.
	stale := maps.Clone(local.mirrors)
	for k, in := range local.unselectedMirrors {
		// An unselected mirror is stale if this link manages it, or if its original no longer exists.
		// origin.unselectedOwn is nil if the other side did not respond.
		if m.managed[side][k] || (m.mirrorsTo(side) && origin.unselectedOwn != nil && !origin.unselectedOwn[k]) {
			stale[k] = in
		}
	}
	served := map[transfer.Key]bool{} // services that have an instance on this side other than stale mirrors
	for k, in := range local.own {
		if in.Enabled {
			served[k.As(transfer.Service, "")] = true
		}
	}
	for k, in := range origin.own {
		if _, moved := local.own[k]; moved || !in.Enabled || !m.mirrorsTo(side) {
			continue
		}
		delete(stale, k)
		want, existing := m.mirrorOf(in, 1-side), local.mirrors[k]
		sameWeight := float32(existing.Weight) == float32(want.Weight) // r-nacos stores weights as float32
		if existing.Healthy && existing.Enabled && sameWeight && maps.Equal(existing.Metadata, want.Metadata) {
			served[k.As(transfer.Service, "")] = true
			same++
			continue
		}
		steps = append(steps, &mirrorStep{want, m.sides[side].Registry.Register, "mirror is missing or does not match the instance on " + m.sides[1-side].Name})
	}
	return append(steps, m.planRemovals(side, stale, served)...), same
}

// planRemovals returns a step for each stale mirror, and updates staleSince. A step removes its
// mirror once the mirror is stale in two consecutive listings. The last mirrors of a service also
// wait for the grace period, because a restarted origin server lists no instances until its clients
// reconnect.
func (m *mirrorer) planRemovals(side int, stale map[transfer.Key]Instance, served map[transfer.Key]bool) (steps []*mirrorStep) {
	staleSince := map[transfer.Key]time.Time{}
	for k, in := range stale {
		s := &mirrorStep{in: in, reason: "original instance no longer exists on " + m.sides[1-side].Name}
		if !m.rules.selects(k) || !m.mirrorsTo(side) {
			s.reason = "mirror is no longer selected for replication"
		}
		since, wasStale := m.staleSince[side][k]
		if !wasStale {
			since = time.Now()
		} else if served[k.As(transfer.Service, "")] || time.Since(since) >= m.rules.Grace {
			s.fix = m.sides[side].Registry.Deregister
		}
		staleSince[k] = since
		steps = append(steps, s)
	}
	m.staleSince[side] = staleSince
	return steps
}

// apply executes the steps that have a fix on a side, and sends heartbeats for the side's other
// mirrors if they are due. It does nothing in compare-only mode.
func (m *mirrorer) apply(ctx context.Context, side int, local *inventory, steps []*mirrorStep) error {
	if m.state == nil {
		return nil
	}
	dst, others := m.sides[side], maps.Clone(local.mirrors)
	var due []*mirrorStep
	for _, s := range steps {
		if s.fix != nil {
			due = append(due, s)
			delete(others, s.in.Key)
			m.increment(&m.status.Writes)
		}
	}
	if time.Since(m.renewedAt[side]) >= dst.Beat {
		m.renewedAt[side] = time.Now()
		for _, in := range others {
			due = append(due, &mirrorStep{in: in, fix: dst.Registry.Renew})
		}
	}
	return forEachParallel(ctx, due, func(s *mirrorStep) error {
		err := s.fix(ctx, s.in)
		if err != nil {
			s.reason = dst.Name + ": " + err.Error()
		}
		return err
	})
}
