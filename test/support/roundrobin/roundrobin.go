// Package roundrobin is a load balancer for tests. It sends each HTTP request to another node, even
// on a persistent connection.
//
// It relays bytes unchanged and without buffering, adds no headers, and connects to the nodes from
// the client's IP address. A server therefore sees the same requests and callers as without it.
package roundrobin

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http/httputil"
	"net/netip"
	"net/textproto"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
)

// Protocol determines how often a proxy picks a node.
type Protocol string

const (
	// HTTP picks a node for each HTTP/1 request. A connection that carries anything else stays on one node.
	HTTP Protocol = "http"
	// TCP picks a node for each connection.
	TCP Protocol = "tcp"
)

// Proxy balances one port.
type Proxy struct {
	protocol Protocol
	nodes    []netip.AddrPort
	turn     atomic.Uint64
	running  sync.WaitGroup
}

// Start listens on an IPv4 address of this machine, and relays to the nodes until ctx is done.
func Start(ctx context.Context, protocol Protocol, address string, nodes []netip.AddrPort) (*Proxy, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp4", address)
	if err != nil {
		return nil, fmt.Errorf("start the proxy: %w", err)
	}
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	p := &Proxy{protocol: protocol, nodes: nodes}
	p.running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			p.running.Go(func() { p.serve(ctx, client.(*net.TCPConn)) })
		}
	})
	return p, nil
}

// Wait waits until the proxy has closed its port and all connections.
func (p *Proxy) Wait() { p.running.Wait() }

// pick returns the next node that differs from previous, if there is one.
func (p *Proxy) pick(previous netip.AddrPort) netip.AddrPort {
	for {
		node := p.nodes[p.turn.Add(1)%uint64(len(p.nodes))]
		if node != previous || len(p.nodes) == 1 {
			return node
		}
	}
}

func (p *Proxy) serve(ctx context.Context, client *net.TCPConn) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = client.Close() })
	r := &relay{client: client}
	r.dial = func() (*upstream, error) {
		r.node = p.pick(r.node)
		return connect(ctx, client, r.node)
	}
	// Connect before the first byte arrives, so that the node's timeouts apply to an idle client.
	if r.switchNode() != nil {
		return
	}
	in := bufio.NewReader(r)
	for p.protocol == HTTP && skipRequest(in) == nil {
		// A pipelined request has already been sent to the current node.
		r.betweenRequests = in.Buffered() == 0
	}
	_, _ = io.Copy(io.Discard, in) // relays the remaining bytes, until either side closes
	_ = r.upstream.conn.CloseWrite()
	<-r.upstream.done
}

// relay reads from a client, and sends a copy of all bytes to the current node.
type relay struct {
	client          *net.TCPConn
	dial            func() (*upstream, error)
	node            netip.AddrPort
	upstream        *upstream
	betweenRequests bool // the next byte starts a request
}

// Read implements io.Reader.
func (r *relay) Read(b []byte) (int, error) {
	n, err := r.client.Read(b)
	if err != nil {
		return 0, err
	}
	if r.betweenRequests {
		// The client sends a request only after it has read the previous response.
		r.betweenRequests = false
		if err := r.switchNode(); err != nil {
			_ = r.client.Close()
			return 0, err
		}
	}
	return r.upstream.conn.Write(b[:n])
}

var errClosedByNode = errors.New("the node closed the connection")

// switchNode replaces the connection to the current node with a connection to the next node.
func (r *relay) switchNode() error {
	if r.upstream != nil && !r.upstream.detach() {
		return errClosedByNode
	}
	next, err := r.dial()
	if err != nil {
		return err
	}
	r.upstream = next
	return nil
}

// upstream is a connection to a node, whose output is copied to the client.
type upstream struct {
	conn     *net.TCPConn
	finished atomic.Bool   // the node or detach has closed the connection
	done     chan struct{} // closed when the copying has stopped
	release  func() bool   // unregisters the connection from its context
}

func connect(ctx context.Context, client *net.TCPConn, node netip.AddrPort) (*upstream, error) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: client.RemoteAddr().(*net.TCPAddr).IP}}
	conn, err := dialer.DialContext(ctx, "tcp4", node.String())
	if err != nil {
		return nil, fmt.Errorf("connect to a node: %w", err)
	}
	u := &upstream{conn: conn.(*net.TCPConn), done: make(chan struct{})}
	u.release = context.AfterFunc(ctx, func() { _ = conn.Close() })
	go func() {
		defer close(u.done)
		_, _ = io.Copy(client, conn)
		if u.finished.CompareAndSwap(false, true) {
			_ = client.CloseWrite()
		}
	}()
	return u, nil
}

// detach closes the connection and leaves the client connected. It returns false if the node has
// already closed the connection.
func (u *upstream) detach() bool {
	if !u.finished.CompareAndSwap(false, true) {
		return false
	}
	u.release()
	_ = u.conn.SetLinger(0) // otherwise, each request would occupy a local port for a minute
	_ = u.conn.Close()
	<-u.done
	return true
}

// skipRequest reads one request. It parses only the framing, because tests also send URLs that
// net/http rejects.
func skipRequest(in *bufio.Reader) error {
	lines := textproto.NewReader(in)
	first, err := lines.ReadLine()
	if err != nil {
		return err
	}
	if !strings.Contains(first, " HTTP/1.") {
		return errors.ErrUnsupported
	}
	header, err := lines.ReadMIMEHeader()
	if err != nil {
		return err
	}
	if header.Get("Transfer-Encoding") != "" {
		if _, err := io.Copy(io.Discard, httputil.NewChunkedReader(in)); err != nil {
			return err
		}
		_, err = lines.ReadMIMEHeader() // the trailer
		return err
	}
	if header.Get("Content-Length") == "" {
		return nil
	}
	length, err := strconv.ParseInt(header.Get("Content-Length"), 10, 64)
	if err != nil {
		return err
	}
	_, err = io.CopyN(io.Discard, in, length)
	return err
}
