package resolve

import (
	"errors"
	"net/netip"
	"slices"

	"github.com/miekg/dns"
)

// Hosts knows the addresses of host names that other servers answer for.
type Hosts interface {
	// Addresses returns those of an absolute name, none if they are not known. It must not block: it
	// returns a *PendingError, and no other one, if they are worth waiting for.
	Addresses(name string) ([]netip.Addr, error)
}

// addressesOf answers a question for A, AAAA or CNAME. Instances with a host name are answered
// with the addresses of that: resolvers cache a CNAME for all types, which would hide the other
// instances and the SRV records, and some do not follow it. A CNAME is the last resort of a service
// of which no address is known.
func (r *Resolver) addressesOf(q *Question, p *pool) Answer {
	if !p.named {
		return Answer{Records: r.addresses(q, p)}
	}
	flat, err := r.flatten(q, p)
	switch {
	case err != nil:
		return failure(err)
	case len(flat.endpoints) > 0:
		return Answer{Records: r.addresses(q, flat)}
	}
	first := r.order(nil, p, q.Client, func(e *endpoint) float64 { return e.share })
	if len(first) == 0 {
		return Answer{}
	}
	return Answer{Records: []dns.RR{first[0].item.record(q.Name, p.ttl)}}
}

// flatten returns p with the addresses of its host names in their place. Those of one family
// divide the share of their instance. Beside instances with addresses a host gets no family that
// these lack, or it would have all clients that prefer that one.
func (r *Resolver) flatten(q *Question, p *pool) (flat *pool, pending error) {
	flat = p.only(func(e *endpoint) bool { return e.ip != nil && e.share > 0 })
	at, kinds := map[netip.Addr]int{}, map[uint16]bool{}
	for i := range flat.endpoints {
		e := &flat.endpoints[i]
		at[e.addr()], kinds[e.kind()] = i, true
	}
	for _, host := range p.endpoints {
		for _, kind := range []uint16{dns.TypeA, dns.TypeAAAA} {
			if host.ip != nil || host.share == 0 || len(kinds) > 0 && !kinds[kind] {
				continue
			}
			found, err := r.host(q, host.IP, kind)
			if err != nil {
				pending = err // the other hosts are looked up meanwhile
			}
			for _, a := range found {
				if _, known := at[a]; !known {
					at[a], flat.endpoints = len(flat.endpoints), append(flat.endpoints, endpoint{Instance: host.Instance, ip: a.AsSlice()})
				}
				flat.endpoints[at[a]].share += host.share / float64(len(found))
			}
		}
	}
	return flat, pending
}

// host returns the addresses of one type that a host name has for the client of q. Its error is a
// *PendingError. The hosts of a service that is itself a host are not looked up, which ends loops.
func (r *Resolver) host(q *Question, name string, kind uint16) (found []netip.Addr, err error) {
	if q.forHost {
		return nil, nil
	}
	a := r.Resolve(Question{Name: dns.CanonicalName(name), Type: kind, Client: q.Client, Trial: q.Trial || kind != q.Type, forHost: true})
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
