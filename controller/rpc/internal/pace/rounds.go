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
	smallRoundSize = 128
	// The range of a round's in-flight limit. The limit is halved while the server is busy.
	// Otherwise it grows when it is reached, which helps clients with high latency.
	minInFlight, maxInFlight = 16, 1024
	// checkInterval is how often a round is checked. Few acknowledgments in one interval mean that
	// the notified clients are slow or dead.
	checkInterval = 50 * time.Millisecond
	// maxRoundDelay limits the pause after a round, which otherwise lasts as long as the round did.
	maxRoundDelay = time.Second
)

// Rounds schedules notifications, with at most one active round per config. The zero value is ready
// for use.
type Rounds[K comparable] struct {
	mu     sync.Mutex // guards the following fields, every round and every Seat
	active map[K]*round
	lastID uint32 // ID of the most recent round
}

// round is one pass over the listeners of a config.
type round struct {
	id               uint32
	queue, nextQueue []*Seat // listeners queued for this round and for the next
	notified         int     // distinct listeners notified so far
	limit            int     // maximum number of notifications in flight
	start            time.Time
	inFlight         *inFlight // nil until the round starts
	completed        int       // notifications completed since the last check
}

// inFlight counts the unacknowledged notifications that a round is waiting for.
type inFlight struct {
	count int
	done  func()
}

// Listener is a client's subscription to one config.
type Listener interface {
	// Turn notifies the client and must not block. It reports whether it started a new
	// notification, in which case it must call done when the notification completes.
	Turn(done func()) bool
}

// Seat is the scheduling state of one listener: its place in the notification rounds.
type Seat struct {
	Of Listener // the listener that this state belongs to

	lastRound uint32 // ID of the round in which the listener last had a turn
	queued    bool
}

// Add queues a notification turn for a listener of the config with the given key, unless the
// listener is already queued.
func (rs *Rounds[K]) Add(key K, seat *Seat) {
	rs.mu.Lock()
	r := rs.active[key]
	if r == nil {
		r = rs.newRound(key, nil)
		rs.startRound(key, r)
	}
	switch {
	case seat.queued: // the pending turn covers this change
	case seat.lastRound == r.id && r.notified > smallRoundSize: // it has had its turn in a large round
		r.nextQueue = append(r.nextQueue, seat)
	default:
		r.queue = append(r.queue, seat)
	}
	seat.queued = true
	rs.dispatchAndUnlock(r)
}

// Waits reports whether the listener is queued for a turn.
func (rs *Rounds[K]) Waits(seat *Seat) bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return seat.queued
}

// newRound creates a round and makes it the active one for the config with the given key. The
// caller must hold rs.mu.
func (rs *Rounds[K]) newRound(key K, waiting []*Seat) *round {
	if rs.active == nil {
		rs.active = map[K]*round{}
	}
	rs.lastID++
	r := &round{id: rs.lastID, queue: waiting, limit: smallRoundSize}
	rs.active[key] = r
	return r
}

// startRound allows r to dispatch turns, and schedules its first check. The caller must hold rs.mu.
func (rs *Rounds[K]) startRound(key K, r *round) {
	r.start, r.inFlight = time.Now(), rs.newInFlight(r)
	time.AfterFunc(checkInterval, func() { rs.checkRound(key, r) })
}

func (rs *Rounds[K]) newInFlight(r *round) *inFlight {
	f := &inFlight{}
	f.done = func() {
		rs.mu.Lock()
		f.count--
		r.completed++
		rs.dispatchAndUnlock(r)
	}
	return f
}

// dispatchAndUnlock gives turns to queued listeners up to the in-flight limit. The caller must hold
// rs.mu, which it releases.
func (rs *Rounds[K]) dispatchAndUnlock(r *round) {
	defer rs.mu.Unlock()
	for len(r.queue) > 0 && r.inFlight != nil && r.inFlight.count < r.limit {
		seat, f := r.queue[0], r.inFlight
		r.queue = r.queue[1:]
		if seat.lastRound != r.id {
			r.notified++
		}
		seat.lastRound, seat.queued = r.id, false
		if seat.Of.Turn(f.done) {
			f.count++
		}
	}
}

// checkRound adjusts the in-flight limit of r. If few notifications completed since the last check,
// those still in flight stop counting toward the limit. If r's queue is empty, checkRound instead
// schedules the next round, or removes r if no listener is waiting for one.
func (rs *Rounds[K]) checkRound(key K, r *round) {
	busy := measureSchedulerDelay() > maxSchedulerDelay
	rs.mu.Lock()
	switch {
	case len(r.queue) > 0:
		if busy {
			r.limit = max(r.limit/2, minInFlight)
		} else if r.inFlight.count >= r.limit {
			r.limit = min(r.limit+r.limit/4, maxInFlight)
		}
		if r.completed < minInFlight/2 { // stop waiting for slow clients, whose done calls go to the old counter
			r.inFlight = rs.newInFlight(r)
		}
		r.completed = 0
		time.AfterFunc(checkInterval, func() { rs.checkRound(key, r) })
	case len(r.nextQueue) == 0:
		delete(rs.active, key)
	default:
		next := rs.newRound(key, r.nextQueue)
		next.limit = r.limit
		time.AfterFunc(min(time.Since(r.start), maxRoundDelay), func() {
			rs.mu.Lock()
			rs.startRound(key, next)
			rs.dispatchAndUnlock(next)
		})
	}
	rs.dispatchAndUnlock(r)
}
