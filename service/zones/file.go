package zones

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/miekg/dns"

	"github.com/pharos-registry/pharos/service"
)

// What RFC 1035 has no field for stands in a comment behind its record, which other servers
// ignore: "; pharos: weight=3 networks=10.0.0.0/8 check=tcp:80". An alias is a TXT record
// whose comment names the service.
const marker = "pharos:"

// negativeTTL is how long resolvers may cache that a name or a type does not exist, in
// seconds. It is short because services come and go.
const negativeTTL = 5

// SOA returns the SOA record of a zone. The times for secondaries are customary ones: there
// are no zone transfers.
func SOA(zone, nameServer string, serial, ttl uint32) *dns.SOA {
	ttl = min(ttl, negativeTTL)
	return &dns.SOA{
		Hdr: dns.RR_Header{Name: zone, Rrtype: dns.TypeSOA, Class: dns.ClassINET, Ttl: ttl},
		Ns:  nameServer, Mbox: "hostmaster." + nameServer, Serial: serial, Refresh: 3600, Retry: 600, Expire: 86400, Minttl: ttl,
	}
}

// SOA returns the SOA record of z. nameServer is its server unless it has an NS record.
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
	line := func(name, ttl, kind, value string, notes ...string) {
		_, _ = fmt.Fprintf(w, "%s\t%s\tIN\t%s\t%s%s\n", name, ttl, kind, value, comment(notes)) // to memory
	}
	fmt.Fprintf(&b, "$ORIGIN %s\n$TTL %d\n", z.Name, z.TTL)
	line("@", "", "SOA", valueOf(z.SOA(nameServer)), "networks", strings.Join(z.Networks, ","), "comment", z.Comment)
	if !slices.ContainsFunc(z.names[z.Name], func(e *Entry) bool { return e.Kind == dns.TypeNS }) {
		line("@", "", "NS", nameServer, "implicit", "true") // other servers refuse a zone without one
	}
	for _, e := range slices.SortedFunc(slices.Values(z.Entries), func(a, b *Entry) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Type, b.Type), cmp.Compare(a.Value, b.Value), cmp.Compare(a.ID, b.ID))
	}) {
		kind, value, alias, ttl, weight := e.Type, e.Value, "", "", ""
		if kind == TypeService {
			kind, value, alias = "TXT", `"alias of a service"`, e.Value
		}
		if e.TTL != nil {
			ttl = strconv.Itoa(*e.TTL)
		}
		pinned := "" // a file cannot tell a record's own TTL from the same one of the zone
		if ttl == strconv.Itoa(z.TTL) {
			pinned = "own"
		}
		if e.Weight != 1 {
			weight = strconv.FormatFloat(e.Weight, 'f', -1, 64)
		}
		line(e.Name, ttl, kind, value, "service", alias, "weight", weight, "networks", strings.Join(e.Networks, ","), "check", e.Check, "ttl", pinned)
	}
	_ = w.Flush() // to memory
	return b.Bytes()
}

var unsafeInNote = regexp.MustCompile(`[%;\pZ\pC]`)

// comment returns the comment for pairs of a name and a value; blank values are left out.
func comment(pairs []string) string {
	var b strings.Builder
	for p := range slices.Chunk(pairs, 2) {
		if p[1] != "" {
			b.WriteString(" " + p[0] + "=" + unsafeInNote.ReplaceAllStringFunc(p[1], url.PathEscape))
		}
	}
	if b.Len() == 0 {
		return ""
	}
	return " ; " + marker + b.String()
}

// notesOf reads what comment has written.
func notesOf(comment string, known ...string) (map[string]string, error) {
	notes := map[string]string{}
	for part := range strings.SplitSeq(comment, ";") { // a record of several lines has a comment for each
		text, ours := strings.CutPrefix(strings.TrimSpace(part), marker)
		if !ours {
			continue
		}
		for word := range strings.FieldsSeq(text) {
			name, escaped, _ := strings.Cut(word, "=")
			value, err := url.PathUnescape(escaped)
			if err != nil || value == "" || !slices.Contains(known, name) {
				return nil, fmt.Errorf("%.60q in the comment is not name=value with one of the names %s", word, strings.Join(known, ", "))
			}
			notes[name] = value
		}
	}
	return notes, nil
}

