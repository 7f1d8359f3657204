package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/pharos-registry/pharos/cmd/internal/databases"
	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/node/internal/writable"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/recoverycopy"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/store"
)

// checkDataDir reports whether the server could create, lock and use its data directory.
func (s *startup) checkDataDir() bool {
	dir := s.env.settings.Data.Dir
	unwritable := func(err error) { s.addAs("data_unwritable", err, "dir", dir, "error", err.Error()) }
	if err := writable.CheckMkdirAll(dir); err != nil {
		unwritable(datadir.CreateError(dir, err))
		return false
	}
	if !datadir.Exists(dir) {
		return true
	}
	lock := filepath.Join(dir, datadir.LockFile)
	if err := cmp.Or(writable.CheckOpenFile(lock), writable.CheckCreate("mkdir", filepath.Join(dir, datadir.Temp))); err != nil {
		unwritable(datadir.WriteError(dir, err))
		return false
	}
	if f, err := os.Open(lock); err == nil { //nolint:gosec // the operator configures the directory
		defer func() { _ = f.Close() }() // releases the lock
		if errors.Is(datadir.TryLock(f), datadir.ErrLocked) {
			s.addAs("data_in_use", datadir.InUseError(dir, f), "dir", dir, "holder", datadir.LockHolder(f))
			return false
		}
	}
	return !s.add(datadir.CheckNoPendingRestore(dir))
}

// checkNotMember rejects the data directory of a cluster member for a standalone server, whose
// writes would bypass the Raft log.
func checkNotMember(dataDir string) error {
	if dir := filepath.Join(dataDir, datadir.Raft); raftlog.PeekLog(dir) {
		return fmt.Errorf("data directory %s belongs to a cluster node; start the server with --mode cluster and the member list, "+
			"or move %s aside to convert it permanently to a standalone server with its current data", dataDir, dir)
	}
	return nil
}

// checkDatabaseNotDropped keeps a server that has used an external database from starting on empty
// embedded storage, where its clients would lose their configs.
func (s *startup) checkDatabaseNotDropped(ctx context.Context) {
	set := s.env.settings
	cache, err := os.Stat(filepath.Join(set.Data.Dir, datadir.LocalCopy))
	usedExternal := err == nil && cache.Size() > 0 // only an external database has a local copy
	storageChosen := set.Storage.External() || set.Storage.Embedded
	if storageChosen || !usedExternal {
		return
	}
	db, release, err := rehearseEmbedded(set, nil)
	if err != nil {
		return // opening the database reports it
	}
	contents, err := db.Contents(ctx)
	if errors.Join(err, release()) != nil || !contents.Empty() {
		return
	}
	s.add(fmt.Errorf("the server in %s has used an external database, but the settings no longer name one; "+
		"restore the database settings, or set EMBEDDED_STORAGE=embedded (embeddedStorage) to start without the configs", set.Data.Dir))
}

// checkLogFiles checks that the logs can be opened, in the order in which the server opens them:
// its own log before it creates any directory, and the access log last.
func (s *startup) checkLogFiles() {
	set := &s.env.settings
	checkLog := func(path string) {
		if err := writable.CheckOpenFile(path); err != nil {
			s.add(fmt.Errorf("failed to open the log file: %w; create its directory or choose a writable path", err))
		}
	}
	if s.preflight && set.Log.File != "" { // a server has already opened it
		checkLog(set.Log.File)
	}
	auditDir := filepath.Dir(databases.AuditLogPath(set))
	if err := writable.CheckMkdirAll(auditDir); err != nil && auditDir != filepath.Clean(set.Data.Dir) {
		s.add(fmt.Errorf("failed to open the audit log: %w", err))
	}
	dir := filepath.Dir(accessLogPath(set))
	// The server creates a missing directory on its way to the data directory or the audit log's directory.
	willBeCreated := !datadir.Exists(dir) && (isWithinDir(dir, set.Data.Dir) || isWithinDir(dir, auditDir))
	if set.Log.Access && !willBeCreated {
		checkLog(accessLogPath(set))
	}
}

// embeddedOpener is databases.OpenEmbedded or rehearseEmbedded.
type embeddedOpener = func(settings.Settings, *slog.Logger) (*persistence.DB, func() error, error)

