package rollout

import (
	"context"
	"crypto/rand"
	"encoding/json"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/config"
)

// applyChange applies the guardChange of a change set, before the set writes its configs.
func (c *Configs) applyChange(ctx context.Context, data []byte, _ *config.Applied) error {
	var x guardChange
	if err := json.Unmarshal(data, &x); err != nil {
		return err
	}
	if by := config.AuthorOf(ctx); by.Approver != "" && x.Auto.Seconds > 0 {
		x.Auto.By = by
	}
	for _, k := range x.Others {
		if err := c.store(ctx, k, nil); err != nil {
			return err
		}
	}
	return c.arm(ctx, &x)
}

// deriveRemoval returns a guardChange that keeps the rollouts that a set starts, as an undo does, from
// inheriting a guard and its schedule. A guard outlives its rollout until the leader has noticed the
// end. The result is nil if there is no such guard.
func (c *Configs) deriveRemoval(_ context.Context, set *config.Set) ([]byte, error) {
	var keys []config.Key
	for _, w := range set.Writes {
		if w.Gray != persistence.BetaName || w.Before != config.ExpectAbsent {
			continue
		}
		if g := c.guards.Read(guardKey(w.Key)).Value; g != nil && !g.Withdrawn {
			keys = append(keys, w.Key)
		}
	}
	if len(keys) == 0 {
		return nil, nil
	}
	return json.Marshal(guardChange{ID: rand.Text(), Config: keys[0], Others: keys[1:]})
}
