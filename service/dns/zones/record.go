package zones

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/miekg/dns"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/naming"
)

// TypeService is the type of an alias record, whose name resolves to the instances of a service.
const TypeService = "SERVICE"

// Types returns the supported record types.
func Types() []string {
	return []string{"A", "AAAA", "CNAME", TypeService, "SRV", "TXT", "MX", "PTR", "NS", "CAA"}
}

// Record is a DNS record in the form that users write and Pharos stores.
type Record struct {
	Name     string   `json:"name"` // relative ("www", "*.dev", or "@" for the apex) or fully qualified
	Type     string   `json:"type" enum:"A,AAAA,CAA,CNAME,MX,NS,PTR,SERVICE,SRV,TXT"`
	Value    string   `json:"value"`              // in zone file syntax; for an alias, [namespace##][group@@]service
	TTL      *int     `json:"ttl,omitempty"`      // in seconds; nil inherits the zone's TTL
	Weight   float64  `json:"weight"`             // relative chance of being listed first; 0 omits the record from responses
	Networks []string `json:"networks,omitempty"` // the view: client networks that receive the record; empty means all
	Check    string   `json:"check,omitempty"`    // health check of an address: tcp:PORT or http:PORT/PATH
}

// Entry is a validated record, parsed for use in responses. It is immutable once its zone is
// published.
type Entry struct {
	Record // in canonical form

	ID      string     // a hash of the name, type, value and view
	Owner   string     // the absolute name, in lower case
	Kind    uint16     // the numeric record type; dns.TypeNone for an alias
	RR      dns.RR     // nil for an alias
	Service naming.Key // the target of an alias

	view egress.Networks
}

var (
	domainPattern = regexp.MustCompile(`^([a-z0-9_-]{1,63}\.)+$`)
	checkPattern  = regexp.MustCompile(`^(?:tcp:(\d{1,5})|http:(\d{1,5})(/[!-~]*)?)$`)
)

// maxNameLength is the maximum length of a name, including its final dot (RFC 1035, section 2.3.4).
const maxNameLength = 254

// Canonical validates a domain name and returns it in lower case with a final dot.
func Canonical(name string) (string, error) {
	s := dns.Fqdn(strings.ToLower(strings.TrimSpace(name)))
	if len(s) > maxNameLength || !domainPattern.MatchString(s) {
		return "", service.Errorf(service.BadParam, "invalid domain name %.80q: a name is limited to 253 characters, and each label to 63 ASCII letters, digits, hyphens or underscores", name).
			Because("domain_name").At("zone")
	}
	return s, nil
}

// Suffix validates the service domain suffix and returns it in lower case with a final dot. The
// suffix is limited to 128 characters, to leave room for service names.
func Suffix(name string) (string, error) {
	const maxLength = 128
	name = strings.Trim(name, ".")
	if len(name) > maxLength {
		return "", fmt.Errorf("suffix is limited to %d characters", maxLength)
	}
	return Canonical(name)
}

// Below reports whether name equals zone or is a subdomain of it. Both must be canonical.
func Below(name, zone string) bool {
	rest, ok := strings.CutSuffix(name, zone)
	return ok && (rest == "" || zone == "." || (strings.HasSuffix(rest, ".") && !strings.HasSuffix(rest, `\.`)))
}

// Parent returns an absolute name without its first label, or "" for a top-level domain or the
// root.
func Parent(name string) string {
	next, end := dns.NextLabel(name, 0)
	if end {
		return ""
	}
	return name[next:]
}

// newEntry validates and parses a record of the named zone.
func newEntry(zone string, r Record) (*Entry, error) {
	e := &Entry{Record: r}
	e.Type, e.Value = strings.ToUpper(strings.TrimSpace(r.Type)), strings.TrimSpace(r.Value)
	if err := e.parseName(zone); err != nil {
		return nil, err
	}
	if err := e.parseValue(zone); err != nil {
		return nil, err
	}
	if err := e.validateOptions(); err != nil {
		return nil, err
	}
	sum := sha256.Sum256(fmt.Appendln(nil, e.Owner, e.Type, e.Value, e.Networks))
	e.ID = hex.EncodeToString(sum[:8])
	return e, nil
}

// isDoubled reports whether an absolute name ends in its zone name twice, which usually results
// from a missing final dot.
func isDoubled(name, zone string) bool { return Below(name, zone+zone) }

