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

// addRecord parses a record's value and adds the record to the zone. It does not add SOA records,
// duplicates, or the implicit NS record of a Pharos export.
func (p *fileParser) addRecord(raw rawRecord) error {
	p.recordCount++
	if p.recordCount > 2*MaxRecords { // $GENERATE can produce duplicates, which the zone's limit does not count
		return fatalError{fmt.Errorf("a zone is limited to %d records", MaxRecords)}
	}
	value := strings.Join(raw.value, " ")
	rr, ok := dns.NewZoneParser(strings.NewReader(". 0 IN "+raw.kind+" "+value+"\n"), p.origin, "").Next()
	if !ok || value == "" || (raw.kind == "SOA" && len(raw.value) != soaFields) {
		return service.Errorf(service.BadParam, "invalid value %.80q for record type %s (example: %s)", value, raw.kind, exampleValue(raw.kind)).
			Because("record_value", "value", value, "type", raw.kind, "example", exampleValue(raw.kind))
	}
	if soa, ok := rr.(*dns.SOA); ok {
		return p.handleSOA(raw, soa)
	}
	rr.Header().Name = raw.owner
	if err := checkDots(rr, p.z.Name, p.explicitDoubled); err != nil {
		return err
	}
	options, err := parseOptions(strings.Join(p.stmt.comments, " "), "service", "weight", "networks", "check", "ttl", "implicit")
	if err != nil || (raw.kind == "NS" && options["implicit"] == "true") {
		return err
	}
	e, err := p.buildEntry(raw, valueOf(rr), options)
	if err != nil {
		return err
	}
	if err := p.in.May.checkEntry(e); err != nil {
		return err
	}
	if len(options) == 0 && !p.exported { // the record was not written for Pharos
		if err := p.checkProviderFeatures(e); err != nil {
			return err
		}
		p.reuseSpelling(e)
		p.unifyTTL(e, raw.generated)
	}
	return p.add(e, options["ttl"] == "own")
}

const soaFields = 7

func (p *fileParser) buildEntry(raw rawRecord, value string, options map[string]string) (*Entry, error) {
	weight, err := strconv.ParseFloat(cmp.Or(options["weight"], "1"), 64)
	if err != nil {
		return nil, fmt.Errorf("weight %.20q is not a number", options["weight"])
	}
	record := Record{
		Name: raw.owner, Type: raw.kind, Value: value, TTL: cmp.Or(raw.ttl, new(p.z.TTL)),
		Weight: weight, Networks: service.Items(options["networks"]), Check: options["check"],
	}
	if alias := options["service"]; alias != "" {
		record.Type, record.Value = TypeService, alias
	}
	e, err := newEntry(p.z.Name, record)
	if err != nil && len(options) == 0 { // a record with options was written for Pharos, so its errors cannot be skipped
		return nil, unsupportedError{err}
	}
	return e, err
}

// add adds e to the zone, and ignores a duplicate. If ownTTL is true, e retains its TTL even if that equals the
// zone's default.
func (p *fileParser) add(e *Entry, ownTTL bool) error {
	if !ownTTL {
		p.z.setTTL(e, *e.TTL)
	}
	switch err := p.z.add(e); {
	case errors.Is(err, errDuplicate): // duplicates are one record (RFC 2181, section 5)
		return nil
	case err != nil && len(p.z.Entries) >= MaxRecords:
		return fatalError{err}
	default:
		return err
	}
}

// setTTL sets the TTL of an unpublished entry. If ttl equals the zone's default, the entry inherits
// the default instead.
func (z *Zone) setTTL(e *Entry, ttl int) {
	e.TTL = &ttl
	if ttl == z.TTL {
		e.TTL = nil
	}
}

// foldedID returns a key that identifies e by its name, type, value and view. It ignores letter
// case in a value that ends in a domain name.
func (e *Entry) foldedID() string {
	if !hasTarget(e.Kind) {
		return e.ID
	}
	return fmt.Sprintln(e.Owner, e.Type, strings.ToLower(e.Value), e.Networks)
}

// reuseSpelling gives e the letter case of an equal record in the zone or earlier in the file, so
// that both have the same ID.
func (p *fileParser) reuseSpelling(e *Entry) {
	if match := p.entriesByID[e.foldedID()]; match != nil {
		e.ID, e.Value, e.RR = match.ID, match.Value, match.RR
	}
	p.entriesByID[e.foldedID()] = e
}

