package zones

import (
	"cmp"
	"context"
	"reflect"
	"slices"

	"github.com/pharos-registry/pharos/service"
)

// Excerpt holds the settings and records that a change touched, either before or after the change.
type Excerpt struct {
	Settings *Settings `json:"settings,omitempty"`
	Records  []Record  `json:"records,omitempty"`
}

// Beyond returns the set difference of z and other: the settings and records of z that other lacks.
// Either zone may be nil. It returns nil if z is nil.
func (z *Zone) Beyond(other *Zone) *Excerpt {
	if z == nil {
		return nil
	}
	x, known := &Excerpt{}, map[string]*Entry{}
	if other == nil || !reflect.DeepEqual(z.Settings, other.Settings) {
		x.Settings = &z.Settings
	}
	for _, e := range cmp.Or(other, &Zone{}).Entries {
		known[e.ID] = e
	}
	for _, e := range z.Entries {
		if match := known[e.ID]; match == nil || !reflect.DeepEqual(match.Record, e.Record) {
			x.Records = append(x.Records, e.Record)
		}
	}
	return x
}

// Has reports whether a change, given as its excerpts before and after, is still in effect in z. A
// nil zone or excerpt means that the zone does not exist. A change that created the zone is in
// effect only while the zone has no other records.
func (z *Zone) Has(before, after *Excerpt) bool {
	if z == nil || after == nil {
		return z == nil && after == nil
	}
	for _, r := range after.Records {
		if !slices.ContainsFunc(z.Entries, func(e *Entry) bool { return reflect.DeepEqual(e.Record, r) }) {
			return false
		}
	}
	return (after.Settings == nil || reflect.DeepEqual(*after.Settings, z.Settings)) && (before != nil || len(z.Entries) == len(after.Records))
}

// Revert undoes a change and preserves later changes to the rest of the zone. It fails with
// Conflict if the changed part was modified again.
func (s *Service) Revert(ctx context.Context, name string, before, after *Excerpt) error {
	return s.modify(ctx, Ref{Name: name}, func(name string, old *Zone) (*Zone, error) {
		if !old.Has(before, after) {
			return nil, service.Errorf(service.Conflict, "cannot undo this change because zone %s was modified afterward", name).Because("changed")
		}
		if before == nil {
			return nil, nil
		}
		old, after := cmp.Or(old, &Zone{}), cmp.Or(after, &Excerpt{})
		entries := slices.DeleteFunc(slices.Clone(old.Entries), func(e *Entry) bool {
			return slices.ContainsFunc(after.Records, func(r Record) bool { return reflect.DeepEqual(e.Record, r) })
		})
		for _, r := range before.Records {
			if Below(r.Name+".", name) { // a stored name without a final dot is relative, as in decode
				r.Name += "." + name
			}
			e, err := newEntry(name, r)
			if err != nil {
				return nil, err
			}
			entries = append(entries, e)
		}
		return newZone(name, *cmp.Or(before.Settings, &old.Settings), entries)
	})
}
