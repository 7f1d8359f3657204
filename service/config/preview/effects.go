package preview

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
)

// configChange holds the planned changes to one config, and the state that they apply to. It
// translates stored versions into what clients receive: for example, the start of a rollout stores
// a new canary version, but its clients see a change from the main version. Versions are identified
// by their rollout name, which is empty for the main version.
type configChange struct {
	key     config.Key
	changes []*changerequest.Change          // the main version first
	before  map[string]changerequest.Version // the main and canary versions before the change, by rollout name
	omitted bool                             // the content was dropped to limit memory

	// The following fields are not set for a change request that is no longer open.
	itemBefore, itemAfter *config.Item
	clients               *service.AffectedClients // Affected is not set
	moves                 map[move]int             // the number of listeners that make each move
	addresses             map[string][]string      // listener addresses, by the rollout name of the version that they receive afterward
	proxy                 string                   // see possibleProxy
}

// move holds the rollout names of the versions that a listener receives before and after a change.
// An empty name is the main version.
type move struct{ from, to string }

func (c *configChange) changeOf(name string) *changerequest.Change {
	if i := slices.IndexFunc(c.changes, func(x *changerequest.Change) bool { return x.Gray == name }); i >= 0 {
		return c.changes[i]
	}
	return nil
}

func (c *configChange) after(name string) changerequest.Version {
	if x := c.changeOf(name); x != nil {
		return x.After
	}
	return c.before[name]
}

// onlyAborts reports whether the change only returns the clients of rollouts to the main version.
func (c *configChange) onlyAborts() bool {
	stable := c.before[""]
	return stable.Exists() && !slices.ContainsFunc(c.changes, func(x *changerequest.Change) bool { return x.Gray == "" || x.After.Exists() })
}

// promotes reports whether x removes a rollout whose content becomes the main version. action is
// the requested operation; unless it is "promote", a removal without a publish is a rollback.
func (c *configChange) promotes(x *changerequest.Change, action string) bool {
	stable := c.after("")
	removal := service.RolloutRemoval{MD5: x.Before.Digest(), MainMD5: stable.Digest(), Rollback: action != "promote" && c.changeOf("") == nil}
	return x.Gray != "" && !x.After.Exists() && removal.IsPromotion()
}

// effects returns the effects of the changed versions, normally one for each. If a change moves
// listeners between different pairs of versions, as a new rollout target does when it both adds and
// removes clients, each pair gets an effect.
func (c *configChange) effects(action string) (all []service.Effect) {
	for _, x := range c.changes {
		effectAction, part, primary := c.classify(x, action)
		moves := c.movesOf(x)
		if effectAction == "" {
			// The change to the main version describes this promotion. Add only the listeners that get
			// other content, because they also match another rollout.
			for _, m := range moves {
				all = append(all, c.effect("rollout-promote", x.Gray, m))
			}
			continue
		}
		retargets := x.Gray != "" && x.Before.Content == x.After.Content
		// Put the primary move first, and add it if no listener makes it. The exception is a change to only
		// a rollout's target that moves listeners in other ways: their moves describe it.
		if slices.Contains(moves, primary) || !retargets || len(moves) == 0 {
			moves = append([]move{primary}, slices.DeleteFunc(moves, func(m move) bool { return m == primary })...)
		}
		for i, m := range moves {
			e := c.effect(effectAction, cmp.Or(part, m.from, m.to), m)
			if i == 0 {
				e.Attributes = attributeChanges(x)
				e.Traffic = c.traffic(action)
				e.Warnings = c.warnings(x)
			}
			all = append(all, e)
		}
	}
	return all
}

// classify returns the effect action of x, the name of the rollout that x concerns, and the
// listener move that shows x best. The action argument is the operation being previewed. The
// returned name is empty if the change to the main version already describes x.
func (c *configChange) classify(x *changerequest.Change, action string) (name, rollout string, main move) {
	if x.Gray == "" {
		if i := slices.IndexFunc(c.changes, func(g *changerequest.Change) bool { return c.promotes(g, action) }); i >= 0 && x.After.Exists() {
			return "rollout-promote", c.changes[i].Gray, move{}
		}
		return mainVersionAction(x), "", move{}
	}
	stable := c.changeOf("")
	switch {
	case !x.Before.Exists():
		return "rollout-start", x.Gray, move{"", x.Gray}
	case x.After.Exists() && x.Before.Content != x.After.Content:
		return "rollout-update", x.Gray, move{x.Gray, x.Gray}
	case x.After.Exists():
		return "rollout-update", x.Gray, move{"", x.Gray}
	case !c.promotes(x, action):
		return "rollout-abort", x.Gray, move{x.Gray, ""}
	case stable == nil:
		return "rollout-promote", x.Gray, move{}
	}
	return "", "", move{}
}

