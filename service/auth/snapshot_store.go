package auth

import (
	"context"
	"crypto/sha256"
	"sync"
	"sync/atomic"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/doctable"
)

// snapshotStore holds the current snapshot, which combines the Nacos auth tables with the in-memory
// records of named tokens and external users. A record change only increments a counter, and the
// next reader rebuilds the snapshot. A revocation therefore takes effect as soon as it is applied.
type snapshotStore struct {
	namedTokens   *doctable.Table[tokenRecord]  // nil without record storage
	externalUsers *doctable.Table[externalUser] // nil without record storage
	issuer        string                        // the identity provider's URL; empty if there is no provider

	changes atomic.Uint64 // counts record changes
	current atomic.Pointer[snapshot]
	mu      sync.Mutex // serializes writes to current
}

var errNoRecords = service.Errorf(service.Unsupported, "named tokens and external users are not supported because this server has no record storage")

func (x *snapshotStore) openTables(ctx context.Context, store doctable.Store) (err error) {
	if store.DB == nil {
		return nil
	}
	tokens := doctable.Kind{Name: "token", Plural: "tokens", Total: maxTokens, Secret: true, Resource: "console/users"}
	x.namedTokens, err = doctable.Open(ctx, store, tokens, doctable.Hooks[tokenRecord]{Changed: x.tokenChanged})
	if err != nil {
		return err
	}
	people := doctable.Kind{Name: "identity", Plural: "LDAP and single sign-on users", Total: maxExternalUsers, Resource: "console/users"}
	x.externalUsers, err = doctable.Open(ctx, store, people, doctable.Hooks[externalUser]{Changed: x.externalUserChanged})
	return err
}

// tokenChanged invalidates the snapshot, unless a known token still has the same scope. Such a
// change updates only its last-used time.
func (x *snapshotStore) tokenChanged(_ doctable.Key, t *tokenRecord) {
	if d := x.current.Load(); t == nil || d == nil || !d.hasToken(t) {
		x.changes.Add(1)
	}
}

// externalUserChanged invalidates the snapshot, unless the snapshot is up to date and already
// grants the same permissions. During a rebuild it always invalidates, because the rebuild may have
// read an older record.
func (x *snapshotStore) externalUserChanged(k doctable.Key, o *externalUser) {
	if d := x.current.Load(); o == nil || d == nil || d.recordVersion != x.changes.Load() || !d.reflectsRecord(k.Name, o) {
		x.changes.Add(1)
	}
}

// Load returns the current snapshot, first rebuilding it if a record has changed.
func (x *snapshotStore) Load() *snapshot {
	if d := x.current.Load(); d.recordVersion == x.changes.Load() {
		return d
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if d := x.current.Load(); d.recordVersion != x.changes.Load() {
		x.rebuild(*d)
	}
	return x.current.Load()
}

// Store installs newly read table data.
func (x *snapshotStore) Store(tables *snapshot) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.rebuild(*tables)
}

// rebuild adds the current records to the table data in d, and installs the result. The caller
// holds x.mu.
func (x *snapshotStore) rebuild(d snapshot) {
	d.recordVersion, d.recordAccounts, d.tokens = x.changes.Load(), map[string]*account{}, map[[sha256.Size]byte]*activeToken{}
	if x.namedTokens != nil {
		x.addExternalUsers(&d)
		for k, r := range x.namedTokens.Records {
			d.addToken(k.Name, r.Value, x.current.Load())
		}
	}
	d.setGeneration(x.current.Load())
	x.current.Store(&d)
}
