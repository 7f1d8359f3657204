// Package peertest provides an in-memory network with fault injection, for tests that run several
// nodes in one process.
//
// A [Network] has one link for each direction between two hosts, which a test can cut or delay. A
// connection consists of two buffered pipes, one on each link. As with TCP, a cut delays data but
// does not lose or reorder it; only a reset or an aborting close discards data. All waits use
// channels and timers, so the network works under testing/synctest.
//
// The network, each link, each pipe and each deadline have their own lock, and no two of them are
// held together. Read network.go first, then conn.go.
package peertest

import (
	"context"
	"fmt"
	"net"
	"sync"
	"syscall"
	"time"
)

// Network connects hosts by address. Traffic between two hosts can be blocked or delayed in either
// direction. As with TCP, a connection survives a cut, and its data arrives once the cut heals,
// unless the connection was aborted first.
type Network struct {
	mu        sync.Mutex // guards the following fields
	listeners map[string]*memListener
	links     map[[2]string]*link
	conns     map[*memConn]struct{}
}

// NewNetwork returns an empty network.
func NewNetwork() *Network {
	return &Network{
		listeners: map[string]*memListener{}, links: map[[2]string]*link{}, conns: map[*memConn]struct{}{},
	}
}

// link is the one-way path from one host to another.
type link struct {
	mu      sync.Mutex // guards the following fields
	cut     bool
	delay   time.Duration
	changed chan struct{} // closed and replaced at each change
}

func (l *link) state() (cut bool, delay time.Duration, changed <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.cut, l.delay, l.changed
}

func (l *link) update(fn func(*link)) {
	l.mu.Lock()
	fn(l)
	close(l.changed)
	l.changed = make(chan struct{})
	l.mu.Unlock()
}

func (n *Network) link(from, to string) *link {
	n.mu.Lock()
	defer n.mu.Unlock()
	k := [2]string{from, to}
	l := n.links[k]
	if l == nil {
		l = &link{changed: make(chan struct{})}
		n.links[k] = l
	}
	return l
}

// Cut blocks traffic from one host to another, in that direction only.
func (n *Network) Cut(from, to string) { n.link(from, to).update(func(l *link) { l.cut = true }) }

// Heal unblocks traffic from one host to another, in that direction only.
func (n *Network) Heal(from, to string) { n.link(from, to).update(func(l *link) { l.cut = false }) }

// Part creates a network partition between two hosts by cutting both directions.
func (n *Network) Part(a, b string) { n.Cut(a, b); n.Cut(b, a) }

// Join heals the partition between two hosts by unblocking both directions.
func (n *Network) Join(a, b string) { n.Heal(a, b); n.Heal(b, a) }

// Isolate partitions host from each of the others.
func (n *Network) Isolate(host string, others ...string) {
	for _, o := range others {
		if o != host {
			n.Part(host, o)
		}
	}
}

// HealAll removes all cuts and delays.
func (n *Network) HealAll() {
	n.mu.Lock()
	links := make([]*link, 0, len(n.links))
	for _, l := range n.links {
		links = append(links, l)
	}
	n.mu.Unlock()
	for _, l := range links {
		l.update(func(l *link) { l.cut, l.delay = false, 0 })
	}
}

// Delay sets the one-way latency from one host to another.
func (n *Network) Delay(from, to string, d time.Duration) {
	n.link(from, to).update(func(l *link) { l.delay = d })
}

// Reset resets all connections between two hosts, like a firewall that has lost its state.
func (n *Network) Reset(a, b string) {
	n.mu.Lock()
	var matched []*memConn
	for c := range n.conns {
		if (c.local == a && c.remote == b) || (c.local == b && c.remote == a) {
			matched = append(matched, c)
		}
	}
	n.mu.Unlock()
	for _, c := range matched {
		c.in.fail(syscall.ECONNRESET)
		c.out.fail(syscall.ECONNRESET)
	}
}

// Host returns the transport of the host at addr.
func (n *Network) Host(addr string) Host { return Host{n, addr} }

// Host is one host of a network. It implements peer.Transport.
type Host struct {
	n    *Network
	addr string
}

// Listen accepts connections to addr.
func (h Host) Listen(_ context.Context, addr string) (net.Listener, error) {
	h.n.mu.Lock()
	defer h.n.mu.Unlock()
	if h.n.listeners[addr] != nil {
		return nil, fmt.Errorf("listen %s: %w", addr, syscall.EADDRINUSE)
	}
	l := &memListener{n: h.n, addr: addr, queue: make(chan net.Conn, 128), done: make(chan struct{})}
	h.n.listeners[addr] = l
	return l, nil
}

// Dial connects to addr. Like a TCP handshake, it needs a round trip.
func (h Host) Dial(ctx context.Context, addr string) (net.Conn, error) {
	for _, l := range []*link{h.n.link(h.addr, addr), h.n.link(addr, h.addr)} {
		if err := l.waitForDelivery(ctx); err != nil {
			return nil, fmt.Errorf("dial %s: %w", addr, err)
		}
	}
	outbound, inbound := newPipe(h.n.link(h.addr, addr)), newPipe(h.n.link(addr, h.addr))
	client := newMemConn(h.n, h.addr, addr, inbound, outbound)
	server := newMemConn(h.n, addr, h.addr, outbound, inbound)
	h.n.mu.Lock()
	defer h.n.mu.Unlock()
	l := h.n.listeners[addr]
	if l == nil {
		return nil, fmt.Errorf("dial %s: %w", addr, syscall.ECONNREFUSED)
	}
	select {
	case l.queue <- server:
	default:
		return nil, fmt.Errorf("dial %s: %w", addr, syscall.ECONNREFUSED)
	}
	h.n.conns[client], h.n.conns[server] = struct{}{}, struct{}{}
	return client, nil
}

// waitForDelivery blocks until a packet would have crossed the link.
func (l *link) waitForDelivery(ctx context.Context) error {
	for {
		cut, delay, changed := l.state()
		if !cut && delay == 0 {
			return ctx.Err()
		}
		var timer <-chan time.Time
		if !cut {
			timer = time.After(delay)
		}
		select {
		case <-timer:
			return nil
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

type memListener struct {
	n     *Network
	addr  string
	queue chan net.Conn
	done  chan struct{}
}

// Accept implements net.Listener.
func (l *memListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.queue:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *memListener) Close() error {
	l.n.mu.Lock()
	registered := l.n.listeners[l.addr] == l
	if registered {
		delete(l.n.listeners, l.addr)
	}
	l.n.mu.Unlock()
	if !registered {
		return nil
	}
	close(l.done)
	for {
		select {
		case c := <-l.queue:
			_ = c.Close()
		default:
			return nil
		}
	}
}

// Addr implements net.Listener.
func (l *memListener) Addr() net.Addr { return address(l.addr) }

// address is the address of a host.
type address string

// Network implements net.Addr.
func (address) Network() string { return "memory" }

// String implements net.Addr.
func (a address) String() string { return string(a) }
