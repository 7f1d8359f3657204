package naming

import (
	"sync"
	"time"
)

// When a proxy or a load balancer restarts, many connections end together although their
// clients live. Their instances then stay as after a restart of the server: see recall.go.
const (
	// A mass loss is that of at least minLoss connections, and of 1/lossShare of all.
	minLoss   = 100
	lossShare = 4
	// lossPause without a further end, or lossWindow in all, shows that a loss is none.
	lossPause  = 100 * time.Millisecond
	lossWindow = time.Second
)

// losses are the connections that have just ended, and whose instances are still shown.
type losses struct {
	mu          sync.Mutex // guards the following fields
	ids         []string
	first, last time.Time
	mass        bool
	timer       *time.Timer
}

// Lose is Disconnect for a connection that has ended while this node runs and has open others.
// On a node with many connections its instances stay until it is clear that it was one of few.
func (s *Service) Lose(id string, open int) {
	s.Disconnect(id, true)
	l, now := &s.former.losses, time.Now()
	l.mu.Lock()
	if len(l.ids) == 0 {
		l.first = now
	}
	l.ids = append(l.ids, id)
	n := len(l.ids)
	begins := n >= minLoss && n*lossShare >= open+n
	if begins {
		s.former.until.Store(now.Add(returnTime).UnixMilli())
	}
	l.mass = begins || l.mass && now.Sub(l.last) < lossWindow && now.UnixMilli() < s.former.until.Load()
	l.last = now
	decided := l.mass || open+n < minLoss || now.Sub(l.first) >= lossWindow
	switch {
	case decided:
	case l.timer == nil:
		l.timer = time.AfterFunc(lossPause, s.settleLosses)
	default:
		l.timer.Reset(lossPause)
	}
	l.mu.Unlock()
	if begins {
		s.o.Log.Warn("many connections ended at once: their instances are shown until their clients are back", "count", n, "at_most", returnTime)
	}
	if decided {
		s.settleLosses()
	}
}

// settleLosses removes the clients of ended connections, or keeps them after a mass loss.
func (s *Service) settleLosses() {
	l := &s.former.losses
	l.mu.Lock()
	ids, mass := l.ids, l.mass
	l.ids = nil
	l.mu.Unlock()
	for _, id := range ids {
		c := s.client([]byte(id))
		if c == nil { // it was not for naming
			continue
		}
		var keys []Key
		c.mu.Lock()
		if mass && len(c.regs) > 0 {
			s.recognize(c)
		} else {
			keys = s.disconnect(c, time.Now().UnixMilli())
		}
		c.mu.Unlock()
		if len(keys) > 0 {
			s.notify(id, keys...)
		}
	}
}

// Moving is Disconnect for a client that was sent to another node. Its instances stay until it
// has published them there, or for returnTime: SDKs close the old connection first.
func (s *Service) Moving(id string) {
	c, err := s.connection(id)
	if err != nil {
		return
	}
	c.open = false
	now := time.Now()
	s.unsubscribeAll(c)
	if len(c.regs) > 0 {
		s.former.until.Store(now.Add(returnTime).UnixMilli())
		s.recognize(c)
	} else {
		s.disconnect(c, now.UnixMilli())
	}
	keys := make([]Key, len(c.regs))
	for i, g := range c.regs {
		keys[i] = g.entry.key
	}
	c.mu.Unlock()
	for _, k := range keys { // it may have published them there already
		s.succeed(k)
	}
}
