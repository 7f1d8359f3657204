package peer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// PortOffset is added to a member's HTTP port to get its peer port.
const PortOffset = -1000

// AddrOf converts a member's HTTP address to its peer address.
func AddrOf(member string) (string, error) {
	host, port, err := net.SplitHostPort(member)
	if err != nil {
		return "", fmt.Errorf("invalid node address: %w", err)
	}
	p, err := strconv.Atoi(port)
	if err != nil || p+PortOffset < 1 || p > 65535 {
		return "", fmt.Errorf("invalid node address %s: port must be between %d and 65535", member, 1-PortOffset)
	}
	return net.JoinHostPort(host, strconv.Itoa(p+PortOffset)), nil
}

// MemberOf converts a peer address to the member's HTTP address.
func MemberOf(peerAddr string) (string, error) {
	host, port, err := net.SplitHostPort(peerAddr)
	if err != nil {
		return "", fmt.Errorf("invalid peer address: %w", err)
	}
	p, err := strconv.Atoi(port)
	if err != nil || p < 1 || p-PortOffset > 65535 {
		return "", fmt.Errorf("invalid peer address %s: port must be between 1 and %d", peerAddr, 65535+PortOffset)
	}
	return net.JoinHostPort(host, strconv.Itoa(p-PortOffset)), nil
}

// Transport creates raw connections. TCP and peertest.Host implement it.
type Transport interface {
	Dial(ctx context.Context, addr string) (net.Conn, error)
	Listen(ctx context.Context, addr string) (net.Listener, error)
}

// TCP is the production Transport.
type TCP struct{}

var _ Transport = TCP{}

// Dial connects to addr.
func (TCP) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return (&net.Dialer{KeepAlive: 15 * time.Second}).DialContext(ctx, "tcp", addr)
}

// Listen listens on addr.
func (TCP) Listen(ctx context.Context, addr string) (net.Listener, error) {
	var config net.ListenConfig
	config.SetMultipathTCP(false) // Such a listener accepts no socket filter, which a graceful stop needs.
	return config.Listen(ctx, "tcp", addr)
}

// Default limits.
const (
	// DefaultMaxFrame limits a request or response, in bytes. It accommodates the largest message,
	// an escaped 10 MB config.
	DefaultMaxFrame = 32 << 20
	// DefaultTimeout applies to a call whose context has no deadline.
	DefaultTimeout = 10 * time.Second

	dialTimeout         = 3 * time.Second
	writeTimeout        = 10 * time.Second
	maxHandshakes       = 64        // concurrent unauthenticated connections
	maxConns            = 1024      // accepted connections and dialed streams
	maxInFlightRequests = 1024      // concurrent requests per connection
	maxInFlightBytes    = 256 << 20 // total size of the requests in progress
)

// Options configures a Node. Credentials and Logger are required.
type Options struct {
	Self        Ident
	Listen      string      // host:port to listen on
	Credentials Credentials // from SharedSecret, MutualTLS or TrustedKeys
	Transport   Transport   // nil means TCP
	Logger      *slog.Logger
	MaxFrame    int    // in bytes; 0 means DefaultMaxFrame
	Tracer      Tracer // nil disables tracing

	// Wrap, if not nil, replaces each connection from Transport, for example with one that needs cheaper system calls.
	Wrap func(net.Conn) net.Conn
}

// Handler serves one kind of call, and may retain body. If it fails, the caller receives an error
// code: Timeout for a context error, the error's own code for an *Error, and Internal otherwise.
type Handler func(ctx context.Context, body []byte) ([]byte, error)

// Node manages all of this node's peer connections. Register handlers and streams before Run. Calls
// can be made at any time.
type Node struct {
	opt       Options
	handlers  map[string]Handler
	streams   map[string]*Stream
	http      *http.Server
	forwarder *forwarder
	clock     clock
	routes    routeTable
	mayRelay  func(addr string) bool // nil if this node does not relay

	incompatible sync.Map // the error messages that logIncompatible has logged

	ctx            context.Context // canceled by Close
	cancel         context.CancelFunc
	handshakeSlots chan struct{}
	inFlightBytes  atomic.Int64 // total size of the requests in progress

	mu       sync.Mutex // guards the following fields
	listener net.Listener
	pool     map[string]*peerConns
	conns    map[net.Conn]struct{} // accepted connections and dialed streams
	closed   bool
	wg       sync.WaitGroup // added to only with mu held and closed false
}

