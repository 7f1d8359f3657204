package rpc

import (
	"cmp"
	"context"
	"net"
	"time"

	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/controller/rpc/internal/wire"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/persistence/sleep"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

// monitor checks all connections periodically until ctx is canceled or the server fails.
func (s *Server) monitor(ctx context.Context, failed <-chan error) error {
	var idle []time.Duration
	for {
		select {
		case <-ctx.Done():
			return nil
		case err := <-failed:
			return err
		case now := <-sleep.Tick(monitorInterval):
			idle = idle[:0]
			for _, c := range s.snapshot() {
				s.checkConn(c, now)
				idle = append(idle, s.idleTime(c))
			}
			s.o.Naming.CountSilent(idle)
		}
	}
}

// idleTime returns the listening time since the client's last activity.
func (s *Server) idleTime(c *Conn) time.Duration { return s.o.Clock.Since(c.lastActive.Load()) }

// snapshot returns the registered connections in no particular order.
func (s *Server) snapshot() []*Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]*Conn, 0, len(s.conns))
	for _, c := range s.conns {
		out = append(out, c)
	}
	return out
}

// hasLostCredentials reports whether a password, named token or user that c depends on has ended, and logs why.
func (s *Server) hasLostCredentials(c *Conn) bool {
	var err error
	isValid := func(l middleware.Login) bool {
		err = s.o.Guard.CheckLogin(l, auth.Source{Address: cmp.Or(c.ClientIP, hostOf(c.Remote)), Client: c.Version}, c.Created)
		return err == nil
	}
	switch {
	case !c.logins.Revoked(isValid) && !c.users.Revoked(s.o.Guard.UserExists):
		return false
	case auth.IsTokenEnded(err):
		s.o.Log.Warn("disconnecting client whose token has expired", "connection", c.ID, "error", service.Text(err))
	default:
		s.o.Log.Info("disconnecting client whose password, token or user no longer exists", "connection", c.ID)
	}
	return true
}

// checkConn expires c's overdue pushes and probes the client if it is idle. It disconnects a client
// that does not respond or accepts no pushes, or that has lost its access.
func (s *Server) checkConn(c *Conn, now time.Time) {
	c.link.Expire(now)
	if s.hasLostCredentials(c) {
		s.disconnect(c)
		return
	}
	if c.provisional.Load() && s.o.Guard.EnforcesClients() {
		s.o.Log.Info("disconnecting client that must log in now that an administrator exists", "connection", c.ID)
		s.disconnect(c)
		return
	}
	// The Java SDK cancels its stream after an oversized instance list, but stays connected while its
	// health checks succeed. Setting resetAt keeps its instances while it reconnects.
	if lost := c.streamLostAt.Load(); lost != 0 && c.lastActive.Load() > lost+resetTimeout.Milliseconds() {
		s.o.Log.Warn("disconnecting client that has closed its push stream; a list may exceed its size limit", "connection", c.ID)
		c.resetAt.Store(lease.Now())
		s.disconnect(c)
		return
	}
	active := c.lastActive.Load()
	if active != c.reportedActive { // reported here to keep it off the request path
		c.reportedActive = active
		s.o.Naming.Alive(c.ID, active)
	}
	switch idle := s.idleTime(c); {
	case idle < idleTimeout:
	case idle >= idleTimeout+2*probeTimeout && c.probing.Load(): // the probe itself could not be sent
		s.disconnect(c)
	case c.probing.CompareAndSwap(false, true):
		// Push can block, but returns no later than when the connection closes.
		go c.Push("ClientDetectionRequest", Raw(`,"module":"internal"`), probeTimeout, func(err error) {
			if err == nil {
				c.touch()
				c.probing.Store(false)
				return
			}
			if s.idleTime(c) < idleTimeout { // the client has been active since the probe
				c.probing.Store(false)
				return
			}
			s.o.Log.Info("disconnecting unresponsive client", "connection", c.ID)
			s.disconnect(c)
		})
	}
}

// Reset asks the client to reconnect to another server. The client prefers the ip:port in target if
// it knows that server, and otherwise picks any. Reset blocks while the connection is not writable.
func (c *Conn) Reset(target string) {
	c.resetAt.Store(lease.Now())
	fields := Raw(nil)
	if host, port, err := net.SplitHostPort(target); err == nil {
		fields = wire.AppendString(append(fields, `,"serverIp":`...), host)
		fields = wire.AppendString(append(fields, `,"serverPort":`...), port)
		fields = wire.AppendString(append(fields, `,"connectionId":`...), c.ID)
	}
	fields = append(fields, `,"module":"internal"`...)
	c.Push("ConnectResetRequest", fields, resetTimeout, func(error) {}) // a client that ignores it stays connected
}

// wasJustReset reports whether the client was asked to reconnect within the last moveWindow.
func (c *Conn) wasJustReset() bool { return time.Since(lease.Time(c.resetAt.Load())) < moveWindow }

func hostOf(addr string) string {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return addr
	}
	return host
}
