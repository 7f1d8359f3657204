package node

import (
	"context"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/seal"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/doctable"
)

// dataStore gives services access to durable data. It hides whether a write goes through Raft or
// directly to a database.
type dataStore struct {
	env     *env
	cluster *clusterPart

	db      *persistence.DB // in the data directory
	rows    *persistence.DB // stores configs, namespaces and users; external, or the embedded database
	keys    *seal.Keyring
	records doctable.Registry

	// watched wraps each write to record it in the change history. It is nil until the history
	// is built, because the history depends on the services that write.
	watched func(context.Context, persistence.Op, config.Writer) (persistence.Result, error)
}

func newDataStore(e *env, c *clusterPart, db, rows *persistence.DB) (*dataStore, error) {
	keys, err := Keys(e.set.Config)
	if err != nil {
		return nil, err
	}
	n := &dataStore{env: e, cluster: c, db: db, rows: rows, keys: keys}
	n.env.reloads = append(n.env.reloads, n.records.Reload)
	return n, nil
}

// recordStore returns the store for records, which are always in the embedded database.
func (n *dataStore) recordStore() doctable.Store {
	return doctable.Store{DB: n.db, Write: n.writer(n.db), Current: n.confirm(n.db), Log: n.env.log, Registry: &n.records}
}

// writer returns the function that performs durable writes to db. On a cluster node, writes to the
// embedded database go through Raft; all other writes are applied directly. The function rejects
// dry runs and oversized fields.
func (n *dataStore) writer(db *persistence.DB) func(context.Context, persistence.Op) (persistence.Result, error) {
	write := n.cluster.replicate
	if n.cluster.raft == nil || db != n.db {
		write = db.Apply
	}
	write = tracedWriter(n.env.observer.Tracer, write)
	return func(ctx context.Context, op persistence.Op) (persistence.Result, error) {
		if config.IsDryRun(ctx) { // a service that does not support dry runs must fail instead of writing
			return persistence.Result{}, service.Wrap(service.Unsupported, service.ErrDryRun, "this operation does not support dry runs or change requests, so nothing was written")
		}
		if name, most := persistence.TooLong(op); name != "" {
			return persistence.Result{}, service.Errorf(service.BadParam, "too long %s, over %d", name, most)
		}
		if n.watched == nil {
			return write(ctx, op)
		}
		return n.watched(ctx, op, write)
	}
}

// readBarrier returns clusterPart.awaitCurrent if Raft replicates db. Otherwise reads need no
// barrier, and it returns nil.
func (n *dataStore) confirm(db *persistence.DB) func(context.Context) error {
	if n.cluster.raft == nil || db != n.db {
		return nil
	}
	return n.cluster.current
}