// parseName sets e.Owner and normalizes e.Name. A name that ends in the zone name is treated as
// fully qualified, with or without the final dot.
func (e *Entry) parseName(zone string) error {
	name := strings.ToLower(strings.TrimSpace(e.Name))
	switch {
	case name == "@":
		name = zone
	case Below(name+".", zone):
		name += "."
	case !strings.HasSuffix(name, "."):
		name += "." + zone
	}
	if plain := strings.TrimPrefix(name, "*."); len(name) > maxNameLength || !domainPattern.MatchString(plain) {
		return service.Errorf(service.BadParam, "invalid record name %.80q; use a name such as www, *.dev or @, with each label limited to 63 ASCII letters, digits, hyphens or underscores", e.Name).
			Because("record_name").At("name")
	}
	if !Below(name, zone) {
		return service.Errorf(service.BadParam, "%s is outside zone %s", name, zone).Because("outside_zone", "name", zone).At("name")
	}
	e.Owner, e.Name = name, strings.TrimSuffix(name, "."+zone)
	if name == zone {
		e.Name = "@"
	} else if isDoubled(name, zone) { // the relative form would be parsed as a different name
		e.Name = name
	}
	return nil
}

func (e *Entry) parseValue(zone string) error {
	switch {
	case !slices.Contains(Types(), e.Type):
		return service.Errorf(service.BadParam, "record type %.20q is not supported; use one of %s", e.Type, strings.Join(Types(), ", ")).
			Because("one_of", "values", strings.Join(Types(), ", ")).At("type")
	case e.Value == "" || len(e.Value) > MaxValue || !utf8.ValidString(e.Value) || strings.ContainsFunc(e.Value, unicode.IsControl):
		return service.Errorf(service.BadParam, "value must be a single line of UTF-8 text, 1 to %d bytes long", MaxValue).
			Because("record_line", "limit", MaxValue).At("value")
	case e.Type == "NS" && e.Owner != zone:
		return service.Errorf(service.BadParam, "delegations are not supported; NS records are allowed only at the zone apex (@)").
			Because("delegation").At("name")
	case e.Type == "CNAME" && e.Owner == zone:
		return service.Errorf(service.BadParam, "the zone apex (@) cannot have a CNAME record; use A or AAAA records, or an alias of type SERVICE").
			Because("apex_cname").At("name")
	case e.Type == TypeService:
		return e.parseAlias()
	case e.Type == "TXT" && !strings.HasPrefix(e.Value, `"`):
		e.Value = `"` + Escape(e.Value) + `"`
	}
	// Names in a value are always absolute, because users often omit the final dot.
	rr, err := dns.NewRR("x. 0 IN " + e.Type + " " + e.Value)
	if err != nil || rr == nil || !roundTrips(rr) {
		return service.Errorf(service.BadParam, "invalid value %.80q for record type %s (example: %s)", e.Value, e.Type, exampleValue(e.Type)).
			Because("format", "example", exampleValue(e.Type)).At("value")
	}
	e.RR, e.Kind, e.Value = rr, rr.Header().Rrtype, valueOf(rr)
	if len(e.Value) > MaxValue {
		return service.Errorf(service.BadParam, "value exceeds %d bytes after escaping", MaxValue).Because("too_many_bytes", "limit", MaxValue).At("value")
	}
	return nil
}

// roundTrips reports whether a record can be packed, and printed and reparsed without change. It
// also rejects the empty values that the parser accepts for dynamic updates.
func roundTrips(rr dns.RR) bool {
	if _, err := dns.PackRR(rr, make([]byte, 2*dns.Len(rr)), 0, nil, false); err != nil || rr.Header().Rdlength == 0 {
		return false
	}
	again, err := dns.NewRR(rr.String())
	return err == nil && again != nil && again.String() == rr.String()
}

func valueOf(rr dns.RR) string { return strings.TrimPrefix(rr.String(), rr.Header().String()) }

