package offline

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/pharos-registry/pharos/cmd/internal/databases"
	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/recoverycopy"
	"github.com/pharos-registry/pharos/service/operations/backup"
)

// Restore restores a backup into the data directory and the external database of a new server.
type Restore struct {
	Settings    *settings.Settings
	From        string // a file path, or a backup name in the configured store
	KeepMySQL   bool   // leave the external database (MySQL or PostgreSQL) unchanged
	WithoutKeys bool   // restore even if some content cannot be decrypted
}

// Run performs the restore. It never overwrites existing data, and can be repeated after an
// interruption.
func (r Restore) Run(ctx context.Context) (_ *backup.Manifest, err error) {
	dir := r.Settings.Data.Dir
	lock, err := datadir.Open(dir)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	if err := r.checkTarget(); err != nil {
		return nil, err
	}
	a, err := r.openArchive(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, a.Close()) }()
	if !r.WithoutKeys && !r.KeepMySQL {
		if err := a.CheckKeys(ctx); err != nil {
			return nil, fmt.Errorf("%w; if the encryption key is lost, add --without-keys", err)
		}
	}
	if r.Settings.Storage.External() {
		if err := r.loadExternal(ctx, a); err != nil {
			return nil, fmt.Errorf("failed to restore into the external database: %w", err)
		}
	}
	if err := r.install(ctx, a); err != nil {
		if r.Settings.Storage.External() && !r.KeepMySQL {
			return nil, fmt.Errorf("%w; the database is restored, but the data directory is not; run the command again to finish the restore", err)
		}
		return nil, fmt.Errorf("%w; the data directory is not restored yet; run the command again to finish the restore", err)
	}
	return &a.Manifest, nil
}

// install restores the data directory.
func (r Restore) install(ctx context.Context, a *backup.Archive) error {
	dir := r.Settings.Data.Dir
	if r.Settings.Storage.External() {
		if err := errors.Join(a.Image.DropShared(ctx), recoverycopy.ClaimForImage(ctx, a.Image)); err != nil {
			return err
		}
	}
	if err := a.Image.BeginGeneration(ctx); err != nil {
		return err
	}
	if err := errors.Join(os.RemoveAll(filepath.Join(dir, datadir.RaftMark)), os.RemoveAll(filepath.Join(dir, datadir.RejoinMarker))); err != nil {
		return err
	}
	if err := a.Image.Install(filepath.Join(dir, datadir.Database)); err != nil {
		return err
	}
	return os.RemoveAll(filepath.Join(dir, datadir.RestoreMarker))
}

func (r Restore) checkTarget() error {
	dir := r.Settings.Data.Dir
	if r.KeepMySQL && !r.Settings.Storage.External() {
		return errors.New("--keep-database requires an external database; pass the settings of a server that uses MySQL or PostgreSQL")
	}
	// Existing files are accepted only if they are left over from an interrupted restore.
	for _, name := range []string{datadir.Database, datadir.Raft} {
		if datadir.Exists(filepath.Join(dir, name)) && datadir.CheckNoPendingRestore(dir) == nil {
			return fmt.Errorf("data directory %s already contains data; move the data elsewhere or choose a new directory with --data", dir)
		}
	}
	return nil
}

func (r Restore) openArchive(ctx context.Context) (*backup.Archive, error) {
	keys, err := databases.Keys(r.Settings.Config)
	if err != nil {
		return nil, err
	}
	temp := filepath.Join(r.Settings.Data.Dir, datadir.Temp)
	if datadir.Exists(r.From) || r.From != filepath.Base(r.From) {
		return backup.Open(ctx, r.From, temp, keys)
	}
	store, err := databases.OpenBackupStore(r.Settings)
	if err != nil {
		return nil, err
	}
	return backup.Fetch(ctx, store, r.From, temp, keys)
}

// loadExternal restores the shared tables into the external database, unless KeepMySQL is set. It
// writes datadir.RestoreMarker before the first row.
func (r Restore) loadExternal(ctx context.Context, a *backup.Archive) error {
	o, err := databases.External(*r.Settings)
	if err != nil || r.KeepMySQL {
		return err
	}
	to, err := persistence.OpenExternal(ctx, o)
	if err != nil {
		return err
	}
	marker := filepath.Join(r.Settings.Data.Dir, datadir.RestoreMarker)
	pendingChecksum, _ := os.ReadFile(marker) //nolint:gosec // the operator configures the directory
	// The marker shows whether an interrupted restore used the same backup.
	resumed := string(pendingChecksum) == a.Manifest.SHA256
	wasEmpty := false // Load calls the function only if the database is empty
	err = a.Image.Load(ctx, to, resumed, func() error {
		wasEmpty = true
		return backup.WriteFile(marker, func(f *os.File) error {
			_, err := f.WriteString(a.Manifest.SHA256)
			return err
		})
	})
	if errors.Is(err, persistence.ErrExists) && !wasEmpty {
		err = errors.New("the database already contains data; use an empty database, or add --keep-database to restore only the data directory")
	} else if err != nil && wasEmpty {
		err = fmt.Errorf("%w; the database has either all of the rows or none; run the command again to finish the restore", err)
	}
	return errors.Join(err, to.Close())
}
