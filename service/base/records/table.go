package records

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"hash/maphash"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/store"
)

// Store gives tables access to the database.
type Store struct {
	*store.Store // the embedded database
	Log          *slog.Logger
	Registry     *Registry // may be nil
}

// Record is one immutable revision of a record.
type Record[T any] struct {
	Value    *T     `json:"value"`              // nil if the record does not exist, or if this revision removed it
	Revision int64  `json:"revision"`           // 0 if the record does not exist
	Modified int64  `json:"modified,omitempty"` // the time of this revision, in Unix milliseconds
	Author   string `json:"author,omitempty"`
}

// Hooks customizes the table of a kind. Any hook may be nil.
type Hooks[T any] struct {
	// Check returns an error for an invalid value. The generic record endpoints can write only the
	// kinds that have a Check hook.
	Check func(*T) error
	// Namespace returns the namespace that an OfServer record refers to, or "" if there is none.
	Namespace func(*T) string
	// Changed is called for each change, whichever node made it, and must not block. The value is
	// nil for a removal.
	Changed func(Key, *T)
	// Removing runs before a record is removed with its owner.
	Removing func(context.Context, Key) error
}

// Table holds the records of one kind in memory. Reads are lock-free and need neither the database
// nor a leader. Callers must not modify the values that it returns.
type Table[T any] struct {
	store      Store
	kind       Kind
	hooks      Hooks[T]
	writeLocks [16]chan struct{} // striped lock that serializes the writers of a record, by a hash of its key
	seed       maphash.Seed

	rows        atomic.Pointer[sync.Map] // maps Key to *Record[T]
	recordCount atomic.Int64

	mu               sync.Mutex     // guards the following fields, and writes to rows
	counts           map[string]int // number of records per namespace
	pendingCreations map[string]int // number of in-flight creations per namespace
}

// Open declares a kind and loads its records. Call it before the first write to the database.
func Open[T any](ctx context.Context, store Store, kind Kind, hooks Hooks[T]) (*Table[T], error) {
	t := Declare(store, kind, hooks)
	return t, t.Reload(ctx)
}

// Declare registers a kind and returns an empty table that follows database writes. It does not
// load the stored records; call Reload for that.
func Declare[T any](store Store, kind Kind, hooks Hooks[T]) *Table[T] {
	t := &Table[T]{store: store, kind: kind, hooks: hooks, seed: maphash.MakeSeed(), counts: map[string]int{}, pendingCreations: map[string]int{}}
	for i := range t.writeLocks {
		t.writeLocks[i] = make(chan struct{}, 1)
	}
	t.rows.Store(new(sync.Map))
	store.DB.Observe(func(op persistence.Op, r persistence.Result) {
		if put, ok := op.(persistence.PutDocument); ok && put.Kind == kind.Name {
			put.Revision = r.ID
			t.apply(&put.Document)
		}
	})
	store.Registry.add(untypedTable[T]{t})
	return t
}

func (t *Table[T]) decode(d *persistence.Document) *Record[T] {
	r := &Record[T]{Revision: d.Revision, Modified: d.Modified, Author: strings.Clone(d.Author)}
	if d.Body == "" {
		return r
	}
	r.Value = new(T)
	if err := json.Unmarshal([]byte(d.Body), r.Value); err != nil {
		t.store.Log.Error("failed to decode stored record; save the record again to repair it", "kind", t.kind.Name, "key", d.Key, "error", err)
	}
	return r
}

func (t *Table[T]) namespaceOf(k Key, v *T) string {
	if t.hooks.Namespace == nil || v == nil {
		return k.Namespace
	}
	return t.hooks.Namespace(v)
}

