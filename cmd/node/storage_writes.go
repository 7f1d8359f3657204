package node

import (
	"context"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/recoverycopy"
	"github.com/pharos-registry/pharos/persistence/seal"
	"github.com/pharos-registry/pharos/persistence/tracker"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/console/changes"
)

// dataStore gives services access to durable data. It hides whether a write goes through Raft or
// directly to a database.
type dataStore struct {
	env     *env
	cluster *clusterPart

	embeddedDB *persistence.DB       // in the data directory
	mainDB     *persistence.DB       // stores configs, namespaces and users; external, or the embedded database
	external   *persistence.External // mainDB if that is external, and otherwise nil
	tracker    *tracker.Tracker      // follows the other writers of external; nil without it
	keys       *seal.Keyring
	records    records.Registry

	recoveryCopy *recoverycopy.Copy // nil without an external database

	// history is nil while the node is being built, because it depends on the services that write.
	history *changes.Service

	testHookWrite func(_ context.Context, _ persistence.Op, next config.Writer) (persistence.Result, error)
}

func newDataStore(e *env, c *clusterPart, storage *storagePart) *dataStore {
	s := &dataStore{env: e, cluster: c, embeddedDB: storage.embeddedDB, mainDB: storage.mainDB, external: storage.external, tracker: storage.tracker, keys: e.inputs.keys}
	s.env.reloadHooks = append(s.env.reloadHooks, s.records.Reload)
	return s
}

// recordStore returns the store for records, which are always in the embedded database.
func (s *dataStore) recordStore() records.Store {
	return records.Store{
		DB: s.embeddedDB, Write: s.writer(s.embeddedDB), Current: s.readBarrier(s.embeddedDB), Log: s.env.log, Registry: &s.records,
	}
}

type backgroundKey struct{}

// inBackground marks the context of a loop. All other writes count as requests.
func inBackground(ctx context.Context) context.Context {
	return context.WithValue(ctx, backgroundKey{}, true)
}

// writer returns the function that performs durable writes to db.
func (s *dataStore) writer(db *persistence.DB) func(context.Context, persistence.Op) (persistence.Result, error) {
	return (&writePath{store: s, db: db}).write
}

// readBarrier returns a function that waits until this node has applied all acknowledged writes to
// db. It returns nil if Raft does not replicate db, because reads then need no barrier.
func (s *dataStore) readBarrier(db *persistence.DB) func(context.Context) error {
	if s.cluster.raft == nil || db != s.embeddedDB {
		return nil
	}
	return s.cluster.awaitCurrent
}
