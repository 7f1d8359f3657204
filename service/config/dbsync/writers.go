package dbsync

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/config"
)

const (
	// maxUnclaimed limits the unclaimed history rows that a node remembers, and unclaimedRetention is
	// how long it remembers them.
	maxUnclaimed       = 20
	unclaimedRetention = 24 * time.Hour
	// claimMargin is how long before a peer's report, or after a write, the history row may become
	// visible.
	claimMargin = reportTimeout
	// failedClaimMargin replaces claimMargin after a failed write, which the database may yet commit.
	failedClaimMargin = time.Minute
)

// Write is a config change that polling found in the history.
type Write struct {
	NID  int64 // the history row's ID
	Key  config.Key
	Seen time.Time // when this node read the row
}

// Unclaimed returns the latest config changes that this node did not make and that no peer has
// reported, oldest first. Reports can be lost, so a change comes from a server outside the cluster
// only if every member returns it.
func (f *Follower) Unclaimed() []Write {
	f.claims.forgetIfChanged(f.members())
	return f.claims.list(time.Now())
}

func (f *Follower) members() []string {
	if f.o.Members == nil {
		return nil
	}
	return f.o.Members()
}

// recordUnclaimed remembers the newest of rows that no write of this cluster accounts for. The
// query that returned rows began at polled.
func (f *Follower) recordUnclaimed(rows []persistence.Change, polled time.Time) {
	f.claims.forgetIfChanged(f.members())
	rows = f.claims.filter(rows, polled)
	for _, r := range rows[max(0, len(rows)-maxUnclaimed):] {
		// Old rows come from a restored dump. The age limit is wider than any time zone error.
		if polled.Sub(r.Modified) < unclaimedRetention {
			f.claims.add(Write{r.NID, r.ConfigKey, polled})
		}
	}
}

// claimName identifies a config loosely, because a history row may spell the name in another case,
// or have the other tenant of the public namespace. The zero value matches every config.
type claimName struct{ group, dataID string }

func claimNameOf(k config.Key) claimName {
	fold := func(s string) string { return strings.ToLower(strings.TrimRight(s, " ")) }
	return claimName{fold(k.Group), fold(k.DataID)}
}

// claim records that this cluster is writing a config, or just has.
type claim struct {
	running int       // writes in progress
	until   time.Time // a poll that begins after this time has read the rows of the finished writes
}

// claims tells this cluster's history rows from those of other servers. Its zero value is ready to
// use.
type claims struct {
	mu        sync.Mutex // guards the following fields
	byName    map[claimName]claim
	unclaimed []Write
	members   []string // the member list under which unclaimed was collected
}

// begin claims the history rows of a write that this node is about to make.
func (c *claims) begin(k config.Key) (done func(error)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	name := c.update(claimNameOf(k), 1, 0)
	return func(err error) {
		margin := claimMargin
		if _, rejected := errors.AsType[persistence.Refusal](err); rejected {
			margin = 0
		} else if err != nil {
			margin = failedClaimMargin
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		c.update(name, -1, margin)
	}
}

// reported claims the history rows of the writes in a peer's report, including rows that polling
// has just found.
func (c *claims) reported(r *changeReport) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.All {
		c.update(claimName{}, 0, claimMargin)
	}
	for _, k := range r.written() {
		c.update(claimNameOf(k), 0, claimMargin)
	}
	c.unclaimed = slices.DeleteFunc(c.unclaimed, func(w Write) bool { return time.Since(w.Seen) < claimMargin && c.covers(w.Key) })
}

// update changes a claim and returns its name. If there are too many claims, as when polling fails
// for a long time, it claims every config instead. c.mu must be held.
func (c *claims) update(name claimName, running int, margin time.Duration) claimName {
	if c.byName == nil {
		c.byName = map[claimName]claim{}
	}
	if _, ok := c.byName[name]; !ok && len(c.byName) >= maxBufferedKeys {
		name = claimName{}
	}
	cl := c.byName[name]
	cl.running += running
	if until := time.Now().Add(margin); until.After(cl.until) {
		cl.until = until
	}
	c.byName[name] = cl
	return name
}

// covers reports whether a claim matches k. c.mu must be held.
func (c *claims) covers(k config.Key) bool {
	_, all := c.byName[claimName{}]
	_, one := c.byName[claimNameOf(k)]
	return all || one
}

// filter returns the rows that no claim covers, and then drops the claims that ended before the
// rows were polled.
func (c *claims) filter(rows []persistence.Change, polled time.Time) []persistence.Change {
	c.mu.Lock()
	defer c.mu.Unlock()
	rows = slices.DeleteFunc(rows, func(r persistence.Change) bool { return c.covers(r.ConfigKey) })
	maps.DeleteFunc(c.byName, func(_ claimName, cl claim) bool { return cl.running == 0 && cl.until.Before(polled) })
	return rows
}

func (c *claims) add(w Write) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unclaimed = append(c.unclaimed[max(0, len(c.unclaimed)+1-maxUnclaimed):], w)
}

// forgetIfChanged drops the unclaimed rows if the member list has changed, because a removed member
// can no longer claim its rows.
func (c *claims) forgetIfChanged(members []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Equal(c.members, members) {
		c.members, c.unclaimed = members, nil
	}
}

func (c *claims) list(now time.Time) []Write {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(c.unclaimed), func(w Write) bool { return now.Sub(w.Seen) > unclaimedRetention })
}
