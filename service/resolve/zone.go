package resolve

import (
	"slices"

	"github.com/miekg/dns"

	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/zones"
)

// answerInZone answers a query in a managed zone. name must be in lower case.
func (r *Resolver) inZone(q *Question, z *zones.Zone, name string) Answer {
	if !z.Allows(q.Client) {
		return Answer{Rcode: dns.RcodeRefused}
	}
	entries, exists := z.Find(name, q.Type, q.Client)
	a := r.entries(q, z, entries)
	if len(a.Records) > 0 || a.Err != nil {
		return a
	}
	soa := z.SOA(r.o.Directory.NameServer())
	if name == z.Name {
		a = r.apex(q, soa)
	} else if !exists {
		if a, exists = r.reverse(q, name); !exists && !r.encloses(name) {
			a.Rcode = dns.RcodeNameError
		}
	}
	if len(a.Records) == 0 {
		a.Authority = []dns.RR{soa}
	}
	return a
}

// enclosesZone reports whether the service suffix or a managed zone is under name. If so, the name
// exists.
func (r *Resolver) encloses(name string) bool {
	return zones.Below(r.o.Directory.Suffix, name) || r.o.Zones.AnyBelow(name)
}

// answerEntries builds a response from the entries of one name and view. If all health checks fail,
// it returns all addresses, because the checks themselves may be broken.
func (r *Resolver) entries(q *Question, z *zones.Zone, entries []*zones.Entry) (a Answer) {
	down := r.o.Zones.Checks.Down
	if slices.ContainsFunc(entries, func(e *zones.Entry) bool { return !down(e) }) {
		entries = slices.DeleteFunc(entries, down)
	}
	var lots []lot[*zones.Entry]
	ttl := uint32(zones.MaxTTL) // a record set has one TTL (RFC 2181, section 5.2)
	for _, e := range entries {
		if e.Kind == q.Type || e.Kind == dns.TypeCNAME || e.Kind == dns.TypeNone {
			lots, ttl = append(lots, draw(e, e.Weight)), min(ttl, z.TTLOf(e))
		}
	}
	sortLots(lots)
	for _, l := range lots {
		switch e := l.item; {
		case e.RR != nil && e.Kind != dns.TypeCNAME:
			a.Records = append(a.Records, owned(e.RR, q.Name, ttl))
		case len(a.Records) > 0: // skip a CNAME or alias from another view that matches equally well
		case e.Kind == dns.TypeCNAME:
			return Answer{Records: []dns.RR{owned(e.RR, q.Name, ttl)}}
		default:
			if found := r.alias(q, z, e); len(found.Records) > 0 || found.Err != nil {
				return found
			}
		}
	}
	return a
}

// answerAlias answers with the instances of an alias's service. It uses the service's TTL unless
// the record sets one.
func (r *Resolver) alias(q *Question, z *zones.Zone, e *zones.Entry) Answer {
	a := r.service(q, target{key: e.Service, listing: r.o.Directory.listing(e.Service)})
	if e.TTL != nil {
		for _, rr := range a.Records {
			rr.Header().Ttl = z.TTLOf(e)
		}
	}
	return a
}

// Names returns the absolute names that resolve to a service: its own names (see Directory.Names)
// and its aliases in managed zones.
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