// parse reads a zone file into a new zone that has the name and the settings of base. With
// settings, an SOA record at its start may change those.
func parse(base *Zone, file []byte, settings bool, may Permit) (*Zone, error) {
	if len(file) > MaxBytes {
		return nil, service.Errorf(service.TooLarge, "a zone file may have %d bytes", MaxBytes)
	}
	text, err := service.DecodeText(file)
	if err != nil {
		return nil, fmt.Errorf("the zone file, %w", err)
	}
	z, err := newZone(base.Name, base.Settings, nil)
	if err != nil {
		return nil, err
	}
	r := strings.NewReader(text)
	p := dns.NewZoneParser(r, z.Name, "") // refuses $INCLUDE
	p.SetDefaultTTL(z.TTLOf(&Entry{}))
	read, spelled := 0, doubledIn(text, z.Name)
	for rr, ok := p.Next(); ok; rr, ok = p.Next() {
		if read++; read > 2*MaxRecords { // $GENERATE can repeat one record, which the zone would not count
			err = fmt.Errorf("a zone may have %d records", MaxRecords)
		} else if err = checkDots(rr, z.Name, spelled); err == nil {
			err = z.read(rr, p.Comment(), settings && read == 1, may)
		}
		if service.Is(err, service.Forbidden) {
			return nil, err
		} else if err != nil {
			return nil, fmt.Errorf("the zone file, line %d: %w", 1+strings.Count(text[:len(text)-r.Len()-1], "\n"), err)
		}
	}
	if err := p.Err(); err != nil {
		return nil, fmt.Errorf("the zone file: %s", strings.TrimPrefix(err.Error(), "dns: "))
	}
	if read == 0 {
		return nil, errors.New("the zone file has no records")
	}
	return z, nil
}

// words returns the words of a zone file, in lower case.
func words(text string) []string {
	return strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return r <= ' ' || strings.ContainsRune("();", r) })
}

// doubledIn returns the names that a file spells out with the zone twice.
func doubledIn(text, zone string) map[string]bool {
	spelled := map[string]bool{}
	for _, w := range words(text) {
		if doubled(w, zone) {
			spelled[w] = true
		}
	}
	return spelled
}

// checkDots refuses a name or a target that has got the zone twice for lack of a final dot. It is
// not corrected, as other servers read the same file with the doubled name.
func checkDots(rr dns.RR, zone string, spelled map[string]bool) error {
	names := rr.Header().Name
	switch rr.Header().Rrtype {
	case dns.TypeSOA: // its owner has a check of its own, and its other names are not used
		return nil
	case dns.TypeCNAME, dns.TypeSRV, dns.TypeMX, dns.TypePTR, dns.TypeNS:
		names += " " + valueOf(rr)
	}
	for _, name := range words(names) {
		if doubled(name, zone) && !spelled[name] {
			return fmt.Errorf("%s has the zone twice: end full names and $ORIGIN with a dot, or write it just so if it is meant", name)
		}
	}
	return nil
}

// read adds a record of a file to z.
func (z *Zone) read(rr dns.RR, comment string, settings bool, may Permit) error {
	h := rr.Header()
	if h.Class != dns.ClassINET {
		return errors.New("only the class IN is supported")
	}
	if h.Rrtype == dns.TypeSOA {
		return z.readSOA(h, comment, settings)
	}
	notes, err := notesOf(comment, "service", "weight", "networks", "check", "ttl", "implicit")
	if err != nil || h.Rrtype == dns.TypeNS && notes["implicit"] == "true" {
		return err
	}
	r := Record{
		Name: h.Name, Type: dns.Type(h.Rrtype).String(), Value: valueOf(rr), TTL: new(int(h.Ttl)),
		Networks: service.Items(notes["networks"]), Check: notes["check"],
	}
	if r.Weight, err = strconv.ParseFloat(cmp.Or(notes["weight"], "1"), 64); err != nil {
		return fmt.Errorf("the weight %.20q is not a number", notes["weight"])
	}
	if *r.TTL == z.TTL && notes["ttl"] != "own" {
		r.TTL = nil
	}
	if alias := notes["service"]; alias != "" {
		r.Type, r.Value = TypeService, alias
	}
	e, err := newEntry(z.Name, r)
	if err != nil {
		return err
	}
	if err := cmp.Or(may.entry(e), z.add(e)); !errors.Is(err, errDuplicate) { // RFC 2181, 5: duplicates are one record
		return err
	}
	return nil
}

func (z *Zone) readSOA(h *dns.RR_Header, comment string, settings bool) error {
	if !strings.EqualFold(h.Name, z.Name) {
		return fmt.Errorf("this is the file of the zone %s, not of %s", h.Name, z.Name)
	}
	notes, err := notesOf(comment, "networks", "comment")
	if err != nil || !settings {
		return err
	}
	// A file that names no networks does not open a restricted zone to all.
	set := Settings{TTL: int(h.Ttl), Networks: z.Networks, Comment: cmp.Or(notes["comment"], z.Comment)}
	if list := notes["networks"]; list != "" {
		set.Networks = service.Items(list)
	}
	checked, err := newZone(z.Name, set, nil)
	if err == nil {
		z.Settings, z.allowed = checked.Settings, checked.allowed
	}
	return err
}
