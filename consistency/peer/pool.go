package peer

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"
)

// largeBodyBytes is the size at which a request uses the second connection to a peer, so that it
// does not delay pings.
const largeBodyBytes = 64 << 10

// Each lane is one call connection to a peer.
const (
	laneSmall = iota
	laneLarge
	laneForward // forwarded requests, which must neither delay pings nor wait for replication
	numLanes
)

// peerConns holds the call connections to one peer.
type peerConns struct {
	lanes [numLanes]struct {
		dial chan struct{} // a semaphore that allows one dial at a time

		mu sync.Mutex // guards the following field
		c  *clientConn
	}
}

func newPeerConns() *peerConns {
	s := &peerConns{}
	for i := range s.lanes {
		s.lanes[i].dial = make(chan struct{}, 1)
	}
	return s
}

func (p *peerConns) close(err error) {
	for i := range p.lanes {
		p.lanes[i].mu.Lock()
		c := p.lanes[i].c
		p.lanes[i].c = nil
		p.lanes[i].mu.Unlock()
		if c != nil {
			c.close(err)
		}
	}
}

// Forget closes the call connections to a former member, and discards its route and clock reading.
// Pending calls fail as interrupted.
func (n *Node) Forget(addr string) {
	n.mu.Lock()
	s := n.pool[addr]
	delete(n.pool, addr)
	n.mu.Unlock()
	n.forwarder.clocks.forget(addr)
	n.setRoute(addr, "")
	if s != nil {
		s.close(ErrInterrupted)
	}
}

// Call sends body to the peer at addr and returns the response. If ctx has no deadline,
// DefaultTimeout applies.
func (n *Node) Call(ctx context.Context, addr, kind string, body []byte) ([]byte, error) {
	if n.opt.Tracer == nil {
		return n.call(ctx, addr, kind, "", body)
	}
	traceParent, end := n.opt.Tracer.Send(ctx, kind, addr)
	out, err := n.call(ctx, addr, kind, traceParent, body)
	end(err)
	return out, err
}

func (n *Node) call(ctx context.Context, addr, kind, traceParent string, body []byte) ([]byte, error) {
	if lengthBytes+frameHeaderBytes+maxKindBytes+len(body) > n.opt.MaxFrame {
		return nil, Errorf(TooLarge, "request is too large (%d bytes)", len(body))
	}
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, DefaultTimeout)
		defer cancel()
	}
	lane := laneSmall
	if len(body) >= largeBodyBytes {
		lane = laneLarge
	}
	for {
		c, fresh, err := n.getConn(ctx, addr, lane)
		if err != nil {
			return nil, err
		}
		out, sent, err := c.call(ctx, kind, traceParent, body)
		if err != nil && !sent && !fresh && ctx.Err() == nil {
			continue // The pooled connection was dead, but the peer may have restarted.
		}
		return out, err
	}
}

// getConn returns a live connection to addr, and dials one if necessary. fresh reports whether this
// call dialed it.
func (n *Node) getConn(ctx context.Context, addr string, lane int) (c *clientConn, fresh bool, err error) {
	n.mu.Lock()
	if n.closed {
		n.mu.Unlock()
		return nil, false, &Error{Code: Unreachable, Msg: "this node is shutting down"}
	}
	s := n.pool[addr]
	if s == nil {
		s = newPeerConns()
		n.pool[addr] = s
	}
	n.mu.Unlock()
	l := &s.lanes[lane]
	live := func() *clientConn {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.c != nil && l.c.isDead() {
			l.c = nil
		}
		return l.c
	}
	if c := live(); c != nil {
		return c, false, nil
	}
	select {
	case l.dial <- struct{}{}:
	case <-ctx.Done():
		return nil, false, wrap(ErrUnreachable, ctx.Err())
	}
	defer func() { <-l.dial }()
	if c := live(); c != nil { // Another goroutine dialed while this one waited.
		return c, false, nil
	}
	sc, err := n.dial(ctx, addr, purposeCalls)
	if err != nil {
		return nil, false, err
	}
	c = newClientConn(sc, n.opt.MaxFrame)
	if !n.spawn(c.run) {
		c.close(ErrUnreachable)
		return nil, false, ErrUnreachable
	}
	l.mu.Lock()
	l.c = c
	l.mu.Unlock()
	if n.isEvicted(addr, s) { // The node was closed, or the peer forgotten or rerouted, during the dial.
		c.close(ErrUnreachable)
		return nil, false, ErrUnreachable
	}
	return c, true, nil
}

// isEvicted reports whether s is no longer the pool entry for addr.
func (n *Node) isEvicted(addr string, s *peerConns) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.pool[addr] != s
}

// dial opens an authenticated connection to addr over the current route.
func (n *Node) dial(ctx context.Context, addr, purpose string) (*secureConn, error) {
	return n.dialVia(ctx, addr, n.Via(addr), purpose)
}

// dialVia opens an authenticated connection through the relay at relayAddr, or directly if
// relayAddr is empty. It fails if the peer is older than the previous release.
func (n *Node) dialVia(ctx context.Context, addr, relayAddr, purpose string) (*secureConn, error) {
	credentials := n.opt.Credentials
	sc, err := n.connect(ctx, addr, relayAddr, purpose, credentials)
	if errors.Is(err, ErrUnauthenticated) && credentials.fallback != nil {
		return n.connect(ctx, addr, relayAddr, purpose, *credentials.fallback)
	}
	return sc, err
}

// connect is like dialVia, but makes a single attempt with the given credentials.
func (n *Node) connect(ctx context.Context, addr, relayAddr, purpose string, credentials Credentials) (*secureConn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	stop := context.AfterFunc(n.ctx, cancel) //nolint:contextcheck // canceled by either the caller or the node
	defer stop()
	var nc net.Conn
	var err error
	if relayAddr == "" {
		if nc, err = n.opt.Transport.Dial(ctx, addr); err != nil {
			return nil, wrap(ErrUnreachable, err)
		}
		nc = n.opt.Wrap(nc)
	} else if nc, err = n.openTunnel(ctx, addr, relayAddr); err != nil {
		// Do not wrap the cause: a connection refused by the relay must not look like one refused
		// by addr.
		return nil, Errorf(Unreachable, "relay %s is unreachable: %v", relayAddr, err)
	}
	if d, ok := ctx.Deadline(); ok {
		_ = nc.SetDeadline(d)
	}
	sc, err := clientHandshake(ctx, nc, credentials, n.opt.Self, purpose)
	if err != nil {
		_ = nc.Close()
		n.logIncompatible(err)
		if _, ok := errors.AsType[*Error](err); !ok {
			err = wrap(ErrUnreachable, err)
		}
		return nil, err
	}
	_ = nc.SetDeadline(time.Time{})
	return sc, nil
}
