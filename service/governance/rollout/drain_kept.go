package rollout

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/naming"
)

// KeptDrainKind is the record kind of a kept drain. The record's name is the address.
const KeptDrainKind = "kept drain"

// keptRecord is the stored value of a kept drain.
type keptRecord struct {
	Forced bool `json:"forced"` // shown in the change history
}

// KeptDrain is a drain that lasts until an operator ends it. It covers every instance at its
// address in its namespace, including those that register later.
type KeptDrain struct {
	Namespace string           `json:"namespaceId"`
	Address   string           `json:"address"` // IP or IP:PORT
	IP        string           `json:"ip"`
	Port      uint16           `json:"port"` // 0 means all ports
	Author    string           `json:"author"`
	Started   int64            `json:"started"`  // in Unix milliseconds
	Services  []DrainedService `json:"services"` // the services that have an instance at the address now
}

func (d *KeptDrain) host() naming.Host { return naming.Host{IP: d.IP, Port: d.Port} }

func (d *KeptDrain) ref(user string) records.Ref {
	return records.Ref{Key: records.Key{Namespace: d.Namespace, Name: d.Address}, Author: user}
}

// Permit returns an error unless the user may write all services of a namespace. A kept drain needs
// that permission, because it also covers services that register later.
type Permit func(namespace string) error

// openKeptDrains loads the kept drains. They are not portable, so that neither a point-in-time
// restore nor replication ends one.
func (s *Service) openKeptDrains(ctx context.Context) (err error) {
	s.kept, err = records.Open(ctx, s.o.Store, records.Kind{
		Name: KeptDrainKind, Plural: "kept drains", Of: records.OfNamespace, Limit: 500, Total: 2000,
	}, records.Hooks[keptRecord]{Changed: func(k records.Key, v *keptRecord) {
		s.o.Naming.SetKept(k.Namespace, naming.ParseHost(k.Name), v != nil)
	}})
	return err
}

// findKept returns the matching kept drains of a namespace, or of all namespaces if it is empty.
// They are sorted, and have no services.
func (s *Service) findKept(namespace string, match func(naming.Host) bool) (all []KeptDrain) {
	for k, r := range s.kept.Records {
		if h := naming.ParseHost(k.Name); (namespace == "" || k.Namespace == namespace) && match(h) {
			all = append(all, KeptDrain{k.Namespace, k.Name, h.IP, h.Port, r.Author, r.Modified, []DrainedService{}})
		}
	}
	slices.SortFunc(all, func(a, b KeptDrain) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.IP, b.IP), cmp.Compare(a.Port, b.Port))
	})
	return all
}

// covers reports whether t selects all instances at h.
func (t *DrainTarget) covers(h naming.Host) bool {
	return slices.ContainsFunc(t.hosts(), func(x naming.Host) bool { return service.SameIP(x.IP, h.IP) && (x.Port == 0 || x.Port == h.Port) })
}

// overlaps reports whether t selects some instances at h.
func (t *DrainTarget) overlaps(h naming.Host) bool {
	return t.covers(h) || (h.Port == 0 && service.SameIP(t.IP, h.IP))
}

// keptWarnings returns a warning for each kept drain at the target in the namespaces of keys.
func (s *Service) keptWarnings(t *DrainTarget, keys []naming.Key) (all []service.Warning) {
	for _, d := range s.findKept(t.Namespace, t.overlaps) {
		if slices.ContainsFunc(keys, func(k naming.Key) bool { return k.Namespace == d.Namespace }) {
			all = append(all, service.Warning{
				Key: "drain_kept", Params: map[string]string{"address": d.Address, "namespaceId": d.Namespace},
				Message: d.Address + ` stays out of traffic because of a kept drain; to end it, run "` + d.host().UndrainCommand(d.Namespace) + `"`,
			})
		}
	}
	return all
}

