package zones

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/naming/health"
)

// Options configures a Service.
type Options struct {
	Store    *store.Store // the embedded database
	Reserved string       // the canonical service suffix; zones under it are rejected
	Probes   map[string]health.Probe
	Switches func() health.Switches
	Log      *slog.Logger
}

// Service manages zones. It serves them from memory, and updates them by observing database writes.
type Service struct {
	o         Options
	zones     atomic.Pointer[map[string]*Zone] // copy-on-write; database observers replace it one at a time
	writeLock chan struct{}                    // serializes this node's writers, so that they do not conflict
	Checks    *Checks
}

// New loads the zones. Call it before the first write to the database.
func New(ctx context.Context, o Options) (*Service, error) {
	s := &Service{o: o, writeLock: make(chan struct{}, 1)}
	s.zones.Store(&map[string]*Zone{})
	s.Checks = newChecks(s)
	o.Store.DB.Observe(func(op persistence.Op, _ persistence.Result) {
		if put, ok := op.(persistence.PutZone); ok {
			s.publish(maps.Clone(*s.zones.Load()), put.Zone)
		}
	})
	return s, s.Reload(ctx)
}

// Reload reloads all zones. Call it after a snapshot has replaced the database.
func (s *Service) Reload(ctx context.Context) error {
	rows, err := s.o.Store.DB.Zones(ctx)
	if err != nil {
		return fmt.Errorf("failed to load DNS zones: %w", err)
	}
	s.publish(map[string]*Zone{}, rows...)
	return nil
}

// publish applies the rows to nextZones, and makes that map the current set of zones. A row with an
// empty body deletes its zone. A row that cannot be parsed is logged, and its zone is not served.
func (s *Service) publish(nextZones map[string]*Zone, rows ...persistence.Zone) {
	for _, row := range rows {
		delete(nextZones, row.Name)
		if row.Body == "" {
			continue
		}
		z, err := decode(row)
		if err != nil {
			s.o.Log.Error("failed to parse stored DNS zone; not serving it", "zone", row.Name, "error", err)
			continue
		}
		nextZones[row.Name] = z
	}
	s.zones.Store(&nextZones)
	s.Checks.syncTargets(nextZones)
}

func decode(row persistence.Zone) (*Zone, error) {
	var doc document
	err := json.Unmarshal([]byte(row.Body), &doc)
	if err != nil {
		return nil, err
	}
	entries := make([]*Entry, len(doc.Records))
	for i, r := range doc.Records {
		if Below(r.Name+".", row.Name) { // a stored name without a final dot is relative to the zone
			r.Name += "." + row.Name
		}
		if entries[i], err = newEntry(row.Name, r); err != nil {
			return nil, err
		}
	}
	z, err := newZone(row.Name, doc.Settings, entries)
	if err == nil {
		z.Serial = row.Serial
	}
	return z, err
}

func encode(z *Zone) (string, error) {
	doc := document{z.Settings, make([]Record, len(z.Entries))}
	for i, e := range z.Entries {
		doc.Records[i] = e.Record
	}
	b, err := json.Marshal(doc)
	if len(b) > MaxBytes {
		return "", service.Errorf(service.TooLarge, "a zone is limited to %d bytes; split it into smaller zones", MaxBytes).Because("zone_too_large")
	}
	return string(b), err
}

// Enclosing returns the most specific zone that contains a lowercase name, or nil.
func (s *Service) Enclosing(name string) *Zone {
	for all := *s.zones.Load(); name != ""; name = Parent(name) {
		if z := all[name]; z != nil {
			return z
		}
	}
	return nil
}

// AnyBelow reports whether any zone equals a lowercase name or is a subdomain of it.
func (s *Service) AnyBelow(name string) bool {
	for zone := range *s.zones.Load() {
		if Below(zone, name) {
			return true
		}
	}
	return false
}

// List returns this node's zones, sorted by name.
func (s *Service) List() []*Zone {
	return slices.SortedFunc(maps.Values(*s.zones.Load()), func(a, b *Zone) int { return strings.Compare(a.Name, b.Name) })
}

// Get returns this node's version of a zone. It fails with BadParam for an invalid name, and with
// NotFound if the zone does not exist.
func (s *Service) Get(name string) (*Zone, error) {
	name, err := Canonical(name)
	if err != nil {
		return nil, asBadParam(err)
	}
	if z := (*s.zones.Load())[name]; z != nil {
		return z, nil
	}
	return nil, zoneNotFound(name)
}

func zoneNotFound(zone string) error {
	return service.Errorf(service.NotFound, "zone %s not found; create it first", zone).Because("missing")
}

// asBadParam converts a validation error to a BadParam error. It returns nil and service errors
// unchanged.
func asBadParam(err error) error {
	if _, ok := errors.AsType[*service.Error](err); ok || err == nil {
		return err
	}
	return service.Errorf(service.BadParam, "%s", err)
}

// Ref identifies the zone to change.
type Ref struct {
	Name   string
	Serial uint32 // expected serial; a mismatch is a Conflict error, and 0 matches any
}

// editFunc computes a zone's new state. A nil argument or result means that the zone does not
// exist. Returning old writes nothing.
type editFunc func(name string, old *Zone) (*Zone, error)

// maxAttempts limits how many times a change is tried when it conflicts with writes from other
// nodes.
const maxAttempts = 16

// modify applies an edit to a zone and stores the result, retrying on conflicts.
func (s *Service) modify(ctx context.Context, ref Ref, edit editFunc) error {
	name, err := Canonical(ref.Name)
	if err != nil {
		return asBadParam(err)
	}
	ref.Name = name
	select {
	case s.writeLock <- struct{}{}:
		defer func() { <-s.writeLock }()
	case <-ctx.Done():
		return service.Wrap(service.Unavailable, ctx.Err(), "timed out waiting for other zone changes to finish; this change was not saved")
	}
	for range maxAttempts {
		switch err := s.tryModify(ctx, ref, edit); {
		case errors.Is(err, persistence.ErrTooMany):
			return service.Errorf(service.TooLarge, "a server is limited to %d zones", MaxZones).Because("server_full", "limit", MaxZones)
		case !errors.Is(err, persistence.ErrConflict):
			return service.Stored(err)
		}
	}
	return service.Errorf(service.Conflict, "zone %s is being modified concurrently, so this change was not saved; try again", name).Because("busy")
}

func (s *Service) tryModify(ctx context.Context, ref Ref, edit editFunc) error {
	if err := s.o.Store.Current(ctx); err != nil {
		return err
	}
	op := persistence.PutZone{Name: ref.Name, Rows: MaxZones}
	old := (*s.zones.Load())[ref.Name]
	if old != nil {
		op.Expect = old.Serial
	}
	if ref.Serial != 0 && ref.Serial != op.Expect {
		return service.Errorf(service.Conflict, "zone %s was modified after it was read; reload it and try again", ref.Name).Because("changed")
	}
	if old == nil && Below(ref.Name, s.o.Reserved) {
		return service.Errorf(service.BadParam, "names under %s are reserved for services; choose another zone name", s.o.Reserved).
			Because("reserved_zone", "name", s.o.Reserved).At("zone")
	}
	z, err := edit(ref.Name, old)
	if err == nil && z != nil {
		// The serial is based on the clock, so that a deleted and recreated zone does not restart
		// at 1.
		op.Serial = max(op.Expect+1, uint32(time.Now().Unix())) //nolint:gosec // fits until 2106
		op.Body, err = encode(z)
	}
	if err != nil || z == old {
		return asBadParam(err)
	}
	_, err = s.o.Store.Write(ctx, op)
	return err
}
