// Package servicedoc is the predecessor of doctable. It supports only records that belong to a
// service.
package servicedoc

import (
	"context"

	"github.com/pharos-registry/pharos/service/doctable"
	"github.com/pharos-registry/pharos/service/naming"
)

// Store gives tables access to the database.
type Store doctable.Store

// Doc is one immutable revision of a document.
type Doc[T any] struct {
	Value    *T    // nil if the service has no document
	Revision int64 // 0 if the service has no document
	Modified int64 // the time of this revision, in Unix milliseconds
	Author   string
}

// Table holds the documents of one kind.
type Table[T any] struct{ t *doctable.Table[T] }

// New returns an empty table that observes database writes. Call Reload next to load it. The table
// calls onChange, which must not block, after each change, whichever node made it.
//
// Deprecated: Use doctable.Open with a Kind that is OfService.
func New[T any](store Store, kind string, onChange func(naming.Key)) *Table[T] {
	return &Table[T]{doctable.Declare(doctable.Store(store), doctable.Kind{Name: kind, Plural: kind, Of: doctable.OfService, Total: 2000},
		doctable.Hooks[T]{Changed: func(k doctable.Key, _ *T) { onChange(naming.KeyOf(k)) }})}
}

// Reload loads all documents from the database.
func (t *Table[T]) Reload(ctx context.Context) error { return t.t.Reload(ctx) }

// All returns this node's copy of every document.
func (t *Table[T]) All() map[naming.Key]Doc[T] {
	all := map[naming.Key]Doc[T]{}
	for k, r := range t.t.Records {
		all[naming.KeyOf(k)] = Doc[T](r)
	}
	return all
}

// Latest waits for the writes of other nodes and returns the document, as the basis for a change.
func (t *Table[T]) Latest(ctx context.Context, k naming.Key) (Doc[T], error) {
	r, err := t.t.Latest(ctx, doctable.Ref{Key: k.Record()})
	return Doc[T](r), err
}

// Put replaces the given revision and returns the new one. A nil value removes the document.
func (t *Table[T]) Put(ctx context.Context, k naming.Key, revision int64, author string, v *T) (int64, error) {
	return t.t.Put(ctx, k.Record(), revision, author, v)
}
