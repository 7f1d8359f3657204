// Package pace throttles bursts of work from thousands of clients, so that other clients and nodes
// do not queue behind the whole burst.
package pace

import (
	"sync"
	"time"
)

// Each config notification causes three requests from the client. Listeners are therefore notified
// in rounds, at the rate at which they acknowledge. A listener gets one turn per round, which
// covers all changes up to that turn.
const (
	// smallRoundSize is the initial in-flight limit. Until a round has notified more listeners than
	// this, a listener may get another turn without waiting for the next round.
	few = 128
	// The range of a round's in-flight limit. The limit is halved while the server is busy.
	// Otherwise it grows when it is reached, which helps clients with high latency.
	leastFlight, mostFlight = 16, 1024
	// checkInterval is how often a round is checked. Few acknowledgments in one interval mean that
	// the notified clients are slow or dead.
	patience = 50 * time.Millisecond
	// maxRoundDelay limits the pause after a round, which otherwise lasts as long as the round did.
	longestRest = time.Second
)

// Rounds schedules notifications, with at most one active round per config. The zero value is ready
// for use.
type Rounds[K comparable] struct {
	mu   sync.Mutex // guards the following fields, every round and every Seat
	of   map[K]*round
	last uint32 // ID of the most recent round
}

// round is one pass over the listeners of a config.
type round struct {
	id        uint32
	now, next []*Seat // listeners queued for this round and for the next
	told      int     // distinct listeners notified so far
	limit     int     // maximum number of notifications in flight
	began     time.Time
	flight    *flight // nil until the round starts
	heard     int     // notifications completed since the last check
}

// inFlight counts the unacknowledged notifications that a round is waiting for.
type flight struct {
	count  int
	landed func()
}

// Listener is a client's subscription to one config.
type Listener interface {
	// Turn notifies the client and must not block. It reports whether it started a new
	// notification, in which case it must call done when that completes.
	Turn(landed func()) bool
}

// Seat is the scheduling state of one listener.
type Seat struct {
	Of Listener

	round uint32 // ID of the round in which it last had a turn
	waits bool
}

// Add queues a turn for listener w of config n, unless w is already queued.
func (a *Rounds[K]) Add(n K, w *Seat) {
	a.mu.Lock()
	r := a.of[n]
	if r == nil {
		r = a.open(n, nil)
		a.begin(n, r)
	}
	switch {
	case w.waits:
	case w.round == r.id && r.told > few:
		r.next = append(r.next, w)
	default:
		r.now = append(r.now, w)
	}
	w.waits = true
	a.serve(r)
}

// Waits reports whether w is queued for a turn.
func (a *Rounds[K]) Waits(w *Seat) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return w.waits
}

// newRound creates a round and makes it the active one for config n. The caller must hold a.mu.
func (a *Rounds[K]) open(n K, waiting []*Seat) *round {
	if a.of == nil {
		a.of = map[K]*round{}
	}
	a.last++
	r := &round{id: a.last, now: waiting, limit: few}
	a.of[n] = r
	return r
}

// startRound allows r to dispatch turns, and schedules its first check. The caller must hold a.mu.
func (a *Rounds[K]) begin(n K, r *round) {
	r.began, r.flight = time.Now(), a.newFlight(r)
	time.AfterFunc(patience, func() { a.check(n, r) })
}

func (a *Rounds[K]) newFlight(r *round) *flight {
	f := &flight{}
	f.landed = func() {
		a.mu.Lock()
		f.count--
		r.heard++
		a.serve(r)
	}
	return f
}

// dispatchAndUnlock gives turns to queued listeners up to the in-flight limit. The caller must hold
// a.mu, which it releases.
func (a *Rounds[K]) serve(r *round) {
	defer a.mu.Unlock()
	for len(r.now) > 0 && r.flight != nil && r.flight.count < r.limit {
		w, f := r.now[0], r.flight
		r.now = r.now[1:]
		if w.round != r.id {
			r.told++
		}
		w.round, w.waits = r.id, false
		if w.Of.Turn(f.landed) {
			f.count++
		}
	}
}

// checkRound adjusts the in-flight limit, and stops waiting for notifications if few were
// acknowledged. If r is finished, it schedules the next round or removes r.
func (a *Rounds[K]) check(n K, r *round) {
	behind := queueUp() > shortQueue
	a.mu.Lock()
	switch {
	case len(r.now) > 0:
		if behind {
			r.limit = max(r.limit/2, leastFlight)
		} else if r.flight.count >= r.limit {
			r.limit = min(r.limit+r.limit/4, mostFlight)
		}
		if r.heard < leastFlight/2 {
			r.flight = a.newFlight(r)
		}
		r.heard = 0
		time.AfterFunc(patience, func() { a.check(n, r) })
	case len(r.next) == 0:
		delete(a.of, n)
	default:
		next := a.open(n, r.next)
		next.limit = r.limit
		time.AfterFunc(min(time.Since(r.began), longestRest), func() {
			a.mu.Lock()
			a.begin(n, next)
			a.serve(next)
		})
	}
	a.serve(r)
}
