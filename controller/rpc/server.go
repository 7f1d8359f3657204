package rpc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/credentials"

	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/controller/rpc/internal/h2grpc"
	"github.com/pharos-registry/pharos/controller/rpc/internal/pace"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/middleware/conn"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/governance/intention"
	"github.com/pharos-registry/pharos/service/governance/usage"
	"github.com/pharos-registry/pharos/service/monitoring/clients"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/naming/push"
	"github.com/pharos-registry/pharos/service/operations/nodes"
)

// Connection timeouts. Those that belong to the protocol match Nacos.
const (
	// idleTimeout is how long a client may be inactive before it is probed.
	idleTimeout = 20 * time.Second
	// probeTimeout is how long a client has to respond to a probe.
	probeTimeout = 5 * time.Second
	// resetTimeout is how long a client has to acknowledge a request to reconnect.
	resetTimeout = 3 * time.Second
	// closeGracePeriod is how long a transport stays open after its stream ends, so that the final
	// frames reach the client.
	closeGracePeriod = 200 * time.Millisecond
	// monitorInterval is how often all connections are checked.
	monitorInterval = 500 * time.Millisecond
)

// Options configures a Server. All fields except Off are required unless noted otherwise.
type Options struct {
	Clock *lease.Clock // measures how long a connection is idle; may be nil

	Queries *usage.Queries
	// Intentions decides which callers may look up a service.
	Intentions *intention.Gate

	Naming *naming.Service
	Hub    *push.Hub

	Guard    *middleware.Guard
	Limiter  *clients.Limiter // limits each client's request rate; may be nil
	Audit    *audit.Log
	Metrics  *Metrics
	Requests *middleware.Metrics // request counters shared with the other protocols
	Observer middleware.Observer
	Log      *slog.Logger

	Unsupported *doctor.Unsupported // records requests for missing features; may be nil

	Self  string            // this server's advertised address
	Ready func() error      // returns an error until configs can be served; nil means always ready
	Off   middleware.Module // the disabled module; Core disables nothing

	Place func() (i, of int) // returns this node's index and the node count; nil for a single node

	Redirects func() bool // while it returns true, new connections are closed; may be nil

	Backlog Backlog // nil on a standalone server

	Memory         *conn.Memory  // the node's budget; if nil, the server gets a budget of its own
	RequestTimeout time.Duration // limits the time to receive a request; 0 means one minute

	MaxMessage       int           // limit on a received message, in bytes
	MaxMetadata      int           // limit on one instance's metadata, in characters
	Gzip             bool          // compresses large instance lists for the clients that accept it
	NoParamCheck     bool          // disables the validation of names and lengths
	AckTimeout       time.Duration // how long a client has to acknowledge a push
	KeepAliveTime    time.Duration // idle time before the server sends a ping
	KeepAliveTimeout time.Duration
	PermitKeepAlive  time.Duration                    // the minimum interval between client pings
	Credentials      credentials.TransportCredentials // nil disables TLS
	Leave            time.Duration                    // limits the wait for connections to close during shutdown
}

// Server is the gRPC server for Nacos SDKs. It does not limit the number of connections; the
// listener passed to Serve must do that.
type Server struct {
	o            Options
	types        map[string]*Type
	grpc         *h2grpc.Server
	lastIDMillis atomic.Int64 // time part of the newest connection ID, in Unix ms
	limits       limits

	disabledTypes map[string]bool // the request types of the disabled module

	decodeSetup func([]byte, *setupRequest) error
	decodeAck   func([]byte, *pushAck) error

	admission pace.Admission // only the accepting goroutine calls its methods
	stopping  func() bool    // reports whether the shutdown has begun; set by Serve
	cleanups  sync.WaitGroup // goroutines that clean up closed connections
	onClosed  []func(*Conn)

	mu    sync.Mutex // guards conns
	conns map[string]*Conn
}

// New returns a Server that handles the connection and naming request types, plus extraTypes. It
// returns an error if a type is incomplete, lacks an access rule or is declared twice.
func New(o Options, extraTypes ...Type) (*Server, error) {
	s := &Server{o: o, types: map[string]*Type{}, disabledTypes: map[string]bool{}, conns: map[string]*Conn{}, limits: limits{maxMetadata: o.MaxMetadata}}
	s.admission = pace.Admission{Clustered: o.Place != nil, Lane: pace.NewLane()}
	s.decodeSetup, s.decodeAck = newDecoder[setupRequest](), newDecoder[pushAck]()
	for _, t := range slices.Concat(s.internalTypes(), (&Naming{o.Naming}).Types(), extraTypes) {
		if t.configs != nil {
			s.limits.configs = t.configs
		}
		if err := t.Check(); err != nil {
			return nil, err
		}
		if s.types[t.Name] != nil {
			return nil, fmt.Errorf("%s: declared twice", t.Name)
		}
		if t.Module == middleware.Core || t.Module != o.Off {
			t.successLatency = o.Metrics.successLatency(t.Name)
			s.types[t.Name] = &t
		} else {
			s.disabledTypes[t.Name] = true
		}
	}
	s.grpc = h2grpc.NewServer(s.transportConfig())
	return s, nil
}