// KeptDrains lists the kept drains of a namespace, or of all namespaces if it is empty. sees reports
// whether the user may read a service, or all services if the key has only a namespace. A user who
// may read only some services gets the drains that cover an instance of those.
func (s *Service) KeptDrains(ctx context.Context, namespace string, sees func(naming.Key) bool) []KeptDrain {
	catchUp(ctx, s.kept, records.Key{})
	all := s.findKept(namespace, func(naming.Host) bool { return true })
	if len(all) == 0 {
		return []KeptDrain{}
	}
	placed := s.o.Naming.Placed(func(k naming.Key) bool { return namespace == "" || k.Namespace == namespace })
	placed = slices.DeleteFunc(placed, func(p naming.Placed) bool { return !p.Shown.Kept() || !sees(*p.Key) })
	for i := range all {
		var keys []naming.Key
		for _, p := range placed {
			if p.Key.Namespace == all[i].Namespace && all[i].host().Has(p.Shown) {
				keys = append(keys, *p.Key)
			}
		}
		all[i].Services = drainedServices(keys)
	}
	return slices.DeleteFunc(all, func(d KeptDrain) bool { return len(d.Services) == 0 && !sees(naming.Key{Namespace: d.Namespace}) })
}

// servicesAt returns the services that the user may write and that have any instance at the target.
func (s *Service) servicesAt(t *DrainTarget) []naming.Key {
	drainable, others := s.scanServices(t)
	return sortedKeys(append(drainable, others...))
}

// KeepDrain stores a kept drain for each port of the target, and then waits for the callers as
// DrainAddress does. The drain stays stored if the wait fails. A target in all namespaces selects
// those in which the address has an instance.
//
// Unless r.Force is set, KeepDrain fails without a change if the address has no instance, or if it
// has the last serving instance of a service or a subscribed cluster. It does not wait for a
// replacement, and does not restore the instances if their replacements fail later.
func (s *Service) KeepDrain(ctx context.Context, r DrainRequest, permit Permit) (DrainResult, error) {
	if err := r.validate(); err != nil {
		return DrainResult{}, err
	}
	defer s.drains.Add(-1)
	if s.drains.Add(1) > maxDrains {
		return DrainResult{}, tooManyDrainsError()
	}
	if _, err := s.kept.Latest(ctx, records.Ref{}); err != nil { // also waits for the instances of other nodes
		return DrainResult{}, err
	}
	keys := s.servicesAt(&r.DrainTarget)
	drains, err := s.planKept(&r, keys, permit)
	if err != nil {
		return DrainResult{}, err
	}
	d := &addressDrain{s: s, r: r, hosts: r.hosts(), services: map[naming.Key]*serviceDrain{}}
	before := map[naming.Key]*naming.View{}
	for _, k := range keys {
		before[k], d.services[k] = s.o.Naming.View(k), &serviceDrain{phase: phaseForced}
	}
	if err := d.storeKept(ctx, drains, before); err != nil {
		return DrainResult{}, err
	}
	for k, x := range d.services {
		x.losses = before[k].LossWarnings(s.o.Naming.View(k))
	}
	d.r.kept = drains
	return d.run(ctx, nil)
}

// planKept checks a request, and returns the kept drains that it asks for. keys lists the services
// at the target.
func (s *Service) planKept(r *DrainRequest, keys []naming.Key, permit Permit) (drains []KeptDrain, _ error) {
	if _, _, err := net.SplitHostPort(r.IP); err == nil {
		return nil, service.Errorf(service.BadParam, "ip must not contain a port; use the parameter port").Because("not_host").At("ip")
	}
	namespaces := []string{r.Namespace}
	if r.Namespace == "" {
		namespaces = nil
		for _, k := range keys {
			namespaces = append(namespaces, k.Namespace)
		}
	}
	for _, namespace := range slices.Compact(namespaces) {
		if err := permit(namespace); err != nil {
			return nil, err
		}
		for _, h := range r.hosts() {
			drains = append(drains, KeptDrain{Namespace: namespace, Address: h.String(), IP: h.IP, Port: h.Port})
		}
	}
	switch {
	case len(keys) > maxDrainServices:
		return nil, tooManyServicesError()
	case len(drains) == 0, len(keys) == 0 && !r.Force && !s.areKept(drains):
		return nil, service.Errorf(service.NotFound, "no instance at %s; check the address and the namespace, or force the drain in one namespace to keep out instances that register later", r.address()).
			Keyed("drain_empty")
	}
	return drains, nil
}

// areKept reports whether all of the drains are stored.
func (s *Service) areKept(drains []KeptDrain) bool {
	return !slices.ContainsFunc(drains, func(d KeptDrain) bool { return s.kept.Read(d.ref("").Key).Value == nil })
}

