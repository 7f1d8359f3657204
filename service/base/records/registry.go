package records

import (
	"context"
	"encoding/json"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/service"
)

// Registry lists the tables of a server, for code that handles all kinds in the same way. All
// tables must be declared before the server runs. A nil Registry has no tables.
type Registry struct {
	tables    []Any
	observers []func(*Kind, Key)
}

// Text is a record whose value is raw JSON.
type Text = Record[json.RawMessage]

// Any is a Table of any value type.
type Any interface {
	Kind() *Kind
	Reload(context.Context) error
	// Keys yields each key with its revision. The key's Namespace is the namespace that the record
	// refers to.
	Keys(yield func(Key, int64) bool)
	Read(Key) Text
	// Namespace returns the namespace that record k refers to when it has the given JSON value.
	Namespace(k Key, value []byte) string
	History(context.Context, Key) ([]Text, error)
	// Checked reports whether Write validates values, and is therefore safe to expose to users.
	Checked() bool
	// Write replaces a record and returns its new revision. An empty value removes the record.
	Write(ctx context.Context, ref Ref, value []byte) (int64, error)

	// removeAll removes the matching records after their owner has been deleted.
	removeAll(context.Context, func(Key) bool) error
}

func (r *Registry) add(t Any) {
	if r == nil {
		return
	}
	if r.Find(t.Kind().Name) != nil {
		panic("record kind " + t.Kind().Name + " is declared twice")
	}
	r.tables = append(r.tables, t)
}

// Tables returns all tables in declaration order.
func (r *Registry) Tables() []Any {
	if r == nil {
		return nil
	}
	return r.tables
}

// Find returns the table for a kind, or nil if the kind is unknown.
func (r *Registry) Find(kind string) Any {
	for _, t := range r.Tables() {
		if t.Kind().Name == kind {
			return t
		}
	}
	return nil
}

// Observe registers fn to be called for each change, whichever node made it. The key's Namespace is
// the namespace that the record refers to. fn must not block.
func (r *Registry) Observe(fn func(*Kind, Key)) { r.observers = append(r.observers, fn) }

func (r *Registry) notifyObservers(kind *Kind, k Key) {
	if r != nil {
		for _, fn := range r.observers {
			fn(kind, k)
		}
	}
}

// Reload reads all tables again, after a snapshot has replaced the database.
func (r *Registry) Reload(ctx context.Context) error {
	for _, t := range r.Tables() {
		if err := t.Reload(ctx); err != nil {
			return err
		}
	}
	return nil
}

// RemoveNamespace removes the records of a namespace. It fails without removing any if the
// namespace has a record whose kind sets Keeps. The caller must first wait until this node has
// applied the writes of other nodes.
func (r *Registry) RemoveNamespace(ctx context.Context, id string) error {
	for _, t := range r.Tables() {
		for k := range t.Keys {
			if reason := t.Kind().Keeps; k.Namespace == id && reason != "" {
				return service.Errorf(service.Forbidden, "changes in namespace %s %s", id, reason).Because("namespace_requires_approval", "name", id)
			}
		}
	}
	for _, t := range r.Tables() {
		if err := t.removeAll(ctx, func(k Key) bool { return k.Namespace == id }); err != nil {
			return err
		}
	}
	return nil
}

// RemoveService removes a service's records of the kinds that set EndsWithService.
func (r *Registry) RemoveService(ctx context.Context, key Key) error {
	for _, t := range r.Tables() {
		if t.Kind().EndsWithService && t.Read(key).Value != nil {
			if err := t.removeAll(ctx, func(k Key) bool { return k == key }); err != nil {
				return err
			}
		}
	}
	return nil
}

type untypedTable[T any] struct{ t *Table[T] }

func (u untypedTable[T]) Kind() *Kind                      { return &u.t.kind }
func (u untypedTable[T]) Reload(ctx context.Context) error { return u.t.Reload(ctx) }
func (u untypedTable[T]) Checked() bool                    { return u.t.hooks.Check != nil }
func (u untypedTable[T]) Read(k Key) Text                  { return rawRecordOf(u.t.Read(u.tableKey(k))) }

// tableKey converts a key yielded by Keys, which may have an added namespace, to the key under
// which the table stores the record.
func (u untypedTable[T]) tableKey(k Key) Key { return u.t.kind.Parse(u.t.kind.storedKey(k)) }

func rawRecordOf[T any](r Record[T]) Text {
	text := Text{Revision: r.Revision, Modified: r.Modified, Author: r.Author}
	if r.Value != nil {
		b, _ := json.Marshal(r.Value) // cannot fail: the value was decoded from JSON
		text.Value = new(json.RawMessage(b))
	}
	return text
}

func (u untypedTable[T]) Keys(yield func(Key, int64) bool) {
	for k, r := range u.t.Records {
		k.Namespace = u.t.namespaceOf(k, r.Value)
		if !yield(k, r.Revision) {
			return
		}
	}
}

func (u untypedTable[T]) Namespace(k Key, value []byte) string {
	v := new(T)
	if u.t.hooks.Namespace == nil || json.Unmarshal(value, v) != nil {
		v = u.t.Read(k).Value
	}
	return u.t.namespaceOf(k, v)
}

func (u untypedTable[T]) History(ctx context.Context, k Key) ([]Text, error) {
	rows, err := u.t.History(ctx, u.tableKey(k))
	all := make([]Text, len(rows))
	for i, r := range rows {
		all[i] = rawRecordOf(r)
	}
	return all, err
}

func (u untypedTable[T]) Write(ctx context.Context, ref Ref, value []byte) (int64, error) {
	var next *T
	if len(value) > 0 {
		next = new(T)
		if err := json.Unmarshal(value, next); err != nil {
			return 0, service.Wrap(service.BadParam, err, "value is not valid JSON for this kind of record; read an existing record to see the expected format").
				Because("not_json").At("value")
		}
	}
	ref.Key = u.tableKey(ref.Key)
	return u.t.Change(ctx, ref, func(Record[T]) (*T, error) { return next, nil })
}

func (u untypedTable[T]) removeAll(ctx context.Context, match func(Key) bool) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(len(u.t.writeLocks))
	for k := range u.Keys {
		if !match(k) {
			continue
		}
		g.Go(func() (err error) {
			if u.t.hooks.Removing != nil {
				err = u.t.hooks.Removing(ctx, k)
			}
			if err == nil {
				_, err = u.Write(ctx, Ref{Key: k}, nil)
			}
			return err
		})
	}
	return g.Wait()
}
