package resolve

import (
	"cmp"
	"math"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"github.com/miekg/dns"

	"github.com/pharos-registry/pharos/service/dns/zones"
	"github.com/pharos-registry/pharos/service/naming"
)

// Service metadata keys that override the server's DNS settings.
const (
	MetaTTL     = "dns.ttl"     // the TTL of the service's records, in seconds
	MetaAnswers = "dns.answers" // maximum records per response; 0 means all
)

// pool holds the instances of a service that receive traffic. It is immutable, and is cached per
// View unless it depends on the query.
type pool struct {
	view         *naming.View
	endpoints    []endpoint // sorted by address
	ttl          uint32
	maxAnswers   int
	hasHostNames bool // some instance has a host name as its address
}

// endpoint is an instance with its parsed address.
type endpoint struct {
	*naming.Instance

	ip            net.IP  // 4 or 16 bytes; nil if the address is a host name
	addressWeight float64 // total weight of the instances at this address, on the first of them; 0 on the others
}

func (e *endpoint) addr() netip.Addr {
	a, _ := netip.AddrFromSlice(e.ip)
	return a
}

// recordType returns the record type for the endpoint's address: A, AAAA or CNAME.
func (e *endpoint) recordType() uint16 {
	switch len(e.ip) {
	case net.IPv4len:
		return dns.TypeA
	case net.IPv6len:
		return dns.TypeAAAA
	default:
		return dns.TypeCNAME
	}
}

// viewPool returns the instances of v that an SDK would call. The entry holds the cached pool, and
// may be nil.
func (r *Resolver) viewPool(entry *serviceEntry, v *naming.View, clusters string, client netip.Addr) *pool {
	cacheable := entry != nil && clusters == "" && (r.o.Labels == nil || !v.Selector().Label)
	if cacheable {
		if p := entry.pool.Load(); p != nil && p.view == v {
			return p
		}
	}
	hosts, _ := v.Select(clusters, false, client.String(), r.o.Labels)
	p := &pool{view: v, endpoints: make([]endpoint, 0, len(hosts))}
	p.ttl, p.maxAnswers = uint32(metadataInt(v, MetaTTL, r.o.TTL)), metadataInt(v, MetaAnswers, r.o.Answers) //nolint:gosec // at most MaxTTL
	first := 0
	for _, in := range hosts {
		e := endpoint{Instance: in, ip: addressOf(in).AsSlice()}
		if !in.Serving() || (e.ip == nil && !isHostName(in.IP)) {
			continue
		}
		p.endpoints = append(p.endpoints, e)
		if p.endpoints[first].IP != in.IP {
			first = len(p.endpoints) - 1
		}
		p.endpoints[first].addressWeight += in.Weight
		p.hasHostNames = p.hasHostNames || e.ip == nil
	}
	if cacheable {
		entry.pool.Store(p)
	}
	return p
}

func isHostName(host string) bool {
	name, err := zones.Canonical(host)
	return err == nil && name == dns.CanonicalName(host)
}

// metadataInt returns an integer from a service's metadata, or defaultValue if it is missing or
// invalid.
func metadataInt(v *naming.View, key string, defaultValue int) int {
	text, _ := v.Metadata().Get(key)
	if n, err := strconv.Atoi(text); err == nil && n >= 0 && n <= zones.MaxTTL {
		return n
	}
	return defaultValue
}

// filter returns a copy of p with the endpoints for which keep returns true.
func (p *pool) filter(keep func(*endpoint) bool) *pool {
	filtered := *p
	filtered.endpoints = slices.DeleteFunc(slices.Clone(p.endpoints), func(e endpoint) bool { return !keep(&e) })
	return &filtered
}

// candidate is an item with a random sort key for weighted shuffling.
type candidate[T any] struct {
	item    T
	remote  bool // not in the client's zone
	sortKey float64
}

// newCandidate draws the sort key from an exponential distribution whose rate is weight. After
// sorting, each candidate is first with a probability proportional to its weight, and the same
// holds for the remaining positions.
func newCandidate[T any](item T, weight float64) candidate[T] {
	return candidate[T]{item: item, sortKey: rand.ExpFloat64() / weight} //nolint:gosec // load balancing needs no secure randomness
}

func sortCandidates[T any](candidates []candidate[T]) {
	slices.SortFunc(candidates, func(a, b candidate[T]) int {
		switch {
		case a.remote == b.remote:
			return cmp.Compare(a.sortKey, b.sortKey)
		case a.remote:
			return 1
		default:
			return -1
		}
	})
}

// orderEndpoints appends the endpoints of p in response order: the client's zone first, and
// shuffled by weight within each part. It omits endpoints of weight 0 and applies the response
// limit.
func (r *Resolver) orderEndpoints(candidates []candidate[*endpoint], p *pool, client netip.Addr, weight func(*endpoint) float64) []candidate[*endpoint] {
	zone := ""
	if r.o.Labels != nil && r.o.ZoneLabel != "" {
		zone = r.o.Labels(client.String())[r.o.ZoneLabel]
	}
	for i := range p.endpoints {
		e := &p.endpoints[i]
		if w := weight(e); w > 0 {
			c := newCandidate(e, w)
			if zone != "" {
				own, _ := e.Metadata.Get(r.o.ZoneLabel)
				c.remote = cmp.Or(r.o.Labels(e.IP)[r.o.ZoneLabel], own) != zone
			}
			candidates = append(candidates, c)
		}
	}
	sortCandidates(candidates)
	if p.maxAnswers > 0 {
		candidates = candidates[:min(len(candidates), p.maxAnswers)]
	}
	return candidates
}

// weightScale returns the factor that converts the weights of p to 16-bit integers. It is the
// smallest power of ten that makes every weight an integer, or else the largest factor that keeps
// the weights within 16 bits.
func (p *pool) weightScale() float64 {
	largest := 0.0
	for i := range p.endpoints {
		largest = max(largest, p.endpoints[i].Weight)
	}
	const tolerance, maxFactor = 1e-6, 1e9
	for factor := 1.0; factor*largest <= math.MaxUint16 && factor < maxFactor; factor *= 10 {
		if !slices.ContainsFunc(p.endpoints, func(e endpoint) bool {
			w := e.Weight * factor
			return math.Abs(w-math.Round(w)) > tolerance*w
		}) {
			return factor
		}
	}
	return min(math.MaxUint16/largest, maxFactor)
}
