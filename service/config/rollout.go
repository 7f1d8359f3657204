package config

import (
	"cmp"
	"context"
	"slices"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// Widening gives the beta copy of a config to other clients: more of them, or fewer.
type Widening struct {
	Key Key
	To  string // addresses and terms, joined by commas
	// From is the list that the copy must have, and MD5 its digest; "" is any.
	From, MD5 string
	By        Author
}

// Widen changes who gets the beta copy. Its content and its Base stay. It returns an OvertakenError
// if the copy is not as expected.
func (s *Service) Widen(ctx context.Context, w Widening) (*Published, error) {
	to, err := checkAudience(w.To)
	if err != nil {
		return nil, err
	}
	if s.o.Current != nil {
		if err := s.o.Current(ctx); err != nil {
			return nil, service.Stored(err)
		}
	}
	g, err := s.Gray(ctx, w.Key, persistence.BetaName)
	switch {
	case err != nil:
		return nil, err
	case g == nil:
		return nil, service.Errorf(service.NotFound, "this config has no rollout; to start a rollout, publish the config with betaIps")
	case w.MD5 != "" && w.MD5 != g.MD5, w.From != "" && w.From != BetaIPs(g):
		return nil, s.Overtaken(ctx, w.Key, g.Name)
	}
	p := Publish{Key: w.Key, Content: g.Content, EncryptedKey: g.EncryptedDataKey, AppName: &g.AppName, BetaIPs: to, By: w.By}
	return s.PublishExpecting(ctx, p, cmp.Or(g.MD5, ExpectAny))
}

// CheckBetaIPs returns an error for a list with a malformed term, or with an address that no client can have.
func CheckBetaIPs(list string) error {
	_, err := checkAudience(list)
	return err
}

// Grayed returns the configs that have gray copies, in the order of their names. It does not
// look at the others.
func (c *Cache) Grayed() []Key {
	var all []Key
	c.eachGrayed(func(e *entry) { all = append(all, e.key) })
	slices.SortFunc(all, func(a, b Key) int {
		return cmp.Or(cmp.Compare(a.Tenant, b.Tenant), cmp.Compare(a.DataID, b.DataID), cmp.Compare(a.Group, b.Group))
	})
	return all
}

// wake returns the listeners to notify now that was has been replaced, and records that they are
// behind. As in Nacos these are all, but a rollout leaves alone those whose content stays. The shard
// is locked.
func (c *Cache) wake(e *entry, was *Item) []Listener {
	concerns := func(Listener) bool { return true }
	if was.audience() != nil || e.item.audience() != nil {
		concerns = func(l Listener) bool { return was.MD5(l.Viewer()) != e.item.MD5(l.Viewer()) }
	}
	woken, behind := e.spend(concerns)
	c.lags.woken(e.key, was, behind)
	return woken
}
