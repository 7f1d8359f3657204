package domains

import (
	"net/netip"
	"strings"

	"github.com/miekg/dns"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/dns/resolve"
)

// stateView describes whether this node serves DNS, and on which address.
type stateView struct {
	Enabled bool   `json:"enabled"`
	Bind    string `json:"bindAddress"`
	Port    int    `json:"port"`
	Suffix  string `json:"suffix"`
}

func (h *handlers) stateView() stateView {
	return stateView{h.Resolver != nil, h.Bind, h.Port(), trimDot(h.Scheme.Suffix)}
}

func (h *handlers) state(*middleware.Request) (any, error) { return h.stateView(), nil }

// listServiceNames returns the DNS names that resolve to a service.
func (h *handlers) listServiceNames(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := f.ServiceKeyV2()
	if f.Err != nil {
		return nil, f.Err
	}
	var own, aliases []string
	if h.Resolver != nil {
		own, aliases = h.Resolver.Names(k)
	}
	return struct {
		stateView

		Names   []string `json:"names"`
		Aliases []string `json:"aliases"`
	}{h.stateView(), mapSlice(own, trimDot), mapSlice(aliases, trimDot)}, nil
}

// answerLine is a resource record in a DNS answer.
type answerLine struct {
	Name  string `json:"name"`
	Type  string `json:"type"`
	TTL   uint32 `json:"ttl"`
	Value string `json:"value"`
}

func newAnswerLine(rr dns.RR) answerLine {
	h := rr.Header()
	return answerLine{trimDot(h.Name), dns.Type(h.Rrtype).String(), h.Ttl, strings.TrimPrefix(rr.String(), h.String())}
}

// lookupView is the DNS answer that a client would receive.
type lookupView struct {
	Rcode      string       `json:"rcode"`
	Records    []answerLine `json:"records"`
	Additional []answerLine `json:"additional"`
	Foreign    string       `json:"foreign,omitempty"` // name that only an upstream server can resolve
	Cause      string       `json:"cause,omitempty"`   // reason for a SERVFAIL
}

// maxLookupRecords limits the number of records that a lookup returns.
const maxLookupRecords = 1000

// lookup resolves a DNS query as if a client had sent it, but never forwards it upstream.
func (h *handlers) lookup(q *middleware.Request) (any, error) {
	f := form.Of(q)
	name, kind := dns.Fqdn(strings.TrimSpace(f.FullText("name"))), strings.ToUpper(f.Optional("type", "A"))
	if reverse, err := dns.ReverseAddr(trimDot(name)); err == nil && kind == "PTR" {
		name = reverse
	}
	client, err := netip.ParseAddr(f.Optional("client", form.ClientIP(q)))
	switch _, valid := dns.IsDomainName(name); {
	case h.Resolver == nil:
		f.Keep(service.Errorf(service.Unsupported, "DNS is disabled on this node; set nacos.naming.dns.enabled=true").Because("dns_disabled"))
	case !valid:
		f.Keep(service.Errorf(service.BadParam, "name is not a valid domain name").Because("domain_name").At("name"))
	case dns.StringToType[kind] == dns.TypeNone:
		f.Keep(service.Errorf(service.BadParam, "type must be a DNS record type, such as A, AAAA, SRV or TXT").
			Because("format", "example", "A, AAAA, SRV, TXT").At("type"))
	case err != nil:
		f.Keep(service.Errorf(service.BadParam, "client must be an IP address").Because("not_ip").At("client"))
	}
	if f.Err != nil {
		return nil, f.Err
	}
	found := h.Resolver.Resolve(resolve.Question{Name: name, Type: dns.StringToType[kind], Client: client.Unmap().WithZone(""), Room: maxLookupRecords, Trial: true})
	if found.Foreign != "" && len(found.Records) == 0 {
		found.Rcode = dns.RcodeRefused
	}
	v := lookupView{Rcode: dns.RcodeToString[found.Rcode], Records: mapSlice(found.Records, newAnswerLine), Additional: mapSlice(found.Additional, newAnswerLine), Foreign: trimDot(found.Foreign)}
	if found.Err != nil {
		v.Cause = found.Err.Error()
	}
	return v, nil
}

// mapSlice applies view to each item. It never returns nil.
func mapSlice[T, V any](items []T, view func(T) V) []V {
	out := make([]V, len(items))
	for i, item := range items {
		out[i] = view(item)
	}
	return out
}