func mainVersionAction(x *changerequest.Change) string {
	switch {
	case !x.Before.Exists():
		return "create"
	case !x.After.Exists():
		return "delete"
	case x.Before.Content == x.After.Content && !x.IsHeld():
		return "metadata"
	}
	return "update"
}

// differs reports whether the listeners that make a move receive different content afterward.
func (c *configChange) differs(m move) bool {
	before, after := c.before[m.from], c.after(m.to)
	return before.Digest() != after.Digest()
}

// movesOf returns the moves that x causes and that change what listeners receive.
func (c *configChange) movesOf(x *changerequest.Change) (all []move) {
	for m, listeners := range c.moves {
		// A move is caused by the change to its destination version, or else by the change to its source
		// version. The exception is a move from a changed rollout to the main version, which the rollout's
		// change causes.
		cause := c.changeOf(m.from)
		if cause == nil || m.from == "" || (m.to != m.from && c.changeOf(m.to) != nil && m.to != "") {
			cause = cmp.Or(c.changeOf(m.to), cause)
		}
		if listeners > 0 && cause == x && c.differs(m) {
			all = append(all, m)
		}
	}
	slices.SortFunc(all, func(a, b move) int { return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(a.to, b.to)) })
	return all
}

func (c *configChange) effect(action, rollout string, m move) service.Effect {
	content := func(v changerequest.Version) *string {
		if !v.Exists() {
			return nil
		}
		return &v.Content
	}
	e := service.Effect{
		Kind: "config", Namespace: service.NamespaceID(c.key.Tenant), Group: c.key.Group, Name: c.key.DataID,
		Action: action, Part: rollout, Before: content(c.before[m.from]), After: content(c.after(m.to)),
		Type: cmp.Or(c.after("").Attributes.Type, c.before[""].Attributes.Type),
	}
	if c.clients != nil {
		e.Clients = new(*c.clients)
		if c.differs(m) {
			e.Clients.Affected = c.moves[m]
		}
	}
	return e
}

func attributeChanges(x *changerequest.Change) (all []service.AttributeChange) {
	const maxValue = 1024 // bytes; a schema can be much longer
	shorten := func(s string) string {
		if len(s) > maxValue {
			return strings.ToValidUTF8(s[:maxValue], "") + "…"
		}
		return s
	}
	target := func(stored string) string {
		rule, _ := persistence.ParseGrayRule(stored) // the main version has no rule
		return rule.Expr
	}
	before, after := &x.Before.Attributes, &x.After.Attributes
	candidates := []service.AttributeChange{{Name: "target", Before: target(before.Rule), After: target(after.Rule)}}
	if x.Gray == "" && x.After.Exists() {
		candidates = []service.AttributeChange{
			{Name: "type", Before: before.Type, After: after.Type},
			{Name: "appName", Before: before.App, After: after.App},
			{Name: "tags", Before: before.Tags, After: after.Tags},
			{Name: "desc", Before: before.Desc, After: after.Desc},
			{Name: "use", Before: before.Use, After: after.Use},
			{Name: "effect", Before: before.Effect, After: after.Effect},
			{Name: "schema", Before: before.Schema, After: after.Schema},
		}
	}
	for _, a := range candidates {
		if a.Before != a.After {
			all = append(all, service.AttributeChange{Name: a.Name, Before: shorten(a.Before), After: shorten(a.After)})
		}
	}
	return all
}

