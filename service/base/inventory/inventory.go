// Package inventory defines who a client is, and merges what the nodes know about it. Every list of
// listeners, subscribers, callers or clients describes its items as a [Row], and passes the items of
// all nodes to [Merge].
package inventory

import (
	"cmp"
	"slices"
)

// Identity identifies a client on all nodes, across its connections. Clients at one address differ if
// their accounts or application names differ.
type Identity struct {
	IP      string
	App     string // the application name that the client reports; "" if it reports none
	Account string // the user or token that the client logs in with; "" if it does not log in
}

// Identify returns the identity of a client. It ignores the placeholders that SDKs send for a missing
// application name.
func Identify(ip, app, account string) Identity { return Identity{ip, AppName(app), account} }

// AppName returns app, or "" if app is a placeholder that SDKs send for a missing application name.
func AppName(app string) string {
	if app == "unknown" || app == "-" {
		return ""
	}
	return app
}

// Name returns the client's account or else its application name. It returns "" for an unnamed client.
func (id Identity) Name() string { return cmp.Or(id.Account, id.App) }

// DisplayName returns the client's account or else the result of namer, which may infer a name from the
// client's address.
func (id Identity) DisplayName(namer func(ip, app string) string) (name string, inferred bool) {
	if id.Account != "" {
		return id.Account, false
	}
	name = namer(id.IP, id.App)
	return name, name != id.App
}

// Subject is the config or service that a client uses.
type Subject struct {
	Namespace, Group, Name string
	Part                   string // tells apart the uses of one service, such as its instances
}

func (s Subject) compare(o Subject) int {
	return cmp.Or(cmp.Compare(s.Name, o.Name), cmp.Compare(s.Group, o.Group), cmp.Compare(s.Namespace, o.Namespace))
}

// Row says that a client uses a subject. A list leaves the fields empty by which it does not group.
type Row struct {
	Client  Identity
	Session string // tells apart the processes of one client, such as by their registry IDs
	Subject Subject
	Version string // the MD5 of the config that the client holds
	State   string
}

// States of a row, from worst to best.
const (
	Denied    = "denied"    // the client lacks a permission, or an intention denies its subscription
	Behind    = "behind"    // the client was notified of a config change, but has not fetched it
	Missing   = "missing"   // the config does not exist
	Unhealthy = "unhealthy" // the client's instance is unhealthy
	Empty     = "empty"     // the service has no serving instance
	Disabled  = "off"       // the client's instance is disabled, has weight 0, or is excluded by a rollout
	Gray      = "gray"      // the client is served a canary version
	OK        = "ok"
	Current   = "current" // the client has the current content of the config
	Reads     = "reads"   // the client reads the config without listening for changes
)

// Rank returns the sort key of a state. Worse states have lower keys.
func Rank(state string) int {
	states := [...]string{Denied, Behind, Missing, Unhealthy, Empty, Disabled, Gray, OK, Current, Reads}
	for i := range states {
		if states[i] == state {
			return i
		}
	}
	return len(states)
}

// Merge returns one item for each client, session and subject, in the order of their first appearance.
// A client has several items if it uses several connections, or a load balancer spreads its requests
// over the nodes. The result uses the memory of items.
//
// Merge retains the item in the worst state and, among those, the one with the greatest version, or else
// the first. It passes each of the others to add, which may be nil.
//
// SDKs send their application name only with some requests. An item without one therefore belongs to
// the application that uses the same account at the same address, if there is exactly one. An address
// alone never joins two clients.
func Merge[T any](items []T, describe func(*T) Row, add func(into, from *T)) []T {
	rows := make([]Row, len(items))
	for i := range items {
		rows[i] = describe(&items[i])
	}
	out := items[:0]
	for i, g := range group(rows) {
		item := items[i]
		if g.position == len(out) {
			out = append(out, item)
			continue
		}
		if g.replaces {
			out[g.position], item = item, out[g.position]
		}
		if add != nil {
			items[i] = item // out ends before i, so this slot is free, and item need not escape
			add(&out[g.position], &items[i])
		}
	}
	return out
}

// MergeSorted merges the items of one client, and sorts them by state, worst first, and then by subject.
func MergeSorted[T any](items []T, describe func(*T) Row) []T {
	items = Merge(items, describe, nil)
	slices.SortStableFunc(items, func(a, b T) int {
		x, y := describe(&a), describe(&b)
		return cmp.Or(Rank(x.State)-Rank(y.State), x.Subject.compare(y.Subject))
	})
	return items
}

// placement says where a row belongs in the result of Merge.
type placement struct {
	position int
	replaces bool // the row takes precedence over the earlier rows at that position
}

// group returns the placement of each row. It overwrites rows.
func group(rows []Row) []placement {
	completeApps(rows)
	type key struct {
		client  Identity
		session string
		subject Subject
	}
	placements, positions := make([]placement, len(rows)), make(map[key]int, len(rows))
	var retained []*Row
	for i := range rows {
		r := &rows[i]
		k := key{r.Client, r.Session, r.Subject}
		at, known := positions[k]
		if !known {
			placements[i].position, positions[k] = len(retained), len(retained)
			retained = append(retained, r)
			continue
		}
		old := retained[at]
		placements[i] = placement{at, cmp.Or(Rank(old.State)-Rank(r.State), cmp.Compare(r.Version, old.Version)) > 0}
		if placements[i].replaces {
			retained[at] = r
		}
	}
	return placements
}

// completeApps sets the missing application name of each row whose account and address have exactly one.
func completeApps(rows []Row) {
	apps := map[Identity]string{} // by address and account; "" if there are several
	for i := range rows {
		if c := rows[i].Client; c.Account != "" && c.App != "" {
			login := Identity{IP: c.IP, Account: c.Account}
			if other, known := apps[login]; known && other != c.App {
				c.App = ""
			}
			apps[login] = c.App
		}
	}
	for i := range rows {
		if c := &rows[i].Client; c.Account != "" && c.App == "" {
			c.App = apps[*c]
		}
	}
}
