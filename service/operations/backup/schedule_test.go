package backup_test

import (
	"context"
	"io"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/operations/backup"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// corruptStore returns corrupted content for every file.
type corruptStore struct{ backup.Directory }

func (corruptStore) Get(context.Context, string) (io.ReadCloser, error) {
	return io.NopCloser(strings.NewReader("rot")), nil
}

func TestSchedule(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		db, dir := st.New(t, 0).DB, backup.Directory(t.TempDir())
		st.Must(t, os.WriteFile(string(dir)+"/pharos-20990101-235959.000-auto.zip", nil, 0o600))
		run := func(d time.Duration, store backup.Store, leads bool, want string) backup.Schedule {
			t.Helper()
			o := options(t, db, store)
			o.Interval, o.Keep, o.Schedules = time.Hour, 2, func() bool { return leads }
			s := backup.New(o)
			st.RunFor(t, d, s.Run)
			all, err := s.List(t.Context())
			st.Must(t, err)
			st.Equal(t, "backups", st.Join(all[1:], func(f backup.File) string { return f.Created.Format("15:04") }), want)
			return s.Schedule()
		}
		run(20*time.Minute, dir, false, "")
		run(time.Hour, dir, true, "01:00, 00:20")
		run(30*time.Minute, dir, true, "01:00, 00:20") // a restart does not repeat a backup
		failed := run(11*time.Minute, corruptStore{dir}, true, "01:00, 00:20")
		st.Equal(t, "the error", failed.Error, "failed to verify the uploaded backup: checksum mismatch")
		st.Equal(t, "failures", failed.Failures, 3)
		run(time.Minute, dir, true, "02:01, 01:00")
	})
}

func TestForeignBackupsAreRetained(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		good, empty := st.New(t, 1), st.New(t, 0).DB
		good.Nodes[0].Publish(st.Config("", "app"), "x")
		dir := backup.Directory(t.TempDir())
		run := func(db *persistence.DB, identified bool, want string, foreign int) {
			t.Helper()
			o := options(t, db, dir)
			o.Interval, o.Keep, o.Schedules = time.Hour, 2, func() bool { return true }
			if identified {
				o.Identity = func(ctx context.Context) (persistence.Identity, error) {
					id, err := db.Identity(ctx, db.Apply)
					return persistence.Identity{Embedded: id, Rows: id}, err
				}
			}
			s := backup.New(o)
			st.RunFor(t, 3*time.Hour-time.Second, s.Run)
			time.Sleep(time.Second)
			all, err := s.List(t.Context())
			st.Must(t, err)
			st.Equal(t, "backups", st.Join(all, func(f backup.File) string { return f.Created.Format("15") }), want)
			st.Equal(t, "of other data", s.Schedule().Foreign, foreign)
		}
		run(good.DB, false, "02, 01", 0) // untagged names, as written by earlier releases
		run(good.DB, true, "05, 04", 0)
		run(empty, true, "08, 07, 05, 04", 2)
		run(good.DB, true, "11, 10, 08, 07", 2)

		dir = backup.Directory(t.TempDir())
		run(good.DB, false, "14, 13", 0)
		run(empty, true, "17, 16, 14, 13", 2)
	})
}
