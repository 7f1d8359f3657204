package zones

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

// Permit is the permission check for alias records. It returns an error unless the author may read
// the service, because an alias publishes the service's addresses.
type Permit func(naming.Key) error

func (p Permit) checkEntry(e *Entry) error {
	if e.Type != TypeService {
		return nil
	}
	if err := p(e.Service); err != nil {
		return service.Errorf(service.Forbidden, "an alias record requires read permission on service %s", e.Value).
			Because("alias_permission", "name", e.Value).At("value")
	}
	return nil
}

// requireZone wraps an edit so that it fails with NotFound if the zone does not exist.
func requireZone(edit func(old *Zone) (*Zone, error)) editFunc {
	return func(name string, old *Zone) (*Zone, error) {
		if old == nil {
			return nil, zoneNotFound(name)
		}
		return edit(old)
	}
}

// Create creates an empty zone.
func (s *Service) Create(ctx context.Context, name string, settings Settings) error {
	return s.modify(ctx, Ref{Name: name}, func(name string, old *Zone) (*Zone, error) {
		if old != nil {
			return nil, service.Errorf(service.Conflict, "zone %s already exists", name).Keyed("exists").Because("exists", "name", name).At("zone")
		}
		return newZone(name, settings, nil)
	})
}

// Update changes a zone's settings. The edit function is called again if the write conflicts and is
// retried.
func (s *Service) Update(ctx context.Context, ref Ref, edit func(*Settings)) error {
	return s.modify(ctx, ref, requireZone(func(old *Zone) (*Zone, error) {
		next := old.Settings
		edit(&next)
		return newZone(old.Name, next, old.Entries)
	}))
}

// Remove deletes a zone and its records.
func (s *Service) Remove(ctx context.Context, ref Ref) error {
	return s.modify(ctx, ref, requireZone(func(*Zone) (*Zone, error) { return nil, nil }))
}

// PutRecord updates the record with the given ID, or adds a record of weight 1 if id is empty. The
// edit function is called again if the write conflicts and is retried.
func (s *Service) PutRecord(ctx context.Context, ref Ref, id string, edit func(*Record), permit Permit) (e *Entry, err error) {
	err = s.modify(ctx, ref, requireZone(func(old *Zone) (*Zone, error) {
		// Append a blank record for edit to fill in. at is the index of the record to edit.
		entries := append(slices.Clone(old.Entries), &Entry{Weight: 1})
		at := len(old.Entries)
		if id != "" { // edit an existing record instead
			entries = entries[:at]
			if at, err = old.indexOfRecord(id); err != nil {
				return nil, err
			}
		}
		r := entries[at].Record
		edit(&r)
		if e, err = newEntry(old.Name, r); err != nil {
			return nil, err
		}
		if err := permit.checkEntry(e); err != nil {
			return nil, err
		}
		entries[at] = e
		z, err := newZone(old.Name, old.Settings, entries)
		if errors.Is(err, errDuplicate) {
			err = service.Errorf(service.Conflict, "%s", err).Keyed("exists").Because("record_exists").At("value")
		}
		return z, err
	}))
	return e, err
}

// RemoveRecord deletes the record with the given ID.
func (s *Service) RemoveRecord(ctx context.Context, ref Ref, id string) error {
	return s.modify(ctx, ref, requireZone(func(old *Zone) (*Zone, error) {
		at, err := old.indexOfRecord(id)
		if err != nil {
			return nil, err
		}
		return newZone(old.Name, old.Settings, slices.Concat(old.Entries[:at], old.Entries[at+1:]))
	}))
}

func (z *Zone) indexOfRecord(id string) (int, error) {
	at := slices.IndexFunc(z.Entries, func(e *Entry) bool { return e.ID == id })
	if at < 0 {
		return 0, service.Errorf(service.NotFound, "zone %s has no record with ID %.40q; reload the zone to get the current record IDs", z.Name, id).
			Because("missing")
	}
	return at, nil
}

