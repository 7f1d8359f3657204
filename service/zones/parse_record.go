package zones

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/miekg/dns"

	"github.com/pharos-registry/pharos/service"
)

// addRecord parses a record's value and adds the record to the zone.
func (r *fileParser) addRecord(h rawRecord) error {
	if r.records++; r.records > 2*MaxRecords { // $GENERATE can produce duplicates, which the zone's limit does not count
		return fatalError{fmt.Errorf("a zone is limited to %d records", MaxRecords)}
	}
	value := strings.Join(h.value, " ")
	rr, ok := dns.NewZoneParser(strings.NewReader(". 0 IN "+h.kind+" "+value+"\n"), r.origin, "").Next()
	if !ok || value == "" || h.kind == "SOA" && len(h.value) != soaFields {
		return fmt.Errorf("invalid value %.80q for record type %s (example: %s)", value, h.kind, exampleValue(h.kind))
	}
	if soa, ok := rr.(*dns.SOA); ok {
		return r.handleSOA(h, soa)
	}
	rr.Header().Name = h.owner
	if err := checkDots(rr, r.z.Name, r.explicitDoubled); err != nil {
		return err
	}
	options, err := parseOptions(strings.Join(r.stmt.comments, " "), "service", "weight", "networks", "check", "ttl", "implicit")
	if err != nil || h.kind == "NS" && options["implicit"] == "true" {
		return err
	}
	e, err := r.buildEntry(h, valueOf(rr), options)
	if err != nil {
		return err
	}
	if err := r.in.May.checkEntry(e); err != nil {
		return err
	}
	if len(options) == 0 && !r.exported {
		r.warnProviderFeatures(e)
		r.reuseSpelling(e)
		r.unifyTTL(e, h.generated)
	}
	return r.add(e, options["ttl"] == "own")
}

const soaFields = 7

func (r *fileParser) buildEntry(h rawRecord, value string, options map[string]string) (*Entry, error) {
	weight, err := strconv.ParseFloat(cmp.Or(options["weight"], "1"), 64)
	if err != nil {
		return nil, fmt.Errorf("weight %.20q is not a number", options["weight"])
	}
	record := Record{
		Name: h.owner, Type: h.kind, Value: value, TTL: cmp.Or(h.ttl, new(r.z.TTL)),
		Weight: weight, Networks: service.Items(options["networks"]), Check: options["check"],
	}
	if alias := options["service"]; alias != "" {
		record.Type, record.Value = TypeService, alias
	}
	e, err := newEntry(r.z.Name, record)
	if err != nil && len(options) == 0 { // a record with options was written for Pharos, so its errors cannot be skipped
		return nil, unsupportedError{err}
	}
	return e, err
}

func (r *fileParser) add(e *Entry, ownTTL bool) error {
	if !ownTTL {
		r.z.setTTL(e, *e.TTL)
	}
	switch err := r.z.add(e); {
	case errors.Is(err, errDuplicate): // duplicates are one record (RFC 2181, section 5)
		return nil
	case err != nil && len(r.z.Entries) >= MaxRecords:
		return fatalError{err}
	default:
		return err
	}
}

// setTTL sets the TTL of an unpublished entry. If ttl equals the zone's default, the entry inherits
// the default instead.
func (z *Zone) setTTL(e *Entry, ttl int) {
	if e.TTL = &ttl; ttl == z.TTL {
		e.TTL = nil
	}
}

// foldedID is like the ID, but ignores the letter case of the target name.
func (e *Entry) foldedID() string {
	if !hasTarget(e.Kind) {
		return e.ID
	}
	return fmt.Sprintln(e.Owner, e.Type, strings.ToLower(e.Value), e.Networks)
}

// reuseSpelling gives e the letter case of an equal record in the zone or earlier in the file, so
// that both have the same ID.
func (r *fileParser) reuseSpelling(e *Entry) {
	if twin := r.known[e.foldedID()]; twin != nil {
		e.ID, e.Value, e.RR = twin.ID, twin.Value, twin.RR
	}
	r.known[e.foldedID()] = e
}

