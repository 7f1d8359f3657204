package config

import (
	"net"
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

// Connected reports whether the client's connection is still open.
func (l *Lag) Connected() bool { return l.closedAt.IsZero() }

// isLongPoll reports whether the client uses long polling, in which each request may use a new
// connection.
func (l *Lag) isLongPoll() bool { return l.Client.Transport == "" }

// mayBeSameClient reports whether c could be l's client on another connection.
func (l *Lag) mayBeSameClient(c *Client) bool {
	x := &l.Client
	return x.Transport == c.Transport && x.IP == c.IP && x.App == c.App && x.Agent == c.Agent && x.Tag == c.Tag
}

// Lags tracks this node's outdated clients, which were notified of a change but have not yet
// confirmed the new content. Any other listening client has the current content, so it needs no
// tracking.
type Lags struct {
	configCount atomic.Int64 // len(byConfig), so that callers can skip the lock when it is 0

	mu       sync.Mutex // guards the following field
	byConfig map[Key]*configLags
}

// Lags returns the tracker of outdated clients.
func (s *Service) Lags() *Lags { return s.cache.lags }

// configLags holds the outdated clients of one config.
type configLags struct {
	notified   []Listener // notified listeners; they are moved to byHost later, to keep the publish fast
	oldItem    *Item
	notifiedAt time.Time

	byHost        map[string]map[string]*Lag // the tracked clients, by IP address and then by the address of the connection
	outdatedCount int                        // the number of clients in byHost that have not caught up
}

// Limits on the tracking of outdated clients.
const (
	maxLagConfigs = 1000
	lagTTL        = 30 * time.Minute // how long a client is tracked after its notification
	closedLagTTL  = 10 * time.Minute // how long a client is tracked after its connection closed
	maxLagClients = 100_000          // the most outdated clients that are tracked per config
)

func newLags() *Lags { return &Lags{byConfig: map[Key]*configLags{}} }

// recordNotified records that listeners are being notified of a change to k, whose previous item is
// old. It runs under the shard lock, so it defers the per-client work.
func (l *Lags) recordNotified(k Key, old *Item, listeners []Listener) {
	if len(listeners) == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.getOrCreate(k)
	w.flushNotified(k)
	w.notified, w.oldItem, w.notifiedAt = listeners, old, time.Now()
}

// getOrCreate returns the outdated clients of k, adding an empty set if needed. At maxLagConfigs,
// it first removes expired entries and, if necessary, evicts the oldest config. The caller holds
// l.mu.
func (l *Lags) getOrCreate(k Key) *configLags {
	w := l.byConfig[k]
	if w != nil {
		return w
	}
	if len(l.byConfig) >= maxLagConfigs {
		l.removeExpired(time.Now())
	}
	if len(l.byConfig) >= maxLagConfigs { // evict the oldest
		var oldest Key
		var at time.Time
		for k, w := range l.byConfig {
			if at.IsZero() || w.notifiedAt.Before(at) {
				oldest, at = k, w.notifiedAt
			}
		}
		delete(l.byConfig, oldest)
	}
	w = &configLags{notifiedAt: time.Now(), byHost: map[string]map[string]*Lag{}}
	l.byConfig[k] = w
	l.configCount.Store(int64(len(l.byConfig)))
	return w
}

// flushNotified moves the listeners in the notified list to byHost.
func (l *configLags) flushNotified(k Key) {
	for _, x := range l.notified {
		if f, ok := x.(Follower); ok && l.accepts(f.Client().Address) {
			c := f.Client()
			l.add(Lag{Key: k, Client: *c, MD5: l.oldItem.MD5(Viewer{IP: c.IP, Tag: c.Tag, Labels: c.Labels}), Since: l.notifiedAt})
		}
	}
	l.notified, l.oldItem = nil, nil
}

// accepts reports whether the client at address should be recorded as outdated. It is false at
// maxLagClients, and for a client that is already outdated, which retains its earlier entry.
func (l *configLags) accepts(address string) bool {
	old := l.byHost[hostOf(address)][address]
	return (old == nil || old.caughtUp) && l.outdatedCount < maxLagClients
}

// add records an outdated client that l accepts.
func (l *configLags) add(lag Lag) {
	ip := hostOf(lag.Client.Address)
	at := l.byHost[ip]
	if at == nil {
		at = map[string]*Lag{}
		l.byHost[ip] = at
	}
	at[lag.Client.Address] = &lag
	l.outdatedCount++
}

func hostOf(address string) string {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}
	return host
}

