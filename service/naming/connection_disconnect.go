package naming

import (
	"slices"
	"sync"
	"time"
)

// When a proxy restarts or the network fails, many connections close together although their
// clients are alive. Their instances are then kept as orphans, as after a server restart; see
// connection_orphan.go.
const (
	// A mass disconnect is the loss of at least minMassDisconnect connections, and of at least
	// 1/massDisconnectDivisor of all connections, within a sliding window.
	minMassDisconnect     = 100
	massDisconnectDivisor = 4
	// The instances of a closed connection are kept until no other connection has closed for
	// closedQuietWindow, but for closedWindow at most.
	closedQuietWindow = 100 * time.Millisecond
	closedWindow      = time.Second
	// A network failure closes no connection; the server does so after silentConnTimeout. These
	// disconnects are as spread out as the clients' last health checks, so they get longer windows.
	silentConnTimeout = 20 * time.Second
	silentQuietWindow = time.Second
	silentWindow      = 5 * time.Second
)

// disconnectTracker detects mass disconnects.
type disconnectTracker struct {
	mu             sync.Mutex // guards the following fields
	closed, silent disconnectWindow
	massUntil      time.Time // disconnects before this time join the current mass disconnect
}

// disconnectWindow is a sliding window of recent disconnects of one kind.
type disconnectWindow struct {
	events       []disconnectEvent // oldest first
	decidedCount int               // how many leading events have had their clients removed or orphaned
	timer        *time.Timer
}

type disconnectEvent struct {
	id string
	at time.Time
}

// takeUndecided returns the undecided connections that ended no later than limit.
func (w *disconnectWindow) takeUndecided(limit time.Time) (ids []string) {
	for ; w.decidedCount < len(w.events) && !w.events[w.decidedCount].at.After(limit); w.decidedCount++ {
		ids = append(ids, w.events[w.decidedCount].id)
	}
	return ids
}

// slide drops the disconnects up to start from the window, and returns the IDs of those still
// undecided.
func (w *disconnectWindow) slide(start time.Time) []string {
	ids, n := w.takeUndecided(start), 0
	for n < len(w.events) && !w.events[n].at.After(start) {
		n++
	}
	if w.events, w.decidedCount = w.events[n:], w.decidedCount-n; len(w.events) == 0 {
		w.events = nil
	}
	return ids
}

// Lose handles a lost connection: one that closed while this node is running. openCount is the
// number of remaining connections. On a node with many connections, Lose delays removing the
// instances until a mass disconnect is ruled out. In a mass disconnect, or if this node was
// recently paused or isolated, the instances remain until the client has had time to reconnect.
func (s *Service) Lose(id string, openCount int) {
	if s.mayBeStale() { // the client may have moved to a node whose updates have not arrived yet
		s.Moving(id)
		return
	}
	l, now := &s.orphans.disconnects, time.Now()
	c := s.client([]byte(id))
	silent := c != nil && now.UnixMilli()-c.lastActive.Load() >= silentConnTimeout.Milliseconds()
	s.Disconnect(id, true)

	l.mu.Lock()
	expired := slices.Concat(l.closed.slide(now.Add(-closedWindow)), l.silent.slide(now.Add(-silentWindow)))
	w, pause, window := &l.closed, closedQuietWindow, closedWindow
	// A config connection has no naming client. It closes together with its application's other
	// connections.
	if silent || c == nil && l.silent.decidedCount < len(l.silent.events) {
		w, pause, window = &l.silent, silentQuietWindow, silentWindow
	}
	w.events = append(w.events, disconnectEvent{id, now})
	n := len(l.closed.events) + len(l.silent.events)
	isMass := n >= minMassDisconnect && n*massDisconnectDivisor >= openCount+n
	if isMass {
		s.orphans.deadline.Store(now.Add(reconnectWindow).UnixMilli())
	}
	first := isMass && !now.Before(l.massUntil)
	var kept []string
	switch {
	case isMass, now.Before(l.massUntil) && now.UnixMilli() < s.orphans.deadline.Load():
		if until := now.Add(window); until.After(l.massUntil) {
			l.massUntil = until
		}
		kept = slices.Concat(l.closed.takeUndecided(now), l.silent.takeUndecided(now))
	case openCount+n < minMassDisconnect:
		expired = append(expired, w.takeUndecided(now)...)
	default:
		s.scheduleDecision(w, pause, window)
	}
	l.mu.Unlock()

	if first {
		s.o.Log.Warn("many client connections closed simultaneously; keeping their instances while the clients reconnect", "count", n, "at_most", reconnectWindow)
	}
	s.finishDisconnects(expired, false)
	s.finishDisconnects(kept, true)
}

// scheduleDecision arms a timer that removes the undecided connections of w when they leave the
// window, or after pause without another disconnect. disconnectTracker.mu must be held.
func (s *Service) scheduleDecision(w *disconnectWindow, pause, window time.Duration) {
	if w.decidedCount == len(w.events) {
		return
	}
	wait := min(time.Until(w.events[len(w.events)-1].at.Add(pause)), time.Until(w.events[w.decidedCount].at.Add(window)))
	if w.timer != nil {
		w.timer.Reset(wait)
		return
	}
	w.timer = time.AfterFunc(wait, func() {
		l, now := &s.orphans.disconnects, time.Now()
		l.mu.Lock()
		gone := w.slide(now.Add(-window))
		if n := len(w.events); n > 0 && now.Sub(w.events[n-1].at) >= pause {
			gone = append(gone, w.takeUndecided(now)...)
		}
		s.scheduleDecision(w, pause, window)
		l.mu.Unlock()
		s.finishDisconnects(gone, false)
	})
}

// finishDisconnects removes the clients of closed connections. If keep is set, clients with
// instances become orphans instead.
func (s *Service) finishDisconnects(ids []string, keep bool) {
	for _, id := range ids {
		c := s.client([]byte(id))
		if c == nil { // not a naming connection
			continue
		}
		c.mu.Lock()
		if keep && len(c.regs) > 0 {
			s.awaitReconnect(c)
			continue
		}
		keys := s.removeClient(c, time.Now().UnixMilli())
		c.mu.Unlock()
		if len(keys) > 0 {
			s.notify(id, keys...)
		}
	}
}

// Moving disconnects a client that was redirected to another node. SDKs close the old connection
// first, so the instances remain until the client registers them again, or for reconnectWindow.
func (s *Service) Moving(id string) {
	c, err := s.lockConnection(id)
	if err != nil {
		return
	}
	c.open = false
	now := time.Now()
	s.unsubscribeAll(c)
	if len(c.regs) == 0 {
		s.removeClient(c, now.UnixMilli())
		c.mu.Unlock()
		return
	}
	s.orphans.deadline.Store(now.Add(reconnectWindow).UnixMilli())
	s.awaitReconnect(c)
}

// awaitReconnect marks c as an orphan, whose instances remain until they are registered again or
// the orphans expire. c.mu must be held, and awaitReconnect unlocks it.
func (s *Service) awaitReconnect(c *client) {
	s.markOrphaned(c)
	keys := make([]Key, len(c.regs))
	for i, reg := range c.regs {
		keys[i] = reg.entry.key
	}
	c.mu.Unlock()
	for _, k := range keys { // the client may have registered them again already
		s.removeSuperseded(k)
	}
}
