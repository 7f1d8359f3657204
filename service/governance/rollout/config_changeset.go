package rollout

import (
	"context"
	"encoding/json"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/config"
)

// deriveChange returns the guardChange for a set that writes rollouts without setting a guard, as an
// undo does, or nil if no guard is affected. Nobody has asked for such a write to reach more clients, so
// a changed rollout becomes manual. A started rollout must not inherit the guard of an earlier one,
// which remains until the leader has noticed the end.
func (c *Configs) deriveChange(_ context.Context, set *config.Set) ([]byte, error) {
	var x guardChange
	for _, w := range set.Writes {
		if w.Gray != persistence.BetaName || w.After == config.ExpectAbsent {
			continue
		}
		switch g := c.guards.Read(guardKey(w.Key)).Value; {
		case g == nil || g.Withdrawn:
		case w.Before == config.ExpectAbsent:
			x.Remove = append(x.Remove, w.Key)
		case g.Auto.Seconds > 0:
			x.Manual = append(x.Manual, w.Key)
		}
	}
	if len(x.Remove)+len(x.Manual) == 0 {
		return nil, nil
	}
	return json.Marshal(x)
}

// applyChange applies the guardChange of a change set, before the set writes its configs.
func (c *Configs) applyChange(ctx context.Context, data []byte, _ *config.Applied) error {
	var x guardChange
	if err := json.Unmarshal(data, &x); err != nil {
		return err
	}
	for _, k := range x.Remove {
		if err := c.store(ctx, k, nil); err != nil {
			return err
		}
	}
	for _, k := range x.Manual {
		if err := c.makeManual(ctx, k); err != nil {
			return err
		}
	}
	if x.ID == "" {
		return nil
	}
	if by := config.AuthorOf(ctx); by.Approver != "" && x.Auto.Seconds > 0 {
		x.Auto.By = by
	}
	return c.arm(ctx, &x)
}

// makeManual removes the schedule of a rollout, and retains its guard.
func (c *Configs) makeManual(ctx context.Context, k config.Key) error {
	_, err := c.guards.Change(audit.With(ctx, nil), records.Ref{Key: guardKey(k)}, func(old records.Record[configGuard]) (*configGuard, error) {
		if old.Value == nil {
			return nil, nil
		}
		g := *old.Value
		g.Auto = autoRollout{}
		return &g, nil
	})
	return err
}
