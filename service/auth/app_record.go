package auth

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/internal/tables"
)

// ApplicationKind is the kind of the records that hold the state of applications' passwords.
const ApplicationKind = "application"

// maxApplications limits the applications that have such a record.
const maxApplications = 100_000

// applicationRecord holds what the Nacos tables have no place for. An application needs no record
// to log in. Times are Unix milliseconds.
type applicationRecord struct {
	Rotation *rotation       `json:"rotation,omitempty"`
	Ended    []endedPassword `json:"ended,omitempty"`    // retained until their login tokens have expired
	Finished int64           `json:"finished,omitempty"` // the end of the last rotation
	Uses     []passwordUse   `json:"uses,omitempty"`     // the last use of each valid password
}

// rotation is the replacement of one bcrypt hash with another; see Service.hashesOf.
type rotation struct {
	Previous string `json:"previous"`
	Next     string `json:"next"`
	Started  int64  `json:"started"`
}

type endedPassword struct {
	ID passwordID `json:"id"`
	At int64      `json:"at"`
}

// lists reports whether a password is ended, or is being replaced.
func (r *applicationRecord) lists(id passwordID) bool {
	return (r.Rotation != nil && id == idOfHash(r.Rotation.Previous)) || slices.ContainsFunc(r.Ended, func(e endedPassword) bool { return e.ID == id })
}

// end adds the password with a hash to r.Ended, and drops the entries that are older than retention.
func (r *applicationRecord) end(hash string, retention time.Duration) {
	id, now := idOfHash(hash), time.Now()
	r.Ended = slices.DeleteFunc(slices.Clone(r.Ended), func(e endedPassword) bool { return e.ID == id || now.Sub(time.UnixMilli(e.At)) > retention })
	r.Ended = append(r.Ended, endedPassword{id, now.UnixMilli()})
}

// applicationStore holds the records of applications, by username.
type applicationStore struct {
	table   tables.Table[applicationRecord] // nil without record storage
	changes atomic.Uint64
}

func (a *applicationStore) open(ctx context.Context, store records.Store) (err error) {
	if store.Store != nil {
		// The change history shows a rotation as a change of the password.
		kind := records.Kind{Name: ApplicationKind, Plural: "applications", Total: maxApplications, Secret: true, Bookkeeping: true, Resource: "console/users"}
		a.table, err = records.Open(ctx, store, kind, records.Hooks[applicationRecord]{Changed: func(records.Key, *applicationRecord) { a.changes.Add(1) }})
	}
	return err
}

// get returns the record of an application, or nil.
func (a *applicationStore) get(name string) *applicationRecord {
	if a.table == nil || a.table.Len() == 0 {
		return nil
	}
	return a.table.Get(name)
}

// edit stores a changed copy of a record. change may be called more than once, and must not modify
// the values that the record's fields point to.
func (a *applicationStore) edit(ctx context.Context, name string, change func(*applicationRecord) error) error {
	if a.table == nil {
		return errNoRecords
	}
	return a.table.Update(ctx, name, func(old *applicationRecord) (*applicationRecord, error) {
		var next applicationRecord
		if old != nil {
			next = *old
		}
		return &next, change(&next)
	})
}

func (a *applicationStore) remove(ctx context.Context, name string) error {
	if a.get(name) == nil {
		return nil
	}
	return a.table.Update(ctx, name, func(*applicationRecord) (none *applicationRecord, _ error) { return none, nil })
}
