package cli

import (
	"cmp"
	"context"
	"slices"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/base/inventory"
)

// listedListener is a row of "config listeners". Only an outdated listener has a HeldVersion.
type listedListener struct {
	client.RolloutListener
	client.HeldVersion
}

func listConfigListeners(ctx context.Context, c *Call) error {
	k := configKey(c, c.Args[0])
	x, err := c.Client.Rollouts().Config(ctx, k)
	if err == nil && len(x.Clients) == 0 { // otherwise a typo would look like an unused config
		_, err = c.Client.Config(ctx, k)
	}
	if err != nil {
		return err
	}
	if x.Partial {
		c.Notef(partialNote)
	}
	if len(x.Clients) == 0 {
		c.Notef(`No client listens to this config. Denied clients are not listed; to find them, run "%s".`, "pharos client list --denied"+serverFlags(c))
	}
	var held map[string]client.HeldVersion
	if slices.ContainsFunc(x.Clients, isOutdated) {
		if held, err = c.Client.HeldVersions(ctx, k); err != nil { // the states are useful even if the history is unavailable
			c.Notef("Warning: cannot look up the versions of outdated clients: %v", err)
		}
	}
	rows := mapSlice(x.Clients, func(l client.RolloutListener) listedListener {
		if !isOutdated(l) {
			return listedListener{RolloutListener: l}
		}
		return listedListener{l, held[l.MD5]}
	})
	return Table(c, rows, "CLIENT\tACCOUNT\tAPP\tVERSION\tSTATE", func(l listedListener) []any {
		_, wasLookedUp := held[l.MD5]
		return []any{l.IP, cmp.Or(l.Account, "-"), cmp.Or(inventory.AppName(l.App), "-"), l.describeVersion(wasLookedUp), listenerState(l.RolloutListener)}
	})
}

func isOutdated(l client.RolloutListener) bool { return l.State == "behind" }

// describeVersion names the version that the client holds.
func (l *listedListener) describeVersion(wasLookedUp bool) string {
	switch outdated := isOutdated(l.RolloutListener); {
	case !outdated && l.Gets != "":
		return "new"
	case !outdated:
		return "current"
	case l.MD5 == "":
		return "none"
	case !wasLookedUp:
		return "unknown"
	case l.Version == "":
		return "not in the history"
	case l.VersionAt == 0:
		return l.Version
	}
	return l.Version + " (" + localTime(l.VersionAt) + ")"
}

// listenerState says whether a client has fetched the version that it should have.
func listenerState(l client.RolloutListener) string {
	return cmp.Or(map[string]string{"gray": "canary", "behind": "outdated"}[l.State], l.State, "-")
}