// storeKept stores all of the drains or none. before holds the services' views without them. It
// repeats its check after the writes, because simultaneous drains can count on each other's instances.
func (d *addressDrain) storeKept(ctx context.Context, drains []KeptDrain, before map[naming.Key]*naming.View) (err error) {
	if err = d.checkKept(ctx, before); err != nil {
		return err
	}
	var created []KeptDrain
	for _, x := range drains {
		isNew := false
		_, err = d.s.kept.Change(ctx, x.ref(d.r.User), func(old records.Record[keptRecord]) (*keptRecord, error) {
			isNew = old.Value == nil
			return cmp.Or(old.Value, &keptRecord{Forced: d.r.Force}), nil
		})
		if err != nil {
			break
		}
		if isNew {
			created = append(created, x)
		}
	}
	if err == nil {
		err = d.checkKept(ctx, before)
	}
	if err != nil {
		return errors.Join(err, d.s.removeKept(context.WithoutCancel(ctx), created, d.r.User))
	}
	return nil
}

// checkKept returns an error if a kept drain that is not forced may leave callers without an instance.
func (d *addressDrain) checkKept(ctx context.Context, before map[naming.Key]*naming.View) error {
	if d.r.Force {
		return nil
	}
	var gaps []gap
	for k, v := range before {
		gaps = append(gaps, findGap(d.s.o.Naming.View(k), d.isAtAddress, func() *naming.View { return v }))
	}
	impacts := d.s.queryImpact(ctx, gaps...)
	if last := keysWithImpact(impacts, impactOutage); len(last) > 0 {
		names := formatServices(last)
		return service.Errorf(service.Conflict, "%s was not drained, because no other instance can take over in %s; start one in the same cluster, or force the drain", d.r.address(), names).
			Keyed("drain_last", "services", names)
	}
	if len(keysWithImpact(impacts, impactUnknown)) > 0 {
		return service.Errorf(service.Unavailable, "%s was not drained, because a node that may have subscribers of its cluster did not respond; try again, or force the drain", d.r.address())
	}
	return nil
}

func (s *Service) removeKept(ctx context.Context, drains []KeptDrain, user string) error {
	for _, d := range drains {
		if err := s.kept.Delete(ctx, d.ref(user)); err != nil && !service.Is(err, service.NotFound) {
			return err
		}
	}
	return nil
}

// EndKeptDrain ends the kept drains at the target, whether or not an instance is registered there.
// It also restores the instances that an ordinary drain has disabled.
func (s *Service) EndKeptDrain(ctx context.Context, t DrainTarget, permit Permit) (DrainResult, error) {
	if err := t.validate(); err != nil {
		return DrainResult{}, err
	}
	if t.Namespace != "" {
		if err := permit(t.Namespace); err != nil {
			return DrainResult{}, err
		}
	}
	if _, err := s.kept.Latest(ctx, records.Ref{}); err != nil {
		return DrainResult{}, err
	}
	keys := s.servicesAt(&t)
	drains := slices.DeleteFunc(s.findKept(t.Namespace, t.overlaps), func(d KeptDrain) bool { // do not reveal the drains of other teams
		return !t.MayWrite(naming.Key{Namespace: d.Namespace}) && !slices.ContainsFunc(keys, func(k naming.Key) bool { return k.Namespace == d.Namespace })
	})
	if len(drains) == 0 {
		return DrainResult{}, service.Errorf(service.NotFound, `no kept drain at %s that you may end; run "pharos instance drains" to list them`, t.address()).
			Because("missing_or_hidden")
	}
	for _, d := range drains {
		if err := permit(d.Namespace); err != nil {
			return DrainResult{}, err
		}
		if !t.covers(d.host()) {
			return DrainResult{}, service.Errorf(service.BadParam, `the kept drain of %s covers all ports; to end it, run "%s"`, d.Address, d.host().UndrainCommand(d.Namespace)).
				Because("drain_all_ports", "name", d.Address)
		}
	}
	if err := s.removeKept(ctx, drains, t.User); err != nil {
		return DrainResult{}, err
	}
	if s.queryDrain(ctx, &t, drainUndo, keys).SilentNodes > 0 {
		return newDrainResult(keys, &service.Warning{Key: "drain_unconfirmed", Message: "a node did not respond, so an ordinary drain at this address may last until it expires"}), nil
	}
	return newDrainResult(keys, nil), nil
}
