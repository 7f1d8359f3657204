// Package resolve answers DNS queries for services and managed zones. It maps names to services,
// and selects and orders the instances for each client. It performs no network I/O.
package resolve

import (
	"errors"
	"math"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/pharos-registry/pharos/service/dns/zones"
	"github.com/pharos-registry/pharos/service/naming"
)

// Source provides the instances of services, from a server's registry or an agent's cache. Its
// methods are called for each query and must not block. They may return a *PendingError.
type Source interface {
	// View returns a service. It returns the same pointer until the service changes.
	View(naming.Key) (*naming.View, error)
	// Complete returns an error if the Directory may be missing services.
	Complete() error
}

// PendingError means that a Source is still fetching the data. Retry the query after Done is
// closed.
type PendingError struct{ Done <-chan struct{} }

// Error implements the error interface.
func (*PendingError) Error() string { return "still waiting for a response from the registry" }

// Options configures a Resolver. Directory and Source are required.
type Options struct {
	Directory *Directory
	Source    Source
	Zones     *zones.Service
	Labels    naming.Labels
	Servers   func() []netip.Addr          // the addresses of the name servers
	Asked     func(naming.Key, netip.Addr) // called for each non-trial query for a visible service; must not block

	// Hidden reports whether a service is hidden from a client. Its lookup argument is false for
	// reverse and trial queries. Hidden may be nil, and must not block.
	Hidden func(k naming.Key, client netip.Addr, lookup bool) bool

	TTL       int      // TTL of service records, in seconds
	Answers   int      // maximum service records per response; 0 means all
	ZoneLabel string   // label or metadata key that identifies the zone of a client or instance
	TXT       []string // metadata keys to publish in TXT records; "*" means all
	Bare      bool     // services of the default group also resolve without the suffix
}

// Resolver answers DNS queries. It is safe for concurrent use.
type Resolver struct {
	o   Options
	soa []dns.RR // SOA record of the service suffix
}

// New returns a Resolver.
func New(o Options) *Resolver {
	d := o.Directory
	return &Resolver{o, []dns.RR{zones.SOA(d.Suffix, d.NameServer(), 1, uint32(o.TTL))}} //nolint:gosec // the settings limit the TTL
}

// Question is a DNS query of class IN.
type Question struct {
	Name   string // the absolute query name; the response preserves its letter case
	Type   uint16
	Client netip.Addr // the client's address, without an IPv6 zone and not IPv4-mapped
	Room   int        // maximum number of records worth building; 0 means no limit
	Trial  bool       // a test query, in which an operator simulates Client

	Scratch *Scratch // may be nil
	Hosts   Hosts    // if nil, only host names that this server serves are resolved

	hostLookup bool // this is a nested query for an instance's host name
}

// Scratch is a reusable buffer for the records of a typical response. The response is valid until
// the Scratch is reused. Allocation is the main cost of a query, because each garbage collection
// scans the whole registry.
type Scratch struct {
	records [32]dns.RR
	a       [32]dns.A
}

// recordLimit returns how many of n records to build.
func (q *Question) recordLimit(n int) int {
	if q.Room > 0 {
		return min(n, q.Room)
	}
	return n
}

func (q *Question) header(kind uint16, ttl uint32) dns.RR_Header {
	return dns.RR_Header{Name: q.Name, Rrtype: kind, Class: dns.ClassINET, Ttl: ttl}
}

// Answer is the response to a Question. Its records may be shared, and must not be modified.
type Answer struct {
	Rcode                          int
	Records, Authority, Additional []dns.RR
	// Foreign is the name to forward upstream: the query name, or the target of the last CNAME in
	// Records. It is empty if the response is complete.
	Foreign string
	// Borrowed is a reverse name that resolves only because an instance has its address. If an
	// upstream server has records for the name, they replace the PTR records.
	Borrowed string
	Err      error // the cause of SERVFAIL
}

func serverFailure(err error) Answer { return Answer{Rcode: dns.RcodeServerFailure, Err: err} }

// maxCNAMEChain limits the number of CNAME records that are followed.
const maxCNAMEChain = 8

var errLoop = errors.New("CNAME records form a loop or a chain longer than 8 records")

// Resolve answers a query. It follows CNAME records as long as this server serves their targets.
func (r *Resolver) Resolve(q Question) Answer {
	if q.Type == dns.TypeANY {
		q.Type = dns.TypeA // one record set is sufficient (RFC 8482, section 4.1)
	}
	var chain []dns.RR
	for range maxCNAMEChain + 1 {
		a := r.resolveName(&q)
		if len(a.Records) == 1 && q.Type != dns.TypeCNAME {
			if alias, ok := a.Records[0].(*dns.CNAME); ok {
				chain, q.Name = append(chain, alias), alias.Target
				continue
			}
		}
		if chain != nil && (a.Rcode == dns.RcodeSuccess || a.Rcode == dns.RcodeNameError) {
			a.Records = slices.Concat(chain, a.Records)
		}
		return a
	}
	return serverFailure(errLoop)
}

