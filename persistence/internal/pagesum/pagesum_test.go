package pagesum

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/util/vfsutil"
	"github.com/ncruces/go-sqlite3/vfs"

	"github.com/pharos-registry/pharos/test/support/need"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// watchedVFS calls a function after each change to a file, before the Guard has seen it.
type watchedVFS struct {
	vfs.VFS

	changed func()
}

func (v watchedVFS) OpenFilename(name *vfs.Filename, flags vfs.OpenFlag) (vfs.File, vfs.OpenFlag, error) {
	f, flags, err := vfsutil.WrapOpenFilename(v.VFS, name, flags)
	return watchedFile{f, v.changed}, flags, err
}

type watchedFile struct {
	vfs.File

	changed func()
}

func (f watchedFile) SharedMemory() vfs.SharedMemory { return vfsutil.WrapSharedMemory(f.File) }

func (f watchedFile) WriteAt(p []byte, off int64) (int, error) {
	f.changed()
	defer f.changed()
	return f.File.WriteAt(p, off)
}

func (f watchedFile) Truncate(size int64) error {
	defer f.changed()
	return f.File.Truncate(size)
}

func connect(t *testing.T, path string, changed func(), report func(error)) (c *sqlite3.Conn, closeAll func()) {
	t.Helper()
	g, err := Open(path, report)
	must(t, err)
	vfs.Register(g.VFS, &guardedVFS{watchedVFS{vfs.Find(""), changed}, g})
	c, err = sqlite3.Open("file:" + path + "?_pragma=journal_mode(wal)&_pragma=cache_size(5)&vfs=" + g.VFS)
	must(t, err)
	return c, func() { must(t, errors.Join(c.Close(), g.Close())) }
}

func TestCrashNeverLooksLikeDamage(t *testing.T) {
	const insert = "INSERT INTO t SELECT randomblob(3000) FROM generate_series(1, 20);"
	path := filepath.Join(t.TempDir(), "db")
	for _, sync := range []string{"full", "normal"} {
		var failed error
		verify := func() { failed = errors.Join(failed, Verify(path)) }
		c, closeAll := connect(t, path, verify, func(err error) { t.Error(err) })
		for _, statement := range []string{
			"PRAGMA synchronous = " + sync, "PRAGMA journal_size_limit = 10000", "CREATE TABLE IF NOT EXISTS t (x)", insert,
			"BEGIN;" + insert + "ROLLBACK", "BEGIN;" + insert + "UPDATE t SET x = randomblob(3000); COMMIT", // both exceed the cache
			"PRAGMA wal_checkpoint", "DELETE FROM t WHERE rowid > 3", "VACUUM", "PRAGMA wal_checkpoint(TRUNCATE)", insert,
			fmt.Sprintf("VACUUM INTO '%s.%s'", path, sync), "PRAGMA integrity_check",
		} {
			must(t, c.Exec(statement))
			verify()
			if failed != nil {
				t.Fatalf("%s: %v", statement, failed)
			}
		}
		closeAll()
		must(t, errors.Join(failed, Verify(path)))
	}
}

func TestReadFindsDamage(t *testing.T) {
	need.Unix(t, "to create symbolic links")
	for suffix, prepare := range map[string]string{"": "PRAGMA wal_checkpoint(TRUNCATE)", walSuffix: ""} {
		link := filepath.Join(t.TempDir(), "link") // SQLite resolves links before it opens a file
		must(t, os.Symlink(t.TempDir(), link))
		var reported error
		path := filepath.Join(link, "db")
		c, closeAll := connect(t, path, func() {}, func(err error) { reported = err })
		must(t, c.Exec("PRAGMA synchronous = full; CREATE TABLE t AS SELECT printf('%20000s', 'pool=20') AS x;"+prepare))
		data, err := os.ReadFile(path + suffix)
		must(t, errors.Join(err, os.WriteFile(path+suffix, bytes.ReplaceAll(data, []byte("pool=20"), []byte("pool=00")), 0o600)))
		if err := c.Exec("PRAGMA shrink_memory; SELECT x FROM t"); !errors.Is(err, sqlite3.IOERR_DATA) || !errors.Is(reported, ErrDamaged) {
			t.Errorf("db%s: the read returned %v and reported %v", suffix, err, reported)
		}
		closeAll()
		if !errors.Is(Verify(path), ErrDamaged) {
			t.Errorf("db%s: closing the database hid the damage", suffix)
		}
	}
}

func TestLostCommitIsDamage(t *testing.T) {
	for name, statement := range map[string]string{
		"small":                 "INSERT INTO t VALUES (1)",
		"larger than the cache": "BEGIN; INSERT INTO t SELECT randomblob(3000) FROM generate_series(1, 20); UPDATE t SET x = randomblob(3000); COMMIT",
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "db")
			c, closeAll := connect(t, path, func() {}, func(err error) { t.Error(err) })
			defer closeAll()
			must(t, c.Exec("PRAGMA synchronous = full; CREATE TABLE t (x)"))
			before, err := os.Stat(path + walSuffix)
			must(t, errors.Join(err, c.Exec(statement)))
			crashed := t.TempDir()
			must(t, os.CopyFS(crashed, os.DirFS(filepath.Dir(path))))
			copied := filepath.Join(crashed, "db")
			must(t, Verify(copied))
			must(t, os.Truncate(copied+walSuffix, before.Size()))
			if err := Verify(copied); !errors.Is(err, ErrDamaged) {
				t.Errorf("a log without its last commit: got %v, want ErrDamaged", err)
			}
		})
	}
}
