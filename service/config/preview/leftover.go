package preview

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	"github.com/pharos-registry/pharos/service/config/leftover"
	"github.com/pharos-registry/pharos/service/config/listeners"
)

// addLeftoverWarnings warns if a rollback, restore or undo removes keys that Java clients have.
func (s *Service) addLeftoverWarnings(ctx context.Context, actor changerequest.Actor, action string, p *service.Preview, all []*configChange) {
	ctx, cancel := context.WithTimeout(ctx, listenersTimeout)
	defer cancel()
	reverts := slices.Contains([]string{"restore", "restore-namespace", "undo"}, action)
	var g errgroup.Group
	g.SetLimit(listenerQueries)
	for _, c := range all {
		if (!reverts && !c.onlyAborts()) || c.omitted || !actor.Viewer.Allows(config.Resource(c.key), auth.Read) {
			continue
		}
		if e := c.firstEffect(p); e != nil {
			g.Go(func() error {
				e.Warnings = append(e.Warnings, s.leftoverWarnings(ctx, actor, c, e.Type)...)
				return nil
			})
		}
	}
	_ = g.Wait() // the functions return no errors
}

// leftoverWarnings returns a warning for each move that costs Java clients a key.
func (s *Service) leftoverWarnings(ctx context.Context, actor changerequest.Actor, c *configChange, typ string) (all []service.Warning) {
	for _, x := range c.changes {
		for _, m := range c.movesOf(x) {
			before, after := c.before[m.from], c.after(m.to)
			keys := leftover.Keys(actor.Secrets, typ, c.key.DataID, before.Mergeable(), after.Mergeable())
			if len(keys) == 0 {
				continue
			}
			lines, _ := s.o.Listeners.ConnectedOf(ctx, c.key) // the effect already reports an unreachable node
			r := leftover.Find(keys, lines, func(l *listeners.Line) bool { return c.moveOf(l.Viewer()) == m })
			if r != (leftover.Report{}) {
				all = append(all, r.Warning("removed_keys",
					"this change removes keys whose values Spring keeps until a restart ({keys}); restart the Java clients at {addresses} afterward"))
			}
		}
	}
	return all
}