// Types returns the registered request types in no particular order.
func (s *Server) Types() []*Type {
	out := make([]*Type, 0, len(s.types))
	for _, t := range s.types {
		out = append(out, t)
	}
	return out
}

// OnClosed registers fn to be called after each connection closes. fn must not block. OnClosed must
// be called before Serve.
func (s *Server) OnClosed(fn func(*Conn)) { s.onClosed = append(s.onClosed, fn) }

// Serve accepts connections on l until ctx is canceled. It then ends the clients' streams so
// that they reconnect, and closes the connections that remain after Options.Leave. If accepting fails,
// Serve closes all connections immediately and returns the error.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	// Other loops, such as the push hub, close connections as soon as ctx is canceled. Those clients
	// must not count as lost, even if this goroutine has not woken up yet.
	var ended atomic.Bool
	s.stopping = func() bool { return ctx.Err() != nil || ended.Load() }
	failed := make(chan error, 1)
	paced := &listener{Listener: l, server: s}
	go func() { failed <- s.grpc.Serve(paced) }() // exits when l is closed
	err := s.monitor(ctx, failed)
	ended.Store(true)
	if e := l.Close(); err == nil && e != nil && !errors.Is(e, net.ErrClosed) {
		err = e
	}
	if err == nil {
		s.drainClients(ctx)
	}
	s.grpc.Close()
	s.cleanups.Wait()
	return err
}

// drainClients ends the streams of all clients, which makes them reconnect, and waits up to
// Options.Leave for their connections to close. It must not send a reconnect request too: an SDK
// would then reconnect twice, and lose the instances that it has registered in between.
func (s *Server) drainClients(ctx context.Context) {
	all := s.Connections()
	for _, c := range all {
		s.disconnect(c)
	}
	if len(all) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.o.Leave)
	defer cancel()
	tick := time.NewTicker(closeGracePeriod)
	defer tick.Stop()
	for s.Count() > 0 {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// register adds c to the server. It returns false if c's transport is closed or already has a Conn.
func (s *Server) register(c *Conn) bool {
	c.touch()
	t := c.transport
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed || t.conn != nil {
		return false
	}
	c.link = s.o.Hub.Connect(c.ID, c, s.o.AckTimeout, c.prepare)
	s.mu.Lock()
	s.conns[c.ID] = c
	s.mu.Unlock()
	if c.Module() == moduleNaming || c.Module() == moduleAI {
		s.o.Naming.ConnectSDK(c.ID, c.ClientIP, c.Version)
	}
	t.conn = c
	return true
}

// disconnect closes c gracefully, by ending its stream before its transport.
func (s *Server) disconnect(c *Conn) {
	c.stream.End()
	c.transport.closeAfterGrace()
}

// moveWindow is how long after a reconnect request a disconnect counts as a move to another node
// rather than a lost client.
const moveWindow = 10 * time.Second

// unregister removes the client of a closed transport. The cleanup runs in a new goroutine, so that
// closing a transport does not block.
func (s *Server) unregister(c *Conn) {
	s.cleanups.Go(func() {
		s.mu.Lock()
		delete(s.conns, c.ID)
		open := len(s.conns)
		s.mu.Unlock()
		c.closed.Store(true)
		c.link.Close()
		switch {
		case s.stopping():
			s.o.Naming.Disconnect(c.ID, true)
		case s.isDraining(), c.wasJustReset():
			s.o.Naming.Moving(c.ID)
		default:
			s.o.Naming.Lose(c.ID, open)
		}
		for _, fn := range s.onClosed {
			fn(c)
		}
	})
}

// Connections returns the registered connections, sorted by ID.
func (s *Server) Connections() []*Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]*Conn, 0, len(s.conns))
	for _, c := range s.conns {
		out = append(out, c)
	}
	slices.SortFunc(out, func(a, b *Conn) int {
		if a.ID < b.ID {
			return -1
		}
		return 1
	})
	return out
}

// Count returns the number of registered connections.
func (s *Server) Count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.conns)
}

// CountByModule returns the number of connections for each [Conn.Module]. Clients choose that
// label, so any value other than "naming" and "config" counts as "unknown".
func (s *Server) CountByModule() map[string]int {
	counts := map[string]int{moduleNaming: 0, moduleConfig: 0, "unknown": 0}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.conns {
		m := c.Module()
		if _, ok := counts[m]; !ok {
			m = "unknown"
		}
		counts[m]++
	}
	return counts
}

// Connection returns the connection with the given ID, or nil if there is none.
func (s *Server) Connection(id string) *Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.conns[id]
}

// Clients implements nodes.Clients.
func (s *Server) Clients() []nodes.Client {
	all := s.Connections()
	out := make([]nodes.Client, len(all))
	for i, c := range all {
		out[i] = nodes.Client{
			ID: c.ID, Remote: c.Remote, IP: c.ClientIP, Version: c.Version, App: c.App, Tenant: c.Tenant, Labels: c.Labels, Created: c.Created, Active: c.Active(),
			Identity: c.identity(),
		}
	}
	return out
}

// Has implements nodes.Clients.
func (s *Server) Has(id string) bool { return s.Connection(id) != nil }

// Redirect implements nodes.Clients.
func (s *Server) Redirect(id, to string) {
	if c := s.Connection(id); c != nil {
		go c.Reset(to) // returns no later than when the connection closes
	}
}
