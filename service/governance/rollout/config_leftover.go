package rollout

import (
	"context"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/leftover"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/config/merge"
)

// addedKeys holds the keys that a rollout adds to the main version. The leader finds them in advance,
// because a user's rollback deletes the rollout's content.
type addedKeys struct {
	rolloutMD5, mainMD5 string
	names               []string
}

// updateAddedKeys compares the two versions of a config if either has changed. After a failed read, the
// next check tries again.
func (c *Configs) updateAddedKeys(ctx context.Context, k config.Key, added *addedKeys) {
	configs := c.o.Configs
	if added.rolloutMD5 == configs.MD5(k, persistence.BetaName) && added.mainMD5 == configs.MD5(k, "") {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	canary, _ := configs.Text(ctx, k, persistence.BetaName)
	main, _ := configs.Text(ctx, k, "")
	if canary == nil || main == nil {
		return
	}
	content := func(t *config.Text) merge.Content {
		return merge.Content{Text: string(t.Content), DataKey: t.EncryptedKey}
	}
	*added = addedKeys{canary.MD5, main.MD5, leftover.Keys(c.o.Secrets, main.Type, k.DataID, content(canary), content(main))}
}

// findLeftover returns the keys that a rollback of g removes, and the Java clients that keep their values.
func (c *Configs) findLeftover(ctx context.Context, k config.Key, g *configGuard, added *addedKeys) leftover.Report {
	if len(added.names) == 0 || added.rolloutMD5 != g.MD5 {
		return leftover.Report{}
	}
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	lines, _ := c.o.Listeners.Of(ctx, k)
	selects := c.trial(k, g.Target)
	return leftover.Find(added.names, lines, func(l *listeners.Line) bool { return selects(l.Viewer()) })
}

func (g *configGuard) hasLeftover() bool { return g.Leftover != leftover.Report{} }

func (g *configGuard) leftoverWarning() *service.Warning {
	if !g.hasLeftover() {
		return nil
	}
	return new(g.Leftover.Warning("rollback_incomplete",
		"the rollback removed keys whose values Spring keeps until a restart ({keys}); restart the Java clients at {addresses}, unless they have restarted since"))
}

// Leftover returns the keys that the last rollback of a config removed, and the addresses of the Java
// clients that keep their values until they restart. Both are empty if there are none.
func (c *Configs) Leftover(subject service.Subject) (keys, addresses string) {
	k := config.Key{Tenant: config.Namespace(subject.Namespace), Group: subject.Group, DataID: subject.Name}
	if g := c.guards.Read(guardKey(k)).Value; g != nil {
		return g.Leftover.Keys, g.Leftover.Addresses
	}
	return "", ""
}
