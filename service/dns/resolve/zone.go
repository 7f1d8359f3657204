package resolve

import (
	"slices"

	"github.com/miekg/dns"

	"github.com/pharos-registry/pharos/service/dns/zones"
	"github.com/pharos-registry/pharos/service/naming"
)

// answerInZone answers a query in a managed zone. name must be in lower case.
func (r *Resolver) answerInZone(q *Question, z *zones.Zone, name string) Answer {
	if !z.Allows(q.Client) {
		return Answer{Rcode: dns.RcodeRefused}
	}
	entries, exists := z.Find(name, q.Type, q.Client)
	a := r.answerEntries(q, z, entries)
	if len(a.Records) > 0 || a.Err != nil {
		return a
	}
	soa := z.SOA(r.o.Directory.NameServer())
	if name == z.Name {
		a = r.answerApex(q, soa)
	} else if !exists {
		a, exists = r.answerReverse(q, name)
		if !exists && !r.enclosesZone(name) {
			a.Rcode = dns.RcodeNameError
		}
	}
	if len(a.Records) == 0 {
		a.Authority = []dns.RR{soa}
	}
	return a
}

// enclosesZone reports whether the service suffix or a managed zone is at or under name. Such a
// name must not get NXDOMAIN, even if it has no records.
func (r *Resolver) enclosesZone(name string) bool {
	return zones.Below(r.o.Directory.Suffix, name) || r.o.Zones.AnyBelow(name)
}

// answerEntries builds a response from the entries of one name and view. If all health checks fail,
// it returns all addresses, because the checks themselves may be broken.
func (r *Resolver) answerEntries(q *Question, z *zones.Zone, entries []*zones.Entry) (a Answer) {
	down := r.o.Zones.Checks.Down
	if slices.ContainsFunc(entries, func(e *zones.Entry) bool { return !down(e) }) {
		entries = slices.DeleteFunc(entries, down)
	}
	var candidates []candidate[*zones.Entry]
	ttl := uint32(zones.MaxTTL) // a record set has one TTL (RFC 2181, section 5.2)
	for _, e := range entries {
		if e.Kind == q.Type || e.Kind == dns.TypeCNAME || e.Kind == dns.TypeNone {
			candidates, ttl = append(candidates, newCandidate(e, e.Weight)), min(ttl, z.TTLOf(e))
		}
	}
	sortCandidates(candidates)
	for _, c := range candidates {
		switch e := c.item; {
		case e.RR != nil && e.Kind != dns.TypeCNAME:
			a.Records = append(a.Records, copyRecord(e.RR, q.Name, ttl))
		case len(a.Records) > 0: // skip a CNAME or alias from another view that matches equally well
		case e.Kind == dns.TypeCNAME:
			return Answer{Records: []dns.RR{copyRecord(e.RR, q.Name, ttl)}}
		default:
			if found := r.answerAlias(q, z, e); len(found.Records) > 0 || found.Err != nil {
				return found
			}
		}
	}
	return a
}

// answerAlias answers with the instances of an alias's service. It uses the service's TTL unless
// the record sets one.
func (r *Resolver) answerAlias(q *Question, z *zones.Zone, e *zones.Entry) Answer {
	a := r.answerService(q, target{key: e.Service, entry: r.o.Directory.entry(e.Service)})
	if e.TTL != nil {
		for _, rr := range a.Records {
			rr.Header().Ttl = z.TTLOf(e)
		}
	}
	return a
}

// Names returns the absolute names that resolve to a service: its own names under the service
// suffix, shortest first, and its aliases of nonzero weight in managed zones, sorted.
func (r *Resolver) Names(k naming.Key) (own, aliases []string) {
	if r.o.Zones != nil {
		for _, z := range r.o.Zones.List() {
			for _, e := range z.Entries {
				if e.Service == k && e.Weight > 0 {
					aliases = append(aliases, e.Owner)
				}
			}
		}
	}
	slices.Sort(aliases)
	return r.o.Directory.Names(k), slices.Compact(aliases)
}