// New returns a Node. It opens no socket and starts no goroutine.
func New(o Options) (*Node, error) {
	if !o.Credentials.isUsable() {
		return nil, errors.New("cluster mode requires a shared secret or TLS certificates")
	}
	if o.Logger == nil {
		return nil, errors.New("peer: Logger is required")
	}
	if o.Transport == nil {
		o.Transport = TCP{}
	}
	if o.Wrap == nil {
		o.Wrap = func(c net.Conn) net.Conn { return c }
	}
	if o.MaxFrame == 0 {
		o.MaxFrame = DefaultMaxFrame
	}
	n := &Node{
		opt: o, handlers: map[string]Handler{}, streams: map[string]*Stream{},
		handshakeSlots: make(chan struct{}, maxHandshakes),
		pool:           map[string]*peerConns{}, conns: map[net.Conn]struct{}{}, clock: newClock(),
		routes: routeTable{via: map[string]string{}, tunnels: map[string]map[*tunnel]struct{}{}},
	}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	n.forwarder = newForwarder(n)
	return n, nil
}

// Self returns the identity of this node.
func (n *Node) Self() Ident { return n.opt.Self }

// Handle registers h for calls of the given kind. It panics if kind is empty, too long or already
// registered.
func (n *Node) Handle(kind string, h Handler) {
	if n.handlers[kind] != nil || kind == "" || len(kind) > maxKindBytes {
		panic("peer: call " + kind + " cannot be registered")
	}
	n.handlers[kind] = h
}

// Listen binds the peer port. Call it early to detect a port conflict before anything else starts;
// otherwise, Run calls it.
func (n *Node) Listen(ctx context.Context) (net.Addr, error) {
	l, err := n.opt.Transport.Listen(ctx, n.opt.Listen)
	if err != nil {
		return nil, fmt.Errorf("failed to open the peer port (HTTP port - 1000): %w", err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed || n.listener != nil {
		return nil, errors.Join(errors.New("peer: already closed or listening"), l.Close())
	}
	n.listener = l
	return l.Addr(), nil
}

// Run serves connections until ctx is canceled, and then closes the node.
func (n *Node) Run(ctx context.Context) error {
	n.mu.Lock()
	l := n.listener
	n.mu.Unlock()
	if l == nil {
		if _, err := n.Listen(ctx); err != nil {
			return err
		}
		n.mu.Lock()
		l = n.listener
		n.mu.Unlock()
	}
	stop := context.AfterFunc(ctx, func() { _ = l.Close() })
	defer stop()
	n.serveHTTP()
	err := n.acceptLoop(l) //nolint:contextcheck // requests are bound to the node's and the connection's lifetime
	if ctx.Err() != nil || n.ctx.Err() != nil {
		err = nil
	}
	return errors.Join(err, n.Close())
}

// Close closes all connections and waits for the node's goroutines to exit.
func (n *Node) Close() error {
	n.mu.Lock()
	if n.closed {
		n.mu.Unlock()
		n.wg.Wait()
		return nil
	}
	n.closed = true
	l := n.listener
	var conns []net.Conn
	for c := range n.conns {
		conns = append(conns, c)
	}
	slots := n.pool
	n.pool = map[string]*peerConns{}
	n.mu.Unlock()

	n.cancel()
	if l != nil {
		_ = l.Close()
	}
	for _, s := range n.streams {
		_ = s.Close()
	}
	if n.http != nil {
		_ = n.http.Close()
	}
	n.forwarder.transport.CloseIdleConnections()
	for _, s := range slots {
		s.close(ErrUnreachable)
	}
	for _, c := range conns {
		_ = c.Close()
	}
	n.wg.Wait()
	return nil
}

// spawn runs fn in a goroutine that Close waits for. It returns false if the node is closed.
func (n *Node) spawn(fn func()) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return false
	}
	n.wg.Go(fn)
	return true
}

// track registers a connection for Close to close. It returns false if the node is closed or
// already has maxConns connections.
func (n *Node) track(c net.Conn) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed || len(n.conns) >= maxConns {
		return false
	}
	n.conns[c] = struct{}{}
	return true
}

func (n *Node) untrack(c net.Conn) {
	n.mu.Lock()
	delete(n.conns, c)
	n.mu.Unlock()
}
