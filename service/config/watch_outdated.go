package config

import (
	"container/list"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Client identifies a client that listens to configs. Unknown fields are empty.
type Client struct {
	Address string // ip:port of its connection
	IP      string // the address that gray rules match
	App     string
	Agent   string
	Tag     string
	Labels  Labels `json:"-"`

	Transport string // empty for HTTP long polling
	Account   string // the user or token that it logs in with; must not share memory with a request
}

// Follower is a Listener that identifies its client, so that operators can see which notified
// clients are still outdated. It is unrelated to a Raft follower.
type Follower interface {
	Listener
	// Client returns the same value for as long as the listener waits.
	Client() *Client
}

// Lag describes an outdated client: it has not confirmed the latest content of a config.
type Lag struct {
	Key    Key
	Client Client
	MD5    string    // of the content that the client had when notified; empty if it had no content
	Since  time.Time // when the client was notified

	closedAt time.Time // when the connection closed; zero while it is open
	caughtUp bool      // now up to date; retained to distinguish it from other clients on its host
}

// Connected reports whether the client's connection is still open. A long-polling client counts as
// connected while it is tracked, because a proxy may close the connection after each poll.
func (l *Lag) Connected() bool { return l.closedAt.IsZero() || l.isLongPoll() }

// isExpired reports whether the client has been tracked for too long.
func (l *Lag) isExpired(now time.Time) bool {
	closedTTL := closedLagTTL
	if l.isLongPoll() {
		closedTTL = closedPollLagTTL
	}
	return now.Sub(l.Since) > lagTTL || (!l.closedAt.IsZero() && now.Sub(l.closedAt) > closedTTL)
}

// isLongPoll reports whether the client uses long polling, in which each request may use a new
// connection.
func (l *Lag) isLongPoll() bool { return l.Client.Transport == "" }

// Lags tracks this node's outdated clients, which were notified of a change but have not yet
// confirmed the new content. Any other listening client has the current content, so it needs no
// tracking.
type Lags struct {
	configCount atomic.Int64  // len(byConfig), so that callers can skip the lock when it is 0
	added       chan struct{} // signals new outdated clients to the lagReconciler

	mu        sync.Mutex // guards the following fields and every configLags
	byConfig  map[Key]*configLags
	order     list.List                // of *configLags, notified longest ago first
	unflushed map[*configLags]struct{} // configs whose notified list is not empty
	byAddress map[string][]*trackedLag // the entries of each connection, in no particular order
}

// Lags returns the tracker of outdated clients.
func (s *Service) Lags() *Lags { return s.cache.lags }

// Limits on the tracking of outdated clients.
const (
	maxLagConfigs  = 1000
	lagTTL         = 30 * time.Minute // how long a client is tracked after its notification
	closedLagTTL   = 10 * time.Minute // how long a client is tracked after its connection closed
	unpolledLagTTL = time.Minute      // how long a connection may poll without the config; a poll lasts 30 seconds
	maxLagClients  = 100_000          // the most outdated clients that are tracked per config

	// closedPollLagTTL replaces closedLagTTL for a long-polling client, which may return on any node, or
	// never. It is the time in which the client fetches the config and polls again.
	closedPollLagTTL = 2 * time.Second
)

func newLags() *Lags {
	return &Lags{added: make(chan struct{}, 1), byConfig: map[Key]*configLags{}, unflushed: map[*configLags]struct{}{}, byAddress: map[string][]*trackedLag{}}
}

func (l *Lags) signalAdded() {
	select {
	case l.added <- struct{}{}:
	default:
	}
}

// recordNotified records that listeners are being notified of a change to k, whose previous item is
// old. It runs under the shard lock, so it defers the per-client work.
func (l *Lags) recordNotified(k Key, old *Item, listeners []Listener) {
	if len(listeners) == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.getOrCreate(k)
	w.flushNotified()
	w.notified, w.oldItem, w.notifiedAt = listeners, old, time.Now()
	l.unflushed[w] = struct{}{}
	l.order.MoveToBack(w.position)
	l.signalAdded()
}

// getOrCreate returns the outdated clients of k, adding an empty set if needed. At maxLagConfigs,
// it evicts the config that was notified longest ago. The caller holds l.mu.
func (l *Lags) getOrCreate(k Key) *configLags {
	w := l.byConfig[k]
	if w != nil {
		return w
	}
	if len(l.byConfig) >= maxLagConfigs {
		oldest, _ := l.order.Front().Value.(*configLags)
		l.removeConfig(oldest)
	}
	k = Key{Tenant: strings.Clone(k.Tenant), Group: strings.Clone(k.Group), DataID: strings.Clone(k.DataID)}
	w = &configLags{owner: l, key: k, byHost: map[hostKey]*hostLags{}}
	l.byConfig[k], w.position = w, l.order.PushBack(w)
	l.configCount.Store(int64(len(l.byConfig)))
	return w
}

// removeConfig stops tracking a config and its clients. The caller holds l.mu.
func (l *Lags) removeConfig(w *configLags) {
	for _, host := range w.byHost {
		w.removeHost(host)
	}
	l.order.Remove(w.position)
	delete(l.byConfig, w.key)
	delete(l.unflushed, w)
	l.configCount.Store(int64(len(l.byConfig)))
}

// Told marks a client as outdated: it sent the old MD5 md5, and the response reported that k has
// changed.
func (l *Lags) Told(c Client, k Key, md5 string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	lags := l.getOrCreate(k)
	lags.resumePoll(&c)
	if lags.accepts(&c) {
		c = Client{strings.Clone(c.Address), strings.Clone(c.IP), strings.Clone(c.App), strings.Clone(c.Agent), strings.Clone(c.Tag), c.Labels, c.Transport, c.Account}
		x := lags.add(Lag{Key: lags.key, Client: c, MD5: strings.Clone(md5), Since: time.Now()})
		x.polled = true
		l.signalAdded()
	} else if x := lags.find(&c); x != nil {
		x.toldAt = time.Now()
	}
}

// Polled records a long poll from address, after the calls of Told for it. It stops tracking the
// configs that the connection no longer polls for, because that protocol cannot remove a listener.
func (l *Lags) Polled(address string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for w := range l.unflushed {
		w.flushNotified()
	}
	for _, x := range slices.Clone(l.byAddress[address]) {
		if !x.caughtUp && time.Since(x.toldAt) > unpolledLagTTL {
			x.config.remove(x)
			l.removeIfEmpty(x.config)
		}
	}
}

// Any reports whether any client may be outdated. If not, callers can skip Caught.
func (l *Lags) Any() bool { return l.configCount.Load() > 0 }

// Caught marks a client as up to date with the current content of k.
func (l *Lags) Caught(c Client, k Key) {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.byConfig[k]
	if w == nil {
		return
	}
	w.flushNotified()
	w.markCaughtUp(&c)
	l.removeIfEmpty(w)
}

// removeIfEmpty stops tracking a config that has no outdated clients. The caller holds l.mu.
func (l *Lags) removeIfEmpty(w *configLags) {
	if w.outdatedCount == 0 && len(w.notified) == 0 {
		l.removeConfig(w)
	}
}

// Closed records that the connection from address has closed.
func (l *Lags) Closed(address string) {
	if !l.Any() {
		return
	}
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	for w := range l.unflushed {
		w.flushNotified()
	}
	for _, x := range slices.Clone(l.byAddress[address]) {
		if x.caughtUp {
			x.config.remove(x)
			l.removeIfEmpty(x.config)
		} else {
			x.closedAt = now
			x.config.markMovable(x)
		}
	}
}

// removeExpired removes the expired clients of all configs. The caller holds l.mu.
func (l *Lags) removeExpired(now time.Time) {
	for _, w := range l.byConfig {
		w.removeExpired(now)
	}
}

// Of returns the outdated clients of k, longest outdated first.
func (l *Lags) Of(k Key) []Lag {
	l.mu.Lock()
	defer l.mu.Unlock()
	var out []Lag
	if w := l.byConfig[k]; w != nil {
		w.removeExpired(time.Now())
		out = w.appendOutdated(nil)
	}
	slices.SortFunc(out, func(a, b Lag) int { return a.Since.Compare(b.Since) })
	return out
}

// All returns the outdated clients of all configs.
func (l *Lags) All() []Lag {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.removeExpired(time.Now())
	var out []Lag
	for _, w := range l.byConfig {
		out = w.appendOutdated(out)
	}
	return out
}

// Count returns the number of outdated clients of each config.
func (l *Lags) Count() map[Key]int {
	if !l.Any() {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.removeExpired(time.Now())
	out := make(map[Key]int, len(l.byConfig))
	for k, w := range l.byConfig {
		if n := w.outdatedCount - w.duplicateCount; n > 0 {
			out[k] = n
		}
	}
	return out
}

// Disconnected returns the number of outdated clients of each config whose connection has closed.
func (l *Lags) Disconnected() map[Key]int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.removeExpired(time.Now())
	out := map[Key]int{}
	for k, w := range l.byConfig {
		for _, at := range w.byHost {
			for _, lag := range at.byAddress {
				if !lag.caughtUp && !lag.Connected() {
					out[k]++
				}
			}
		}
	}
	return out
}

// Away counts the outdated clients of k that are not listening at the moment. listeners lists the
// current listeners of k.
func (l *Lags) Away(k Key, listeners []Watched) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.byConfig[k]
	if w == nil {
		return 0
	}
	n := w.outdatedCount - w.duplicateCount
	for i := range listeners {
		c := listeners[i].Client
		if c == nil {
			continue
		}
		if lag := w.find(c); lag != nil && !lag.caughtUp && !lag.duplicate {
			n--
		}
	}
	return max(n, 0)
}