// rrset holds the records of one name and type, which share a TTL (RFC 2181, section 5.2).
type rrset struct {
	ttl     int
	run     int // the fileParser.ownerRun of the last record that $GENERATE did not produce; -1 if there is none
	entries []*Entry
}

// unifyTTL resolves conflicting TTLs in a record set as BIND does. The first TTL wins among
// consecutive records of an owner, and the later TTL wins if the file returns to that owner.
func (p *fileParser) unifyTTL(e *Entry, generated bool) {
	key := e.Owner + " " + e.Type
	set := cmp.Or(p.sets[key], &rrset{ttl: *e.TTL, run: -1})
	if own, other := *e.TTL, set.ttl; own != other {
		if set.run != p.ownerRun { // the file has returned to this owner
			set.ttl = own
		}
		for _, o := range set.entries {
			p.z.setTTL(o, set.ttl)
		}
		p.warnf("the %s records of %s have different TTLs (%d and %d); using %d for all of them, as BIND does", e.Type, e.Name, other, own, set.ttl)
	}
	e.TTL = new(set.ttl)
	if !generated {
		set.run = p.ownerRun
		p.lastTTL = e.TTL
	}
	p.sets[key] = set
	if len(set.entries) < MaxPerName && !slices.ContainsFunc(set.entries, func(o *Entry) bool { return o.ID == e.ID }) {
		set.entries = append(set.entries, e)
	}
}

var routingComment = regexp.MustCompile(`\bAWS routing=.*`)

// checkProviderFeatures rejects a Route 53 routing policy, whose standby records would receive
// traffic. It warns about the Cloudflare features that the import does not reproduce.
func (p *fileParser) checkProviderFeatures(e *Entry) error {
	comment := strings.Join(p.stmt.comments, " ")
	if policy := routingComment.FindString(comment); policy != "" {
		return unsupportedError{fmt.Errorf("routing policies from Route 53 are not supported (%.120s); "+
			"in a zone file, add a comment such as \"; pharos: weight=0\", or create the record separately with its weight or networks", policy)}
	}
	if strings.Contains(comment, "cf-proxied:true") {
		p.warnf("%s is proxied by Cloudflare, but Pharos returns the origin value, so clients bypass the proxy", e.Name)
	}
	if p.needsCloudflareWarning && *e.TTL == 1 {
		p.needsCloudflareWarning = false
		p.warnf("TTL 1 on this and later lines is imported as 1 second; in Cloudflare it means automatic (300 seconds)")
	}
	return nil
}

// handleSOA checks that an SOA record belongs to the zone. If it is the first record of a file that
// creates or replaces the zone, it also supplies the zone's settings.
func (p *fileParser) handleSOA(raw rawRecord, soa *dns.SOA) error {
	name := raw.owner
	// Cloudflare omits the final dot of the zone name, so also try the owner as it is written.
	written := strings.ToLower(p.stmt.words[0])
	hasDottedOwner := !p.stmt.indented && strings.Contains(written, ".")
	if hasDottedOwner || written+"." == p.z.Name {
		name = dns.Fqdn(written)
	}
	switch {
	case raw.owner == p.z.Name || name == p.z.Name: // the record belongs to the zone
	case isDoubled(name, p.z.Name):
		return fatalError{fmt.Errorf("%.80s repeats the zone name; end $ORIGIN with a dot", name)}
	default:
		return fatalError{service.Errorf(service.BadParam, "the file is for zone %.80s, but is being imported into zone %s", name, p.z.Name).
			Because("other_zone", "name", name, "zone", p.z.Name)}
	}
	if raw.ttl == nil { // before RFC 2308 the last field was the default TTL, and Windows still uses it that way
		raw.ttl = new(int(min(soa.Minttl, math.MaxInt32)))
		p.defaultTTL = raw.ttl
	}
	p.exported = isPharosSOA(soa)
	options, err := parseOptions(strings.Join(p.stmt.comments, " "), "networks", "comment")
	if err != nil || !p.in.Replace || p.recordCount > 1 {
		return err
	}
	// A file without a networks option must not open a restricted zone to all clients.
	set := Settings{TTL: min(*raw.ttl, MaxTTL), Networks: p.z.Networks, Comment: cmp.Or(options["comment"], p.z.Comment)}
	if list := options["networks"]; list != "" {
		set.Networks = service.Items(list)
	}
	checked, err := newZone(p.z.Name, set, nil)
	if err == nil {
		p.z.Settings, p.z.allowed = checked.Settings, checked.allowed
	}
	return err
}
