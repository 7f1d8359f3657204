// Package storetest lets tests intercept the writes of a store.
package storetest

import (
	"context"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/base/store"
)

// Observer adapts a function to store.Observer.
type Observer func(ctx context.Context, op persistence.Op, next store.Next) (persistence.Result, error)

// Watch implements store.Observer.
func (o Observer) Watch(ctx context.Context, op persistence.Op, next store.Next) (persistence.Result, error) {
	return o(ctx, op, next)
}

// Commit takes the place of a store's commit.
type Commit func(context.Context, persistence.Op) (persistence.Result, error)

// New returns a store of db that calls commit instead of applying an op.
func New(db *persistence.DB, commit Commit) *store.Store {
	s := store.Plain(db)
	s.Observe(Observer(func(ctx context.Context, op persistence.Op, _ store.Next) (persistence.Result, error) {
		return commit(ctx, op)
	}))
	return s
}
