// Package forward forwards DNS queries for external names to other servers, and caches their
// responses.
package forward

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sync/singleflight"

	"github.com/pharos-registry/pharos/persistence/panics"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/dns/zones"
)

// Payload is the maximum UDP message size in bytes. It fits in the minimum IPv6 MTU of 1,280 bytes.
const Payload = 1232

// Rules maps canonical zone names to their servers (host:port). The zone "." is the default.
type Rules map[string][]string

// ParseRules parses a list of servers, each written as host, host:port or [ipv6]:port. The form
// zone=server restricts a server to one zone.
func ParseRules(list []string) (Rules, error) {
	rules := Rules{}
	for _, item := range list {
		zone, server, ok := strings.Cut(item, "=")
		var err error
		if !ok {
			zone, server = ".", item
		} else if zone, err = zones.Canonical(zone); err != nil {
			return nil, err
		}
		server = strings.TrimSpace(server)
		host, port, err := net.SplitHostPort(server)
		if err != nil {
			host, port = strings.Trim(server, "[]"), "53"
		}
		_, addressErr := netip.ParseAddr(host)
		_, nameErr := zones.Canonical(host)
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || (addressErr != nil && nameErr != nil) {
			return nil, fmt.Errorf("invalid DNS server %q; use host, host:port, [ipv6]:port or zone=host", item)
		}
		rules[zone] = append(rules[zone], net.JoinHostPort(host, port))
	}
	return rules, nil
}

// Options configures a Forwarder.
type Options struct {
	Rules   Rules
	Timeout time.Duration // the timeout per server; the total for all servers is twice as long
	Cache   int64         // cache size in bytes; 0 disables caching
	// Tried is a callback that reports the duration and result of each exchange with a server. It
	// may be nil.
	Tried func(server string, took time.Duration, err error)
}

// Forwarder queries upstream servers. It is safe for concurrent use.
type Forwarder struct {
	o      Options
	groups map[string]*serverGroup // the servers of each zone, by zone name
	cache  service.Cache[string, *cacheEntry]
	// Identical queries share one exchange. This also breaks forwarding loops: a query that comes
	// back waits for its own exchange until the timeout, and is not forwarded again.
	flights singleflight.Group
}

// serverGroup holds the upstream servers of one zone.
type serverGroup struct {
	servers []string
	first   atomic.Int64 // index of the server to try first; advances when that server fails
}

// New returns a Forwarder.
func New(o Options) *Forwarder {
	f := &Forwarder{o: o, groups: map[string]*serverGroup{}, cache: newCache(o.Cache)}
	for zone, servers := range o.Rules {
		f.groups[zone] = &serverGroup{servers: servers}
	}
	return f
}

func (f *Forwarder) groupOf(name string) *serverGroup {
	for name = strings.ToLower(name); name != ""; name = zones.Parent(name) {
		if g := f.groups[name]; g != nil {
			return g
		}
	}
	return f.groups["."]
}

// Covers reports whether an upstream server is configured for an absolute name.
func (f *Forwarder) Covers(name string) bool { return f.groupOf(name) != nil }

// Question is a DNS query of class IN.
type Question struct {
	Name             string // absolute; Covers must report true for it
	Type             uint16
	DNSSEC           bool // the DO bit
	CheckingDisabled bool
}

func (q Question) key() string {
	return fmt.Sprint(strings.ToLower(q.Name), " ", q.Type, q.DNSSEC, q.CheckingDisabled)
}

// Ask returns a NOERROR or NXDOMAIN response, which the caller may modify. If the servers fail or
// take longer than a second, it serves a cached response that expired less than a day ago (RFC
// 8767). Without such a response, it waits for the servers and returns their error.
func (f *Forwarder) Ask(ctx context.Context, q Question) (*dns.Msg, error) {
	key := q.key()
	cached, _ := f.cache.GetIfPresent(key)
	var serveStale <-chan time.Time
	if cached.isUsable() {
		if !cached.needsRefresh() {
			return cached.response(q.Name)
		}
		serveStale = time.After(refreshTimeout)
	}
	flight := f.flights.DoChan(key, func() (any, error) {
		m, err := f.exchange(ctx, q)
		if err != nil {
			return nil, err
		}
		c, err := newCacheEntry(m)
		if err == nil && c.ttl > 0 && f.o.Cache > 0 {
			f.cache.Set(key, c)
		} else {
			f.cache.Invalidate(key)
		}
		return c, err
	})
	select {
	case r := <-flight:
		if c, ok := r.Val.(*cacheEntry); ok && r.Err == nil {
			return c.response(q.Name)
		} else if serveStale == nil {
			return nil, r.Err
		}
	case <-serveStale:
	}
	cached.failedAt.Store(time.Now().UnixNano())
	return cached.response(q.Name)
}

// exchange tries the zone's servers in turn until one returns a usable response.
func (f *Forwarder) exchange(ctx context.Context, q Question) (m *dns.Msg, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*f.o.Timeout)
	defer cancel()
	g := f.groupOf(q.Name)
	first, n := g.first.Load(), int64(len(g.servers))
	for i := range n {
		at, start := (first+i)%n, time.Now()
		m, err = f.queryServer(ctx, g.servers[at], q)
		if f.o.Tried != nil {
			f.o.Tried(g.servers[at], time.Since(start), err)
		}
		if err == nil {
			return m, nil
		}
		g.first.CompareAndSwap(at, (at+1)%n)
		if end, _ := ctx.Deadline(); ctx.Err() != nil || time.Now().After(end) {
			break
		}
	}
	return nil, fmt.Errorf("query to upstream DNS servers failed: %w", err)
}

// queryServer queries one server. Each query uses a new source port and ID, which makes responses
// hard to forge.
func (f *Forwarder) queryServer(ctx context.Context, server string, q Question) (_ *dns.Msg, err error) {
	defer panics.AsError(&err)
	query := new(dns.Msg).SetQuestion(strings.ToLower(q.Name), q.Type).SetEdns0(Payload, q.DNSSEC)
	query.CheckingDisabled = q.CheckingDisabled
	c := dns.Client{Timeout: f.o.Timeout}
	m, _, err := c.ExchangeContext(ctx, query, server)
	if err == nil && m.Rcode == dns.RcodeFormatError { // the server may not support EDNS
		query.Extra = nil
		m, _, err = c.ExchangeContext(ctx, query, server)
	}
	if m != nil && m.Truncated {
		c.Net = "tcp"
		m, _, err = c.ExchangeContext(ctx, query, server)
	}
	switch {
	case err != nil:
		return nil, err
	case m.Rcode != dns.RcodeSuccess && m.Rcode != dns.RcodeNameError:
		return nil, errors.New(server + " returned " + dns.RcodeToString[m.Rcode])
	case !m.Response || len(m.Question) != 1 || m.Question[0].Qtype != q.Type || !strings.EqualFold(m.Question[0].Name, q.Name):
		return nil, errors.New(server + " returned a response that does not match the query")
	}
	return m, nil
}
