package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/pharos-registry/pharos/cmd/internal/databases"
	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/atomicfile"
	"github.com/pharos-registry/pharos/persistence/tracker"
)

// storagePart holds the open databases. Services write to them through a dataStore.
type storagePart struct {
	env *env

	dbExisted  bool                  // the embedded database existed before this startup
	embeddedDB *persistence.DB       // in the data directory
	mainDB     *persistence.DB       // stores configs, namespaces and users; external, or the embedded database
	external   *persistence.External // mainDB if that is external, and otherwise nil
	tracker    *tracker.Tracker      // follows the other writers of external; nil without it

	damage     atomic.Pointer[error]  // damage that this server cannot repair, or nil
	lastRepair atomic.Pointer[string] // see repair.LastReason
}

// newStorage locks the data directory and opens the databases.
func newStorage(ctx context.Context, e *env) (*storagePart, error) {
	_, statErr := os.Stat(filepath.Join(e.settings.Data.Dir, datadir.Database))
	db, release, err := e.openVerified(ctx)
	if err != nil {
		return nil, err
	}
	p := &storagePart{env: e, dbExisted: statErr == nil, embeddedDB: db, mainDB: db}
	p.env.closers = append(p.env.closers, release) // runs last, so the directory stays locked until then
	e.recordTokenKey()
	if p.env.settings.Config.EncryptionKey != "" || len(p.env.settings.Config.EncryptionOldKeys) > 0 {
		p.env.loops = append(p.env.loops, p.reencrypt)
	}
	return p, p.openMainDB(ctx)
}

// openMainDB opens the external database, if one is configured. Otherwise the embedded database is
// also the main database.
func (p *storagePart) openMainDB(ctx context.Context) error {
	set := p.env.settings.Storage
	if !set.External() {
		return nil
	}
	o, err := databases.External(p.env.settings)
	if err := errors.Join(err, p.markNewDir()); err != nil {
		return err
	}
	o.Log, o.LocalCopy = p.env.log, filepath.Join(p.env.settings.Data.Dir, datadir.LocalCopy)
	if err := datadir.CreatePrivateFile(o.LocalCopy); err != nil {
		return err
	}
	externalDB, changes, err := tracker.Open(ctx, o)
	if err != nil {
		return err
	}
	p.mainDB, p.external, p.tracker = externalDB.DB, externalDB, changes
	p.env.resolveNacosVersion(externalDB)
	p.env.closers = append(p.env.closers, externalDB.Close)
	return datadir.RestrictPermissions(o.LocalCopy)
}

// reencrypt rewrites stored content with the current encryption settings. It runs once after
// startup, and only logs failures.
func (p *storagePart) reencrypt(ctx context.Context) error {
	done, err := p.mainDB.Reseal(ctx)
	if err != nil && ctx.Err() == nil {
		p.env.log.Warn("failed to re-encrypt configs; will retry at next startup", "error", err)
	}
	if done.Failed > 0 {
		p.env.log.Error("failed to decrypt some configs; add the key that encrypted them to pharos.config.encryption.old-keys", "failed", done.Failed)
	} else if done.Rows > 0 && err == nil {
		p.env.log.Info("stored configs now use the current encryption settings; old keys are needed only for older backups", "rows", done.Rows)
	}
	return nil
}

func (p *storagePart) warnOfUnmigratedData(ctx context.Context) error {
	unmigrated, err := p.checkedDatabases().CountUnmigrated(ctx)
	if err != nil || unmigrated.Empty() {
		return err
	}
	p.env.log.Warn("ignoring data in the embedded database because an external database is configured",
		"configs", unmigrated.Configs, "gray", unmigrated.Grays, "namespaces", unmigrated.Tenants, "users", unmigrated.Users, "data", p.env.settings.Data.Dir,
		"hint", "to migrate this data, stop the server and run pharos storage migrate with the same settings (in a cluster, on one node only); "+
			"to serve it from the embedded database again, remove the database platform from the settings and set EMBEDDED_STORAGE=embedded (embeddedStorage)")
	return nil
}

// markNewDir marks the data directory of a standalone server as new if it had no database before
// this startup, so that it is still treated as new if the first startup fails. Only a new directory
// is restored from the recovery copy, because that copy may belong to another stopped server.
func (p *storagePart) markNewDir() error {
	if p.dbExisted || !p.env.settings.Cluster.Standalone {
		return nil
	}
	return atomicfile.Write(filepath.Join(p.env.settings.Data.Dir, newDirMarker), nil)
}
