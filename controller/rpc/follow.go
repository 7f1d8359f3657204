package rpc

import (
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unique"

	"github.com/pharos-registry/pharos/controller/rpc/internal/pace"
	"github.com/pharos-registry/pharos/service/config"
)

// Timeouts and retry limits for config change notifications. The timing matches Nacos.
const (
	notifyWait = 3 * time.Second // wait for the acknowledgment
	notifyStep = 2 * time.Second // each retry waits this much longer
	maxNotify  = 50              // after this many attempts, the connection is closed
	maxRemind  = 3               // per change, for a client that acknowledges but does not fetch
)

// configClient holds the config listeners of one connection, and sends their notifications.
//
// The lock order is rounds.mu, then mu, then the locks of config.Cache.
type follower struct {
	conn   *Conn
	cache  *config.Cache
	count  *atomic.Int64
	rounds *pace.Rounds[name]
	client config.Client

	listens atomic.Int32 // len(listeners), readable without mu

	mu      sync.Mutex // guards the following fields and the state of every configListener
	closed  bool
	all     map[name]*following
	queue   []*following // listeners waiting to be notified
	telling bool         // a goroutine is draining queue
}

// configName is an interned config name, in the form that a client sent it. Interning saves memory
// because all instances of an application listen to the same configs. A missing tenant and an empty
// one are the same name, as notifications do not distinguish them.
type name = unique.Handle[spelling]

type spelling struct{ dataID, group, tenant string }

func (x spelling) key() config.Key {
	return config.Key{Tenant: config.Namespace(x.tenant), Group: x.group, DataID: x.dataID}
}

func (x *listenContext) name() name {
	return unique.Make(spelling{string(x.DataID), string(x.Group), textOf(x.Tenant)})
}

// configListener is one client's subscription to one config.
type following struct {
	of     *follower
	waiter config.Waiter
	name   name
	held   atomic.Pointer[string] // the MD5 that the client last reported
	seat   pace.Seat
	// deferred records that a listen response reported the config as unchanged although the client
	// was stale. An SDK may trust that response over a notification that overtook it, so the client
	// gets reminders, as the Go SDK does.
	deferred atomic.Bool

	user     unique.Handle[string] // the user who sent the last listen request
	denied   bool                  // user lost read permission, so notifications are suspended
	gone     bool
	queued   bool
	answered bool   // a listen response has reported a change since the last turn
	change   uint32 // incremented on each turn, to detect outdated retries
	tries    int    // notifications sent for the latest change
	again    *time.Timer
	landed   func() // tells the round that the queued notification completed; may be nil
}

// Changed implements config.Listener.
func (w *following) Changed(*config.Key) { w.of.rounds.Add(w.name, &w.seat) }

// Viewer implements config.Listener.
func (w *following) Viewer() config.Viewer { return w.of.conn.viewer }

// Client implements config.Follower.
func (w *following) Client() *config.Client { return &w.of.client }

// Held implements config.Holder.
func (w *following) Held() string { return *w.held.Load() }

// addListener subscribes the client to a config, or updates its MD5 if it is already subscribed.
// existed reports the latter case. ok is false if a listener limit is reached.
func (f *follower) follow(x *listenContext, user unique.Handle[string]) (known, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n, md5 := x.name(), string(x.MD5)
	if w := f.all[n]; w != nil {
		w.held.Store(&md5)
		if w.denied || w.user != user {
			f.authorize(w, user)
		}
		return true, true
	}
	if f.closed {
		return false, true
	}
	if len(f.all) >= maxListened || f.count.Load() >= maxFollowed {
		return false, false
	}
	w := &following{of: f, name: n}
	f.authorize(w, user)
	w.seat.Of = w
	w.held.Store(&md5)
	f.all[n] = w
	f.count.Add(1)
	f.listens.Add(1)
	f.cache.WatchAny(&w.waiter, x.key(), w)
	return false, true
}

// authorize checks whether user may read w's config. The caller must hold f.mu. The check is
// repeated after the request was authorized because Reauthorize may have run in between.
func (f *follower) authorize(w *following, user unique.Handle[string]) {
	w.user, w.denied = user, !f.conn.server.o.Guard.MayFollow(user.Value(), config.Resource(w.name.Value().key()))
}

// reauthorize rechecks the permission of every listener, and returns the listeners that regained
// it.
func (f *follower) reauthorize() (resumed []*following) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, w := range f.all {
		wasDenied := w.denied
		if f.authorize(w, w.user); wasDenied && !w.denied {
			resumed = append(resumed, w)
		}
	}
	return resumed
}