// traffic returns the percentage of listeners that receive each version. It returns nil if the
// config has no known listeners, has no rollouts, or no longer exists after the change.
func (c *configChange) traffic(action string) (all []service.TrafficChange) {
	names := map[string]bool{"": true}
	for _, g := range slices.Concat(c.itemBefore.Grays(), c.itemAfter.Grays()) {
		names[g.Name] = true
	}
	if c.clients == nil || c.clients.Total == 0 || len(names) == 1 || c.itemAfter == nil {
		return nil
	}
	promoted := "" // the rollout whose content the listeners of the main version receive afterward
	if i := slices.IndexFunc(c.changes, func(x *changerequest.Change) bool { return c.promotes(x, action) }); i >= 0 {
		promoted = c.changes[i].Gray
	}
	before, after := map[string]int{}, map[string]int{}
	for m, listeners := range c.moves {
		before[m.from] += listeners
		after[cmp.Or(m.to, promoted)] += listeners
	}
	percent := func(n int) float64 { return math.Round(float64(n)*10000/float64(c.clients.Total)) / 100 }
	for _, name := range slices.Sorted(maps.Keys(names)) {
		all = append(all, service.TrafficChange{Name: cmp.Or(name, "stable"), Canary: name != "", Before: percent(before[name]), After: percent(after[name])})
	}
	return all
}

func (c *configChange) warnings(x *changerequest.Change) (all []service.Warning) {
	if x.Gray == "" && x.After.Exists() && x.Before.Content != x.After.Content {
		all = c.exclusionWarnings(x)
	}
	if x.IsHeld() && x.After.Exists() {
		all = append(all, service.Warning{Key: "stores_held_config", Message: "this config has vanished from the database, and this change stores it again"})
	}
	if c.clients == nil {
		return all
	}
	losingCount := 0
	for _, m := range c.movesOf(x) {
		if after := c.after(m.to); !after.Exists() {
			losingCount += c.moves[m]
		}
	}
	if losingCount > 0 {
		all = append(all, service.Warning{
			Key: "listeners_lose_config", Params: map[string]string{"count": strconv.Itoa(losingCount)},
			Message: countClients(losingCount) + " will be notified that the config no longer exists",
		})
	}
	if x.Gray == persistence.BetaName && x.After.Exists() && c.proxy != "" {
		all = append(all, service.Warning{
			Key: "clients_behind_proxy", Params: map[string]string{"address": c.proxy, "total": strconv.Itoa(c.clients.Total)},
			Message: fmt.Sprintf("all %d clients connect from %s, so the rollout cannot tell them apart; if that is a proxy, make it set the X-Forwarded-For header", c.clients.Total, c.proxy),
		})
	}
	if x.Gray != "" && x.After.Exists() && c.clients.Total > 0 && len(c.addresses[x.Gray]) == 0 {
		all = append(all, service.Warning{
			Key: "rollout_no_clients", Params: map[string]string{"total": strconv.Itoa(c.clients.Total)},
			Message: fmt.Sprintf("the rollout reaches none of the clients that listen to this config now (%d); select clients by count or by address", c.clients.Total),
		})
	}
	return all
}

// exclusionWarnings returns a warning for each rollout whose clients will not receive a change to
// the main version. It skips a rollout that has the new content or whose content is also being
// changed.
func (c *configChange) exclusionWarnings(stable *changerequest.Change) (all []service.Warning) {
	const maxNamed = 5
	for _, g := range c.itemAfter.Grays() {
		if x := c.changeOf(g.Name); g.MD5 == stable.After.Digest() || (x != nil && x.Before.Content != x.After.Content) {
			continue
		}
		count := len(c.addresses[g.Name])
		unique := slices.Compact(slices.SortedFunc(slices.Values(c.addresses[g.Name]), service.CompareAddresses))
		addresses := strings.Join(unique[:min(len(unique), maxNamed)], ", ")
		if len(unique) > maxNamed {
			addresses += ", …"
		}
		audience := "none is listening now"
		if count > 0 {
			audience = countClients(count) + ": " + addresses
		}
		all = append(all, service.Warning{
			Key: "rollout_excluded", Params: map[string]string{"rollout": g.Name, "count": strconv.Itoa(count), "addresses": addresses},
			Message: fmt.Sprintf("clients of rollout %s (%s) stay on the rollout's content and do not receive this change", g.Name, audience),
		})
	}
	return all
}

func countClients(n int) string {
	if n == 1 {
		return "1 client"
	}
	return strconv.Itoa(n) + " clients"
}
