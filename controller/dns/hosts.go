package dns

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"github.com/pharos-registry/pharos/service/resolve"
	"github.com/pharos-registry/pharos/service/upstream"
)

const (
	hostFresh    = 5 * time.Second  // after which a question has a host name looked up again
	hostStale    = 2 * hostFresh    // after which it also waits for that
	hostPatience = time.Second      // how long it waits: the other instances are not to fail with one host
	hostTime     = 10 * time.Second // for a lookup
	maxHosts     = 10_000
)

// hosts is the resolve.Hosts of a Server. While lookups fail, a host keeps its addresses.
type hosts struct {
	lookUp func(ctx context.Context, name string) ([]netip.Addr, error) // no error for a name without addresses

	mu  sync.Mutex // guards all, and its values
	all map[string]*host
}

type host struct {
	addresses []netip.Addr
	ended     time.Time       // its last lookup
	running   <-chan struct{} // nil without a lookup; closed at its end, or after hostPatience
}

// Addresses implements resolve.Hosts.
func (c *hosts) Addresses(name string) ([]netip.Addr, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	h := c.all[name]
	if h == nil {
		if !c.room() {
			return nil, nil
		}
		h = &host{}
		c.all[name] = h
	}
	age := time.Since(h.ended)
	if h.running == nil && age > hostFresh {
		c.refresh(name, h)
	}
	if age > hostStale {
		select {
		case <-h.running:
		default:
			return nil, &resolve.PendingError{Done: h.running}
		}
	}
	return h.addresses, nil
}

// room reports whether another host fits, if need be in the place of unused ones. c.mu is held.
func (c *hosts) room() bool {
	if len(c.all) >= maxHosts {
		maps.DeleteFunc(c.all, func(_ string, h *host) bool { return h.running == nil && time.Since(h.ended) > hostStale })
	}
	return len(c.all) < maxHosts
}

// refresh starts a lookup, which serves later questions too and so ends with none. c.mu is held.
func (c *hosts) refresh(name string, h *host) {
	patience, release := context.WithTimeout(context.Background(), hostPatience)
	h.running = patience.Done()
	go func() {
		defer release()
		ctx, cancel := context.WithTimeout(context.Background(), hostTime)
		defer cancel()
		found, err := c.lookUp(ctx, name)
		c.mu.Lock()
		defer c.mu.Unlock()
		if h.running, h.ended = nil, time.Now(); err == nil {
			h.addresses = found
		}
	}()
}

// lookUpHost asks the upstream servers for a name if there are any, else the system.
func (s *Server) lookUpHost(ctx context.Context, name string) (found []netip.Addr, err error) {
	if !s.forwarder.Covers(name) {
		return askSystem(ctx, name)
	}
	for _, kind := range []uint16{dns.TypeA, dns.TypeAAAA} {
		m, failed := s.forwarder.Ask(ctx, upstream.Question{Name: name, Type: kind})
		if failed != nil && len(found) == 0 {
			return nil, failed
		} else if failed != nil { // some servers never answer AAAA
			break
		}
		for _, rr := range m.Answer {
			if rr.Header().Rrtype != kind {
				continue
			}
			if a, err := netip.ParseAddr(dns.Field(rr, 1)); err == nil {
				found = append(found, a.Unmap())
			}
		}
	}
	return found, nil //nolint:nilerr // the addresses of one kind are an answer
}

func askSystem(ctx context.Context, name string) ([]netip.Addr, error) {
	if dns.CountLabel(name) == 1 { // as an SDK would ask: by the hosts file and the search list
		name = strings.TrimSuffix(name, ".")
	}
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", name)
	if e, ok := errors.AsType[*net.DNSError](err); ok && e.IsNotFound {
		return nil, nil
	}
	for i, a := range found {
		found[i] = a.Unmap().WithZone("")
	}
	return found, err
}