// rrset holds the records of one name and type, which share a TTL (RFC 2181, section 5.2).
type rrset struct {
	ttl, run int
	entries  []*Entry
}

// unifyTTL resolves conflicting TTLs in a record set as BIND does. The first TTL wins among
// consecutive records of an owner, and the later TTL wins if the file returns to that owner.
func (r *fileParser) unifyTTL(e *Entry, generated bool) {
	key := e.Owner + " " + e.Type
	set := cmp.Or(r.sets[key], &rrset{ttl: *e.TTL, run: -1})
	if own, other := *e.TTL, set.ttl; own != other {
		if set.run != r.ownerRun {
			set.ttl = own
		}
		for _, o := range set.entries {
			r.z.setTTL(o, set.ttl)
		}
		r.warnf("the %s records of %s have different TTLs (%d and %d); using %d for all of them, as BIND does", e.Type, e.Name, other, own, set.ttl)
	}
	if e.TTL = new(set.ttl); !generated {
		set.run, r.lastTTL = r.ownerRun, e.TTL
	}
	r.sets[key] = set
	if len(set.entries) < MaxPerName && !slices.ContainsFunc(set.entries, func(o *Entry) bool { return o.ID == e.ID }) {
		set.entries = append(set.entries, e)
	}
}

var routingComment = regexp.MustCompile(`\bAWS routing=.*`)

// warnProviderFeatures warns about Route 53 and Cloudflare features that the import does not
// reproduce.
func (r *fileParser) warnProviderFeatures(e *Entry) {
	comment := strings.Join(r.stmt.comments, " ")
	if policy := routingComment.FindString(comment); policy != "" {
		r.warnf("Route 53 routing policy is ignored (%.120s), so all %s records of %s receive equal traffic, including standby records; "+
			"to set a weight, add a comment such as \"; pharos: weight=0\"", policy, e.Type, e.Name)
	}
	if strings.Contains(comment, "cf-proxied:true") {
		r.warnf("%s is proxied by Cloudflare, but Pharos returns the origin value, so clients bypass the proxy", e.Name)
	}
	if r.cloudflare && *e.TTL == 1 {
		r.cloudflare = false
		r.warnf("TTL 1 on this and later lines is imported as 1 second; in Cloudflare it means automatic (300 seconds)")
	}
}

func (r *fileParser) handleSOA(h rawRecord, soa *dns.SOA) error {
	name := h.owner
	if written := strings.ToLower(r.stmt.words[0]); !r.stmt.indented && strings.Contains(written, ".") || written+"." == r.z.Name {
		name = dns.Fqdn(written) // Cloudflare omits the final dot
	}
	switch {
	case h.owner == r.z.Name || name == r.z.Name:
	case isDoubled(name, r.z.Name):
		return fatalError{fmt.Errorf("%.80s repeats the zone name; end $ORIGIN with a dot", name)}
	default:
		return fatalError{fmt.Errorf("the file is for zone %.80s, but is being imported into zone %s", name, r.z.Name)}
	}
	if h.ttl == nil { // before RFC 2308 the last field was the default TTL, and Windows still uses it that way
		h.ttl = new(int(min(soa.Minttl, math.MaxInt32)))
		r.defaultTTL = h.ttl
	}
	r.exported = isPharosSOA(soa)
	options, err := parseOptions(strings.Join(r.stmt.comments, " "), "networks", "comment")
	if err != nil || !r.in.Replace || r.records > 1 {
		return err
	}
	// A file without a networks option must not open a restricted zone to all clients.
	set := Settings{TTL: min(*h.ttl, MaxTTL), Networks: r.z.Networks, Comment: cmp.Or(options["comment"], r.z.Comment)}
	if list := options["networks"]; list != "" {
		set.Networks = service.Items(list)
	}
	checked, err := newZone(r.z.Name, set, nil)
	if err == nil {
		r.z.Settings, r.z.allowed = checked.Settings, checked.allowed
	}
	return err
}