// rehearseEmbedded is like databases.OpenEmbedded, but neither locks nor changes the data directory.
func rehearseEmbedded(set settings.Settings, _ *slog.Logger) (*persistence.DB, func() error, error) {
	path := filepath.Join(set.Data.Dir, datadir.Database)
	_, statErr := os.Stat(path) // checkDataDir reports a directory that cannot be read
	isNew := statErr != nil && !datadir.Exists(path+persistence.ChecksumSuffix)
	if isNew || databases.RestoresFromCopy(&set) {
		path = "" // rehearse with an empty database
	} else if err := writable.CheckOpenFile(path); err != nil {
		return nil, nil, err
	}
	keys, _ := databases.Keys(set.Config) // buildInputs reports invalid keys
	o := persistence.Options{Keys: keys, Checksums: !datadir.HasOutdatedChecksums(set.Data.Dir) && !datadir.IsLocked(set.Data.Dir)}
	db, err := persistence.RehearseFile(path, o)
	if empty := databases.CheckNotEmptied(set.Data.Dir); empty != nil {
		if err == nil {
			_ = db.Close() // it is in memory
		}
		err = empty
	}
	if errors.Is(err, persistence.ErrDamaged) && databases.CanRebuild(&set) {
		db, err = persistence.RehearseFile("", o) // the server would start empty, and rebuild the database from the Raft log
	}
	if err != nil {
		return nil, nil, databases.WithRestoreAdvice(&set, err)
	}
	return db, db.Close, nil
}

// rehearseStorage rehearses the steps that write to the databases: opening them, restoring the
// recovery copy, and creating the first administrator.
func (s *startup) rehearseStorage(ctx context.Context) {
	set := s.env.settings
	embeddedDB, release, err := rehearseEmbedded(set, nil)
	switch file := filepath.Join(set.Data.Dir, datadir.Database); {
	case err == nil:
		s.env.closers = append(s.env.closers, release)
	case errors.Is(err, persistence.ErrDamaged):
		s.addAs("database_damaged", err, "file", file)
	default:
		s.add(err)
	}
	s.embeddedDB, s.mainDB = embeddedDB, embeddedDB
	if set.Storage.External() {
		s.mainDB = s.rehearseExternal(ctx, embeddedDB)
	}
	if s.mainDB != nil {
		s.rehearseAdmin(ctx)
	}
}

// rehearseExternal returns a rehearsal of the external database, or nil if it would not open.
func (s *startup) rehearseExternal(ctx context.Context, embeddedDB *persistence.DB) *persistence.DB {
	set := s.env.settings
	o, _ := databases.External(set) // buildInputs reports invalid keys
	if info, err := os.Stat(set.Data.Dir); err == nil && info.IsDir() {
		o.LocalCopy = filepath.Join(set.Data.Dir, datadir.LocalCopy)
	}
	db, external, err := persistence.RehearseExternal(ctx, o)
	if s.add(err) {
		return nil
	}
	s.env.closers = append(s.env.closers, db.Close)
	s.external = external
	s.env.resolveNacosVersion(external)
	if embeddedDB == nil || external == nil || !isNewDataDir(set.Data.Dir) {
		return db
	}
	s.recoveryCopy = recoverycopy.New(embeddedDB, external, nil, nil) //nolint:contextcheck // New reads one row of a local file
	if set.Cluster.Standalone {
		if err := s.recoveryCopy.RehearseBegin(ctx); err != nil {
			s.add(recoverycopy.RestoreError(err))
		}
	}
	return db
}

// isNewDataDir reports whether no server has completed a start in dir.
func isNewDataDir(dir string) bool {
	return !datadir.Exists(filepath.Join(dir, datadir.Database)) || datadir.Exists(filepath.Join(dir, newDirMarker))
}

// rehearseAdmin runs bootstrapAdmin on the rehearsal of the main database.
func (s *startup) rehearseAdmin(ctx context.Context) {
	quiet := &env{settings: s.env.settings, log: slog.New(slog.DiscardHandler)}
	in := &s.env.inputs
	service, err := auth.New(ctx, auth.Options{
		Store: store.Plain(s.mainDB), External: s.external, Second: in.ldap, OIDC: in.oidc, Log: quiet.log,
	})
	if s.add(err) {
		return
	}
	s.env.closers = append(s.env.closers, service.Close)
	s.auth = &authPart{env: quiet, service: service}
	failed := s.add(s.auth.bootstrapAdmin(ctx))
	// bootstrapAdmin issues a setup code unless it finds or creates an administrator. The rehearsal discards
	// writes, so HasAdmin is true only for an administrator who already existed.
	s.createsAdmin = !failed && s.auth.setupCode == "" && !service.HasAdmin()
}