// shouldDefer reports whether a listen response should omit a stale config and leave it to the next
// notification. SDKs keep fetching and listening while responses report changes, so each config is
// reported only once per turn.
func (f *follower) defers(x *listenContext) bool {
	f.mu.Lock()
	w := f.all[x.name()]
	again := w != nil && w.answered
	if w != nil {
		w.answered = true
	}
	f.mu.Unlock()
	if !again || !f.rounds.Waits(&w.seat) {
		return false
	}
	w.deferred.Store(true)
	return true
}

// changeNotification returns the fields of a change notification for x, which do not include the
// content. Like Nacos, it omits an empty tenant.
func notice(x spelling) Raw {
	b := appendString(Raw(`,"dataId":`), x.dataID)
	b = appendString(append(b, `,"group":`...), x.group)
	if x.tenant != "" {
		b = appendString(append(b, `,"tenant":`...), x.tenant)
	}
	return append(b, `,"module":"config"`...)
}

// removeListener unsubscribes the client from a config.
func (f *follower) forget(x *listenContext) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n := x.name()
	if w := f.all[n]; w != nil {
		f.end(w)
		delete(f.all, n)
	}
}

// stopListener cancels w's cache watch and retry timer. The caller must hold f.mu.
func (f *follower) end(w *following) {
	w.gone = true
	w.waiter.Cancel()
	f.count.Add(-1)
	f.listens.Add(-1)
	if w.again != nil {
		w.again.Stop()
	}
}

// close stops all listeners and ignores new ones.
func (f *follower) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	for _, w := range f.all {
		f.end(w)
	}
	f.all, f.queue = nil, nil
}

// Turn implements pace.Listener. It resets the retry state.
func (w *following) Turn(landed func()) bool {
	f := w.of
	f.mu.Lock()
	defer f.mu.Unlock()
	w.change++
	w.tries, w.answered = 0, false
	if w.again != nil {
		w.again.Stop()
	}
	if w.gone || w.queued || w.denied {
		return false
	}
	w.landed = landed
	f.enqueue(w)
	return true
}

// enqueue queues a notification for w, and starts a sender if none is running. The caller must hold
// f.mu.
func (f *follower) enqueue(w *following) {
	if !w.queued {
		w.queued = true
		f.queue = append(f.queue, w)
	}
	if !f.telling {
		f.telling = true
		f.conn.server.notices.Go(f.notify) // exits when the queue is empty
	}
}

// sendQueued sends notifications until the queue is empty. It blocks while the connection is not
// writable.
func (f *follower) notify() {
	for {
		f.mu.Lock()
		if len(f.queue) == 0 {
			f.telling, f.queue = false, nil
			f.mu.Unlock()
			return
		}
		w := f.queue[0]
		f.queue = f.queue[1:]
		w.queued = false
		w.tries++
		change, landed := w.change, w.landed
		w.landed = nil
		f.mu.Unlock()
		f.conn.Push("ConfigChangeNotifyRequest", notice(w.name.Value()), notifyWait, func(err error) {
			if landed != nil {
				landed()
			}
			f.notified(w, change, err)
		})
	}
}

// handleNotifyResult retries an unacknowledged notification with backoff, and closes the connection
// after the last attempt.
//
// The Go SDK (2.3.5) acknowledges but drops a notification that arrives during its own listen
// request, and then stays stale for five minutes. It therefore gets reminders, up to maxReminders,
// until it reports the current MD5.
func (f *follower) notified(w *following, change uint32, err error) {
	if err == nil && !strings.HasPrefix(f.conn.Version, "Nacos-Go-Client") && !w.deferred.Load() || errors.Is(err, errClosed) {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case w.gone || w.change != change: // removed, or superseded by a newer change
	case err == nil && w.tries >= maxRemind:
	case w.tries >= maxNotify:
		go f.conn.Close() // closing leads back to f, which is locked
	default:
		w.again = time.AfterFunc(time.Duration(w.tries)*notifyStep, func() {
			if f.rounds.Waits(&w.seat) { // its pending turn will notify it
				return
			}
			f.mu.Lock()
			defer f.mu.Unlock()
			if !w.gone && !w.denied && w.change == change && (err != nil || f.cache.Get(w.waiter.Key()).MD5(f.conn.viewer) != w.Held()) {
				f.enqueue(w)
			}
		})
	}
}

// isClosed reports whether the connection has closed. It becomes true before the OnClosed callbacks
// run.
func (c *Conn) isClosed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.closed
}
