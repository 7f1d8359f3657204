package config

import (
	"context"
	"maps"
	"sync"
)

// Limits of one query of a read-ahead.
const (
	readAheadRows  = 200
	readAheadBytes = 2 << 20
)

type readAheadKey struct{}

// readAhead holds the rows that a bulk operation is about to read.
type readAhead struct {
	outer *readAhead // may be nil
	keys  []Key

	mu       sync.Mutex  // guards the following fields
	unread   map[Key]int // the index in keys of each config that no query has covered
	current  map[Key]*Row
	previous map[Key]*Row // both maps hold nil for a config that does not exist
}

// ReadAhead returns a context for reading the given configs roughly in order. The first read of a config also
// fetches the following ones, so a row may be as old as this call. Detail and the planning of a Set use it.
// A config that a Set has written in that context is read from the database again.
func (*Service) ReadAhead(ctx context.Context, keys []Key) context.Context {
	outer, _ := ctx.Value(readAheadKey{}).(*readAhead)
	r := &readAhead{outer: outer, keys: keys, unread: make(map[Key]int, len(keys))}
	for i, k := range keys {
		r.unread[k] = i
	}
	return context.WithValue(ctx, readAheadKey{}, r)
}

// readRow reads a config from the database or from a read-ahead. It returns nil if the config does not exist.
func (s *Service) readRow(ctx context.Context, k Key) (*Row, error) {
	for r, _ := ctx.Value(readAheadKey{}).(*readAhead); r != nil; r = r.outer {
		row, found, missing := r.lookUp(s, k)
		if found {
			return cloneRow(row), nil
		}
		if missing == nil {
			continue
		}
		rows, err := s.db.ConfigsByKeys(ctx, missing)
		if err != nil {
			return nil, err
		}
		r.store(missing, rows)
		return cloneRow(rows[k]), nil
	}
	return s.db.Config(ctx, k)
}

func cloneRow(row *Row) *Row {
	if row == nil {
		return nil
	}
	return new(*row)
}

// lookUp returns the row of k if r holds it. Otherwise, it returns the keys that the caller must fetch, or nil if r
// does not cover k. No key is returned twice, so reads in random order cost no more than single reads.
func (r *readAhead) lookUp(s *Service, k Key) (row *Row, found bool, missing []Key) {
	r.mu.Lock()
	defer r.mu.Unlock()
	row, found = r.current[k]
	if !found {
		row, found = r.previous[k]
	}
	first, isUnread := r.unread[k]
	if found || !isUnread {
		return row, found, nil
	}
	size := 0
	for _, next := range r.keys[first:] {
		if _, isUnread := r.unread[next]; !isUnread {
			continue
		}
		delete(r.unread, next)
		missing, size = append(missing, next), size+s.contentSize(next)
		if len(missing) == readAheadRows || size >= readAheadBytes {
			break
		}
	}
	return nil, false, missing
}

func (r *readAhead) store(keys []Key, rows map[Key]*Row) {
	batch := make(map[Key]*Row, len(keys))
	for _, k := range keys {
		batch[k] = nil
	}
	maps.Copy(batch, rows)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.previous, r.current = r.current, batch
}

// withoutReadAhead drops the rows that the set is about to change, and returns a context that reads only from
// the database.
func (s *Set) withoutReadAhead(ctx context.Context) context.Context {
	for r, _ := ctx.Value(readAheadKey{}).(*readAhead); r != nil; r = r.outer {
		r.mu.Lock()
		for _, w := range s.Writes {
			delete(r.current, w.Key)
			delete(r.previous, w.Key)
		}
		r.mu.Unlock()
	}
	return context.WithValue(ctx, readAheadKey{}, (*readAhead)(nil))
}
