package resolve

import (
	"cmp"
	"math"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/miekg/dns"

	"github.com/pharos-registry/pharos/service/dns/zones"
	"github.com/pharos-registry/pharos/service/naming"
)

// target is a parsed service name of the form [_port._tcp.][cluster. or address.]service.
type target struct {
	key     naming.Key
	entry   *serviceEntry // nil if no service matches, or an alias refers to a service outside the directory
	cluster string
	address netip.Addr
	proto   bool   // the name begins with _tcp or _udp, after the port if it has one
	port    string // a name or a number
}

// parse parses a name without the suffix. The target's entry is nil if no service matches. d.mu
// must be held.
func (d *Directory) parse(name string) (t target) {
	qualified := d.isQualified(name)
	// Instance names take priority, so that no service can hijack them.
	t.entry = d.lookUpInstance(name, qualified, &t)
	if t.entry == nil {
		t.entry = d.lookUp(name, qualified)
	}
	if t.entry == nil { // try again without the port and protocol labels
		name = t.cutPort(name)
		if t.proto {
			t.entry = cmp.Or(d.lookUpInstance(name, qualified, &t), d.lookUp(name, qualified))
		}
	}
	// Finally, read the first label as a cluster name.
	if first, rest, ok := strings.Cut(name, "."); ok && t.entry == nil {
		t.entry = d.lookUp(rest, qualified)
		t.cluster = first
	}
	if t.entry != nil {
		t.key = t.entry.key
	}
	return t
}

// lookUpInstance returns the service of a name that starts with an address label, and stores the
// address in t. d.mu must be held.
func (d *Directory) lookUpInstance(name string, qualified bool, t *target) *serviceEntry {
	first, rest, ok := strings.Cut(name, ".")
	if !ok || !strings.Contains(first, "-") {
		return nil
	}
	entry := d.lookUp(rest, qualified)
	if entry == nil {
		return nil
	}
	t.address = parseAddressLabel(first)
	if !t.address.IsValid() {
		return nil
	}
	return entry
}

// cutPort removes the leading _port and _proto labels (RFC 2782) from name, and records them in t.
func (t *target) cutPort(name string) string {
	isProto := func(l string) bool { return l == "_tcp" || l == "_udp" }
	first, afterFirst, _ := strings.Cut(name, ".")
	second, afterSecond, _ := strings.Cut(afterFirst, ".")
	switch {
	case len(first) > 1 && first[0] == '_' && isProto(second):
		t.proto, t.port = true, first[1:]
		return afterSecond
	case isProto(first):
		t.proto = true
		return afterFirst
	default:
		return name
	}
}

// hostName returns the most readable name that currently resolves to an instance.
func (d *Directory) hostName(k naming.Key, a netip.Addr) string {
	for _, domain := range d.Names(k) {
		name := addressLabel(a) + "." + domain
		if t, _ := d.find(strings.TrimSuffix(name, "."+d.Suffix)); len(name) <= maxNameLength && t.key == k {
			return name
		}
	}
	return addressLabel(a) + "." + UniqueLabel(k) + "." + d.Suffix
}

// targetDomain returns the parent domain of a service's SRV targets. Clients resolve the targets
// later, so the domain must be one that no other service can claim. It is the service's unique
// name, or its short name if the service is in the default namespace and group and its name is
// already a valid label.
func (d *Directory) targetDomain(k naming.Key) string {
	isPlainName := k.Namespace == d.Namespace && k.Group == d.Group && k.Service == toLabel(k.Service)
	if isPlainName && len(k.Service) <= maxLabelLength && !looksUnique(k.Service) {
		return k.Service + "." + d.Suffix
	}
	return UniqueLabel(k) + "." + d.Suffix
}

// targetPool returns the instances of a target.
func (r *Resolver) targetPool(q *Question, t *target) (*pool, error) {
	v, err := r.o.Source.View(t.key)
	if err != nil {
		return nil, err
	}
	var clusters []string
	if t.cluster != "" {
		clusters = slices.DeleteFunc(v.Clusters(), func(c string) bool { return lowerASCII(c) != t.cluster })
		if len(clusters) == 0 {
			return &pool{}, nil
		}
	}
	p := r.viewPool(t.entry, v, strings.Join(clusters, ","), q.Client)
	if t.address.IsValid() {
		p = p.filter(func(e *endpoint) bool { return e.addr() == t.address })
	}
	// A numeric port selects instances. A named port is looked up in their metadata; see portOf.
	if t.port != "" && strings.Trim(t.port, "0123456789") == "" {
		p = p.filter(func(e *endpoint) bool { return strconv.Itoa(int(e.Port)) == t.port })
	}
	return p, nil
}

