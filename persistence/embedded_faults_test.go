package persistence_test

import (
	"bytes"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
)

// createWithSQL creates an embedded database, runs statements on the closed file, and returns its
// path.
func createWithSQL(t *testing.T, statements string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "p.db")
	if err := must(persistence.OpenFile(path, persistence.Options{Replayed: true}))(t).Close(); err != nil {
		t.Fatal(err)
	}
	raw := must(sql.Open("sqlite3", path))(t)
	_, err := raw.ExecContext(t.Context(), statements)
	if err := errors.Join(err, raw.Close()); err != nil {
		t.Fatal(err)
	}
	return path
}

// openWithSQL opens a new embedded database that statements have modified.
func openWithSQL(t *testing.T, statements string) *persistence.DB {
	t.Helper()
	db := must(persistence.OpenFile(createWithSQL(t, statements), persistence.Options{Replayed: true}))(t)
	t.Cleanup(func() { _ = db.Close() })
	return db
}

func TestGroupCommitIsolatesFailedOp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		db := openWithSQL(t, "DROP TABLE roles")
		release := make(chan struct{})
		ops := []persistence.Op{
			persistence.BeforeCommit(publish("first", "x"), func() { <-release }), // the other ops queue up as one group
			publish("before", "x"), persistence.AddRole{Role: "r", User: "u"}, publish("after", "x"),
		}
		errs := make([]error, len(ops))
		for i, op := range ops {
			go func() { _, errs[i] = db.Apply(t.Context(), op) }()
			synctest.Wait()
		}
		close(release)
		synctest.Wait()
		if errs[0] != nil || errs[1] != nil || errs[2] == nil || errs[3] != nil {
			t.Errorf("got %v, want only the third op to fail", errs)
		}
		for _, name := range []string{"before", "after"} {
			if h := must(db.HistoryOf(t.Context(), key(name), 1, 10))(t); h.Total != 1 {
				t.Errorf("config %s was written %d times, want once", name, h.Total)
			}
		}
	})
}

// A database file is complete without its write-ahead log soon after the last write.
func TestPeriodicCheckpoint(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "p.db")
		var log bytes.Buffer
		db := must(persistence.OpenFile(path, persistence.Options{Replayed: true, Log: slog.New(slog.NewTextHandler(&log, nil))}))(t)
		defer func() { _ = db.Close() }()
		mustApply(t, db, publish("a", "checkpointed content"))
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		if !bytes.Contains(must(os.ReadFile(path))(t), []byte("checkpointed content")) {
			t.Errorf("the write is missing from the database file; logged: %s", log.String())
		}
	})
}

func TestClosedEmbeddedDatabase(t *testing.T) {
	t.Parallel()
	db, log := openLog(t)
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	for name, call := range map[string]func() error{
		"write":    func() error { _, err := db.Apply(t.Context(), publish("a", "x")); return err },
		"read":     func() error { _, err := db.Config(t.Context(), key("a")); return err },
		"leases":   func() error { _, err := db.Leases(t.Context()); return err },
		"blank":    func() error { _, err := db.Blank(t.Context()); return err },
		"identity": func() error { _, err := db.Identity(t.Context(), db.Apply); return err },
		"snapshot": func() error { _, err := log.Snapshot(); return err },
		"backup":   func() error { return persistence.WriteImage(t.Context(), filepath.Join(t.TempDir(), "image"), db, db) },
		"reseal":   func() error { _, err := db.Reseal(t.Context()); return err },
		"health":   func() error { return db.Health(t.Context())[0].Down },
		"forget":   log.Forget,
	} {
		if err := call(); !errors.Is(err, persistence.ErrClosed) {
			t.Errorf("%s: got %v, want ErrClosed", name, err)
		}
	}
}

// A node that skipped an entry would silently diverge from the others, so it must stop instead.
func TestLogStopsAtEntryThatItCannotApply(t *testing.T) {
	t.Parallel()
	db := openWithSQL(t, "DROP TABLE roles")
	log := persistence.NewLog(db)
	for name, tt := range map[string]struct{ entry, want string }{
		"unknown op":           {"\xff\xff{}", "unknown op code"},
		"truncated fence":      {"\x00\x02\x00\x09{}", "invalid fence"},
		"malformed fence":      {"\x00\x02\x00\x01{", "invalid fence"},
		"truncated annotation": {"\x00\x03\x00\x00\x00\x09x", "invalid annotation"},
		"database failure":     {string(must(persistence.Marshal(persistence.AddRole{Role: "r", User: "u"}))(t)), "no such table"},
	} {
		t.Run(name, func(t *testing.T) {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, tt.want) {
					t.Errorf("got panic %q, want %q", got, tt.want)
				}
				if n := must(log.Applied())(t); n != 0 || must(db.Config(t.Context(), key("a")))(t) != nil {
					t.Errorf("part of the batch took effect; applied index %d", n)
				}
			}()
			log.ApplyBatch(append(logEntries(t, 1, publish("a", "x")), persistence.Entry{Index: 2, Data: []byte(tt.entry)}))
		})
	}
}

func TestFailedRestoreKeepsDatabase(t *testing.T) {
	t.Parallel()
	db, log := openLog(t)
	log.ApplyBatch(logEntries(t, 1, publish("a", "kept")))
	newer := must(os.ReadFile(createWithSQL(t, "PRAGMA user_version = 9999")))(t)
	for name, tt := range map[string]struct {
		snapshot io.Reader
		want     string
	}{
		"interrupted transfer": {io.MultiReader(bytes.NewReader(newer), iotest.ErrReader(io.ErrUnexpectedEOF)), "unexpected EOF"},
		"truncated file":       {bytes.NewReader(newer[:len(newer)/2]), "snapshot"},
		"newer schema":         {bytes.NewReader(newer), "upgrade Pharos"},
	} {
		if err := log.Restore(tt.snapshot); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %v, want %q", name, err, tt.want)
		}
		if c := must(db.Config(t.Context(), key("a")))(t); c == nil {
			t.Errorf("%s: the config is gone", name)
		}
	}
}

func TestOpenRejectsNewerSchema(t *testing.T) {
	t.Parallel()
	if _, err := persistence.Open(createWithSQL(t, "PRAGMA user_version = 9999")); err == nil || !strings.Contains(err.Error(), "upgrade Pharos") {
		t.Errorf("got %v, want advice to upgrade", err)
	}
}

func TestImageCountsUnreadableContent(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	db := must(persistence.OpenFile(filepath.Join(dir, "p.db"), persistence.Options{Replayed: true, Keys: newKeyring(t, false, "old")}))(t)
	defer func() { _ = db.Close() }()
	mustApply(t, db, publish("a", "x"))
	mustApply(t, db, persistence.PublishGray{ConfigKey: key("a"), Writer: writer("x"), Name: "beta", Rule: persistence.BetaRule("10.0.0.1"), Content: "g", MD5: digest("g")})
	path := filepath.Join(dir, "image")
	if err := persistence.WriteImage(t.Context(), path, db, db); err != nil {
		t.Fatal(err)
	}
	for id, want := range map[string]int{"old": 0, "new": 2} {
		img := must(persistence.OpenImage(path, newKeyring(t, false, id)))(t)
		got, err := img.Unreadable(t.Context())
		if err := errors.Join(err, img.DB.Close()); err != nil || got != want {
			t.Errorf("key %s: %d unreadable rows and error %v, want %d", id, got, err, want)
		}
	}
}
