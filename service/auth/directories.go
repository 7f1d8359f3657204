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
type directories struct {
	named     *doctable.Table[namedToken] // nil without record storage
	outsiders *doctable.Table[outsider]   // nil without record storage
	issuer    string                      // the identity provider's URL; empty if there is no provider

	changes atomic.Uint64 // counts record changes
	present atomic.Pointer[directory]
	making  sync.Mutex // serializes writes to current
}

var errNoRecords = service.Errorf(service.Unsupported, "named tokens and external users are not supported because this server has no record storage")

func (x *directories) open(ctx context.Context, store doctable.Store) (err error) {
	if store.DB == nil {
		return nil
	}
	tokens := doctable.Kind{Name: "token", Plural: "tokens", Total: maxTokens, Secret: true, Resource: "console/users"}
	x.named, err = doctable.Open(ctx, store, tokens, doctable.Hooks[namedToken]{Changed: x.tokenChanged})
	if err != nil {
		return err
	}
	people := doctable.Kind{Name: "identity", Plural: "LDAP and single sign-on users", Total: maxOutsiders, Resource: "console/users"}
	x.outsiders, err = doctable.Open(ctx, store, people, doctable.Hooks[outsider]{Changed: x.outsiderChanged})
	return err
}

// tokenChanged invalidates the snapshot, unless a known token still has the same scope. Such a
// change updates only its last-used time.
func (x *directories) tokenChanged(_ doctable.Key, t *namedToken) {
	if d := x.present.Load(); t == nil || d == nil || !d.hasToken(t) {
		x.changes.Add(1)
	}
}

// externalUserChanged invalidates the snapshot, unless the snapshot is up to date and already
// grants the same permissions. During a rebuild it always invalidates, because the rebuild may have
// read an older record.
func (x *directories) outsiderChanged(k doctable.Key, o *outsider) {
	if d := x.present.Load(); o == nil || d == nil || d.records != x.changes.Load() || !d.shows(k.Name, o) {
		x.changes.Add(1)
	}
}

// Load returns the current snapshot, first rebuilding it if a record has changed.
func (x *directories) Load() *directory {
	if d := x.present.Load(); d.records == x.changes.Load() {
		return d
	}
	x.making.Lock()
	defer x.making.Unlock()
	if d := x.present.Load(); d.records != x.changes.Load() {
		x.make(*d)
	}
	return x.present.Load()
}

// Store installs newly read table data.
func (x *directories) Store(tables *directory) {
	x.making.Lock()
	defer x.making.Unlock()
	x.make(*tables)
}

// rebuild adds the current records to the table data in d, and installs the result. The caller
// holds x.mu.
func (x *directories) make(d directory) {
	d.records, d.derived, d.tokens = x.changes.Load(), map[string]*account{}, map[[sha256.Size]byte]*pass{}
	if x.named != nil {
		x.addOutsiders(&d)
		for k, r := range x.named.Records {
			d.addToken(k.Name, r.Value, x.present.Load())
		}
	}
	d.setGeneration(x.present.Load())
	x.present.Store(&d)
}
