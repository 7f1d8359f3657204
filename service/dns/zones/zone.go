// Package zones manages user-defined DNS zones: their records, views and health checks, and the
// import and export of zone files.
package zones

import (
	"errors"
	"net/netip"
	"slices"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/egress"
)

// Zone limits. Each change writes the whole zone as one Raft log entry. This makes changes atomic,
// but requires zones to be small.
const (
	MaxZones         = 256
	MaxRecords       = 5000    // records per zone
	MaxPerName       = 256     // records per name
	MaxBytes         = 1 << 20 // size of a stored zone or a zone file, in bytes
	MaxValue         = 4096    // size of a record's value, in bytes
	MaxNetworks      = 32      // networks per view or zone
	MaxTTL           = 604800  // in seconds: one week, the cap that RFC 8767 recommends
	maxCommentLength = 256     // length of a zone's comment, in characters
)

// DefaultTTL is the TTL in seconds of a zone that does not specify one.
const DefaultTTL = 60

// Settings are the properties of a zone apart from its records.
type Settings struct {
	TTL      int      `json:"ttl"`                // default TTL of the records, in seconds
	Networks []string `json:"networks,omitempty"` // client networks that may query the zone; empty means all
	Comment  string   `json:"comment,omitempty"`
}

// document is the stored JSON form of a zone.
type document struct {
	Settings

	Records []Record `json:"records"`
}

// Zone is a snapshot of a zone. It is immutable once published.
type Zone struct {
	Settings

	Name    string // the zone name, in lower case with a final dot
	Serial  uint32 // increases with each change
	Entries []*Entry

	allowed egress.Networks
	names   map[string][]*Entry // the entries, by owner name
	parents map[string]bool     // the apex, and names that have subdomains
}

// newZone validates the settings and entries, and returns a zone with them.
func newZone(name string, s Settings, entries []*Entry) (z *Zone, err error) {
	z = &Zone{Name: name, Settings: s, names: map[string][]*Entry{}, parents: map[string]bool{name: true}}
	if err := checkTTL(s.TTL); err != nil {
		return nil, err
	}
	if utf8.RuneCountInString(s.Comment) > maxCommentLength || !utf8.ValidString(s.Comment) {
		return nil, service.Errorf(service.BadParam, "comment must be valid UTF-8 and is limited to %d characters", maxCommentLength).
			Because("too_long", "limit", maxCommentLength).At("comment")
	}
	if z.Networks, z.allowed, err = parseNetworks(s.Networks); err != nil {
		return nil, err
	}
	for _, e := range entries {
		if err := z.add(e); err != nil {
			return nil, err
		}
	}
	return z, nil
}

var errDuplicate = errors.New("record already exists in this zone")

// add adds an entry to a zone that is not published yet.
func (z *Zone) add(e *Entry) error {
	others := z.names[e.Owner]
	for _, o := range others {
		if o.ID == e.ID {
			return errDuplicate
		}
		if e.conflictsWith(o) || o.conflictsWith(e) {
			return service.Errorf(service.BadParam, "%s cannot have both %s and %s records for the same client networks", e.Owner, o.Type, e.Type).
				Because("record_conflict", "name", e.Owner, "existing", o.Type, "type", e.Type).At("type")
		}
	}
	if len(z.Entries) >= MaxRecords || len(others) >= MaxPerName {
		return service.Errorf(service.BadParam, "a zone is limited to %d records in total and %d records per name", MaxRecords, MaxPerName).
			Because("too_many_records", "limit", MaxRecords, "perName", MaxPerName)
	}
	z.Entries, z.names[e.Owner] = append(z.Entries, e), append(others, e)
	for name := Parent(e.Owner); len(name) > len(z.Name); name = Parent(name) {
		z.parents[name] = true
	}
	return nil
}

// Allows reports whether a client may query the zone.
func (z *Zone) Allows(client netip.Addr) bool {
	return len(z.Networks) == 0 || z.allowed.Contains(client)
}

// TTLOf returns the effective TTL of an entry, in seconds.
func (z *Zone) TTLOf(e *Entry) uint32 {
	if e.TTL != nil {
		return uint32(*e.TTL) //nolint:gosec // at most MaxTTL
	}
	return uint32(z.TTL) //nolint:gosec // at most MaxTTL
}

// Find returns the entries for a query from the view that best matches the client, and whether the
// name exists for that client. It omits entries of weight 0, and returns both A and AAAA entries
// for an address query. Wildcards follow RFC 4592. name must be in lower case.
func (z *Zone) Find(name string, qtype uint16, client netip.Addr) (found []*Entry, exists bool) {
	if !z.hasName(name, client) {
		encloser := Parent(name)
		for encloser != "" && !z.hasName(encloser, client) {
			encloser = Parent(encloser)
		}
		name = "*." + encloser
		if !z.hasName(name, client) {
			return nil, false
		}
	}
	best := 0
	for _, e := range z.names[name] {
		score := e.viewScore(client)
		if score < best || e.Weight == 0 || !e.isCandidateFor(qtype) {
			continue
		}
		if score > best {
			best, found = score, found[:0]
		}
		found = append(found, e)
	}
	return found, true
}

func (z *Zone) hasName(name string, client netip.Addr) bool {
	return z.parents[name] || slices.ContainsFunc(z.names[name], func(e *Entry) bool { return e.viewScore(client) >= 0 })
}
