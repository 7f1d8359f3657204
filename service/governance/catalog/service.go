package catalog

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/governance/usage"
	"github.com/pharos-registry/pharos/service/internal/tables"
	"github.com/pharos-registry/pharos/service/naming"
)

// AnyRevision is the value of Ref.Revision that disables the revision check.
const AnyRevision = -1

// Options configures a Service.
type Options struct {
	Store  records.Store
	Naming *naming.Service
	Usage  *usage.Service
}

// Version is one saved revision of a catalog entry.
type Version struct {
	Entry

	Revision int64  `json:"revision"`           // 0 if the entry was never saved
	Modified int64  `json:"modified,omitempty"` // time of the revision, in Unix ms
	Author   string `json:"author,omitempty"`
	Removed  bool   `json:"removed,omitempty"` // this revision deleted the entry
}

// Service stores and queries catalog entries.
type Service struct {
	o       Options
	entries tables.Table[Entry]
}

// New loads the catalog entries. It must be called before any entry is written to the database. An
// entry outlives its service, because it may mark the service as retired.
func New(ctx context.Context, o Options) (*Service, error) {
	entries, err := records.Open(ctx, o.Store, records.Kind{
		Name: "card", Plural: "catalog entries", Of: records.OfService, Limit: 20_000, Total: 200_000, History: 20, Portable: true,
	}, records.Hooks[Entry]{})
	return &Service{o, entries}, err
}

func versionOf(r records.Record[Entry]) *Version {
	v := &Version{Revision: r.Revision, Modified: r.Modified, Author: r.Author, Removed: r.Value == nil}
	if !v.Removed {
		v.Entry = *r.Value
	}
	v.Lifecycle = cmp.Or(v.Lifecycle, Live)
	return v
}

// Saved returns the saved entry of a service, or nil if there is none. The caller must not modify
// its slices.
func (s *Service) Saved(k naming.Key) *Version {
	if r := s.entries.Read(k.Record()); r.Value != nil {
		return versionOf(r)
	}
	return nil
}

// savedKeys returns the services whose saved entries satisfy match.
func (s *Service) savedKeys(match func(naming.Key, *Entry) bool) (all []naming.Key) {
	for k, r := range s.entries.Records {
		if match(naming.KeyOf(k), r.Value) {
			all = append(all, naming.KeyOf(k))
		}
	}
	return all
}

// History returns the versions of an entry, newest first.
func (s *Service) History(ctx context.Context, k naming.Key) ([]*Version, error) {
	rows, err := s.entries.History(ctx, k.Record())
	all := make([]*Version, len(rows))
	for i, r := range rows {
		all[i] = versionOf(r)
	}
	return all, err
}

// Ref identifies the entry to change and the author of the change.
type Ref struct {
	Key      naming.Key
	Revision int64 // expected revision, or AnyRevision; a mismatch fails with Conflict
	Author   string
}

func (r Ref) tableRef() records.Ref {
	ref := records.Ref{Key: r.Key.Record(), Author: r.Author}
	if r.Revision != AnyRevision {
		ref.Revision = &r.Revision
	}
	return ref
}

// Save updates the given fields of an entry and returns its revision. The first save also stores
// the fields derived from metadata, and a later save that changes nothing creates no revision. The
// service need not exist.
func (s *Service) Save(ctx context.Context, ref Ref, change Change) (int64, error) {
	if err := checkText("serviceName", "service name (including namespace and group)", ref.Key.Namespace+ref.Key.Grouped(), maxNameLength+maxSuccessorLength, ""); err != nil {
		return 0, err
	}
	return s.entries.Change(ctx, ref.tableRef(), func(old records.Record[Entry]) (*Entry, error) {
		base := s.Get(ref.Key).Entry
		if old.Value != nil {
			base = versionOf(old).Entry
		}
		next, err := base.withChange(ref.Key, change)
		if err != nil || (old.Value != nil && slices.Equal(next.fieldValues(), base.fieldValues())) { // skip no-op saves, so that a CI pipeline does not push old versions out of the history
			return old.Value, err
		}
		if body, err := json.Marshal(next); err != nil || len(body) > maxBytes {
			return nil, service.Errorf(service.TooLarge, "a catalog entry is limited to %d bytes; shorten its description or links", maxBytes).
				Because("entry_too_large", "limit", maxBytes)
		}
		return &next, nil
	})
}

// Remove deletes a saved entry but retains its history.
func (s *Service) Remove(ctx context.Context, ref Ref) error {
	return s.entries.Delete(ctx, ref.tableRef())
}
