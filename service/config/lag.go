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
// clients are still outdated.
type Follower interface {
	Listener
	// Client returns the same value for as long as the listener waits.
	Client() *Client
}

// Lag describes an outdated client: it has not confirmed the latest content of a config.
type Lag struct {
	Key    Key
	Client Client
	MD5    string // of the content that the client had when notified; empty if it had no content
	Since  time.Time

	closed time.Time // when the connection closed; zero while it is open
	back   bool      // now up to date; retained to distinguish it from other clients on its host
}

// Connected reports whether the client's connection is still open.
func (l *Lag) Connected() bool { return l.closed.IsZero() }

// isLongPoll reports whether the client uses long polling, in which each request may use a new
// connection.
func (l *Lag) polls() bool { return l.Client.Transport == "" }

// mayBeSameClient reports whether c could be the same client on another connection.
func (l *Lag) alike(c *Client) bool {
	x := &l.Client
	return x.Transport == c.Transport && x.IP == c.IP && x.App == c.App && x.Agent == c.Agent && x.Tag == c.Tag
}

// Lags tracks this node's outdated clients, which were notified of a change but have not yet
// confirmed the new content. Any other listening client has the current content, so it needs no
// tracking.
type Lags struct {
	active atomic.Int64 // len(byConfig), so that callers can skip the lock when it is 0

	mu    sync.Mutex // guards the following field
	waves map[Key]*wave
}

// Lags returns the tracker of outdated clients.
func (s *Service) Lags() *Lags { return s.cache.lags }

// configLags holds the outdated clients of one config.
type wave struct {
	woken []Listener // not yet added to behind, which would slow down the publish
	was   *Item
	at    time.Time

	behind map[string]map[string]*Lag // by IP address, then by the address of the connection
	left   int                        // number of clients in behind that have not caught up
}

// Limits on the tracking of outdated clients.
const (
	lagWaves   = 1000
	lagForget  = 30 * time.Minute // after the notification
	lagGone    = 10 * time.Minute // after the connection closed
	lagClients = 100_000          // per config
)

func newLags() *Lags { return &Lags{waves: map[Key]*wave{}} }

// recordNotified records that listeners are being notified of a change to k, whose previous item is
// old. It runs under the shard lock, so it defers the per-client work.
func (l *Lags) woken(k Key, was *Item, listeners []Listener) {
	if len(listeners) == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.wave(k)
	w.unfold(k)
	w.woken, w.was, w.at = listeners, was, time.Now()
}

// getOrCreate returns the outdated clients of k, adding an empty set if needed. The caller holds
// l.mu.
func (l *Lags) wave(k Key) *wave {
	w := l.waves[k]
	if w != nil {
		return w
	}
	if len(l.waves) >= lagWaves {
		l.sweep(time.Now())
	}
	if len(l.waves) >= lagWaves { // evict the oldest
		var oldest Key
		var at time.Time
		for k, w := range l.waves {
			if at.IsZero() || w.at.Before(at) {
				oldest, at = k, w.at
			}
		}
		delete(l.waves, oldest)
	}
	w = &wave{at: time.Now(), behind: map[string]map[string]*Lag{}}
	l.waves[k] = w
	l.active.Store(int64(len(l.waves)))
	return w
}

// flushNotified moves the listeners in w.notified to w.behind.
func (w *wave) unfold(k Key) {
	for _, x := range w.woken {
		if f, ok := x.(Follower); ok {
			c := f.Client()
			w.add(Lag{Key: k, Client: *c, MD5: w.was.MD5(Viewer{IP: c.IP, Tag: c.Tag, Labels: c.Labels}), Since: w.at})
		}
	}
	w.woken, w.was = nil, nil
}

// add records an outdated client. A client that is already outdated retains its earlier entry.
func (w *wave) add(lag Lag) {
	ip := hostOf(lag.Client.Address)
	at := w.behind[ip]
	if old := at[lag.Client.Address]; old != nil && !old.back || w.left >= lagClients {
		return
	}
	if at == nil {
		at = map[string]*Lag{}
		w.behind[ip] = at
	}
	at[lag.Client.Address] = &lag
	w.left++
}

func hostOf(address string) string {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}
	return host
}

// Told records that a client sent an outdated MD5, and that the response reported the change.
func (l *Lags) Told(c Client, k Key, md5 string) {
	c = Client{strings.Clone(c.Address), strings.Clone(c.IP), strings.Clone(c.App), strings.Clone(c.Agent), strings.Clone(c.Tag), c.Labels, c.Transport}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.wave(k).add(Lag{Key: k, Client: c, MD5: strings.Clone(md5), Since: time.Now()})
}

