package upstream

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
	maxTTL     = 3600            // seconds for which an answer is fresh at most
	staleFor   = 24 * time.Hour  // how long after that it is better than none
	staleAfter = time.Second     // how long a client waits for a fresh one then
	staleTTL   = 5               // seconds, of a stale answer
	retryAfter = 5 * time.Second // how long stale answers are given at once after a failure
	overhead   = 200             // bytes of an entry beside its key and message, roughly
)

// cached is an answer as it came.
type cached struct {
	wire   []byte
	at     time.Time
	ttl    uint32       // seconds
	failed atomic.Int64 // unix ns when it could last not be renewed
}

func newCache(bytes int64) service.Cache[string, *cached] {
	return otter.Must(&otter.Options[string, *cached]{
		MaximumWeight: uint64(max(bytes, 1)),
		Weigher:       func(key string, c *cached) uint32 { return uint32(len(key) + cap(c.wire) + overhead) }, //nolint:gosec // a message is small
	})
}

// newCached prepares an answer for the cache. A negative one is kept for as long as its SOA
// record says, and not at all without one (RFC 2308, 5).
func newCached(m *dns.Msg) (c *cached, err error) {
	m.Extra = slices.DeleteFunc(m.Extra, func(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeOPT })
	c = &cached{at: time.Now()}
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

func (c *cached) expires() time.Time { return c.at.Add(time.Duration(c.ttl) * time.Second) }

func (c *cached) usable() bool { return c != nil && time.Since(c.expires()) < staleFor }

// due reports whether the servers are to be asked again.
func (c *cached) due() bool {
	return time.Since(c.expires()) >= 0 && time.Since(time.Unix(0, c.failed.Load())) >= retryAfter
}

// answer returns the message with the TTLs that remain, and the name in the client's case.
func (c *cached) answer(name string) (*dns.Msg, error) {
	m := new(dns.Msg)
	if err := m.Unpack(c.wire); err != nil {
		return nil, err
	}
	age := uint32(time.Since(c.at).Seconds())
	for _, rr := range slices.Concat(m.Answer, m.Ns, m.Extra) {
		h := rr.Header()
		if age > 0 && age >= h.Ttl {
			h.Ttl = staleTTL
		} else {
			h.Ttl -= age
		}
		if strings.EqualFold(h.Name, name) {
			h.Name = name
		}
	}
	return m, nil
}
