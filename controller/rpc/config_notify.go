package rpc

import (
	"cmp"
	"errors"
	"hash/fnv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unique"

	"github.com/pharos-registry/pharos/controller/rpc/internal/pace"
	"github.com/pharos-registry/pharos/controller/rpc/internal/wire"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming/push"
)

// Timeouts and retry limits for config change notifications. The timing matches Nacos.
const (
	notifyTimeout         = 3 * time.Second // how long to wait for the acknowledgment
	notifyBackoffDelay    = 2 * time.Second // each retry waits this much longer
	maxNotifyAttempts     = 50              // after this many attempts, the connection is closed
	maxAckedNotifications = 3               // notifications per change, including the first, for a client that acknowledges but does not fetch
)

// notifier paces the notifications of the configs whose data IDs hash to it.
type notifier struct {
	pace.Rounds[configName]

	senders push.Pacer
}

// notifiers lets different configs be notified without a common lock.
type notifiers [32]notifier

func (l *configListener) notifier() *notifier {
	all := l.owner.notifiers
	h := fnv.New32a()
	_, _ = h.Write([]byte(l.name.Value().dataID))
	return &all[h.Sum32()%uint32(len(all))]
}

// configClient holds the config listeners of one connection, and sends their notifications.
//
// The lock order is the pace.Rounds mutex, then mu, then the locks of config.Cache.
type configClient struct {
	conn           *Conn
	cache          *config.Cache
	totalListeners *atomic.Int64
	notifiers      *notifiers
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

func (n rawConfigName) key() config.Key {
	return config.Key{Tenant: config.Namespace(n.tenant), Group: n.group, DataID: n.dataID}
}

func (l *listenContext) name() configName {
	return unique.Make(rawConfigName{string(l.DataID), string(l.Group), derefText(l.Tenant)})
}

// configListener is one client's subscription to one config.
type configListener struct {
	owner     *configClient
	waiter    config.Waiter
	name      configName
	clientMD5 atomic.Pointer[string] // the MD5 that the client last reported
	// fetchedMD5 is the MD5 that the client has fetched since that report, or nil. Notifications
	// ignore it, because an application can fetch a config without updating the SDK's listener.
	fetchedMD5 atomic.Pointer[string]
	seat       pace.Seat
	// deferred records that a listen response reported the config as unchanged although the client
	// was stale. An SDK may trust that response over a notification that arrived before it, so the
	// notification is repeated even after it is acknowledged.
	deferred atomic.Bool

	user           unique.Handle[string] // the user who sent the last listen request
	denied         bool                  // user lost read permission, so notifications are suspended
	removed        bool
	queued         bool
	inFlight       bool   // a notification awaits its acknowledgment
	reported       bool   // a listen response has reported a change since the last call to Turn
	turnGeneration uint32 // incremented by each call to Turn, to detect outdated retries
	attempts       int    // notifications sent for the latest change
	retryTimer     *time.Timer
	done           func() // tells the round that the queued notification completed; may be nil
}

// Changed implements config.Listener.
func (l *configListener) Changed(*config.Key) { l.notifier().Add(l.name, &l.seat) }

// Viewer implements config.Listener.
func (l *configListener) Viewer() config.Viewer { return l.owner.conn.viewer }

// Client implements config.Follower.
func (l *configListener) Client() *config.Client { return &l.owner.client }

// Held implements config.Holder.
func (l *configListener) Held() string { return *cmp.Or(l.fetchedMD5.Load(), l.clientMD5.Load()) }

// setFetched records the MD5 that the client has fetched, and reports whether the client listens to
// that config.
func (c *configClient) setFetched(n configName, md5 string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.listeners[n]
	if w != nil {
		w.fetchedMD5.Store(&md5)
	}
	return w != nil
}

// addListener subscribes the client to a config, or updates the listener's MD5 if the client is
// already subscribed. existed reports the latter case. ok is false if a listener limit is reached.
// No listener is added to a closed client, but ok is then true.
func (c *configClient) addListener(x *listenContext, user unique.Handle[string]) (existed, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n, md5 := x.name(), truncateLabel(string(x.MD5))
	if w := c.listeners[n]; w != nil {
		w.clientMD5.Store(&md5)
		w.fetchedMD5.Store(nil)
		if w.denied || w.user != user {
			c.updatePermission(w, user)
		}
		return true, true
	}
	if c.closed {
		return false, true
	}
	if len(c.listeners) >= maxListenersPerConn || c.totalListeners.Load() >= maxListenersPerNode {
		return false, false
	}
	w := &configListener{owner: c, name: n}
	c.updatePermission(w, user)
	w.seat.Of = w
	w.clientMD5.Store(&md5)
	c.listeners[n] = w
	c.totalListeners.Add(1)
	c.listenerCount.Add(1)
	c.cache.WatchAny(&w.waiter, x.key(), w)
	return false, true
}

// updatePermission sets w's user, and suspends or resumes w depending on whether that user may read
// its config. The caller must hold c.mu. A listen request has already been authorized, but the
// check is repeated here because Reauthorize may have run since.
func (c *configClient) updatePermission(w *configListener, user unique.Handle[string]) {
	w.user = user
	w.denied = !c.conn.server.o.Guard.MayFollow(user.Value(), config.Resource(w.name.Value().key()))
}

// reauthorize rechecks the permission of every listener, and returns the listeners that regained
// it.
func (c *configClient) reauthorize() (resumed []*configListener) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range c.listeners {
		wasDenied := w.denied
		c.updatePermission(w, w.user)
		if wasDenied && !w.denied {
			resumed = append(resumed, w)
		}
	}
	return resumed
}

