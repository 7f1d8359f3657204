package records

import (
	"context"
	"encoding/json"
	"errors"
	"hash/maphash"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// maxAttempts limits how often Change tries a write that conflicts with writes from other nodes.
const maxAttempts = 32

// Ref identifies the record to change and the author of the change.
type Ref struct {
	Key      Key
	Revision *int64 // the expected revision; a mismatch fails with Conflict, and nil accepts any
	Author   string
}

// Latest waits for the writes of other nodes and returns the record, as the basis for a change. It
// fails with Conflict if ref.Revision is set and differs from the record's revision.
func (t *Table[T]) Latest(ctx context.Context, ref Ref) (Record[T], error) {
	if err := t.kind.checkKey(ref.Key); err != nil {
		return Record[T]{}, err
	}
	if err := t.store.Current(ctx); err != nil {
		return Record[T]{}, err
	}
	return t.readExpected(ref)
}

func (t *Table[T]) readExpected(ref Ref) (r Record[T], err error) {
	r = t.Read(ref.Key)
	if ref.Revision != nil && *ref.Revision != r.Revision {
		err = service.Errorf(service.Conflict, "the record has been modified since you read it and is now at revision %d; reload it and try again", r.Revision).
			Because("changed")
	}
	return r, err
}

// Change replaces a record with the value that edit returns, and returns the resulting revision. If
// edit returns old.Value, nothing is written; otherwise, a nil value removes the record. Change
// calls edit again if another node's write comes first.
func (t *Table[T]) Change(ctx context.Context, ref Ref, edit func(old Record[T]) (*T, error)) (revision int64, err error) {
	for range maxAttempts {
		if _, err = t.Latest(ctx, ref); err == nil {
			revision, err = t.tryChange(ctx, ref, edit)
		}
		if !errors.Is(err, persistence.ErrConflict) {
			break
		}
	}
	return revision, err
}

// tryChange reads a record, calls edit and writes the result once, while it holds the record's
// striped lock.
func (t *Table[T]) tryChange(ctx context.Context, ref Ref, edit func(Record[T]) (*T, error)) (int64, error) {
	lock := t.writeLocks[maphash.Comparable(t.seed, ref.Key)%uint64(len(t.writeLocks))]
	select {
	case lock <- struct{}{}:
		defer func() { <-lock }()
	case <-ctx.Done():
		return 0, service.Wrap(service.Unavailable, ctx.Err(), "an earlier write is still in progress: nothing was written, try again")
	}
	old, err := t.readExpected(ref)
	if err != nil {
		return 0, err
	}
	next, err := edit(old)
	if err != nil || next == old.Value {
		return old.Revision, err
	}
	return t.Put(ctx, ref.Key, old.Revision, ref.Author, next)
}

// Put replaces the given revision of a record and returns the new revision. Revision 0 creates the
// record, and a nil value removes it. If another write came first, the error wraps
// persistence.ErrConflict.
func (t *Table[T]) Put(ctx context.Context, k Key, revision int64, author string, v *T) (_ int64, err error) {
	var body []byte
	if v != nil {
		if body, err = t.encode(v); err != nil {
			return 0, err
		}
	}
	if namespace := t.namespaceOf(k, v); revision == 0 && v != nil {
		defer t.reserve(namespace, -1)
		if t.reserve(namespace, 1) > t.kind.Limit && t.kind.Limit > 0 {
			return 0, t.limitError()
		}
	}
	r, err := t.store.Write(ctx, t.kind.Put(k, revision, author, string(body)))
	switch {
	case errors.Is(err, persistence.ErrTooMany):
		err = service.Errorf(service.TooLarge, "the server is limited to %d %s; delete one first", t.kind.Total, t.kind.Plural).
			Because("server_full", "limit", t.kind.Total)
	case errors.Is(err, persistence.ErrConflict):
		err = service.Wrap(service.Conflict, err, "the record was modified by another request, so nothing was written; try again").Because("changed")
	}
	return r.ID, service.Stored(err)
}

func (t *Table[T]) encode(v *T) ([]byte, error) {
	if t.hooks.Check != nil {
		if err := t.hooks.Check(v); err != nil {
			return nil, err
		}
	}
	return json.Marshal(v)
}

// reserve adds delta to a namespace's in-flight creations, so that concurrent writers respect the
// limit. It returns the namespace's record count including those creations.
func (t *Table[T]) reserve(namespace string, delta int) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	addCount(t.pendingCreations, namespace, delta)
	return t.counts[namespace] + t.pendingCreations[namespace]
}

// Room returns an error if the namespace has reached Kind.Limit and so cannot hold another record.
// It does not check Kind.Total.
func (t *Table[T]) Room(namespace string) error {
	if t.kind.Limit > 0 && t.reserve(namespace, 0) >= t.kind.Limit {
		return t.limitError()
	}
	return nil
}

func (t *Table[T]) limitError() error {
	return service.Errorf(service.TooLarge, "each namespace is limited to %d %s; delete one first", t.kind.Limit, t.kind.Plural).
		Because("namespace_full", "limit", t.kind.Limit)
}

// Delete removes a record. It fails with NotFound if the record does not exist.
func (t *Table[T]) Delete(ctx context.Context, ref Ref) error {
	_, err := t.Change(ctx, ref, func(old Record[T]) (_ *T, err error) {
		if old.Value == nil {
			err = service.Errorf(service.NotFound, "no matching %s found", t.kind.Name).Because("missing")
		}
		return nil, err
	})
	return err
}

// Update replaces a record, whatever its revision, with the value that edit returns. The key is
// only a name or only a namespace. If edit returns old, nothing is written; otherwise, a nil value
// removes the record. edit may be called more than once.
func (t *Table[T]) Update(ctx context.Context, key string, edit func(old *T) (*T, error)) error {
	_, err := t.Change(ctx, Ref{Key: t.kind.Parse(key)}, func(old Record[T]) (*T, error) { return edit(old.Value) })
	return err
}

// Remove removes a record whose key is only a name or only a namespace. It fails with NotFound if
// the record does not exist.
func (t *Table[T]) Remove(ctx context.Context, key string) error {
	return t.Delete(ctx, Ref{Key: t.kind.Parse(key)})
}
