// Package doctable keeps the replicated documents of one kind in memory, decoded from JSON.
// Reads need neither the database nor a leader.
package doctable

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// attempts limits the repetitions of a change that others overtake.
const attempts = 8

// Store is where documents are kept.
type Store struct {
	DB      *persistence.DB // the embedded one
	Write   func(context.Context, persistence.Op) (persistence.Result, error)
	Current func(context.Context) error // waits for the writes of other nodes; nil: there are none
	Log     *slog.Logger
}

// Table has the documents of one kind, without history. Its values are to be read only.
type Table[T any] struct {
	store Store
	kind  string
	limit int64

	mu   sync.RWMutex // guards the following field
	rows map[string]row[T]
}

type row[T any] struct {
	value    *T
	revision int64
}

// New returns an empty table for up to limit documents. Call it, then Reload, before the first
// write to the database.
func New[T any](store Store, kind string, limit int64) *Table[T] {
	t := &Table[T]{store: store, kind: kind, limit: limit, rows: map[string]row[T]{}}
	store.DB.Observe(func(op persistence.Op, r persistence.Result) {
		if put, ok := op.(persistence.PutDocument); ok && put.Kind == kind {
			put.Revision = r.ID
			t.mu.Lock()
			defer t.mu.Unlock()
			t.apply(put.Document)
		}
	})
	return t
}

func (t *Table[T]) apply(d persistence.Document) {
	if d.Body == "" {
		delete(t.rows, d.Key)
		return
	}
	value := new(T)
	if err := json.Unmarshal([]byte(d.Body), value); err != nil {
		t.store.Log.Error("a stored document cannot be read: save it again", "kind", t.kind, "key", d.Key, "error", err)
	}
	t.rows[strings.Clone(d.Key)] = row[T]{value, d.Revision}
}

// Reload reads all documents, at the start and after a snapshot has replaced the database.
func (t *Table[T]) Reload(ctx context.Context) error {
	all, err := t.store.DB.Documents(ctx, t.kind)
	if err != nil {
		return fmt.Errorf("read %ss: %w", t.kind, err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	clear(t.rows)
	for _, d := range all {
		t.apply(d)
	}
	return nil
}

func (t *Table[T]) row(key string) row[T] {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.rows[key]
}

// Get returns a document, nil if there is none.
func (t *Table[T]) Get(key string) *T { return t.row(key).value }

// All returns the documents in the order of their keys.
func (t *Table[T]) All() []*T {
	t.mu.RLock()
	defer t.mu.RUnlock()
	all := make([]*T, 0, len(t.rows))
	for _, key := range slices.Sorted(maps.Keys(t.rows)) {
		all = append(all, t.rows[key].value)
	}
	return all
}

// Update replaces a document by what edit returns; nil stands for none. edit may run again.
func (t *Table[T]) Update(ctx context.Context, key string, edit func(old *T) (*T, error)) error {
	for range attempts {
		switch err := t.attempt(ctx, key, edit); {
		case errors.Is(err, persistence.ErrTooMany):
			return service.Errorf(service.TooLarge, "a server may have %d %ss: delete one first", t.limit, t.kind)
		case !errors.Is(err, persistence.ErrConflict):
			return service.Stored(err)
		}
	}
	return service.Errorf(service.Conflict, "others keep changing this %s: nothing was written, try again", t.kind)
}

// Remove removes a document.
func (t *Table[T]) Remove(ctx context.Context, key string) error {
	return t.Update(ctx, key, func(old *T) (_ *T, err error) {
		if old == nil {
			err = service.Errorf(service.NotFound, "there is no such %s", t.kind)
		}
		return nil, err
	})
}

func (t *Table[T]) attempt(ctx context.Context, key string, edit func(*T) (*T, error)) error {
	if t.store.Current != nil {
		if err := t.store.Current(ctx); err != nil {
			return err
		}
	}
	old := t.row(key)
	next, err := edit(old.value)
	var body []byte
	if err == nil && next != nil {
		body, err = json.Marshal(next)
	}
	if err != nil {
		return err
	}
	_, err = t.store.Write(ctx, persistence.PutDocument{Rows: t.limit, Document: persistence.Document{
		Kind: t.kind, Key: key, Revision: old.revision, Modified: time.Now().UnixMilli(), Body: string(body),
	}})
	return err
}
