package rpc

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/controller/rpc/internal/credentials"
	"github.com/pharos-registry/pharos/controller/rpc/internal/h2grpc"
	"github.com/pharos-registry/pharos/controller/rpc/internal/pace"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/base/inventory"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/monitoring/clients"
	"github.com/pharos-registry/pharos/service/naming/push"
)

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
	link      *push.Link
	proxied   bool // the push stream has a header that proxies add
	v3        bool // respond like Nacos 3.x where it differs from 2.x

	lastActive     atomic.Int64 // lease timestamp of the last client activity
	resetAt        atomic.Int64 // time of the last reconnect request, in Unix ms; 0 if none
	streamLostAt   atomic.Int64 // lease timestamp of the first push that found the stream closed; 0 if none
	probing        atomic.Bool  // a liveness probe is awaiting its response
	reportedActive int64        // lastActive as last reported to the registry; used only by checkConn

	largeReads    pace.Serial       // see largeReadBytes
	allowance     clients.Allowance // for state requests over the rate limit
	notifications atomic.Int32      // config change notifications sent; may wrap around

	logins      credentials.Set[middleware.Login] // the passwords and named tokens that the connection has used
	users       credentials.Set[string]           // users that have subscribed or listened on the connection
	provisional atomic.Bool                       // see middleware.Call.Provisional

	reportedApp atomic.Pointer[string] // see Call.noteApp
	closed      atomic.Bool
}

// Module returns the connection's "module" label. SDKs set it to "naming" or "config", but a client
// may send any value.
func (c *Conn) Module() string { return c.Labels["module"] }

// Active returns the time of the client's last activity.
func (c *Conn) Active() time.Time { return time.UnixMilli(lease.UnixMilli(c.lastActive.Load())) }

// identity returns the identity of the connection's client.
func (c *Conn) identity() inventory.Identity {
	id := inventory.Identify(c.ClientIP, c.App, c.logins.Last().User())
	if app := c.reportedApp.Load(); app != nil && id.App == "" {
		id.App = inventory.AppName(*app)
	}
	return id
}

// touch records client activity.
func (c *Conn) touch() { c.lastActive.Store(lease.Now()) }

// Push sends a request of the given type to the client. The last JSON field in fields must be
// "module". Push blocks while the connection is not writable.
//
// The done callback is called exactly once and must not block. It receives nil if the client
// acknowledges the push, and an error otherwise. The timeout does not run while the client is still
// acknowledging earlier messages.
func (c *Conn) Push(kind string, fields Raw, timeout time.Duration, done func(error)) {
	var once sync.Once
	c.link.Request(c.server.o.Hub.Content(kind, fields), timeout, func(err error) { once.Do(func() { done(err) }) })
}

// Send implements push.Conn. It queues m under the connection's flow control.
func (c *Conn) Send(m push.Message) error {
	c.server.o.Hub.Tell(c.ID, m)
	return nil
}

// Close implements push.Conn.
func (c *Conn) Close() { c.server.disconnect(c) }

// prepare encodes a message for the connection's push.Link.
func (c *Conn) prepare(m *push.Content) (size int, write func() error) {
	parts := c.encodePush(m)
	for _, part := range parts {
		size += len(part)
	}
	return size, func() error {
		err := c.stream.Send(parts...)
		if err != nil {
			c.streamLostAt.CompareAndSwap(0, lease.Now())
		}
		return err
	}
}
