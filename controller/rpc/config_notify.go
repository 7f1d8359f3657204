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
	notifyTimeout      = 3 * time.Second // how long to wait for the acknowledgment
	notifyBackoffDelay = 2 * time.Second // each retry waits this much longer
	maxNotifyAttempts  = 50              // after this many attempts, the connection is closed
	maxReminders       = 3               // reminders per change, for a client that acknowledges but does not fetch
)

// configClient holds the config listeners of one connection, and sends their notifications.
//
// The lock order is rounds.mu, then mu, then the locks of config.Cache.
type configClient struct {
	conn           *Conn
	cache          *config.Cache
	totalListeners *atomic.Int64
	rounds         *pace.Rounds[configName]
	client         config.Client

	listenerCount atomic.Int32 // len(listeners), readable without mu

	mu        sync.Mutex // guards the following fields and the state of every configListener
	closed    bool
	listeners map[configName]*configListener
	queue     []*configListener // listeners waiting to be notified
	sending   bool              // a goroutine is draining queue
}

// configName is an interned config name, in the form that a client sent it. Interning saves memory
// because all instances of an application listen to the same configs. A missing tenant and an empty
// one are the same name, as notifications do not distinguish them.
type configName = unique.Handle[rawConfigName]

type rawConfigName struct{ dataID, group, tenant string }

func (x rawConfigName) key() config.Key {
	return config.Key{Tenant: config.Namespace(x.tenant), Group: x.group, DataID: x.dataID}
}

func (x *listenContext) name() configName {
	return unique.Make(rawConfigName{string(x.DataID), string(x.Group), derefText(x.Tenant)})
}

// configListener is one client's subscription to one config.
type configListener struct {
	owner     *configClient
	waiter    config.Waiter
	name      configName
	clientMD5 atomic.Pointer[string] // the MD5 that the client last reported
	seat      pace.Seat
	// deferred records that a listen response reported the config as unchanged although the client
	// was stale. An SDK may trust that response over a notification that overtook it, so the client
	// gets reminders, as the Go SDK does.
	deferred atomic.Bool

	user       unique.Handle[string] // the user who sent the last listen request
	denied     bool                  // user lost read permission, so notifications are suspended
	removed    bool
	queued     bool
	reported   bool   // a listen response has reported a change since the last call to Turn
	generation uint32 // incremented by each call to Turn, to detect outdated retries
	attempts   int    // notifications sent for the latest change
	retryTimer *time.Timer
	done       func() // tells the round that the queued notification completed; may be nil
}

// Changed implements config.Listener.
func (w *configListener) Changed(*config.Key) { w.owner.rounds.Add(w.name, &w.seat) }

// Viewer implements config.Listener.
func (w *configListener) Viewer() config.Viewer { return w.owner.conn.viewer }

// Client implements config.Follower.
func (w *configListener) Client() *config.Client { return &w.owner.client }

// Held implements config.Holder.
func (w *configListener) Held() string { return *w.clientMD5.Load() }

// addListener subscribes the client to a config, or updates its MD5 if it is already subscribed.
// existed reports the latter case. ok is false if a listener limit is reached.
func (f *configClient) addListener(x *listenContext, user unique.Handle[string]) (existed, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n, md5 := x.name(), string(x.MD5)
	if w := f.listeners[n]; w != nil {
		w.clientMD5.Store(&md5)
		if w.denied || w.user != user {
			f.authorize(w, user)
		}
		return true, true
	}
	if f.closed {
		return false, true
	}
	if len(f.listeners) >= maxListenersPerConn || f.totalListeners.Load() >= maxListenersPerNode {
		return false, false
	}
	w := &configListener{owner: f, name: n}
	f.authorize(w, user)
	w.seat.Of = w
	w.clientMD5.Store(&md5)
	f.listeners[n] = w
	f.totalListeners.Add(1)
	f.listenerCount.Add(1)
	f.cache.WatchAny(&w.waiter, x.key(), w)
	return false, true
}

// authorize checks whether user may read w's config. The caller must hold c.mu. The check is
// repeated after the request was authorized because Reauthorize may have run in between.
func (f *configClient) authorize(w *configListener, user unique.Handle[string]) {
	w.user, w.denied = user, !f.conn.server.o.Guard.MayFollow(user.Value(), config.Resource(w.name.Value().key()))
}

// reauthorize rechecks the permission of every listener, and returns the listeners that regained
// it.
func (f *configClient) reauthorize() (resumed []*configListener) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, w := range f.listeners {
		wasDenied := w.denied
		if f.authorize(w, w.user); wasDenied && !w.denied {
			resumed = append(resumed, w)
		}
	}
	return resumed
}

