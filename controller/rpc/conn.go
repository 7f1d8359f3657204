package rpc

import (
	"errors"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/controller/rpc/internal/credentials"
	"github.com/pharos-registry/pharos/controller/rpc/internal/h2grpc"
	"github.com/pharos-registry/pharos/controller/rpc/internal/pace"
	"github.com/pharos-registry/pharos/controller/rpc/internal/unacked"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/fleet"
	"github.com/pharos-registry/pharos/service/push"
)

// Errors passed to the completion callback of a push.
var (
	errClosed         = errors.New("the connection is closed")
	errNoAck          = errors.New("the client did not acknowledge in time")
	errTooManyPending = errors.New("too many unacknowledged messages")
)

// maxPending limits the number of unacknowledged pushes per connection.
const maxPending = 20_000

// Conn is a registered client connection, that is, one whose client has sent its setup request.
type Conn struct {
	ID       string // the connection ID that clients see
	Remote   string // the socket's remote host:port
	ClientIP string // the address that the client reports for itself
	Version  string // the SDK version, such as Nacos-Java-Client:v2.5.1
	App      string
	Tenant   string // the namespace, as the client sent it
	Labels   map[string]string
	Created  time.Time

	viewer    config.Viewer // selects the canary configs that the client receives
	server    *Server
	transport *transport
	stream    *h2grpc.Stream // carries pushes
	detachHub func()
	v3        bool // respond like Nacos 3.x where it differs from 2.x

	lastActive     atomic.Int64 // lease timestamp of the last client activity
	resetAt        atomic.Int64 // time of the last reconnect request, in Unix ms; 0 if none
	probing        atomic.Bool  // a liveness probe is awaiting its response
	reportedActive int64        // lastActive as last reported to the registry; used only by checkConn

	largeReads    pace.Serial     // see largeReadBytes
	allowance     fleet.Allowance // for state requests over the rate limit
	notifications atomic.Int32    // config change notifications sent; may wrap around

	tokens credentials.Set // named tokens that the connection has used
	users  credentials.Set // users that have subscribed or listened on the connection

	mu      sync.Mutex // guards the following fields
	closed  bool
	pending unacked.Set
}

// Module returns the connection's "module" label. SDKs set it to "naming" or "config", but a client
// may send any value.
func (c *Conn) Module() string { return c.Labels["module"] }

// Active returns the time of the client's last activity.
func (c *Conn) Active() time.Time { return time.UnixMilli(lease.UnixMilli(c.lastActive.Load())) }

// touch records client activity.
func (c *Conn) touch() { c.lastActive.Store(lease.Now()) }

// Push sends a request of the given type to the client. The last JSON field in fields must be
// "module". Push blocks while the connection is not writable.
//
// The done callback is called exactly once and must not block. It receives nil if the client
// acknowledges the push within timeout, and an error otherwise.
func (c *Conn) Push(kind string, fields Raw, timeout time.Duration, done func(error)) {
	m := push.Message{Content: c.server.o.Hub.Content(kind, fields)}
	c.send(m, timeout, done)
}

// Send implements push.Conn.
func (c *Conn) Send(m push.Message) error {
	s := c.server
	sent := time.Now()
	c.send(m, s.o.AckTimeout, func(err error) {
		switch {
		case err == nil:
			s.o.Stats.Acked(time.Since(sent))
			m.Acked(c.ID)
		case errors.Is(err, errNoAck), errors.Is(err, errRejected):
			s.o.Stats.Failed()
			s.o.Hub.Again(c.ID, m)
		case errors.Is(err, errSuperseded), errors.Is(err, errClosed): // superseded, or the client disconnected
		default:
			s.o.Stats.Failed()
		}
	})
	return nil
}

// Close implements push.Conn.
func (c *Conn) Close() { c.server.disconnect(c) }

// send writes m to the stream. It does not wait for the acknowledgment; done receives the result.
func (c *Conn) send(m push.Message, timeout time.Duration, done func(error)) {
	id := strconv.FormatInt(m.Seq, 10)
	if err := c.addPending(id, m.Key, timeout, done); err != nil {
		done(err)
		return
	}
	if err := c.stream.Send(c.adaptPush(m.Type, m.Wire(c.server.encodeContent))...); err != nil {
		c.completePush(id, errClosed)
	}
}

// addPending registers a push before it is written, so that its acknowledgment cannot arrive first.
// An older pending push with the same key completes with errSuperseded.
func (c *Conn) addPending(id string, key any, timeout time.Duration, done func(error)) error {
	p := &unacked.Message{ID: id, Key: key, Due: time.Now().Add(timeout), Done: done}
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return errClosed
	}
	if c.pending.Len() >= maxPending {
		c.mu.Unlock()
		return errTooManyPending
	}
	old := c.pending.Add(p)
	c.mu.Unlock()
	if old != nil {
		old.Done(errSuperseded)
	}
	return nil
}

// completePush removes the pending push with the given ID, if there is one, and passes err to its
// callback.
func (c *Conn) completePush(id string, err error) {
	c.mu.Lock()
	p := c.pending.Take(id)
	c.mu.Unlock()
	if p != nil {
		p.Done(err)
	}
}

// popExpired removes and returns the pushes whose acknowledgment is overdue.
func (c *Conn) popExpired(now time.Time) (out []*unacked.Message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for p := range c.pending.All {
		if now.After(p.Due) {
			out = append(out, c.pending.Take(p.ID))
		}
	}
	return out
}

// markClosed fails all pending and future pushes with errClosed.
func (c *Conn) markClosed() {
	c.mu.Lock()
	c.closed = true
	pending := c.pending
	c.pending = unacked.Set{}
	c.mu.Unlock()
	for p := range pending.All {
		p.Done(errClosed)
	}
}
