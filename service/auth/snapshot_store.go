package auth

import (
	"context"
	"crypto/sha256"
	"sync"
	"sync/atomic"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/internal/tables"
)

// snapshotStore holds the current snapshot, which combines the Nacos auth tables with the in-memory
// records of named tokens and external users. A record change only increments a counter, and the
// next reader rebuilds the snapshot. A revocation therefore takes effect as soon as it is applied.
type snapshotStore struct {
	namedTokens   tables.Table[tokenRecord]  // nil without record storage
	externalUsers tables.Table[externalUser] // nil without record storage
	issuer        string                     // the identity provider's URL; empty if there is no provider

	changes atomic.Uint64 // counts record changes
	current atomic.Pointer[snapshot]
	mu      sync.Mutex // serializes writes to current

	next atomic.Pointer[chan struct{}] // closed at the next change; nil if nobody waits
}

// nextChange returns a channel that is closed when Load may return another snapshot.
func (s *snapshotStore) nextChange() <-chan struct{} {
	for {
		if next := s.next.Load(); next != nil {
			return *next
		}
		s.next.CompareAndSwap(nil, new(make(chan struct{})))
	}
}

func (s *snapshotStore) announceChange() {
	if next := s.next.Swap(nil); next != nil {
		close(*next)
	}
}

// invalidate makes the next reader rebuild the snapshot.
func (s *snapshotStore) invalidate() {
	s.changes.Add(1)
	s.announceChange()
}

var errNoRecords = service.Errorf(service.Unsupported, "named tokens and external users are not supported because this server has no record storage").
	Because("no_record_storage")

func (s *snapshotStore) openTables(ctx context.Context, store records.Store) (err error) {
	if store.Store == nil {
		return nil
	}
	tokens := records.Kind{Name: "token", Plural: "tokens", Total: maxTokens, Secret: true, Resource: "console/users"}
	s.namedTokens, err = records.Open(ctx, store, tokens, records.Hooks[tokenRecord]{Changed: s.tokenChanged})
	if err != nil {
		return err
	}
	people := records.Kind{Name: "identity", Plural: "LDAP and single sign-on users", Total: maxExternalUsers, Resource: "console/users"}
	s.externalUsers, err = records.Open(ctx, store, people, records.Hooks[externalUser]{Changed: s.externalUserChanged})
	return err
}

// tokenChanged invalidates the snapshot, unless only the token's last-used time has changed. During a
// rebuild it always invalidates, because the rebuild may have read an older record.
func (s *snapshotStore) tokenChanged(_ records.Key, t *tokenRecord) {
	if d := s.current.Load(); t != nil && d != nil && d.recordVersion == s.changes.Load() {
		if p := d.tokens[t.hash()]; p != nil && p.reflects(t) {
			p.noteStoredUse(t.Used)
			return
		}
	}
	s.invalidate()
}

// externalUserChanged invalidates the snapshot, unless the snapshot is up to date and already
// grants the same permissions. During a rebuild it always invalidates, because the rebuild may have
// read an older record.
func (s *snapshotStore) externalUserChanged(k records.Key, o *externalUser) {
	if d := s.current.Load(); o == nil || d == nil || d.recordVersion != s.changes.Load() || !d.reflectsRecord(k.Name, o) {
		s.invalidate()
	}
}

// Load returns the current snapshot, first rebuilding it if a record has changed.
func (s *snapshotStore) Load() *snapshot {
	if d := s.current.Load(); d.recordVersion == s.changes.Load() {
		return d
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if d := s.current.Load(); d.recordVersion != s.changes.Load() {
		s.rebuild(*d)
	}
	return s.current.Load()
}

// Store installs newly read table data.
func (s *snapshotStore) Store(tables *snapshot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rebuild(*tables)
	s.announceChange()
}

// rebuild adds the current records to the table data in d, and installs the result. The caller
// holds s.mu.
func (s *snapshotStore) rebuild(d snapshot) {
	d.recordVersion, d.recordAccounts, d.tokens = s.changes.Load(), map[string]*account{}, map[[sha256.Size]byte]*activeToken{}
	d.tokensByID = map[string]*activeToken{}
	if s.namedTokens != nil {
		s.addExternalUsers(&d)
		for k, r := range s.namedTokens.Records {
			d.addToken(k.Name, r.Value, s.current.Load())
		}
		d.addFormerNames()
	}
	d.setGeneration(s.current.Load())
	s.current.Store(&d)
}
