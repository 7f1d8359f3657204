package node

import (
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/seal"
	"github.com/pharos-registry/pharos/persistence/tracker"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/base/store"
)

// dataStore holds the stores and the record registry, through which services access durable data.
type dataStore struct {
	store.Pair
	env *env

	embeddedDB *persistence.DB       // in the data directory
	mainDB     *persistence.DB       // stores configs, namespaces and users; external, or the embedded database
	external   *persistence.External // mainDB if that is external, and otherwise nil
	tracker    *tracker.Tracker      // follows the other writers of external; nil without it
	keys       *seal.Keyring
	records    records.Registry
}

func newDataStore(e *env, storage *storagePart) *dataStore {
	s := &dataStore{env: e, embeddedDB: storage.embeddedDB, mainDB: storage.mainDB, external: storage.external, tracker: storage.tracker, keys: e.inputs.keys}
	s.Embedded = store.New(s.embeddedDB, store.Options{Disk: &e.disk, Tracer: e.observer.Tracer})
	s.Main = s.Embedded
	if s.external != nil {
		s.Main = store.New(s.mainDB, store.Options{Tracer: e.observer.Tracer})
	}
	s.env.reloadHooks = append(s.env.reloadHooks, s.records.Reload)
	return s
}

// recordStore returns the store for records, which are always in the embedded database.
func (s *dataStore) recordStore() records.Store {
	return records.Store{Store: s.Embedded, Log: s.env.log, Registry: &s.records}
}