// answerService answers a query for a service. As in Nacos 3.3, it returns NXDOMAIN if no instance
// receives traffic. A service that is hidden from the client gets the same response.
func (r *Resolver) answerService(q *Question, t target) Answer {
	if r.o.Hidden != nil && r.o.Hidden(t.key, q.Client, !q.Trial) {
		return Answer{Rcode: dns.RcodeNameError}
	}
	if r.o.Asked != nil && !q.Trial {
		r.o.Asked(t.key, q.Client)
	}
	p, err := r.targetPool(q, &t)
	switch {
	case err != nil:
		return serverFailure(err)
	case len(p.endpoints) == 0:
		return Answer{Rcode: dns.RcodeNameError}
	case q.Type == dns.TypeSRV && (!t.proto || t.port != ""):
		return r.answerSRV(q, p, &t)
	case t.proto: // a name with a protocol label has only SRV records, and only if it also names a port
		return Answer{}
	case q.Type == dns.TypeTXT:
		return Answer{Records: r.txtRecords(q, p)}
	case q.Type == dns.TypeA, q.Type == dns.TypeAAAA, q.Type == dns.TypeCNAME:
		return r.answerAddresses(q, p)
	default:
		return Answer{}
	}
}

// addressRecords returns the A or AAAA records of a pool that has no host names.
func (r *Resolver) addressRecords(q *Question, p *pool) []dns.RR {
	var buf [32]candidate[*endpoint]
	candidates := r.orderEndpoints(buf[:0], p, q.Client, func(e *endpoint) float64 {
		if e.recordType() == q.Type {
			return e.addressWeight
		}
		return 0
	})
	candidates = candidates[:q.recordLimit(len(candidates))]
	if s := q.Scratch; s != nil && q.Type == dns.TypeA && len(candidates) <= len(s.a) {
		for i, c := range candidates {
			s.a[i], s.records[i] = dns.A{Hdr: q.header(dns.TypeA, p.ttl), A: c.item.ip}, &s.a[i]
		}
		return s.records[:len(candidates)]
	}
	records := make([]dns.RR, len(candidates))
	for i, c := range candidates {
		records[i] = c.item.record(q.Name, p.ttl)
	}
	return records
}

// record returns the A, AAAA or CNAME record for e.
func (e *endpoint) record(name string, ttl uint32) dns.RR {
	switch h := (dns.RR_Header{Name: name, Rrtype: e.recordType(), Class: dns.ClassINET, Ttl: ttl}); h.Rrtype {
	case dns.TypeA:
		return &dns.A{Hdr: h, A: e.ip}
	case dns.TypeAAAA:
		return &dns.AAAA{Hdr: h, AAAA: e.ip}
	default:
		return &dns.CNAME{Hdr: h, Target: dns.CanonicalName(e.IP)}
	}
}

func byWeight(e *endpoint) float64 { return e.Weight }

// answerSRV answers with SRV records and the addresses of their targets. If the client's zone has
// instances, the instances outside it get priority 1.
func (r *Resolver) answerSRV(q *Question, p *pool, t *target) (a Answer) {
	candidates := r.orderEndpoints(nil, p, q.Client, byWeight)
	scale := p.weightScale()
	domain := r.o.Directory.targetDomain(t.key)
	ports := map[string][]uint16{} // by target
	for _, c := range candidates {
		e := c.item
		srv := &dns.SRV{Hdr: q.header(dns.TypeSRV, p.ttl), Weight: uint16(max(1, math.Round(e.Weight*scale))), Port: e.portOf(t.port)}
		if c.remote != candidates[0].remote {
			srv.Priority = 1
		}
		if e.ip == nil {
			srv.Target = dns.CanonicalName(e.IP)
		} else {
			srv.Target = addressLabel(e.addr()) + "." + domain
			if ports[srv.Target] == nil {
				a.Additional = append(a.Additional, e.record(srv.Target, p.ttl))
			}
		}
		if !slices.Contains(ports[srv.Target], srv.Port) {
			a.Records = append(a.Records, srv)
			ports[srv.Target] = append(ports[srv.Target], srv.Port)
		}
		if len(a.Records) == q.Room { // never true for a Room of 0, which means no limit
			break
		}
	}
	return a
}

// portOf returns the port in the metadata key NAME_port, such as the gRPC_port that Spring's gRPC
// starter sets. It defaults to the instance's port.
func (e *endpoint) portOf(name string) uint16 {
	for m := range e.Metadata.All {
		if key, ok := strings.CutSuffix(m.Name, "_port"); ok && name != "" && lowerASCII(key) == name {
			if port, err := strconv.ParseUint(m.Value, 10, 16); err == nil {
				return uint16(port)
			}
		}
	}
	return e.Port
}

// txtRecords returns a TXT record for each instance that has published metadata, with one string
// per entry (RFC 6763, section 6.3). Entries longer than 255 bytes are omitted.
func (r *Resolver) txtRecords(q *Question, p *pool) (records []dns.RR) {
	const maxString = 255
	all := slices.Contains(r.o.TXT, "*")
	for _, c := range r.orderEndpoints(nil, p, q.Client, byWeight) {
		e := c.item
		var texts []string
		add := func(name, value string) {
			if text := name + "=" + value; len(text) <= maxString {
				texts = append(texts, zones.Escape(text))
			}
		}
		add("instance", net.JoinHostPort(strings.Trim(e.IP, "[]"), strconv.Itoa(int(e.Port))))
		for m := range e.Metadata.All {
			if all || slices.Contains(r.o.TXT, m.Name) {
				add(m.Name, m.Value)
			}
		}
		if len(texts) > 1 {
			records = append(records, &dns.TXT{Hdr: q.header(dns.TypeTXT, p.ttl), Txt: texts})
		}
	}
	return records
}