// Import is a request to import a zone file.
type Import struct {
	Ref

	File    []byte
	Replace bool   // remove records that are not in the file, and apply the file's settings
	DryRun  bool   // report the result without writing
	May     Permit // the permission check for alias records

	FileName        string // the file's name in messages
	SkipUnsupported bool   // skip unsupported records; invalid records are still rejected
}

// Imported counts the records of an import by outcome.
type Imported struct {
	Added     int `json:"added"`
	Changed   int `json:"changed"`
	Removed   int `json:"removed"`
	Unchanged int `json:"unchanged"`
}

// Report describes the result of an import or of its dry run.
type Report struct {
	Imported

	Created  bool     `json:"created,omitempty"`  // the zone did not exist
	Near     string   `json:"near,omitempty"`     // if Created, an existing zone with a similar name
	Skipped  []string `json:"skipped,omitempty"`  // skipped records, each with its line and cause
	Warnings []string `json:"warnings,omitempty"` // imported records that may behave differently in Pharos
	Before   []string `json:"before,omitempty"`   // dry run only: records that would be removed or changed
	After    []string `json:"after,omitempty"`    // dry run only: added records, and the new form of changed records
}

// Import imports a zone file atomically, creating the zone if necessary, and returns a report.
// With in.DryRun it writes nothing.
func (s *Service) Import(ctx context.Context, in Import) (r Report, err error) {
	err = s.modify(ctx, in.Ref, func(name string, old *Zone) (*Zone, error) {
		base := old
		r = Report{} // this function runs again after a conflict
		if old == nil {
			base = &Zone{Name: name, TTL: DefaultTTL}
			r.Created, r.Near = true, s.similarZone(name)
		}
		file, err := parseZoneFile(base, in, &r)
		if err != nil {
			return nil, err
		}
		if r.Imported, err = mergeRecords(file, base, in.Replace); err != nil {
			return nil, err
		}
		if r.Removed > 0 && len(r.Skipped) > 0 {
			const reason = "existing records cannot be removed while lines are skipped, because a skipped line may define one of those records; delete the skipped lines from the file, or import without removing records"
			if !in.DryRun {
				return nil, service.Errorf(service.BadParam, reason).Because("import_skips_lines")
			}
			r.Warnings = append(r.Warnings, "The import would be rejected: "+reason+".")
		}
		if !in.DryRun {
			return file, nil
		}
		r.Before, r.After = base.diffLines(file), file.diffLines(base)
		// Check the size limit, and return the old zone, so that nothing is written.
		_, err = encode(file)
		return old, err
	})
	return r, err
}

// similarZone returns the existing zone for which name is most likely a typo, or "".
func (s *Service) similarZone(name string) (near string) {
	minDistance := 3 // names at this distance or more are not similar
	for _, z := range s.List() {
		n := editDistance(name, z.Name)
		if strings.HasPrefix(z.Name, name) || strings.HasPrefix(name, z.Name) { // one name lacks the other's trailing labels
			n = min(n, 2)
		}
		if n < minDistance {
			minDistance, near = n, strings.TrimSuffix(z.Name, ".")
		}
	}
	return near
}

// editDistance returns the Levenshtein distance between two names.
func editDistance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0]++
		for j := range len(b) {
			if a[i] != b[j] {
				diagonal++
			}
			diagonal, row[j+1] = row[j+1], min(diagonal, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}

// mergeRecords counts the differences between the imported and the existing zone. Unless
// removeMissing is set, it adds the records that exist only in the existing zone to the imported
// zone.
func mergeRecords(imported, existing *Zone, removeMissing bool) (Imported, error) {
	counts, byID := Imported{}, map[string]*Entry{}
	for _, e := range imported.Entries {
		byID[e.ID] = e
	}
	for _, o := range existing.Entries {
		switch e := byID[o.ID]; {
		case e == nil && removeMissing:
			counts.Removed++
		case e == nil:
			if err := imported.add(o); err != nil {
				return counts, err
			}
		case sameEffect(imported, e, existing, o):
			counts.Unchanged++
		default:
			counts.Changed++
		}
	}
	counts.Added = len(byID) - counts.Changed - counts.Unchanged
	return counts, nil
}
