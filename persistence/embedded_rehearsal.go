package persistence

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/driver"
	"github.com/ncruces/go-sqlite3/gormlite"
	"github.com/ncruces/go-sqlite3/vfs"
	"gorm.io/gorm"

	"github.com/pharos-registry/pharos/persistence/internal/pagesum"
)

// RehearseFile fails where [OpenFile] would fail, but creates, locks and changes no file. The
// database that it returns can be read, and discards all writes. It is empty if the file is missing.
// Do not call it while this process has the file open, because closing the file would release
// SQLite's locks.
func RehearseFile(path string, o Options) (*DB, error) {
	if o.Checksums && path != "" {
		if err := pagesum.Verify(path); err != nil {
			return nil, err
		}
	}
	d := &DB{log: o.logger(), keyring: o.Keys}
	d.file = newSQLiteDB(path, d, false)
	if err := d.file.openUntouched(); err != nil {
		return nil, errors.Join(asDamage(path, err), d.file.closeFile())
	}
	go d.file.discardWrites()
	return d, nil
}

// openUntouched opens one read connection to the file, or to an empty database in memory.
func (d *sqliteDB) openUntouched() error {
	info, err := os.Stat(d.path)
	if ignoreAbsent(err) != nil {
		return err
	}
	empty, dsn := err != nil || info.Size() == 0, fileURI(d.path, "mode=ro&immutable=1")
	if empty {
		dsn = "file::memory:"
	} else if wal, err := os.Stat(d.path + "-wal"); err == nil && wal.Size() > 0 {
		// An immutable database ignores its write-ahead log. In the exclusive locking mode, SQLite
		// indexes the log in memory instead of in a file.
		vfs.Register(untouchedVFSName, untouchedVFS{})
		dsn = fileURI(d.path, "mode=ro&vfs="+untouchedVFSName+"&_pragma=locking_mode(exclusive)&_pragma=temp_store(memory)")
	}
	pool, err := driver.Open(dsn)
	if err != nil {
		return err
	}
	pool.SetMaxOpenConns(1) // each connection would have its own database in memory
	g, err := gorm.Open(gormlite.OpenDB(pool), gormConfig())
	if err != nil {
		return errors.Join(err, pool.Close())
	}
	d.read = g
	if empty {
		return migrateSchema(g)
	}
	_, _, err = schemaVersion(g)
	return err
}

// discardWrites replaces the writer goroutine in a rehearsal.
func (d *sqliteDB) discardWrites() {
	defer close(d.done)
	for {
		select {
		case r := <-d.queue:
			r.response <- writeResponse{res: Result{N: 1}}
		case <-d.stop:
			return
		}
	}
}

const untouchedVFSName = "untouched"

// untouchedVFS opens existing files for reading, and takes no locks.
type untouchedVFS struct{}

// Open implements vfs.VFS.
func (untouchedVFS) Open(name string, flags vfs.OpenFlag) (vfs.File, vfs.OpenFlag, error) {
	f, err := os.Open(name) //nolint:gosec // the path comes from the settings
	if err != nil {
		return nil, flags, vfs.SystemError(err, sqlite3.CANTOPEN)
	}
	return untouchedFile{f}, flags&^(vfs.OPEN_READWRITE|vfs.OPEN_CREATE) | vfs.OPEN_READONLY, nil
}

// Access implements vfs.VFS.
func (untouchedVFS) Access(name string, _ vfs.AccessFlag) (bool, error) {
	_, err := os.Stat(name)
	return !errors.Is(err, fs.ErrNotExist), nil
}

func (untouchedVFS) Delete(string, bool) error                { return sqlite3.READONLY }
func (untouchedVFS) FullPathname(name string) (string, error) { return filepath.Abs(name) }

// untouchedFile is a file of untouchedVFS.
type untouchedFile struct{ *os.File }

// Size implements vfs.File.
func (f untouchedFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

func (untouchedFile) Sync(vfs.SyncFlag) error                         { return nil }
func (untouchedFile) Lock(vfs.LockLevel) error                        { return nil }
func (untouchedFile) Unlock(vfs.LockLevel) error                      { return nil }
func (untouchedFile) CheckReservedLock() (bool, error)                { return false, nil }
func (untouchedFile) SectorSize() int                                 { return 0 }
func (untouchedFile) DeviceCharacteristics() vfs.DeviceCharacteristic { return 0 }