// shouldDefer reports whether a listen response should omit a stale config and leave it to the next
// notification. SDKs keep fetching and listening while responses report changes, so each config is
// reported only once between two notifications.
func (f *configClient) shouldDefer(x *listenContext) bool {
	f.mu.Lock()
	w := f.listeners[x.name()]
	alreadyReported := w != nil && w.reported
	if w != nil {
		w.reported = true
	}
	f.mu.Unlock()
	if !alreadyReported || !f.rounds.Waits(&w.seat) {
		return false
	}
	w.deferred.Store(true)
	return true
}

// changeNotification returns the fields of a change notification for x, which do not include the
// content. Like Nacos, it omits an empty tenant.
func changeNotification(x rawConfigName) Raw {
	b := appendString(Raw(`,"dataId":`), x.dataID)
	b = appendString(append(b, `,"group":`...), x.group)
	if x.tenant != "" {
		b = appendString(append(b, `,"tenant":`...), x.tenant)
	}
	return append(b, `,"module":"config"`...)
}

// removeListener unsubscribes the client from a config.
func (f *configClient) removeListener(x *listenContext) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n := x.name()
	if w := f.listeners[n]; w != nil {
		f.stopListener(w)
		delete(f.listeners, n)
	}
}

// stopListener cancels w's cache watch and retry timer. The caller must hold c.mu.
func (f *configClient) stopListener(w *configListener) {
	w.removed = true
	w.waiter.Cancel()
	f.totalListeners.Add(-1)
	f.listenerCount.Add(-1)
	if w.retryTimer != nil {
		w.retryTimer.Stop()
	}
}

// close stops all listeners and ignores new ones.
func (f *configClient) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	for _, w := range f.listeners {
		f.stopListener(w)
	}
	f.listeners, f.queue = nil, nil
}

// Turn implements pace.Listener. It resets the retry state.
func (w *configListener) Turn(done func()) bool {
	f := w.owner
	f.mu.Lock()
	defer f.mu.Unlock()
	w.generation++
	w.attempts, w.reported = 0, false
	if w.retryTimer != nil {
		w.retryTimer.Stop()
	}
	if w.removed || w.queued || w.denied {
		return false
	}
	w.done = done
	f.enqueue(w)
	return true
}

// enqueue queues a notification for w, and starts a sender if none is running. The caller must hold
// c.mu.
func (f *configClient) enqueue(w *configListener) {
	if !w.queued {
		w.queued = true
		f.queue = append(f.queue, w)
	}
	if !f.sending {
		f.sending = true
		f.conn.server.notifyPacer.Go(f.sendQueued) // exits when the queue is empty
	}
}

// sendQueued sends notifications until the queue is empty. It blocks while the connection is not
// writable.
func (f *configClient) sendQueued() {
	for {
		f.mu.Lock()
		if len(f.queue) == 0 {
			f.sending, f.queue = false, nil
			f.mu.Unlock()
			return
		}
		w := f.queue[0]
		f.queue = f.queue[1:]
		w.queued = false
		w.attempts++
		generation, done := w.generation, w.done
		w.done = nil
		f.mu.Unlock()
		f.conn.Push("ConfigChangeNotifyRequest", changeNotification(w.name.Value()), notifyTimeout, func(err error) {
			if done != nil {
				done()
			}
			f.handleNotifyResult(w, generation, err)
		})
	}
}

// handleNotifyResult retries an unacknowledged notification with backoff, and closes the connection
// after the last attempt.
//
// The Go SDK (2.3.5) acknowledges but drops a notification that arrives during its own listen
// request, and then stays stale for five minutes. It therefore gets reminders, up to maxReminders,
// until it reports the current MD5.
func (f *configClient) handleNotifyResult(w *configListener, generation uint32, err error) {
	if err == nil && !strings.HasPrefix(f.conn.Version, "Nacos-Go-Client") && !w.deferred.Load() || errors.Is(err, errClosed) {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case w.removed || w.generation != generation: // removed, or superseded by a newer change
	case err == nil && w.attempts >= maxReminders:
	case w.attempts >= maxNotifyAttempts:
		go f.conn.Close() // Close calls back into c, which is locked
	default:
		w.retryTimer = time.AfterFunc(time.Duration(w.attempts)*notifyBackoffDelay, func() {
			if f.rounds.Waits(&w.seat) { // the listener is already queued for another notification
				return
			}
			f.mu.Lock()
			defer f.mu.Unlock()
			if !w.removed && !w.denied && w.generation == generation && (err != nil || f.cache.Get(w.waiter.Key()).MD5(f.conn.viewer) != w.Held()) {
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
