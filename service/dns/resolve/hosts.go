package resolve

import (
	"errors"
	"net/netip"
	"slices"

	"github.com/miekg/dns"
)

// Hosts resolves host names that other DNS servers serve.
type Hosts interface {
	// Addresses returns the addresses of an absolute name, or none if they are unknown. It must not
	// block. The only error is a *PendingError, which means that a lookup is in progress.
	Addresses(name string) ([]netip.Addr, error)
}

// answerAddresses handles an A, AAAA or CNAME query for a service. It replaces host name instances
// with their addresses, because resolvers cache a CNAME for all types, which would hide the other
// instances and the SRV records, and some resolvers do not follow it. It returns a CNAME only if no
// address is known.
func (r *Resolver) answerAddresses(q *Question, p *pool) Answer {
	if !p.hasHostNames {
		return Answer{Records: r.addressRecords(q, p)}
	}
	flat, err := r.flatten(q, p)
	switch {
	case err != nil:
		return serverFailure(err)
	case len(flat.endpoints) > 0:
		return Answer{Records: r.addressRecords(q, flat)}
	}
	first := r.orderEndpoints(nil, p, q.Client, func(e *endpoint) float64 { return e.addressWeight })
	if len(first) == 0 {
		return Answer{}
	}
	return Answer{Records: []dns.RR{first[0].item.record(q.Name, p.ttl)}}
}

// flatten returns a copy of p with host names replaced by their addresses. A host's addresses in
// each family split its weight. If p has IP instances, hosts get only the address families that
// those have. Otherwise a host would receive all clients that prefer the other family.
func (r *Resolver) flatten(q *Question, p *pool) (flat *pool, pendingErr error) {
	flat = p.filter(func(e *endpoint) bool { return e.ip != nil && e.addressWeight > 0 })
	positions := map[netip.Addr]int{} // position of each address in flat.endpoints
	families := map[uint16]bool{}     // the record types of the IP instances
	for i := range flat.endpoints {
		e := &flat.endpoints[i]
		positions[e.addr()] = i
		families[e.recordType()] = true
	}
	for _, host := range p.endpoints {
		for _, kind := range []uint16{dns.TypeA, dns.TypeAAAA} {
			if host.ip != nil || host.addressWeight == 0 || (len(families) > 0 && !families[kind]) {
				continue
			}
			found, err := r.resolveHost(q, host.IP, kind)
			if err != nil {
				pendingErr = err // continue, so that the other lookups start too
			}
			for _, a := range found {
				if _, known := positions[a]; !known {
					positions[a] = len(flat.endpoints)
					flat.endpoints = append(flat.endpoints, endpoint{Instance: host.Instance, ip: a.AsSlice()})
				}
				flat.endpoints[positions[a]].addressWeight += host.addressWeight / float64(len(found))
			}
		}
	}
	return flat, pendingErr
}

// resolveHost returns a host name's A or AAAA addresses for the client of q. The only error is a
// *PendingError. Host lookups are not nested, which prevents loops.
func (r *Resolver) resolveHost(q *Question, name string, kind uint16) (found []netip.Addr, err error) {
	if q.hostLookup {
		return nil, nil
	}
	// A lookup of a type that the client did not request is a trial, so that it does not count as a query.
	a := r.Resolve(Question{Name: dns.CanonicalName(name), Type: kind, Client: q.Client, Trial: q.Trial || kind != q.Type, hostLookup: true})
	if _, pending := errors.AsType[*PendingError](a.Err); pending {
		return nil, a.Err
	}
	if a.Foreign == "" || q.Hosts == nil {
		return addressesIn(a.Records), nil
	}
	found, err = q.Hosts.Addresses(a.Foreign)
	return slices.DeleteFunc(slices.Clone(found), func(a netip.Addr) bool { return a.Is4() != (kind == dns.TypeA) }), err
}

func addressesIn(records []dns.RR) (found []netip.Addr) {
	for _, rr := range records {
		var a netip.Addr
		switch rr := rr.(type) {
		case *dns.A:
			a, _ = netip.AddrFromSlice(rr.A.To4())
		case *dns.AAAA:
			a, _ = netip.AddrFromSlice(rr.AAAA)
		}
		if a.IsValid() {
			found = append(found, a)
		}
	}
	return found
}
