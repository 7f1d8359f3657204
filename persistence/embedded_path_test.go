package persistence_test

import (
	"database/sql"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/persistence"
)

// A database whose path contains URI metacharacters must be created at exactly that path.
func TestPathWithURIMetacharacters(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	for _, name := range []string{"node#1", "node#2", "a?b", "a%41", "a%zz", "a b", "配置", "a&b=c", "file:x", "a//b"} {
		path := root + "/" + name + "/p.db"
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		db := must(persistence.Open(path))(t)
		if c := must(db.Contents(t.Context()))(t); !c.Empty() {
			t.Errorf("%s reads what another one wrote: %+v", name, c)
		}
		must(db.Apply(t.Context(), publish("x", "text")))(t)
		r := must(persistence.NewLog(db).Snapshot())(t)
		if err := persistence.NewLog(db).Restore(r); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if c := must(db.Contents(t.Context()))(t); c.Configs != 1 {
			t.Errorf("%s holds %d configs after a snapshot", name, c.Configs)
		}
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
		if info := must(os.Stat(path))(t); info.Size() == 0 {
			t.Errorf("%s: the file is empty", name)
		}
	}
	for _, e := range must(os.ReadDir(root))(t) {
		if !e.IsDir() {
			t.Errorf("a file beside the folders: %s", e.Name())
		}
	}
}

// Reclaim recovers the data that an earlier version wrote to the unescaped path.
func TestReclaim(t *testing.T) {
	t.Parallel()
	for name, used := range map[string]string{"node#1": "node", "node?1": "node", "node%41": "nodeA/p.db"} {
		root := t.TempDir()
		path := filepath.Join(root, name, "p.db")
		old := filepath.Join(root, used)
		for _, p := range []string{path, old} {
			if err := os.MkdirAll(filepath.Dir(p), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		writeLegacyDatabase(t, old)
		if from := must(persistence.Reclaim(t.Context(), path))(t); from != "" {
			t.Errorf("%s: a directory that was never used got the data of %s", name, from)
		}
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if from := must(persistence.Reclaim(t.Context(), path))(t); from != old {
			t.Errorf("%s: the data came from %q, not from %s", name, from, old)
		}
		for _, p := range []string{path, old} {
			db := must(persistence.Open(p))(t)
			if c := must(db.Contents(t.Context()))(t); c.Configs != 1 {
				t.Errorf("%s has %d configs", p, c.Configs)
			}
			if err := db.Close(); err != nil {
				t.Fatal(err)
			}
		}
		if from := must(persistence.Reclaim(t.Context(), path))(t); from != "" {
			t.Errorf("%s: a database with rows was replaced by %s", name, from)
		}
	}
}

// Reclaim must fail instead of starting empty if the old file is corrupt.
func TestReclaimDamaged(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	path := filepath.Join(root, "node#1", "p.db")
	if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	for p, text := range map[string]string{path: "", filepath.Join(root, "node"): strings.Repeat("no database ", 100)} {
		if err := os.WriteFile(p, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := persistence.Reclaim(t.Context(), path); err == nil || !strings.Contains(err.Error(), filepath.Join(root, "node")) {
		t.Errorf("the answer does not name the file: %v", err)
	}
}

// writeLegacyDatabase creates a database with one config in SQLite's default journal mode, because
// the unescaped path also cut off the URI options.
func writeLegacyDatabase(t *testing.T, path string) {
	t.Helper()
	db := must(persistence.Open(path))(t)
	must(db.Apply(t.Context(), publish("x", "text")))(t)
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	s := must(sql.Open("sqlite3", "file:"+path))(t)
	if _, err := s.ExecContext(t.Context(), "PRAGMA journal_mode = delete"); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}
