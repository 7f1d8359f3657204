package config

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service/base/peers"
)

const (
	// rpcPollers is the peer RPC that returns the state of long-polling clients on a node.
	rpcPollers = "pollers"

	// minReconcileDelay gives a notified client the time to fetch its config and to poll again.
	minReconcileDelay = 250 * time.Millisecond
	// maxReconcileBackoff limits the additional delay, which grows while clients stay outdated.
	maxReconcileBackoff = 2 * time.Second
)

// poller identifies a long-polling client on all nodes. Its connection does not, because a load
// balancer can send each poll to another node.
type poller struct{ IP, App, Agent, Tag, Account string }

func pollerOf(c *Client) poller { return poller{c.IP, c.App, c.Agent, c.Tag, c.Account} }

// pollersRequest requests the state of some clients of one config.
type pollersRequest struct {
	Key     Key
	Pollers []poller
}

// pollerState is the state of one client of a config on one node.
type pollerState struct {
	MD5      *string  `json:",omitempty"` // of the content with which a poll waits; nil if no poll waits
	Original *lagRank `json:",omitempty"` // of the client's first entry in Lags; nil if it has none
}

// lagRank orders the entries of one client on all nodes: entries created by a notification precede entries
// created by a poll. Each kind is ordered by age and then by node. The first entry, the original, represents the client.
type lagRank struct {
	Polled bool  // see trackedLag.polled
	Since  int64 // in Unix ns
	Node   string
}

func (a lagRank) compare(b lagRank) int {
	switch {
	case a.Polled == b.Polled:
		return cmp.Or(cmp.Compare(a.Since, b.Since), cmp.Compare(a.Node, b.Node))
	case a.Polled:
		return 1
	default:
		return -1
	}
}

// rankedLag is an entry in Lags, with the fields that may be read without the lock.
type rankedLag struct {
	entry *trackedLag
	rank  lagRank
}

// lagReconciler corrects this node's entries for long-polling clients that have since polled another node.
type lagReconciler struct {
	cache *Cache
	nodes *peers.Nodes
	query *peers.Query[[]pollersRequest, [][]pollerState]
}

// ReconcileLags returns a loop that compares this node's outdated long-polling clients with the other
// nodes. A client stops being outdated when it polls any node with the current content, and an
// outdated client counts on only one node. ReconcileLags registers a peer handler, so call it before
// the node starts serving.
func (s *Service) ReconcileLags(nodes *peers.Nodes) func(context.Context) error {
	r := lagReconciler{cache: s.cache, nodes: nodes}
	r.query = peers.NewQuery(nodes, rpcPollers, r.localStates)
	return r.run
}

func (r lagReconciler) run(ctx context.Context) error {
	var retry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-r.cache.lags.added:
		case <-retry:
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(minReconcileDelay):
		}
		retry = nil
		if latest := r.reconcile(ctx); latest != 0 {
			// Repeat after a quarter of the newest entry's age, so that the delay grows with that age.
			retry = time.After(min(time.Since(time.Unix(0, latest))/4, maxReconcileBackoff))
		}
	}
}

// outdatedPollers returns this node's entries for long-polling clients, sorted by rank.
func (r lagReconciler) outdatedPollers() map[Key]map[poller][]rankedLag {
	l, all := r.cache.lags, map[Key]map[poller][]rankedLag{}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.removeExpired(time.Now())
	for k, w := range l.byConfig {
		for traits, similar := range w.movable {
			if traits.transport != "" { // not long polling
				continue
			}
			if all[k] == nil {
				all[k] = map[poller][]rankedLag{}
			}
			p := poller{traits.ip, traits.app, traits.agent, traits.tag, traits.account}
			for e := similar.Front(); e != nil; e = e.Next() {
				x, _ := e.Value.(*trackedLag)
				rank := lagRank{Polled: x.polled, Since: x.Since.UnixNano(), Node: r.nodes.Self()}
				all[k][p] = append(all[k][p], rankedLag{entry: x, rank: rank})
			}
			slices.SortStableFunc(all[k][p], func(a, b rankedLag) int { return a.rank.compare(b.rank) })
		}
	}
	return all
}

// localStates returns the state of each requested client, in the order of the request.
func (r lagReconciler) localStates(requests []pollersRequest) [][]pollerState {
	outdated, out := r.outdatedPollers(), make([][]pollerState, len(requests))
	for i, q := range requests {
		waiting, watchers := map[poller]*string{}, r.cache.WatchersOf(q.Key)
		for j := range watchers {
			if c := watchers[j].Client; c != nil && c.Transport == "" {
				p := pollerOf(c)
				waiting[p] = &watchers[j].MD5
				p.Account = "" // For 0.9.0: its nodes send no account
				waiting[p] = cmp.Or(waiting[p], &watchers[j].MD5)
			}
		}
		out[i] = make([]pollerState, len(q.Pollers))
		for j, p := range q.Pollers {
			out[i][j].MD5 = waiting[p]
			if entries := outdated[q.Key][p]; len(entries) > 0 {
				out[i][j].Original = &entries[0].rank
			}
		}
	}
	return out
}

// reconcile queries the other nodes once, and updates this node's entries. It returns the time of the
// latest entry in Unix ns, or 0 if there was none.
func (r lagReconciler) reconcile(ctx context.Context) (latest int64) {
	outdated := r.outdatedPollers()
	if len(outdated) == 0 {
		return 0
	}
	requests := make([]pollersRequest, 0, len(outdated))
	for k, clients := range outdated {
		q := pollersRequest{Key: k}
		for p, entries := range clients {
			q.Pollers = append(q.Pollers, p)
			latest = max(latest, entries[len(entries)-1].rank.Since)
		}
		requests = append(requests, q)
	}
	responses, _ := r.query.Others(ctx, requests) // without a node's response, its clients stay outdated here
	for i, q := range requests {
		it := r.cache.Get(q.Key)
		for j, p := range q.Pollers {
			var states []pollerState
			for _, a := range responses {
				if i < len(a.Value) && j < len(a.Value[i]) {
					states = append(states, a.Value[i][j])
				}
			}
			r.cache.lags.applyStates(outdated[q.Key][p], states, it.MD5(Viewer{IP: p.IP, Tag: p.Tag}))
		}
	}
	return latest
}

// applyStates updates the entries of one client from its states on the other nodes. md5 identifies
// the content that the client should have.
func (l *Lags) applyStates(entries []rankedLag, states []pollerState, md5 string) {
	isCurrent := slices.ContainsFunc(states, func(s pollerState) bool { return s.MD5 != nil && *s.MD5 == md5 })
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range entries {
		x, w := e.entry, e.entry.config
		switch {
		case x.caughtUp || l.byConfig[w.key] != w: // the entry was removed during the query
		case isCurrent:
			w.remove(x)
			l.removeIfEmpty(w)
		case x.polled:
			// An entry that a poll created is a duplicate if another node has an entry that ranks before it.
			hasOriginal := slices.ContainsFunc(states, func(s pollerState) bool { return s.Original != nil && s.Original.compare(e.rank) < 0 })
			w.setDuplicate(x, hasOriginal)
		}
	}
}
