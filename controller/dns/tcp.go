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
	maxConnections = 256              // in total; they use file descriptors that HTTP leaves free
	maxOfClient    = 64               // prevents one client from using all connections
	idle           = 10 * time.Second // to read a whole query or write a whole response
	acceptPause    = 50 * time.Millisecond
)

// connLimiter limits the open TCP connections, in total and per client.
type connections struct {
	mu       sync.Mutex // guards the following fields
	all      int
	byClient map[netip.Addr]int
}

func (c *connections) open(client netip.Addr) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.all >= maxConnections || c.byClient[client] >= maxOfClient {
		return false
	}
	c.all++
	c.byClient[client]++
	return true
}

func (c *connections) close(client netip.Addr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all--
	if c.byClient[client]--; c.byClient[client] == 0 {
		delete(c.byClient, client)
	}
}

// serveTCP accepts connections until the listener is closed.
func (s *Server) serveTCP(ctx context.Context, l net.Listener) {
	count := &connections{byClient: map[netip.Addr]int{}}
	for {
		c, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		} else if err != nil { // typically out of file descriptors
			<-time.After(acceptPause)
			continue
		}
		client := addrPort(c.RemoteAddr()).Addr().WithZone("")
		switch {
		case !s.o.Allow.Contains(client):
			s.Metrics.reject(notAllowed)
			_ = c.Close()
		case !count.open(client):
			s.Metrics.reject(overloaded)
			_ = c.Close()
		default:
			s.work.Go(func() {
				defer count.close(client)
				defer context.AfterFunc(ctx, func() { _ = c.Close() })()
				for s.converse(ctx, c, client) {
				}
				_ = c.Close()
			})
		}
	}
}

// serveTCPQuery handles one query on c, and reports whether the connection can be used for another.
func (s *Server) converse(ctx context.Context, c net.Conn, client netip.Addr) bool {
	var length [2]byte
	_ = c.SetDeadline(time.Now().Add(idle))
	if _, err := io.ReadFull(c, length[:]); err != nil {
		return false
	}
	in := make([]byte, binary.BigEndian.Uint16(length[:]))
	if _, err := io.ReadFull(c, in); err != nil {
		return false
	}
	x := s.begin(in, client, true)
	if x == nil {
		return false
	}
	s.wait(ctx, x)
	out := s.finish(x, nil)
	binary.BigEndian.PutUint16(length[:], uint16(len(out))) //nolint:gosec // finishExchange truncates to 64 KiB
	_ = c.SetDeadline(time.Now().Add(idle))
	_, err := (&net.Buffers{length[:], out}).WriteTo(c)
	return err == nil
}
