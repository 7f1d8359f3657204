package dns

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"
)

const (
	maxConnections          = 256              // open TCP connections in total; they use file descriptors that HTTP leaves free
	maxConnectionsPerClient = 64               // prevents one client from using all connections
	tcpTimeout              = 10 * time.Second // limit for reading a whole query or writing a whole response
	acceptRetryDelay        = 50 * time.Millisecond
)

// connLimiter limits the open TCP connections, in total and per client.
type connLimiter struct {
	mu       sync.Mutex // guards the following fields
	total    int
	byClient map[netip.Addr]int
}

func (c *connLimiter) acquire(client netip.Addr) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.total >= maxConnections || c.byClient[client] >= maxConnectionsPerClient {
		return false
	}
	c.total++
	c.byClient[client]++
	return true
}

func (c *connLimiter) release(client netip.Addr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.total--
	c.byClient[client]--
	if c.byClient[client] == 0 {
		delete(c.byClient, client)
	}
}

// serveTCP accepts connections until the listener is closed.
func (s *Server) serveTCP(ctx context.Context, l net.Listener) {
	conns := &connLimiter{byClient: map[netip.Addr]int{}}
	for {
		c, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		} else if err != nil { // typically out of file descriptors
			<-time.After(acceptRetryDelay)
			continue
		}
		client := addrPort(c.RemoteAddr()).Addr().WithZone("")
		switch {
		case !s.o.Allow.Contains(client):
			s.Metrics.countRejected(reasonNotAllowed)
			_ = c.Close()
		case !conns.acquire(client):
			s.Metrics.countRejected(reasonOverloaded)
			_ = c.Close()
		default:
			s.workers.Go(func() {
				defer conns.release(client)
				defer context.AfterFunc(ctx, func() { _ = c.Close() })()
				for s.serveTCPQuery(ctx, c, client) {
				}
				_ = c.Close()
			})
		}
	}
}

// serveTCPQuery handles one query on c, and reports whether the connection can be used for another.
func (s *Server) serveTCPQuery(ctx context.Context, c net.Conn, client netip.Addr) bool {
	var length [2]byte
	_ = c.SetDeadline(time.Now().Add(tcpTimeout))
	if _, err := io.ReadFull(c, length[:]); err != nil {
		return false
	}
	in := make([]byte, binary.BigEndian.Uint16(length[:]))
	if _, err := io.ReadFull(c, in); err != nil {
		return false
	}
	x := s.startExchange(in, client, true)
	if x == nil {
		return false
	}
	s.awaitRemote(ctx, x)
	out := s.finishExchange(x, nil)
	binary.BigEndian.PutUint16(length[:], uint16(len(out))) //nolint:gosec // finishExchange truncates to 64 KiB
	_ = c.SetDeadline(time.Now().Add(tcpTimeout))
	_, err := (&net.Buffers{length[:], out}).WriteTo(c)
	return err == nil
}
