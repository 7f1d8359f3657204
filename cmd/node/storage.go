package node

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/internal/repair"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/atomicfile"
	"github.com/pharos-registry/pharos/persistence/jdbc"
	"github.com/pharos-registry/pharos/persistence/seal"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
)

// storagePart holds the open databases. Services write to them through a dataStore.
type storagePart struct {
	env *env

	dbExisted  bool            // the embedded database existed before this startup
	embeddedDB *persistence.DB // in the data directory
	mainDB     *persistence.DB // stores configs, namespaces and users; external, or the embedded database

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

// OpenEmbedded locks the data directory and opens its embedded database. The release function
// closes the database and unlocks the directory.
func OpenEmbedded(set settings.Settings, log *slog.Logger) (db *persistence.DB, release func() error, err error) {
	lock, err := datadir.Open(set.Data.Dir)
	if err != nil {
		return nil, nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(withRestoreAdvice(&set, err), lock.Close())
		}
	}()
	if err = errors.Join(datadir.CheckNoPendingRestore(set.Data.Dir), repair.Complete(set.Data.Dir)); err != nil {
		return nil, nil, err
	}
	if fs := datadir.NetworkFSType(set.Data.Dir); fs != "" {
		log.Warn("data directory is on a network file system, where file locks and the write-ahead log are unreliable", "data", set.Data.Dir, "type", fs,
			"hint", "use a local disk, or a volume that is mounted by only one machine at a time")
	}
	path := filepath.Join(set.Data.Dir, datadir.Database)
	if err = recoverMisplacedDatabase(set.Data.Dir, path, log); err != nil {
		return nil, nil, err
	}
	if restoresFromCopy(&set) {
		err = os.RemoveAll(path + persistence.ChecksumSuffix)
	}
	if err = errors.Join(err, checkNotEmptied(set.Data.Dir)); err != nil {
		return nil, nil, err
	}
	keys, err := Keys(set.Config)
	if err != nil {
		return nil, nil, err
	}
	if db, err = persistence.OpenFile(path, persistence.Options{Log: log, Keys: keys, Replayed: !set.Cluster.Standalone, Checksums: true}); err != nil {
		return nil, nil, err
	}
	if err = datadir.RestrictPermissions(path); err != nil {
		return nil, nil, errors.Join(err, db.Close())
	}
	return db, func() error { return errors.Join(db.Close(), lock.Close()) }, nil
}

// recoverMisplacedDatabase recovers a database that an earlier version stored outside the data
// directory because a special character truncated the path. It skips cluster members: their data is
// in the Raft log, and the misplaced file may belong to another member.
func recoverMisplacedDatabase(dir, path string, log *slog.Logger) error {
	if member, err := raftlog.HasLog(filepath.Join(dir, datadir.Raft)); err != nil || member {
		return err
	}
	from, err := persistence.Reclaim(context.Background(), path)
	if err == nil && from != "" {
		log.Warn("recovered database that an earlier version stored outside the data directory because of a special character in the path",
			"data", dir, "from", from,
			"hint", "other servers may have shared the old file, so review the configs; delete the old file when no server needs it")
	}
	return err
}

// openMainDB opens the external database, if one is configured. Otherwise the embedded database is
// also the main database.
func (p *storagePart) openMainDB(ctx context.Context) error {
	set := p.env.settings.Storage
	if !set.External() {
		return nil
	}
	o, err := External(p.env.settings)
	if err := errors.Join(err, p.markNewDir()); err != nil {
		return err
	}
	o.Log, o.LocalCopy = p.env.log, filepath.Join(p.env.settings.Data.Dir, datadir.LocalCopy)
	if err := datadir.CreatePrivateFile(o.LocalCopy); err != nil {
		return err
	}
	externalDB, err := persistence.OpenExternal(ctx, o)
	if err != nil {
		return err
	}
	p.mainDB = externalDB
	p.env.resolveNacosVersion(externalDB)
	p.env.closers = append(p.env.closers, externalDB.Close)
	return datadir.RestrictPermissions(o.LocalCopy)
}

// External returns the connection options for the configured external database. The Log and Mirror
// (local copy) fields are left unset.
func External(cfg settings.Settings) (persistence.ExternalOptions, error) {
	set := cfg.Storage
	keys, err := Keys(cfg.Config)
	o := persistence.ExternalOptions{
		Keys: keys, OneGrayModel: !cfg.Config.GrayCompatible, Layout: set.Layout, Zone: set.Zone, Hold: set.Hold,
		Nacos: cfg.NacosVersion, Takeover: true,
		Pool: persistence.Pool{
			Max: set.Pool.Max, Idle: set.Pool.MinIdle, IdleTime: set.Pool.IdleTimeout, Lifetime: set.Pool.MaxLifetime,
			Wait: set.Pool.ConnectionTimeout, Test: set.Pool.ValidationTimeout,
		},
	}
	for _, s := range set.Sources {
		o.Sources = append(o.Sources, jdbc.Source{URL: s.URL, User: s.User, Password: s.Password})
	}
	return o, err
}

// Keys returns the keyring that encrypts content at rest, or nil if no key is configured. If only
// old keys are configured, the keyring decrypts existing content but does not encrypt new content.
func Keys(set settings.Config) (*seal.Keyring, error) {
	var keys []seal.Key
	for _, text := range append([]string{set.EncryptionKey}, set.EncryptionOldKeys...) {
		if text == "" {
			continue
		}
		secret, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			return nil, errors.New("pharos.config.encryption.old-keys: each key must be 32 bytes, encoded in Base64")
		}
		keys = append(keys, seal.KeyOf(secret))
	}
	ring, err := seal.NewKeyring(keys, set.EncryptionKey == "")
	if err != nil {
		return nil, fmt.Errorf("pharos.config.encryption: %w", err)
	}
	return ring, nil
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

// countUnmigrated counts the rows in the embedded database that are unused because an external
// database is configured. The counts are zero if any node has migrated those rows.
func (p *storagePart) countUnmigrated(ctx context.Context) (none persistence.Contents, err error) {
	unmigrated, err := p.embeddedDB.Contents(ctx)
	if err != nil || unmigrated.Empty() {
		return none, err
	}
	// MovedTo records its result in the embedded database, so MovedAt works even while the external
	// database is unreachable.
	if _, err := persistence.MovedTo(ctx, p.embeddedDB, p.mainDB); err != nil {
		p.env.log.Debug("failed to check whether embedded data was migrated to the external database", "error", err)
	}
	if moved, err := p.embeddedDB.MovedAt(ctx); err != nil || !moved.IsZero() {
		return none, err
	}
	return unmigrated, nil
}

// addUnmigratedFinding reports the result of countUnmigrated.
func addUnmigratedFinding(found *doctor.Findings, self string, unmigrated persistence.Contents) {
	if !unmigrated.Empty() {
		found.Add("rows_left_behind", self, "configs", strconv.FormatInt(unmigrated.Configs, 10), "users", strconv.FormatInt(unmigrated.Users, 10))
	}
}

func (p *storagePart) warnOfUnmigratedData(ctx context.Context) error {
	unmigrated, err := p.countUnmigrated(ctx)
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
