package zones

import (
	"bytes"
	"cmp"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/miekg/dns"
)

// optionsMarker starts the Pharos options in a record's comment, which other servers ignore: ";
// pharos: weight=3 networks=10.0.0.0/8 check=tcp:80". They hold attributes that RFC 1035 has no
// field for. An alias is written as a TXT record whose options name the service.
const optionsMarker = "pharos:"

// negativeTTL is how long resolvers may cache a negative response, in seconds. It is short because
// services are created and removed often.
const negativeTTL = 5

// SOA returns the SOA record of a zone. The timers for secondary servers are conventional values,
// because Pharos does not support zone transfers.
func SOA(zone, nameServer string, serial, ttl uint32) *dns.SOA {
	ttl = min(ttl, negativeTTL)
	return &dns.SOA{
		Hdr: dns.RR_Header{Name: zone, Rrtype: dns.TypeSOA, Class: dns.ClassINET, Ttl: ttl},
		Ns:  nameServer, Mbox: "hostmaster." + nameServer, Serial: serial, Refresh: 3600, Retry: 600, Expire: 86400, Minttl: ttl,
	}
}

// isPharosSOA reports whether soa has the mailbox and timers of an SOA record that Pharos
// generated.
func isPharosSOA(soa *dns.SOA) bool {
	generated := SOA("", "", 0, negativeTTL)
	return strings.HasPrefix(soa.Mbox, generated.Mbox) && soa.Refresh == generated.Refresh && soa.Retry == generated.Retry && soa.Expire == generated.Expire && soa.Minttl <= generated.Minttl
}

// SOA returns the SOA record of z. The primary server is the zone's first NS record, or else
// nameServer.
func (z *Zone) SOA(nameServer string) *dns.SOA {
	soa := SOA(z.Name, nameServer, z.Serial, z.TTLOf(&Entry{}))
	for _, e := range slices.Backward(z.names[z.Name]) {
		if ns, ok := e.RR.(*dns.NS); ok {
			soa.Ns = ns.Ns
		}
	}
	return soa
}

// File returns z as a zone file, sorted so that two exports can be compared.
func (z *Zone) File(nameServer string) []byte {
	var b bytes.Buffer
	w := tabwriter.NewWriter(&b, 0, 0, 1, ' ', 0)
	line := func(name, ttl, kind, value string, options ...string) {
		_, _ = fmt.Fprintf(w, "%s\t%s\tIN\t%s\t%s%s\n", name, ttl, kind, value, formatOptions(options)) // writes to memory
	}
	fmt.Fprintf(&b, "$ORIGIN %s\n$TTL %d\n", z.Name, z.TTL)
	line("@", "", "SOA", valueOf(z.SOA(nameServer)), "networks", strings.Join(z.Networks, ","), "comment", z.Comment)
	if !slices.ContainsFunc(z.names[z.Name], func(e *Entry) bool { return e.Kind == dns.TypeNS }) {
		line("@", "", "NS", nameServer, "implicit", "true") // other servers reject a zone without an NS record
	}
	for _, e := range z.sortedEntries() {
		ttl, pinned := "", "" // ttl=own marks an explicit TTL that equals the zone's default
		if e.TTL != nil {
			ttl = strconv.Itoa(*e.TTL)
		}
		if ttl == strconv.Itoa(z.TTL) {
			pinned = "own"
		}
		kind, value, options := e.fileFields()
		line(e.Name, ttl, kind, value, append(options, "ttl", pinned)...)
	}
	_ = w.Flush() // writes to memory
	return b.Bytes()
}

func (z *Zone) sortedEntries() []*Entry {
	return slices.SortedFunc(slices.Values(z.Entries), func(a, b *Entry) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Type, b.Type), cmp.Compare(a.Value, b.Value), cmp.Compare(a.ID, b.ID))
	})
}

// fileFields returns the type, value and option pairs with which e is written in a zone file.
func (e *Entry) fileFields() (kind, value string, options []string) {
	kind, value, alias, weight := e.Type, e.Value, "", ""
	if kind == TypeService {
		kind, value, alias = "TXT", `"alias of a service"`, e.Value
	}
	if e.Weight != 1 {
		weight = strconv.FormatFloat(e.Weight, 'f', -1, 64)
	}
	return kind, value, []string{"service", alias, "weight", weight, "networks", strings.Join(e.Networks, ","), "check", e.Check}
}