// deferReport reports whether a listen response should omit a stale config, because a notification
// for it is already queued and an earlier response has reported the change. It records the decision
// in the listener. Without the omission, SDKs would keep fetching and listening for as long as
// responses report changes.
func (c *configClient) deferReport(x *listenContext) bool {
	c.mu.Lock()
	w := c.listeners[x.name()]
	alreadyReported := w != nil && w.reported
	if w != nil {
		w.reported = true
	}
	c.mu.Unlock()
	if !alreadyReported || !w.notifier().Waits(&w.seat) {
		return false
	}
	w.deferred.Store(true)
	return true
}

// changeNotification returns the fields of a change notification for x, which do not include the
// content. Like Nacos, it omits an empty tenant.
func changeNotification(x rawConfigName) Raw {
	b := wire.AppendString(Raw(`,"dataId":`), x.dataID)
	b = wire.AppendString(append(b, `,"group":`...), x.group)
	if x.tenant != "" {
		b = wire.AppendString(append(b, `,"tenant":`...), x.tenant)
	}
	return append(b, `,"module":"config"`...)
}

// removeListener unsubscribes the client from a config.
func (c *configClient) removeListener(x *listenContext) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := x.name()
	if w := c.listeners[n]; w != nil {
		c.stopListener(w)
		delete(c.listeners, n)
	}
}

// stopListener cancels w's cache watch and retry timer. The caller must hold c.mu.
func (c *configClient) stopListener(w *configListener) {
	w.removed = true
	w.waiter.Cancel()
	c.totalListeners.Add(-1)
	c.listenerCount.Add(-1)
	if w.retryTimer != nil {
		w.retryTimer.Stop()
	}
}

// close stops all listeners and ignores new ones.
func (c *configClient) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	for _, w := range c.listeners {
		c.stopListener(w)
	}
	c.listeners, c.queue = nil, nil
}

// Turn implements pace.Listener. It resets the retry state and queues a notification, unless the
// listener is removed, suspended or already queued. If one is in flight, the turn is repeated after it.
func (l *configListener) Turn(done func()) bool {
	client := l.owner
	client.mu.Lock()
	defer client.mu.Unlock()
	l.turnGeneration++
	l.attempts = 0
	l.reported = false
	if l.retryTimer != nil {
		l.retryTimer.Stop()
	}
	if l.removed || l.queued || l.denied || l.inFlight {
		return false
	}
	l.done = done
	client.enqueue(l)
	return true
}

