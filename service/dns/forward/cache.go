package forward

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/maypok86/otter/v2"
	"github.com/miekg/dns"

	"github.com/pharos-registry/pharos/service"
)

const (
	maxTTL         = 3600            // longest time that a response stays fresh, in seconds
	staleWindow    = 24 * time.Hour  // how long an expired response may still be served
	refreshTimeout = time.Second     // how long to wait for a refresh before serving a stale response
	staleTTL       = 5               // TTL of a stale response, in seconds
	retryDelay     = 5 * time.Second // how long after a failure stale responses are served without a query
	entryOverhead  = 200             // approximate bytes per entry, excluding its key and message
)

// cacheEntry is an upstream response in wire format.
type cacheEntry struct {
	wire     []byte
	storedAt time.Time
	ttl      uint32       // how long the response stays fresh, in seconds
	failedAt atomic.Int64 // time of the last failed refresh, in Unix nanoseconds
}

func newCache(bytes int64) service.Cache[string, *cacheEntry] {
	return otter.Must(&otter.Options[string, *cacheEntry]{
		MaximumWeight: uint64(max(bytes, 1)),
		Weigher:       func(key string, c *cacheEntry) uint32 { return uint32(len(key) + cap(c.wire) + entryOverhead) }, //nolint:gosec // DNS messages are small
	})
}

// newCacheEntry prepares a response for the cache, and modifies m in the process. A negative
// response gets its TTL from its SOA record, and is not cached without one (RFC 2308, section 5).
func newCacheEntry(m *dns.Msg) (c *cacheEntry, err error) {
	m.Extra = slices.DeleteFunc(m.Extra, func(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeOPT })
	c = &cacheEntry{storedAt: time.Now()}
	if len(m.Answer) > 0 && m.Rcode == dns.RcodeSuccess {
		c.ttl = maxTTL
	}
	for _, rr := range m.Ns {
		if soa, ok := rr.(*dns.SOA); ok {
			c.ttl, soa.Hdr.Ttl = maxTTL, min(soa.Hdr.Ttl, soa.Minttl)
		}
	}
	for _, rr := range slices.Concat(m.Answer, m.Ns, m.Extra) {
		c.ttl = min(c.ttl, rr.Header().Ttl)
	}
	m.Compress = true
	c.wire, err = m.Pack()
	return c, err
}

func (e *cacheEntry) expires() time.Time { return e.storedAt.Add(time.Duration(e.ttl) * time.Second) }

func (e *cacheEntry) isUsable() bool { return e != nil && time.Since(e.expires()) < staleWindow }

// needsRefresh reports whether the entry has expired and no refresh has failed recently.
func (e *cacheEntry) needsRefresh() bool {
	return time.Since(e.expires()) >= 0 && time.Since(time.Unix(0, e.failedAt.Load())) >= retryDelay
}

// response returns the cached message with the remaining TTLs. Records for queryName get that
// name's letter case.
func (e *cacheEntry) response(queryName string) (*dns.Msg, error) {
	m := new(dns.Msg)
	if err := m.Unpack(e.wire); err != nil {
		return nil, err
	}
	age := uint32(time.Since(e.storedAt).Seconds())
	for _, rr := range slices.Concat(m.Answer, m.Ns, m.Extra) {
		h := rr.Header()
		if age > 0 && age >= h.Ttl {
			h.Ttl = staleTTL
		} else {
			h.Ttl -= age
		}
		if strings.EqualFold(h.Name, queryName) {
			h.Name = queryName
		}
	}
	return m, nil
}
