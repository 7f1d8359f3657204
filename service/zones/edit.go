package zones

import (
	"context"
	"errors"
	"slices"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

// Permit returns an error unless the author of an alias may read its service, whose
// addresses the alias publishes.
type Permit func(naming.Key) error

func (p Permit) entry(e *Entry) error {
	if e.Type != TypeService {
		return nil
	}
	if err := p(e.Service); err != nil {
		return service.Errorf(service.Forbidden, "an alias needs the permission to read the service %s", e.Value)
	}
	return nil
}

// existing returns an edit that needs its zone.
func existing(do func(old *Zone) (*Zone, error)) edit {
	return func(name string, old *Zone) (*Zone, error) {
		if old == nil {
			return nil, missing(name)
		}
		return do(old)
	}
}

// Create creates a zone without records.
func (s *Service) Create(ctx context.Context, name string, set Settings) error {
	return s.change(ctx, Ref{Name: name}, func(name string, old *Zone) (*Zone, error) {
		if old != nil {
			return nil, service.Errorf(service.Conflict, "the zone %s exists already", name).Keyed("exists")
		}
		return newZone(name, set, nil)
	})
}

// Update changes the settings of a zone. set may be called several times.
func (s *Service) Update(ctx context.Context, ref Ref, set func(*Settings)) error {
	return s.change(ctx, ref, existing(func(old *Zone) (*Zone, error) {
		next := old.Settings
		set(&next)
		return newZone(old.Name, next, old.Entries)
	}))
}

// Remove removes a zone with its records.
func (s *Service) Remove(ctx context.Context, ref Ref) error {
	return s.change(ctx, ref, existing(func(*Zone) (*Zone, error) { return nil, nil }))
}

// PutRecord changes the record with an id, or adds one of weight 1 if id is "". set may be
// called several times.
func (s *Service) PutRecord(ctx context.Context, ref Ref, id string, set func(*Record), may Permit) (e *Entry, err error) {
	err = s.change(ctx, ref, existing(func(old *Zone) (*Zone, error) {
		entries, at := append(slices.Clone(old.Entries), &Entry{Record: Record{Weight: 1}}), len(old.Entries)
		if id != "" {
			entries = entries[:at]
			if at, err = old.index(id); err != nil {
				return nil, err
			}
		}
		r := entries[at].Record
		set(&r)
		if e, err = newEntry(old.Name, r); err != nil {
			return nil, err
		}
		if err := may.entry(e); err != nil {
			return nil, err
		}
		entries[at] = e
		z, err := newZone(old.Name, old.Settings, entries)
		if errors.Is(err, errDuplicate) {
			err = service.Errorf(service.Conflict, "%s", err).Keyed("exists")
		}
		return z, err
	}))
	return e, err
}

// RemoveRecord removes the record with an id.
func (s *Service) RemoveRecord(ctx context.Context, ref Ref, id string) error {
	return s.change(ctx, ref, existing(func(old *Zone) (*Zone, error) {
		at, err := old.index(id)
		if err != nil {
			return nil, err
		}
		return newZone(old.Name, old.Settings, slices.Concat(old.Entries[:at], old.Entries[at+1:]))
	}))
}

func (z *Zone) index(id string) (int, error) {
	at := slices.IndexFunc(z.Entries, func(e *Entry) bool { return e.ID == id })
	if at < 0 {
		return 0, service.Errorf(service.NotFound, "the zone %s has no record with the id %.40q: read it again", z.Name, id)
	}
	return at, nil
}

// Import is a zone file and what to do with it.
type Import struct {
	Ref

	File    []byte
	Replace bool // records that the file lacks are removed, and its settings apply
	DryRun  bool // nothing is written
	May     Permit
}

// Imported counts the records of an import.
type Imported struct {
	Added     int `json:"added"`
	Changed   int `json:"changed"`
	Removed   int `json:"removed"`
	Unchanged int `json:"unchanged"`
}

// Import stores all records of a zone file, or none. It creates the zone if there is none.
func (s *Service) Import(ctx context.Context, in Import) (n Imported, err error) {
	err = s.change(ctx, in.Ref, func(name string, old *Zone) (*Zone, error) {
		base := old
		if old == nil {
			base = &Zone{Name: name, Settings: Settings{TTL: DefaultTTL}}
		}
		file, err := parse(base, in.File, old == nil || in.Replace, in.May)
		if err != nil {
			return nil, err
		}
		if n, err = merge(file, base, in.Replace); err != nil || !in.DryRun {
			return file, err
		}
		_, err = encode(file)
		return old, err
	})
	return n, err
}

// merge adds the records of old that file lacks to it, unless they are to be removed.
func merge(file, old *Zone, remove bool) (Imported, error) {
	n, byID := Imported{}, map[string]*Entry{}
	for _, e := range file.Entries {
		byID[e.ID] = e
	}
	for _, o := range old.Entries {
		switch e := byID[o.ID]; {
		case e == nil && remove:
			n.Removed++
		case e == nil:
			if err := file.add(o); err != nil {
				return n, err
			}
		case file.TTLOf(e) == old.TTLOf(o) && e.Weight == o.Weight && e.Check == o.Check:
			n.Unchanged++
		default:
			n.Changed++
		}
	}
	n.Added = len(byID) - n.Changed - n.Unchanged
	return n, nil
}