// enqueue queues a notification for w, and starts a sender if none is running. The caller must hold
// c.mu.
func (c *configClient) enqueue(w *configListener) {
	if !w.queued {
		w.queued = true
		c.queue = append(c.queue, w)
	}
	if !c.sending {
		c.sending = true
		w.notifier().senders.Go(c.sendQueued) // exits when the queue is empty
	}
}

// sendQueued sends notifications until the queue is empty. It blocks while the connection is not
// writable.
func (c *configClient) sendQueued() {
	for {
		c.mu.Lock()
		if len(c.queue) == 0 {
			c.sending, c.queue = false, nil
			c.mu.Unlock()
			return
		}
		w := c.queue[0]
		c.queue = c.queue[1:]
		w.queued, w.inFlight = false, true
		w.attempts++
		generation, done := w.turnGeneration, w.done
		w.done = nil
		c.mu.Unlock()
		c.conn.notifications.Add(1)
		// The callback can run again for a late acknowledgment, but the flight must end only once.
		var once sync.Once
		c.conn.link.Request(c.conn.server.o.Hub.Content("ConfigChangeNotifyRequest", changeNotification(w.name.Value())), notifyTimeout, func(err error) {
			once.Do(func() { c.endFlight(w, generation, done) })
			c.handleNotifyResult(w, generation, err)
		})
	}
}

// endFlight records that w's notification was acknowledged or has failed, and calls done unless it is nil.
// generation is the turn that sent the notification. If Turn was called again in the meantime, it queued
// nothing, so endFlight requests another turn.
func (c *configClient) endFlight(w *configListener, generation uint32, done func()) {
	c.mu.Lock()
	w.inFlight = false
	missedTurn := w.turnGeneration != generation
	c.mu.Unlock()
	if missedTurn {
		w.Changed(nil)
	}
	if done != nil {
		done()
	}
}

// handleNotifyResult retries an unacknowledged notification with backoff, and closes the connection
// after the last attempt. A late acknowledgment cancels the retry.
//
// The Go SDK (2.3.5) acknowledges but drops a notification that arrives during its own listen
// request, and then stays stale for five minutes. A Go client, or any listener with deferred set,
// is therefore notified again until it reports the current MD5, up to maxAckedNotifications times
// in all.
func (c *configClient) handleNotifyResult(w *configListener, generation uint32, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if w.removed || w.turnGeneration != generation || errors.Is(err, push.ErrClosed) {
		return
	}
	if w.retryTimer != nil {
		w.retryTimer.Stop()
	}
	switch {
	case err == nil && !strings.HasPrefix(c.conn.Version, "Nacos-Go-Client") && !w.deferred.Load():
		// The acknowledgment can be trusted.
	case err == nil && w.attempts >= maxAckedNotifications:
		// The client has been reminded often enough.
	case w.attempts >= maxNotifyAttempts:
		go c.conn.Close() // Close calls back into c, which is locked
	default:
		w.retryTimer = time.AfterFunc(time.Duration(w.attempts)*notifyBackoffDelay, func() {
			if w.notifier().Waits(&w.seat) { // the listener is already queued for another notification
				return
			}
			c.mu.Lock()
			defer c.mu.Unlock()
			if w.removed || w.denied || w.inFlight || w.turnGeneration != generation {
				return
			}
			// Repeat a failed notification. Repeat an acknowledged one only if the client is still stale.
			if err != nil || c.cache.Get(w.waiter.Key()).MD5(c.conn.viewer) != *w.clientMD5.Load() {
				c.enqueue(w)
			}
		})
	}
}

// isClosed reports whether the connection has closed. It becomes true before the OnClosed callbacks
// run.
func (c *Conn) isClosed() bool { return c.closed.Load() }
