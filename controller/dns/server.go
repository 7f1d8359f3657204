// Package dns serves DNS over UDP and TCP. It handles message encoding, EDNS, access control and
// rate limiting. Package service/dns/resolve decides what a name resolves to.
package dns

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/dns/forward"
	"github.com/pharos-registry/pharos/service/dns/resolve"
)

// Options configures a Server.
type Options struct {
	Resolver *resolve.Resolver
	Allow    egress.Networks // clients that may send queries

	Substitute Substitute // nil on a standalone server

	Forward      forward.Options // upstream servers; without rules, no query is forwarded
	ForwardAllow egress.Networks // clients whose queries may be forwarded

	RateLimit int             // UDP responses per second to each client network; 0 means no limit
	Unlimited egress.Networks // clients exempt from RateLimit

	LogEvery int // log every nth query; 0 disables the query log
	Log      *slog.Logger
}

// maxWaiting limits the number of UDP queries that are waiting for another server.
const maxWaiting = 1024

// Server is a DNS server.
type Server struct {
	Metrics *Metrics

	o            Options
	forwarder    *forward.Forwarder
	hosts        *hostCache
	limiter      *rateLimiter
	cookies      *cookieSigner
	waiting      chan struct{} // semaphore that enforces maxWaiting
	queryCount   atomic.Int64  // used to sample the query log
	exchangePool sync.Pool     // holds *exchange values
	workers      sync.WaitGroup
}

// New returns a Server. It does not open any sockets.
func New(o Options) *Server {
	s := &Server{o: o, Metrics: newMetrics(), limiter: newLimiter(o.RateLimit), cookies: newCookieSigner(), waiting: make(chan struct{}, maxWaiting)}
	o.Forward.Tried = s.Metrics.observeUpstream
	s.forwarder = forward.New(o.Forward)
	s.hosts = &hostCache{lookUp: s.lookUpHost, entries: map[string]*hostEntry{}}
	return s
}

// Sockets holds the UDP and TCP sockets for one address.
type Sockets struct {
	udp *udpSocket
	tcp net.Listener
}

// Listen opens UDP and TCP sockets on address, a host:port. An empty or unspecified host means all
// IPv4 and IPv6 addresses.
func (s *Server) Listen(ctx context.Context, address string) (*Sockets, error) {
	tcp, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	at := addrPort(tcp.Addr())
	if err := s.checkForwardLoop(at); err != nil {
		return nil, errors.Join(err, tcp.Close())
	}
	udp, err := listenUDP(at)
	if err != nil {
		return nil, errors.Join(err, tcp.Close())
	}
	return &Sockets{udp, tcp}, nil
}

// ErrLoop is returned by Listen if the server would forward queries to itself.
var ErrLoop = errors.New("is this DNS server's own address; configure a different upstream server")

func (s *Server) checkForwardLoop(self netip.AddrPort) error {
	for _, servers := range s.o.Forward.Rules {
		for _, server := range servers {
			to, _ := netip.ParseAddrPort(server)
			if to == self || (to.Port() == self.Port() && self.Addr().IsUnspecified() && to.Addr().IsLoopback()) {
				return fmt.Errorf("the upstream server %s %w", server, ErrLoop)
			}
		}
	}
	return nil
}

// Addr returns the address of the sockets.
func (s *Sockets) Addr() netip.AddrPort { return addrPort(s.tcp.Addr()) }

// Close closes the sockets. It is needed only if they are not passed to Serve.
func (s *Sockets) Close() error { return errors.Join(s.udp.Close(), s.tcp.Close()) }

// Serve handles queries until ctx is canceled, and then closes the sockets.
func (s *Server) Serve(ctx context.Context, k *Sockets) error {
	for range runtime.GOMAXPROCS(0) {
		s.workers.Go(func() { s.serveUDP(ctx, k.udp) })
	}
	s.workers.Go(func() { s.serveTCP(ctx, k.tcp) })
	<-ctx.Done()
	defer s.workers.Wait()
	return k.Close()
}

// addrPort converts a TCP or UDP address, and unmaps an IPv4-mapped IP.
func addrPort(a net.Addr) netip.AddrPort {
	if ip, ok := a.(interface{ AddrPort() netip.AddrPort }); ok {
		return netip.AddrPortFrom(ip.AddrPort().Addr().Unmap(), ip.AddrPort().Port())
	}
	return netip.AddrPort{}
}
