package config

import (
	"cmp"
	"context"
	"slices"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// Increase is a request to change the target of a rollout, to more clients or fewer.
type Increase struct {
	Key Key
	To  string // the new target: comma-separated addresses and selectors
	// From and MD5, if not empty, are the target list and the MD5 that the beta version must
	// currently have.
	From, MD5 string
	By        Author
}

// IncreaseRollout retargets a rollout: it changes which clients receive the beta version, without changing
// its content or Base. It returns an [OvertakenError] if a precondition fails.
func (s *Service) IncreaseRollout(ctx context.Context, w Increase) (*Published, error) {
	to, err := normalizeTargetList(w.To)
	if err != nil {
		return nil, err
	}
	if err := s.o.Store.Current(ctx); err != nil {
		return nil, service.Stored(err)
	}
	g, err := s.Gray(ctx, w.Key, persistence.BetaName)
	switch {
	case err != nil:
		return nil, err
	case g == nil:
		return nil, service.Errorf(service.NotFound, "this config has no rollout; to start a rollout, publish the config with betaIps").
			Because("rollout_missing")
	case w.MD5 != "" && w.MD5 != g.MD5, w.From != "" && w.From != BetaIPs(g):
		return nil, s.Overtaken(ctx, w.Key, g.Name)
	}
	p := Publish{Key: w.Key, Content: g.Content, EncryptedKey: g.EncryptedDataKey, AppName: &g.AppName, BetaIPs: to, By: w.By}
	return s.PublishExpecting(ctx, p, cmp.Or(g.MD5, ExpectAny))
}

// CheckBetaIPs returns an error if a rollout target list has a malformed selector or address.
func CheckBetaIPs(list string) error {
	_, err := normalizeTargetList(list)
	return err
}

// Grayed returns the sorted keys of the configs that have canary versions. It does not scan other
// configs.
func (c *Cache) Grayed() []Key {
	var all []Key
	c.forEachGrayed(func(e *entry) { all = append(all, e.key) })
	slices.SortFunc(all, func(a, b Key) int {
		return cmp.Or(cmp.Compare(a.Tenant, b.Tenant), cmp.Compare(a.DataID, b.DataID), cmp.Compare(a.Group, b.Group))
	})
	return all
}

// listenersToNotify returns the listeners to notify after e.item replaced old, and records them as
// outdated. As in Nacos, all listeners are notified. If either item has selectors or a repair,
// listeners whose content is unchanged are skipped. The caller holds the shard lock.
func (c *Cache) listenersToNotify(e *entry, old *Item) []Listener {
	affected := func(Listener) bool { return true }
	if old.selectors() != nil || e.item.selectors() != nil || old.hasRepair() || e.item.hasRepair() {
		affected = func(l Listener) bool { return old.MD5(l.Viewer()) != e.item.MD5(l.Viewer()) }
	}
	woken, behind := e.markNotified(affected)
	c.lags.recordNotified(e.key, old, behind)
	return woken
}
