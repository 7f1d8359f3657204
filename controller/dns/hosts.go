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

	"github.com/pharos-registry/pharos/service/dns/forward"
	"github.com/pharos-registry/pharos/service/dns/resolve"
)

const (
	hostRefreshInterval = 5 * time.Second         // age after which an entry is refreshed in the background
	hostTTL             = 2 * hostRefreshInterval // age after which queries wait for the refresh
	hostWaitTimeout     = time.Second             // limits a query's wait, so one host cannot fail the other instances
	hostLookupTimeout   = 10 * time.Second
	maxHosts            = 10_000
)

// hostCache caches the addresses of instances that are registered by host name. It implements
// resolve.Hosts. A host keeps its last addresses while lookups fail.
type hostCache struct {
	lookUp func(ctx context.Context, name string) ([]netip.Addr, error) // returns no error for a name without addresses

	mu       sync.Mutex // guards the following fields and every entry
	entries  map[string]*hostEntry
	lastScan time.Time
}

type hostEntry struct {
	addresses    []netip.Addr
	lastLookupAt time.Time       // when the last lookup finished
	lookupDone   <-chan struct{} // nil if idle; closed when the lookup ends or after hostWaitTimeout
}

// Addresses implements resolve.Hosts. It starts a background lookup if the entry is missing or due
// for a refresh, and returns a resolve.PendingError if the query must wait for it. A new name gets
// no addresses while the cache is full.
func (c *hostCache) Addresses(name string) ([]netip.Addr, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	h := c.entries[name]
	if h == nil {
		if !c.makeRoom() {
			return nil, nil
		}
		h = &hostEntry{}
		c.entries[name] = h
	}
	age := time.Since(h.lastLookupAt)
	if h.lookupDone == nil && age > hostRefreshInterval {
		c.refresh(name, h)
	}
	if age > hostTTL {
		select {
		case <-h.lookupDone:
		default:
			return nil, &resolve.PendingError{Done: h.lookupDone}
		}
	}
	return h.addresses, nil
}

// makeRoom evicts unused entries if the cache is full, and reports whether another entry fits. It
// scans the cache at most once per second. The caller must hold c.mu.
func (c *hostCache) makeRoom() bool {
	if len(c.entries) >= maxHosts && time.Since(c.lastScan) >= time.Second {
		c.lastScan = time.Now()
		maps.DeleteFunc(c.entries, func(_ string, h *hostEntry) bool { return h.lookupDone == nil && time.Since(h.lastLookupAt) > hostTTL })
	}
	return len(c.entries) < maxHosts
}

// refresh starts a background lookup. Later queries share the lookup, so it does not use any
// query's context. The caller must hold c.mu.
func (c *hostCache) refresh(name string, h *hostEntry) {
	waitCtx, release := context.WithTimeout(context.Background(), hostWaitTimeout)
	h.lookupDone = waitCtx.Done()
	go func() {
		defer release()
		ctx, cancel := context.WithTimeout(context.Background(), hostLookupTimeout)
		defer cancel()
		found, err := c.lookUp(ctx, name)
		c.mu.Lock()
		defer c.mu.Unlock()
		h.lookupDone, h.lastLookupAt = nil, time.Now()
		if err == nil {
			h.addresses = found
		}
	}()
}

// lookUpHost resolves name through the upstream servers if a forwarding rule covers it, and through
// the system resolver otherwise.
func (s *Server) lookUpHost(ctx context.Context, name string) (found []netip.Addr, err error) {
	if !s.forwarder.Covers(name) {
		return lookUpSystem(ctx, name)
	}
	for _, kind := range []uint16{dns.TypeA, dns.TypeAAAA} {
		m, failed := s.forwarder.Ask(ctx, forward.Question{Name: name, Type: kind})
		if failed != nil && len(found) == 0 {
			return nil, failed
		} else if failed != nil { // some servers never respond to AAAA queries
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
	return found, nil //nolint:nilerr // addresses of one family are enough
}

func lookUpSystem(ctx context.Context, name string) ([]netip.Addr, error) {
	if dns.CountLabel(name) == 1 { // use the hosts file and search list, as an SDK would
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
