// Package servicedoc keeps one replicated JSON document for each service, in memory and in the
// embedded database.
package servicedoc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	maxServices = 2000
	maxKey      = 1024
)

// Store is where documents are kept.
type Store struct {
	DB      *persistence.DB // the embedded one
	Write   func(context.Context, persistence.Op) (persistence.Result, error)
	Current func(context.Context) error // waits for the writes of other nodes; nil: there are none
	Log     *slog.Logger
}

// Doc is a revision of a document. It never changes.
type Doc[T any] struct {
	Value    *T    // nil: the service has none
	Revision int64 // 0 then
	Modified int64 // unix ms
	Author   string
}

// Table has the documents of one kind. Reading takes no lock.
type Table[T any] struct {
	store   Store
	kind    string
	changed func(naming.Key)

	mu   sync.Mutex // serializes the writers of docs
	docs atomic.Pointer[map[naming.Key]Doc[T]]
}

// New returns an empty table that follows the database: call Reload next. changed is called
// after each change, by whichever node, and must not block.
func New[T any](store Store, kind string, changed func(naming.Key)) *Table[T] {
	t := &Table[T]{store: store, kind: kind, changed: changed}
	t.docs.Store(&map[naming.Key]Doc[T]{})
	store.DB.Observe(func(op persistence.Op, r persistence.Result) {
		if put, ok := op.(persistence.PutDocument); ok && put.Kind == kind {
			put.Revision = r.ID
			t.mu.Lock()
			docs := maps.Clone(t.All())
			k := t.decode(docs, put.Document)
			t.docs.Store(&docs)
			t.mu.Unlock()
			changed(k)
		}
	})
	return t
}

// Reload reads all documents: at the start, and after a snapshot has replaced the database.
func (t *Table[T]) Reload(ctx context.Context) error {
	rows, err := t.store.DB.Documents(ctx, t.kind)
	if err != nil {
		return fmt.Errorf("read %s: %w", t.kind, err)
	}
	docs := make(map[naming.Key]Doc[T], len(rows))
	for _, row := range rows {
		t.decode(docs, row)
	}
	t.mu.Lock()
	touched := maps.Clone(*t.docs.Swap(&docs))
	t.mu.Unlock()
	maps.Copy(touched, docs)
	for k := range touched {
		t.changed(k)
	}
	return nil
}

func (t *Table[T]) decode(into map[naming.Key]Doc[T], d persistence.Document) (k naming.Key) {
	k.Namespace, k.Group, _ = strings.Cut(d.Key, "\n")
	k.Group, k.Service, _ = strings.Cut(k.Group, "\n")
	if d.Body == "" {
		delete(into, k)
		return k
	}
	into[k] = Doc[T]{new(T), d.Revision, d.Modified, strings.Clone(d.Author)}
	if err := json.Unmarshal([]byte(d.Body), into[k].Value); err != nil {
		t.store.Log.Error("a stored document cannot be read: save it again", "kind", t.kind, "service", k.Grouped(), "error", err)
	}
	return k
}

// All returns the documents that this node has, to be read only.
func (t *Table[T]) All() map[naming.Key]Doc[T] { return *t.docs.Load() }

// Latest returns the document to base a change on, with all that other nodes have written. It
// fails if the service can have none.
func (t *Table[T]) Latest(ctx context.Context, k naming.Key) (d Doc[T], err error) {
	if name := k.Namespace + k.Grouped(); len(name) > maxKey || strings.Contains(name, "\n") {
		return d, service.Errorf(service.BadParam, "the name of the service must be one line of at most %d bytes", maxKey)
	}
	if t.store.Current != nil {
		err = t.store.Current(ctx)
	}
	if d = t.All()[k]; d.Value == nil && len(t.All()) >= maxServices {
		err = t.full()
	}
	return d, err
}

func (t *Table[T]) full() error {
	return service.Errorf(service.TooLarge, "at most %d services may have %s", maxServices, t.kind)
}

// Put replaces a revision and returns the new one; nil removes the document. If another write
// came first, the error wraps persistence.ErrConflict.
func (t *Table[T]) Put(ctx context.Context, k naming.Key, revision int64, author string, v *T) (_ int64, err error) {
	var body []byte
	if v != nil {
		if body, err = json.Marshal(v); err != nil {
			return 0, err
		}
	}
	r, err := t.store.Write(ctx, persistence.PutDocument{Rows: maxServices, Document: persistence.Document{
		Kind: t.kind, Key: k.Namespace + "\n" + k.Group + "\n" + k.Service, Revision: revision, Modified: time.Now().UnixMilli(), Author: author, Body: string(body),
	}})
	switch {
	case errors.Is(err, persistence.ErrTooMany):
		err = t.full()
	case errors.Is(err, persistence.ErrConflict):
		err = service.Wrap(service.Conflict, err, "somebody else has just changed the "+t.kind+" of this service: try again")
	}
	return r.ID, service.Stored(err)
}