// Any reports whether any client is outdated. If not, callers can skip Caught.
func (l *Lags) Any() bool { return l.active.Load() > 0 }

// Caught records that a client has caught up with the current content of k.
func (l *Lags) Caught(c Client, k Key) {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.waves[k]
	if w == nil {
		return
	}
	w.unfold(k)
	w.caught(&c)
	l.end(k, w)
}

// markCaughtUp marks c as up to date. If its connection is unknown, it matches the longest-outdated
// similar client on the same host that may have reconnected.
func (w *wave) caught(c *Client) {
	ip := hostOf(c.Address)
	at := w.behind[ip]
	lag := at[c.Address]
	if lag == nil {
		for _, x := range at {
			if !x.back && x.alike(c) && (x.polls() || !x.closed.IsZero()) && (lag == nil || x.Since.Before(lag.Since)) {
				lag = x
			}
		}
	}
	if lag == nil || lag.back {
		return
	}
	delete(at, lag.Client.Address)
	lag.Client.Address, lag.back = strings.Clone(c.Address), true
	at[lag.Client.Address] = lag
	w.left--
	w.tidy(ip)
}

// pruneHost removes the entries of a host once all of its clients have caught up.
func (w *wave) tidy(ip string) {
	for _, lag := range w.behind[ip] {
		if !lag.back {
			return
		}
	}
	delete(w.behind, ip)
}

func (w *wave) drop(ip, address string) {
	if lag := w.behind[ip][address]; lag != nil && !lag.back {
		w.left--
	}
	delete(w.behind[ip], address)
	w.tidy(ip)
}

// removeIfEmpty stops tracking k if it has no outdated clients. The caller holds l.mu.
func (l *Lags) end(k Key, w *wave) {
	if w.left == 0 && len(w.woken) == 0 {
		delete(l.waves, k)
		l.active.Store(int64(len(l.waves)))
	}
}

// Closed records that the connection from address has closed. A long-polling client is no longer
// tracked, because it may return on any connection to any node, or never.
func (l *Lags) Closed(address string) {
	if !l.Any() {
		return
	}
	now := time.Now()
	ip := hostOf(address)
	l.mu.Lock()
	defer l.mu.Unlock()
	for k, w := range l.waves {
		w.unfold(k)
		switch lag := w.behind[ip][address]; {
		case lag == nil:
		case lag.polls() || lag.back:
			w.drop(ip, address)
			l.end(k, w)
		default:
			lag.closed = now
		}
	}
}

// removeExpired removes the clients that have exceeded lagTTL or closedLagTTL. The caller holds
// l.mu.
func (l *Lags) sweep(now time.Time) {
	for k, w := range l.waves {
		w.unfold(k)
		for ip, at := range w.behind {
			for address, lag := range at {
				if now.Sub(lag.Since) > lagForget || !lag.closed.IsZero() && now.Sub(lag.closed) > lagGone {
					w.drop(ip, address)
				}
			}
		}
		l.end(k, w)
	}
}

// Of returns the outdated clients of k, longest outdated first.
func (l *Lags) Of(k Key) []Lag {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sweep(time.Now())
	var out []Lag
	if w := l.waves[k]; w != nil {
		out = w.all(nil)
	}
	slices.SortFunc(out, func(a, b Lag) int { return a.Since.Compare(b.Since) })
	return out
}

func (w *wave) all(out []Lag) []Lag {
	for _, at := range w.behind {
		for _, lag := range at {
			if !lag.back {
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
	l.sweep(time.Now())
	var out []Lag
	for _, w := range l.waves {
		out = w.all(out)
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
	l.sweep(time.Now())
	out := make(map[Key]int, len(l.waves))
	for k, w := range l.waves {
		out[k] = w.left
	}
	return out
}

// Away returns the number of outdated clients of k that are not among its current listeners, given
// in waiting.
func (l *Lags) Away(k Key, waiting []Watched) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.waves[k]
	if w == nil {
		return 0
	}
	n := w.left
	for i := range waiting {
		c := waiting[i].Client
		if c == nil {
			continue
		}
		if lag := w.behind[hostOf(c.Address)][c.Address]; lag != nil && !lag.back {
			n--
		}
	}
	return max(n, 0)
}