// diffLines returns the records of z that are missing or different in other, as canonical zone file
// lines with their effective TTLs.
func (z *Zone) diffLines(other *Zone) (lines []string) {
	for _, e := range z.sortedEntries() {
		if !slices.ContainsFunc(other.names[e.Owner], func(o *Entry) bool { return o.ID == e.ID && sameEffect(z, e, other, o) }) {
			kind, value, options := e.fileFields()
			lines = append(lines, fmt.Sprintf("%s %d IN %s %s%s", e.Name, z.TTLOf(e), kind, value, formatOptions(options)))
		}
	}
	return lines
}

// sameEffect reports whether two entries with the same ID have the same effective TTL, weight and
// health check.
func sameEffect(z *Zone, e *Entry, other *Zone, o *Entry) bool {
	return z.TTLOf(e) == other.TTLOf(o) && e.Weight == o.Weight && e.Check == o.Check
}

var unsafeInOption = regexp.MustCompile(`[%;\pZ\pC]`)

// formatOptions returns the zone file comment for a list of name-value pairs. It omits empty
// values.
func formatOptions(pairs []string) string {
	var b strings.Builder
	for p := range slices.Chunk(pairs, 2) {
		if p[1] != "" {
			b.WriteString(" " + p[0] + "=" + unsafeInOption.ReplaceAllStringFunc(p[1], url.PathEscape))
		}
	}
	if b.Len() == 0 {
		return ""
	}
	return " ; " + optionsMarker + b.String()
}

// parseOptions returns the name=value options that follow "pharos:" in a zone file comment. It
// rejects empty values and names that are not in allowedNames.
func parseOptions(comment string, allowedNames ...string) (map[string]string, error) {
	options := map[string]string{}
	for part := range strings.SplitSeq(comment, ";") { // a multi-line record can have a comment on each line
		text, hasMarker := strings.CutPrefix(strings.TrimSpace(part), optionsMarker)
		if !hasMarker {
			continue
		}
		for word := range strings.FieldsSeq(text) {
			name, escaped, _ := strings.Cut(word, "=")
			value, err := url.PathUnescape(escaped)
			if err != nil || value == "" || !slices.Contains(allowedNames, name) {
				return nil, fmt.Errorf("invalid option %.60q in \"pharos:\" comment; expected name=value, where name is one of %s", word, strings.Join(allowedNames, ", "))
			}
			options[name] = value
		}
	}
	return options, nil
}

// splitWords returns the words of a zone file, in lower case.
func splitWords(text string) []string {
	return strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return r <= ' ' || strings.ContainsRune("();", r) })
}

// explicitDoubledNames returns the names that the file writes in full with the zone name repeated.
// Such names are intentional.
func explicitDoubledNames(text, zone string) map[string]bool {
	explicit := map[string]bool{}
	for _, w := range splitWords(text) {
		if isDoubled(w, zone) {
			explicit[w] = true
		}
	}
	return explicit
}

// checkDots rejects an owner or target that repeats the zone name because it lacks a final dot. The
// name is not corrected, because other servers would read the same file with the doubled name.
func checkDots(rr dns.RR, zone string, explicit map[string]bool) error {
	names := rr.Header().Name
	if hasTarget(rr.Header().Rrtype) {
		names += " " + valueOf(rr)
	}
	for _, name := range splitWords(names) {
		if isDoubled(name, zone) && !explicit[name] {
			return fmt.Errorf("%s repeats the zone name; end fully qualified names and $ORIGIN with a dot, or write the repeated name in full if you intend it", name)
		}
	}
	return nil
}

// hasTarget reports whether the values of a record type end in a domain name.
func hasTarget(kind uint16) bool {
	return slices.Contains([]uint16{dns.TypeCNAME, dns.TypeSRV, dns.TypeMX, dns.TypePTR, dns.TypeNS}, kind)
}
