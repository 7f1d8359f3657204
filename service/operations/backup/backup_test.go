package backup_test

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/operations/backup"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

func options(t *testing.T, db *persistence.DB, backups backup.Store) backup.Options {
	t.Helper()
	return backup.Options{
		Embedded: store.Plain(db), Rows: store.Plain(db), Store: backups, Temp: t.TempDir(),
		Node: "node", Version: "1.2.3", Log: slog.New(slog.DiscardHandler),
	}
}

// fixture is a node with one config and a backup directory.
type fixture struct {
	*backup.Service

	t         *testing.T
	node      *st.Node
	dir, temp string
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	c, dir := st.New(t, 1), t.TempDir()
	o := options(t, c.DB, backup.Directory(dir))
	l := &fixture{backup.New(o), t, c.Nodes[0], dir, o.Temp}
	t.Cleanup(func() { st.Must(t, l.Close()) })
	l.publish("first")
	return l
}

func (l *fixture) publish(content string) { l.node.Publish(st.Config("", "app"), content) }

func (l *fixture) create() backup.File {
	l.t.Helper()
	faketime.Pass(time.Second) // backups are named by their time
	f, err := l.Create(l.t.Context())
	st.Must(l.t, err)
	return f
}

// content returns the config's content in the named backup, or the error message.
func (l *fixture) content(name string) (content string) {
	err := l.Read(l.t.Context(), name, func(db *persistence.DB) error {
		c, err := db.LiveConfig(l.t.Context(), st.Config("", "app"))
		if c != nil {
			content = c.Content
		}
		return err
	})
	if err != nil {
		return err.Error()
	}
	return content
}

func countFiles(t *testing.T, dir string) int {
	t.Helper()
	all, err := os.ReadDir(dir)
	st.Must(t, err)
	return len(all)
}

func TestCreateReadDelete(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, ctx := newFixture(t), t.Context()
		older := l.create()
		l.publish("second")
		newer := l.create()
		all, err := l.List(ctx)
		st.Must(t, err)
		st.Equal(t, "the list", all, []backup.File{newer, older})
		st.Equal(t, "contents", []string{l.content(older.Name), l.content(newer.Name)}, []string{"first", "second"})
		m, err := l.Verify(ctx, older.Name)
		st.Must(t, err)
		st.Equal(t, "the manifest", m.Node+" "+m.Version+" "+m.String(), "node 1.2.3 2000-01-01T00:00:01Z; configs: 1, namespaces: 1, users: 0, persistent instances: 0")

		st.Must(t, l.Delete(ctx, older.Name))
		for name, code := range map[string]service.Code{older.Name: service.NotFound, "../" + newer.Name: service.BadParam, "pharos.db": service.BadParam} {
			_, err := l.Verify(ctx, name)
			st.Refused(t, "verify "+name, err, code)
			st.Refused(t, "download "+name, l.Download(ctx, new(bytes.Buffer), name), code)
			st.Refused(t, "delete "+name, l.Delete(ctx, name), code)
		}

		st.RunFor(t, 4*time.Minute, l.Run)
		st.Equal(t, "unpacked while people may browse", countFiles(t, l.temp), 1)
		st.RunFor(t, time.Minute, l.Run)
		st.Equal(t, "unpacked later", countFiles(t, l.temp), 0)

		for i := range 99 {
			st.Must(t, os.WriteFile(filepath.Join(l.dir, fmt.Sprint(i, ".zip")), nil, 0o600))
		}
		_, err = l.Create(ctx)
		st.Refused(t, "the 101st", err, service.TooLarge)
	})
}

func TestDamagedBackups(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		var whole bytes.Buffer
		st.Must(t, l.Download(t.Context(), &whole, ""))
		st.Equal(t, "stored by a download", countFiles(t, l.dir), 0)
		z, err := zip.NewReader(bytes.NewReader(whole.Bytes()), int64(whole.Len()))
		st.Must(t, err)
		edited := func(member, from, to string) []byte {
			var b bytes.Buffer
			out := zip.NewWriter(&b)
			for _, f := range z.File {
				data, err := fs.ReadFile(z, f.Name)
				st.Must(t, err)
				if f.Name == member {
					data = bytes.ReplaceAll(data, []byte(from), []byte(to))
				}
				w, err := out.CreateHeader(&zip.FileHeader{Name: f.Name})
				st.Must(t, err)
				_, err = w.Write(data)
				st.Must(t, err)
			}
			st.Must(t, out.Close())
			return b.Bytes()
		}
		verify := func(data []byte) error {
			st.Must(t, os.WriteFile(filepath.Join(l.dir, "copied.zip"), data, 0o600))
			_, err := l.Verify(t.Context(), "copied.zip")
			return err
		}
		st.Must(t, verify(whole.Bytes()))
		for want, data := range map[string][]byte{
			"not a valid zip":             whole.Bytes()[:whole.Len()/2],
			"checksum":                    edited("pharos.db", "first", "worst"),
			"use a newer version":         edited("manifest.json", `"format":1`, `"format":99`),
			"failed to read the manifest": edited("manifest.json", "{", ""),
		} {
			if err := verify(data); !service.Is(err, service.BadParam) || !strings.Contains(err.Error(), want) {
				t.Errorf("%v, want %q", err, want)
			}
			st.Equal(t, "files left", countFiles(t, l.temp), 0)
		}
	})
}

// Only one backup is unpacked at a time, yet each concurrent reader sees the backup that it
// requested.
func TestConcurrentReaders(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		backups := map[string]string{l.create().Name: "first"}
		l.publish("second")
		backups[l.create().Name] = "second"
		st.Go(t, l.Run)
		var users sync.WaitGroup
		use := func(fn func()) {
			users.Go(func() {
				for range 2 {
					time.Sleep(5 * time.Minute) // coincides with Run evicting the unpacked backup
					fn()
				}
			})
		}
		for name, want := range backups {
			use(func() { st.Equal(t, name, l.content(name), want) })
		}
		use(func() { st.Equal(t, "a download", l.Download(t.Context(), new(bytes.Buffer), ""), nil) })
		users.Wait()
	})
}

func TestWriteFileIsAtomic(t *testing.T) {
	t.Parallel()
	dir, full := t.TempDir(), errors.New("the disk is full")
	path, left := filepath.Join(dir, "a.zip"), filepath.Join(dir, ".pharos-killed.part")
	st.Must(t, os.WriteFile(left, nil, 0o600))
	if err := backup.WriteFile(path, func(*os.File) error { return full }); !errors.Is(err, full) {
		t.Error(err)
	}
	st.Equal(t, "files beside one that another process may be writing", countFiles(t, dir), 1)

	old := time.Now().Add(-2 * backup.Timeout)
	st.Must(t, os.Chtimes(left, old, old))
	st.Must(t, backup.WriteFile(path, func(*os.File) error { return nil }))
	st.Equal(t, "files once that one is old", countFiles(t, dir), 1)
	_, err := os.Stat(path)
	st.Must(t, err)
}