// resolveName answers a query for one name, without following CNAME records.
func (r *Resolver) resolveName(q *Question) Answer {
	name, d := lowerASCII(q.Name), r.o.Directory
	if zones.Below(name, d.Suffix) {
		a := r.answerInSuffix(q, strings.TrimSuffix(strings.TrimSuffix(name, d.Suffix), "."))
		if len(a.Records) == 0 && a.Err == nil {
			a.Authority = r.soa
		}
		return a
	}
	if r.o.Zones != nil {
		if z := r.o.Zones.Enclosing(name); z != nil {
			return r.answerInZone(q, z, name)
		}
	}
	if a, ok := r.answerReverse(q, name); ok {
		a.Borrowed = q.Name
		return a
	}
	if r.o.Bare {
		bare := strings.TrimSuffix(name, ".")
		if t, _ := d.find(bare); t.entry != nil && t.entry.service.match(bare) != noMatch {
			return r.answerService(q, t)
		}
	}
	return Answer{Foreign: q.Name}
}

// answerInSuffix answers a query under the service suffix. name excludes the suffix.
func (r *Resolver) answerInSuffix(q *Question, name string) Answer {
	d := r.o.Directory
	switch name {
	case "":
		return r.answerApex(q, r.soa[0])
	case nameServer:
		return Answer{Records: r.nameServerRecords(q)}
	}
	t, hasSubdomains := d.find(name)
	a := Answer{Rcode: dns.RcodeNameError}
	if t.entry != nil {
		a = r.answerService(q, t)
	} else if err := r.o.Source.Complete(); err != nil && !hasSubdomains {
		return serverFailure(err)
	}
	if hasSubdomains && a.Rcode == dns.RcodeNameError {
		a.Rcode = dns.RcodeSuccess
	}
	return a
}

// answerApex answers with the SOA or NS record that every zone apex has.
func (r *Resolver) answerApex(q *Question, soa dns.RR) Answer {
	switch ttl := soa.Header().Ttl; q.Type {
	case dns.TypeSOA:
		return Answer{Records: []dns.RR{copyRecord(soa, q.Name, ttl)}}
	case dns.TypeNS:
		name := r.o.Directory.NameServer()
		return Answer{
			Records:    []dns.RR{&dns.NS{Hdr: q.header(dns.TypeNS, ttl), Ns: name}},
			Additional: append(r.nameServerRecords(&Question{Name: name, Type: dns.TypeA}), r.nameServerRecords(&Question{Name: name, Type: dns.TypeAAAA})...),
		}
	default:
		return Answer{}
	}
}

func (r *Resolver) nameServerRecords(q *Question) (records []dns.RR) {
	if r.o.Servers == nil {
		return nil
	}
	for _, a := range r.o.Servers() {
		if e := (endpoint{ip: a.AsSlice()}); e.recordType() == q.Type {
			records = append(records, e.record(q.Name, r.soa[0].Header().Ttl))
		}
	}
	return records
}

// copyRecord returns a copy of rr with the given name and TTL.
func copyRecord(rr dns.RR, name string, ttl uint32) dns.RR {
	rr = dns.Copy(rr)
	rr.Header().Name, rr.Header().Ttl = name, ttl
	return rr
}

// answerReverse answers a reverse query for the address of an instance that receives traffic,
// unless its service is hidden from the client. ok is false for all other names.
func (r *Resolver) answerReverse(q *Question, name string) (a Answer, ok bool) {
	addr := parseReverse(name)
	if !addr.IsValid() {
		return a, false
	}
	var names []string
	ttl := uint32(math.MaxUint32)
	for _, entry := range r.o.Directory.servicesAt(addr) {
		p, err := r.targetPool(q, &target{entry: entry, key: entry.key, address: addr})
		if err == nil && len(p.endpoints) > 0 && (r.o.Hidden == nil || !r.o.Hidden(entry.key, q.Client, false)) {
			names, ttl = append(names, r.o.Directory.hostName(entry.key, addr)), min(ttl, p.ttl)
		}
	}
	if q.Type == dns.TypePTR {
		for _, host := range slices.Sorted(slices.Values(names)) {
			a.Records = append(a.Records, &dns.PTR{Hdr: q.header(dns.TypePTR, ttl), Ptr: host})
		}
	}
	return a, len(names) > 0
}
