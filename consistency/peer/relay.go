package peer

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"net"
	"sync"
	"syscall"
	"time"
)

// If only the link between two nodes is broken, they connect through a third node. The relay only
// copies bytes. The two ends authenticate and encrypt as on a direct connection, so calls,
// forwarded requests and Raft work unchanged.

// streamRelay is the purpose of a connection to a relay. Its first message is the address of the
// target. The relay closes the connection if it cannot reach the target.
const streamRelay = "peer.relay"

// routeTable records the peers that are reached through a relay.
type routeTable struct {
	mu      sync.Mutex                      // guards the following fields
	via     map[string]string               // relay address, by target address
	tunnels map[string]map[*tunnel]struct{} // open tunnels, by target address
}

// tunnel is a connection to target through a relay.
type tunnel struct {
	*secureConn

	routes *routeTable
	target string
}

// Close implements net.Conn.
func (t *tunnel) Close() error {
	t.routes.mu.Lock()
	delete(t.routes.tunnels[t.target], t)
	if len(t.routes.tunnels[t.target]) == 0 {
		delete(t.routes.tunnels, t.target)
	}
	t.routes.mu.Unlock()
	return t.secureConn.Close()
}

// Via returns the peer through which this node reaches addr, or "" if it connects directly.
func (n *Node) Via(addr string) string {
	n.routes.mu.Lock()
	defer n.routes.mu.Unlock()
	return n.routes.via[addr]
}

// Reroute finds a working route to addr and uses it for new connections. It tries the direct link
// and then each relay, with the given timeout for each attempt. If all fail, it returns an error
// and reverts to direct connections.
func (n *Node) Reroute(ctx context.Context, addr string, relays []string, timeout time.Duration) error {
	probe := func(via string) error {
		attempt, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		c, err := n.dialVia(attempt, addr, via, purposeCalls)
		if err == nil {
			_ = c.Close() // The handshake has shown that the route works.
		}
		return err
	}
	var failures []error
	for _, via := range append([]string{""}, relays...) {
		if err := probe(via); err != nil {
			failures = append(failures, err)
			continue
		}
		if via != "" && errors.Is(failures[0], syscall.ECONNREFUSED) && probe("") == nil { // The peer has just started.
			via = ""
		}
		n.setRoute(addr, via)
		return nil
	}
	n.setRoute(addr, "")
	return errors.Join(failures...)
}

// setRoute changes the route to addr; an empty relayAddr means a direct connection. The old route's
// connections are closed after DefaultTimeout, so that pending calls can finish.
func (n *Node) setRoute(addr, relayAddr string) {
	r := &n.routes
	r.mu.Lock()
	if r.via[addr] == relayAddr {
		r.mu.Unlock()
		return
	}
	delete(r.via, addr)
	if relayAddr != "" {
		r.via[addr] = relayAddr
	}
	old := r.tunnels[addr]
	delete(r.tunnels, addr)
	r.mu.Unlock()

	n.mu.Lock()
	calls := n.pool[addr]
	delete(n.pool, addr)
	n.mu.Unlock()
	n.forwarder.transport.CloseIdleConnections()
	closeOld := func() {
		if calls != nil {
			calls.close(ErrInterrupted)
		}
		for t := range old {
			_ = t.Close()
		}
	}
	if !n.spawn(func() {
		select {
		case <-time.After(DefaultTimeout):
		case <-n.ctx.Done():
		}
		closeOld()
	}) {
		closeOld()
	}
}

// openTunnel returns a connection to addr through the relay at relayAddr.
func (n *Node) openTunnel(ctx context.Context, addr, relayAddr string) (net.Conn, error) {
	sc, err := n.dialVia(ctx, relayAddr, "", streamRelay)
	if err != nil {
		return nil, err
	}
	deadline, _ := ctx.Deadline() // connect always sets a deadline.
	_ = sc.SetDeadline(deadline)
	if err := writeHello(sc, []byte(addr), make([]byte, sha256.Size)); err != nil { // The stream is already authenticated, so the proof is zero.
		_ = sc.Close()
		return nil, err
	}
	t := &tunnel{secureConn: sc, routes: &n.routes, target: addr}
	n.routes.mu.Lock()
	defer n.routes.mu.Unlock()
	if n.routes.tunnels[addr] == nil {
		n.routes.tunnels[addr] = map[*tunnel]struct{}{}
	}
	n.routes.tunnels[addr][t] = struct{}{}
	return t, nil
}

// ServeRelay lets other nodes connect through this node to the peers for which allowed returns
// true. Call it before Run. It is not an option of New, because the membership that provides
// allowed depends on this Node.
func (n *Node) ServeRelay(allowed func(addr string) bool) { n.mayRelay = allowed }

// relay copies bytes between an accepted relay stream and its target until either side closes.
func (n *Node) relay(from *secureConn) {
	defer func() { _ = from.Close() }()
	_ = from.SetDeadline(time.Now().Add(handshakeTimeout))
	target, _, err := readHello(from)
	if err != nil || !n.mayRelay(string(target)) {
		return
	}
	_ = from.SetDeadline(time.Time{})
	ctx, cancel := context.WithTimeout(n.ctx, dialTimeout)
	to, err := n.opt.Transport.Dial(ctx, string(target))
	cancel()
	if err != nil {
		return
	}
	abort := func() {
		discardUnsent(to) // Drop undelivered data, so that an abandoned request is not executed later.
		_ = to.Close()
		_ = from.Close()
	}
	defer context.AfterFunc(n.ctx, abort)()
	var wg sync.WaitGroup
	wg.Go(func() {
		_, _ = io.Copy(from, to)
		abort()
	})
	_, _ = io.Copy(to, from)
	abort()
	wg.Wait()
}