func (t *Table[T]) apply(d *persistence.Document) {
	k, next := t.kind.Parse(strings.Clone(d.Key)), t.decode(d)
	t.mu.Lock()
	old := t.Read(k).Value
	if next.Value == nil {
		t.rows.Load().Delete(k)
	} else {
		t.rows.Load().Store(k, next)
	}
	t.adjustCount(k, next.Value, 1)
	t.adjustCount(k, old, -1)
	t.mu.Unlock()
	t.notifyChange(k, old, next.Value)
}

func (t *Table[T]) adjustCount(k Key, v *T, delta int) {
	if v != nil {
		t.recordCount.Add(int64(delta))
		addCount(t.counts, t.namespaceOf(k, v), delta)
	}
}

func addCount(counts map[string]int, namespace string, delta int) {
	counts[namespace] += delta
	if counts[namespace] == 0 {
		delete(counts, namespace)
	}
}

func (t *Table[T]) notifyChange(k Key, old, next *T) {
	if t.hooks.Changed != nil {
		t.hooks.Changed(k, next)
	}
	k.Namespace = t.namespaceOf(k, cmp.Or(next, old))
	t.store.Registry.notifyObservers(&t.kind, k)
}

// Reload loads all records, at startup and after a snapshot has replaced the database. It must not
// run concurrently with writes.
func (t *Table[T]) Reload(ctx context.Context) error {
	documents, err := t.store.DB.Documents(ctx, t.kind.Name)
	if err != nil {
		return fmt.Errorf("read %s: %w", t.kind.Plural, err)
	}
	rows, counts, before := new(sync.Map), map[string]int{}, maps.Collect(t.Records)
	for i := range documents {
		k, r := t.kind.Parse(documents[i].Key), t.decode(&documents[i])
		rows.Store(k, r)
		counts[t.namespaceOf(k, r.Value)]++
		before[k] = t.Read(k)
	}
	t.mu.Lock()
	t.rows.Store(rows)
	t.recordCount.Store(int64(len(documents)))
	t.counts = counts
	t.mu.Unlock()
	for k, old := range before {
		t.notifyChange(k, old.Value, t.Read(k).Value)
	}
	return nil
}

// Len returns the number of records.
func (t *Table[T]) Len() int { return int(t.recordCount.Load()) }

// Read returns this node's copy of a record, which may lag behind the leader's.
func (t *Table[T]) Read(k Key) Record[T] {
	if r, ok := t.rows.Load().Load(k); ok {
		return *r.(*Record[T])
	}
	return Record[T]{}
}

// Inherited reports whether a record belongs to another server, which holds the recovery copy.
// Background jobs must skip such a record.
func (t *Table[T]) Inherited(k Key) bool {
	return t.store.DB.Standing().IsInherited(&persistence.Document{Kind: t.kind.Name, Key: t.kind.storedKey(k), Modified: t.Read(k).Modified})
}

// Records yields all records in unspecified order.
func (t *Table[T]) Records(yield func(Key, Record[T]) bool) {
	t.rows.Load().Range(func(k, r any) bool { return yield(k.(Key), *r.(*Record[T])) })
}

// Get returns the value of a record whose key is only a name or only a namespace. It returns nil if
// the record does not exist.
func (t *Table[T]) Get(key string) *T { return t.Read(t.kind.Parse(key)).Value }

// All returns all values, sorted by key.
func (t *Table[T]) All() []*T {
	rows := make(map[string]*T, t.Len())
	for k, r := range t.Records {
		rows[t.kind.storedKey(k)] = r.Value
	}
	all := make([]*T, 0, len(rows))
	for _, key := range slices.Sorted(maps.Keys(rows)) {
		all = append(all, rows[key])
	}
	return all
}

// History returns the retained revisions of a record, newest first.
func (t *Table[T]) History(ctx context.Context, k Key) ([]Record[T], error) {
	rows, err := t.store.DB.DocumentHistory(ctx, t.kind.Name, t.kind.storedKey(k))
	all := make([]Record[T], len(rows))
	for i := range rows {
		all[i] = *t.decode(&rows[i])
	}
	return all, service.Stored(err)
}