// Escape escapes text for use between the quotes of a TXT record.
func Escape(text string) string {
	return strings.ReplaceAll(strings.ReplaceAll(text, `\`, `\\`), `"`, `\"`)
}

func exampleValue(kind string) string {
	switch kind {
	case "A":
		return "192.0.2.7"
	case "AAAA":
		return "2001:db8::7"
	case "SRV":
		return "0 10 8080 host.example.com"
	case "MX":
		return "10 mail.example.com"
	case "CAA":
		return `0 issue "ca.example.com"`
	case "SOA":
		return "ns.example.com. admin.example.com. 1 3600 600 86400 60"
	case "TXT":
		return `"some text"`
	default:
		return "host.example.com"
	}
}

func (e *Entry) parseAlias() error {
	namespace, name, ok := strings.Cut(e.Value, "##")
	if !ok {
		namespace, name = naming.DefaultNamespace, e.Value
	}
	group, svc, ok := strings.Cut(name, "@@")
	if !ok {
		group, svc = naming.DefaultGroup, name
	}
	e.Service = naming.Key{Namespace: namespace, Group: group, Service: svc}
	whole := namespace + "##" + e.Service.Grouped()
	if namespace == "" || group == "" || svc == "" || len(whole) > MaxValue {
		return service.Errorf(service.BadParam, "invalid service name %.80q; use a value such as orders, GROUP@@orders or namespace##GROUP@@orders", e.Value).
			Because("format", "example", "orders, GROUP@@orders, namespace##GROUP@@orders").At("value")
	}
	e.Value = whole
	return nil
}

func (e *Entry) validateOptions() (err error) {
	switch port, _ := e.checkTarget(); {
	case e.TTL != nil && checkTTL(*e.TTL) != nil:
		return checkTTL(*e.TTL)
	case naming.CheckWeight(e.Weight) != nil:
		return service.Errorf(service.BadParam, "weight must be between 0 and %g", naming.MaxWeight).
			Because("out_of_range", "min", 0, "max", naming.MaxWeight).At("weight")
	case e.Check != "" && e.Kind != dns.TypeA && e.Kind != dns.TypeAAAA:
		return service.Errorf(service.BadParam, "only A and AAAA records can have a health check").Because("check_unsupported").At("check")
	case e.Check != "" && port == 0:
		return service.Errorf(service.BadParam, "invalid health check %.80q; use a value such as tcp:5432 or http:8080/health", e.Check).
			Because("format", "example", "tcp:5432, http:8080/health").At("check")
	}
	e.Networks, e.view, err = parseNetworks(e.Networks)
	return err
}

// checkTarget returns the port and path of the health check. The port is 0 if the check is missing
// or invalid.
func (e *Entry) checkTarget() (port uint16, path string) {
	const maxPath = 201 // not in the regexp, where a counted repetition costs memory
	m := checkPattern.FindStringSubmatch(e.Check)
	if m == nil || len(m[3]) > maxPath {
		return 0, ""
	}
	n, err := strconv.ParseUint(m[1]+m[2], 10, 16)
	if err != nil {
		return 0, ""
	}
	return uint16(n), m[3]
}

func checkTTL(ttl int) error {
	if ttl < 0 || ttl > MaxTTL {
		return service.Errorf(service.BadParam, "TTL must be between 0 and %d seconds", MaxTTL).Because("out_of_range", "min", 0, "max", MaxTTL).At("ttl")
	}
	return nil
}

// parseNetworks returns a network list in canonical form, and its parsed form.
func parseNetworks(list []string) ([]string, egress.Networks, error) {
	if len(list) > MaxNetworks {
		return nil, egress.Networks{}, service.Errorf(service.BadParam, "networks is limited to %d entries", MaxNetworks).
			Because("too_many_items", "limit", MaxNetworks).At("networks")
	}
	var out []string
	for _, s := range list {
		s, _, _ = strings.Cut(s, "%") // ignore an IPv6 zone
		out = append(out, strings.ToLower(strings.TrimSpace(s)))
	}
	slices.Sort(out)
	parsed, err := egress.Parse(out)
	if err != nil {
		err = service.Errorf(service.BadParam, "%s", err).Because("not_network").At("networks")
	}
	return slices.Compact(out), parsed, err
}

// viewScore returns how closely the entry's view matches a client: -1 for no match, 0 if the entry
// has no view, and a higher score for a longer prefix.
func (e *Entry) viewScore(client netip.Addr) int {
	if len(e.Networks) == 0 {
		return 0
	}
	if bits := e.view.Longest(client); bits >= 0 {
		return bits + 1
	}
	return -1
}

// isCandidateFor reports whether e takes part in view selection for a query type. A and AAAA count
// as one type, so that an IPv4-only view hides the IPv6 address of a wider view.
func (e *Entry) isCandidateFor(qtype uint16) bool {
	address := qtype == dns.TypeA || qtype == dns.TypeAAAA
	switch e.Kind {
	case dns.TypeCNAME:
		return true
	case dns.TypeNone:
		return address || qtype == dns.TypeSRV
	case dns.TypeA, dns.TypeAAAA:
		return address
	default:
		return e.Kind == qtype
	}
}

// conflictsWith reports whether e is a CNAME or alias that cannot coexist with o, an entry of the
// same name. Only entries of different types in the same view can conflict.
func (e *Entry) conflictsWith(o *Entry) bool {
	return e.Kind != o.Kind && (e.Kind == dns.TypeCNAME || e.Kind == dns.TypeNone) && e.isCandidateFor(o.Kind) && slices.Equal(e.Networks, o.Networks)
}