// Told marks a client as outdated: it sent the old MD5 md5, and the response reported that k has
// changed.
func (l *Lags) Told(c Client, k Key, md5 string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if lags := l.getOrCreate(k); lags.accepts(c.Address) {
		c = Client{strings.Clone(c.Address), strings.Clone(c.IP), strings.Clone(c.App), strings.Clone(c.Agent), strings.Clone(c.Tag), c.Labels, c.Transport}
		lags.add(Lag{Key: k, Client: c, MD5: strings.Clone(md5), Since: time.Now()})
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
	w.flushNotified(k)
	w.markCaughtUp(&c)
	l.removeIfEmpty(k, w)
}

// markCaughtUp marks client as up to date. If its connection is not tracked, the client may have
// reconnected. markCaughtUp then marks the longest-outdated similar client on the same host that
// uses long polling or whose connection has closed.
func (l *configLags) markCaughtUp(client *Client) {
	ip := hostOf(client.Address)
	at := l.byHost[ip]
	lag := at[client.Address]
	if lag == nil {
		for _, x := range at {
			if !x.caughtUp && x.mayBeSameClient(client) && (x.isLongPoll() || !x.closedAt.IsZero()) && (lag == nil || x.Since.Before(lag.Since)) {
				lag = x
			}
		}
	}
	if lag == nil || lag.caughtUp {
		return
	}
	delete(at, lag.Client.Address)
	lag.Client.Address, lag.caughtUp = strings.Clone(client.Address), true
	at[lag.Client.Address] = lag
	l.outdatedCount--
	l.pruneHost(ip)
}

// pruneHost removes the entries of a host once all of its clients have caught up.
func (l *configLags) pruneHost(ip string) {
	for _, lag := range l.byHost[ip] {
		if !lag.caughtUp {
			return
		}
	}
	delete(l.byHost, ip)
}

func (l *configLags) remove(ip, address string) {
	if lag := l.byHost[ip][address]; lag != nil && !lag.caughtUp {
		l.outdatedCount--
	}
	delete(l.byHost[ip], address)
	l.pruneHost(ip)
}

// removeIfEmpty stops tracking k if it has no outdated clients. The caller holds l.mu.
func (l *Lags) removeIfEmpty(k Key, w *configLags) {
	if w.outdatedCount == 0 && len(w.notified) == 0 {
		delete(l.byConfig, k)
		l.configCount.Store(int64(len(l.byConfig)))
	}
}

// Closed records that the connection from address has closed. It stops tracking a long-polling
// client, because that client may return on any connection to any node, or never.
func (l *Lags) Closed(address string) {
	if !l.Any() {
		return
	}
	now := time.Now()
	ip := hostOf(address)
	l.mu.Lock()
	defer l.mu.Unlock()
	for k, w := range l.byConfig {
		w.flushNotified(k)
		switch lag := w.byHost[ip][address]; {
		case lag == nil:
		case lag.isLongPoll() || lag.caughtUp:
			w.remove(ip, address)
			l.removeIfEmpty(k, w)
		default:
			lag.closedAt = now
		}
	}
}

// removeExpired removes the clients that have exceeded lagTTL or closedLagTTL. The caller holds
// l.mu.
func (l *Lags) removeExpired(now time.Time) {
	for k, w := range l.byConfig {
		w.flushNotified(k)
		for ip, at := range w.byHost {
			for address, lag := range at {
				if now.Sub(lag.Since) > lagTTL || !lag.closedAt.IsZero() && now.Sub(lag.closedAt) > closedLagTTL {
					w.remove(ip, address)
				}
			}
		}
		l.removeIfEmpty(k, w)
	}
}

// Of returns the outdated clients of k, longest outdated first.
func (l *Lags) Of(k Key) []Lag {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.removeExpired(time.Now())
	var out []Lag
	if w := l.byConfig[k]; w != nil {
		out = w.appendOutdated(nil)
	}
	slices.SortFunc(out, func(a, b Lag) int { return a.Since.Compare(b.Since) })
	return out
}

func (l *configLags) appendOutdated(out []Lag) []Lag {
	for _, at := range l.byHost {
		for _, lag := range at {
			if !lag.caughtUp {
				out = append(out, *lag)
			}
		}
	}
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
		out[k] = w.outdatedCount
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
			for _, lag := range at {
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
	n := w.outdatedCount
	for i := range listeners {
		c := listeners[i].Client
		if c == nil {
			continue
		}
		if lag := w.byHost[hostOf(c.Address)][c.Address]; lag != nil && !lag.caughtUp {
			n--
		}
	}
	return max(n, 0)
}
