package persistence

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"path/filepath"

	"gorm.io/gorm"

	"github.com/pharos-registry/pharos/persistence/atomicfile"
	"github.com/pharos-registry/pharos/persistence/seal"
)

// Image is a backup image: all durable data in one SQLite file with the embedded schema, whichever
// database it came from. Encrypted content stays encrypted.
type Image struct{ DB *DB }

// WriteImage writes a consistent backup image to a new file while writes continue. configDB is the
// database that holds configs: either the embedded database itself or the external one.
func WriteImage(ctx context.Context, path string, embedded, configDB *DB) error {
	if configDB.external == nil {
		return embedded.file.vacuumInto(path)
	}
	if t := configDB.tracker(); t != nil {
		return t.writeImage(ctx, path, embedded.file)
	}
	return configDB.external.writeImage(ctx, path, embedded.file)
}

// OpenImage checks the integrity of a backup image and migrates it to the current schema.
func OpenImage(path string, keys *seal.Keyring) (Image, error) {
	if err := checkSQLiteFile(path); err != nil {
		return Image{}, err
	}
	db, err := OpenFile(path, Options{Keys: keys})
	return Image{db}, err
}

// Counts returns the number of rows of each table.
func (img Image) Counts(ctx context.Context) (map[string]int64, error) {
	s := img.querier()
	tables, err := queryAll(ctx, s, "SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT GLOB 'sqlite_*' AND name NOT GLOB '*[^a-z0-9_]*'", nil, scanString)
	if err != nil {
		return nil, err
	}
	return s.countRows(ctx, tables)
}

func scanString(r *sql.Rows, s *string) error { return r.Scan(s) }

func (q querier) countRows(ctx context.Context, tables []string) (map[string]int64, error) {
	counts := map[string]int64{}
	for _, table := range tables {
		var n int64
		if _, err := q.queryRow(ctx, "SELECT COUNT(*) FROM "+table, nil, &n); err != nil {
			return nil, err
		}
		counts[table] = n
	}
	return counts, nil
}

func (img Image) querier() querier {
	return querier{run: img.DB.file.query, layout: img.DB.file.layout, keyring: img.DB.keyring}
}

// Unreadable counts the configs and canary versions that the configured keys cannot decrypt.
func (img Image) Unreadable(ctx context.Context) (n int, err error) {
	const cols = "SELECT tenant_id, group_id, data_id, content FROM "
	s := img.querier()
	err = s.eachRow(ctx, cols+"config_info UNION ALL "+cols+"config_info_gray", nil, func(r *sql.Rows) error {
		var k ConfigKey
		var stored string
		if err := r.Scan(&k.Tenant, &k.Group, &k.DataID, &stored); err != nil {
			return err
		}
		if _, err := s.decrypt(k, stored); err != nil {
			n++
		}
		return nil
	})
	return n, err
}

func (img Image) transact(fn func(*txn) error) error {
	f := img.DB.file
	return f.runExclusive(func() error {
		return f.write.Transaction(func(g *gorm.DB) error { return fn(&txn{g, f.layout, nil}) })
	})
}

// DropShared empties the image's shared tables, whose rows (configs, namespaces and accounts)
// belong in the external database when one is configured.
func (img Image) DropShared(ctx context.Context) error {
	err := img.transact(func(tx *txn) error {
		for _, table := range sharedTables() {
			if _, err := tx.exec("DELETE FROM " + table); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return img.DB.file.vacuum(ctx)
}

// Install closes the image and atomically makes it the database at path. It resets the applied
// index, so the database belongs to no Raft log.
func (img Image) Install(path string) error {
	err := img.transact(func(tx *txn) error {
		_, err := tx.exec("UPDATE pharos_meta SET applied = 0, moved = 0")
		return err
	})
	// SQLite would replay the write-ahead log of an earlier database into this one.
	if err := errors.Join(err, img.DB.file.runExclusive(img.DB.file.checkpoint), img.DB.Close(), removeSideFiles(path)); err != nil {
		return err
	}
	return Rename(img.DB.file.path, path)
}

// Rename syncs a file and renames it, so that after a power failure the new name holds either the
// whole file or its previous content.
func Rename(from, to string) error {
	f, err := os.OpenFile(from, os.O_RDWR, 0) //nolint:gosec // the caller has just written it
	if err != nil {
		return err
	}
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(from, to); err != nil {
		return err
	}
	_ = atomicfile.SyncDir(filepath.Dir(to)) // unsupported on Windows and some network file systems
	return nil
}
