// Package store performs the durable writes of all services. A [Store] hides whether a write goes through
// Raft or directly to a database. Services read from [Store.DB], and learn of commits from it.
package store

import (
	"context"

	"github.com/pharos-registry/pharos/consistency/barrier"
	"github.com/pharos-registry/pharos/consistency/stall"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/recoverycopy"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/base/tracing"
)

// Options configures a Store.
type Options struct {
	Disk   *stall.Monitor  // the disk of an embedded database; nil for an external one
	Tracer *tracing.Tracer // may be nil
}

// Store gives access to one database. Its reads and writes are safe for concurrent use. The methods that
// connect it to other parts are not, and belong to the construction of a node.
type Store struct {
	DB *persistence.DB
	*connections

	wait func(context.Context) error // see WithBarrier; may be nil
}

// connections holds what a Store shares with the results of its WithBarrier.
type connections struct {
	disk         *stall.Monitor
	tracer       *tracing.Tracer
	observers    []Observer
	recoveryCopy *recoverycopy.Copy // nil unless an external database has a copy of this one
	raft         *replica           // nil unless Raft replicates the database
	writes       *barrier.Source    // nil on a standalone server
}

// New returns a Store that writes directly to db.
func New(db *persistence.DB, o Options) *Store {
	return &Store{DB: db, connections: &connections{disk: o.Disk, tracer: o.Tracer}}
}

// Plain returns a Store without options, for a database that no other node uses.
func Plain(db *persistence.DB) *Store { return New(db, Options{}) }

// RecordIn makes s report its commits to a source of the write barrier.
func (s *Store) RecordIn(writes *barrier.Source) { s.writes = writes }

// OpenRecoveryCopy returns the recovery copy of s in an external database. From then on, a write needs the
// copy's admission. [recoverycopy.New] describes aside.
func (s *Store) OpenRecoveryCopy(external *persistence.External, aside func() (string, error)) *recoverycopy.Copy {
	s.recoveryCopy = recoverycopy.New(s.DB, external, s.writeUnaudited, aside)
	return s.recoveryCopy
}

// writeUnaudited writes for the recovery copy, whose change of role is not part of the request that causes it.
func (s *Store) writeUnaudited(ctx context.Context, op persistence.Op) (persistence.Result, error) {
	return s.Write(audit.With(ctx, nil), op)
}

// Current is a read barrier: it waits until this node has applied every write that any node acknowledged
// before the call. It returns immediately unless [Store.HasBarrier] is true.
func (s *Store) Current(ctx context.Context) error {
	if s.wait != nil {
		if err := s.wait(ctx); err != nil {
			return err
		}
	}
	if s.raft == nil {
		return nil
	}
	return s.raft.awaitCurrent(ctx)
}

// HasBarrier reports whether this node can lack the writes of other nodes, so that Current may have to wait.
func (s *Store) HasBarrier() bool { return s.raft != nil || s.wait != nil }

// WithBarrier returns a Store that writes like s, and whose Current first calls wait. It is for a service
// whose decisions also depend on data outside the database.
func (s *Store) WithBarrier(wait func(context.Context) error) *Store {
	return &Store{DB: s.DB, connections: s.connections, wait: wait}
}
