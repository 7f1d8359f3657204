package persistence

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/ncruces/go-sqlite3/gormlite"
	"gorm.io/gorm"

	"github.com/pharos-registry/pharos/persistence/atomicfile"
)

// fileURI returns the SQLite URI for path. It escapes the path, because "?", "#" and "%" are
// special in a URI.
func fileURI(path, options string) string {
	return "file:" + (&url.URL{Path: path}).EscapedPath() + "?" + options
}

// legacyPath returns the file that earlier versions opened instead of path, because they did not
// escape it. It returns "" if they opened path itself.
func legacyPath(path string) string {
	cut, _, _ := strings.Cut(path, "#")
	cut, _, _ = strings.Cut(cut, "?")
	used, err := url.PathUnescape(cut)
	if err != nil || used == path { // SQLite rejected paths that it could not decode
		return ""
	}
	return used
}

// Reclaim recovers data that an earlier version stored in the wrong file because path contains URI
// metacharacters. It acts only if the file at path exists and is empty, as that version left it. It
// returns the name of the other file, or "" if there was nothing to recover. The other file is not
// modified, because several servers may have used it.
func Reclaim(ctx context.Context, path string) (from string, err error) {
	from = legacyPath(path)
	if from == "" {
		return "", nil
	}
	if info, err := os.Stat(path); err != nil || info.Size() > 0 {
		return "", ignoreAbsent(err)
	}
	other, err := os.Stat(from)
	if err != nil || !other.Mode().IsRegular() || other.Size() == 0 {
		return "", ignoreAbsent(err)
	}
	next := path + reclaimSuffix
	if err = copySQLiteFile(ctx, from, next); err == nil {
		err = os.Rename(next, path)
	}
	if err == nil {
		err = atomicfile.SyncDir(filepath.Dir(path))
	}
	if err != nil {
		return "", errors.Join(fmt.Errorf("failed to recover %s from %s, where an earlier version stored its data; "+
			"fix the cause, or move %s aside to start with an empty database: %w", path, from, path, err), os.RemoveAll(next))
	}
	return from, nil
}

// removeFile removes a file if it exists. It checks first, because on a read-only file system,
// os.Remove fails even for a missing file.
func removeFile(path string) (removed bool, err error) {
	if _, err := os.Lstat(path); err != nil {
		return false, ignoreAbsent(err)
	}
	return true, os.Remove(path)
}

func ignoreAbsent(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// copySQLiteFile makes a consistent copy of an SQLite file that other processes may be using.
func copySQLiteFile(ctx context.Context, from, to string) error {
	if err := os.RemoveAll(to); err != nil {
		return err
	}
	g, err := gorm.Open(gormlite.Open(fileURI(from, "mode=rw&_pragma=busy_timeout(10000)")), gormConfig())
	if err != nil {
		return err
	}
	err = runQuery(ctx, g.Statement.ConnPool, "VACUUM INTO ?", []any{fileURI(to, "")}, func(*sql.Rows) error { return nil })
	if err := errors.Join(err, closeDB(g)); err != nil {
		return err
	}
	if err := os.Chmod(to, 0o600); err != nil { // the database holds password hashes
		return err
	}
	if err := checkSQLiteFile(to); err != nil { //nolint:contextcheck // the check cannot be canceled
		return err
	}
	return syncFile(to)
}

func syncFile(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0) //nolint:gosec // the path is derived from the database's
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// Suffixes of the temporary files next to a database.
const (
	snapshotSuffix = ".snapshot"
	restoreSuffix  = ".restore"
	reclaimSuffix  = ".reclaim"
)

// removeTempFiles removes the temporary files that a killed process left next to the database.
func removeTempFiles(path string) error {
	var err error
	for _, suffix := range []string{snapshotSuffix, restoreSuffix, reclaimSuffix} {
		for _, more := range []string{"", "-journal", "-wal", "-shm"} {
			_, failed := removeFile(path + suffix + more)
			err = errors.Join(err, failed)
		}
	}
	return err
}
