package persistence_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/seal"
)

func newKeyring(tb testing.TB, plain bool, ids ...string) *seal.Keyring {
	tb.Helper()
	var keys []seal.Key
	for _, id := range ids {
		keys = append(keys, seal.Key{ID: id, Secret: bytes.Repeat([]byte(id[:1]), 32)})
	}
	return must(seal.NewKeyring(keys, plain))(tb)
}

func TestContentAtRest(t *testing.T) {
	path := filepath.Join(t.TempDir(), "p.db")
	const plain = "password=the quick brown fox"
	secret := plain + strings.Repeat(".", 20_000) // large enough for overflow pages, which are freed later
	in := func(r *seal.Keyring, fn func(*persistence.DB)) {
		t.Helper()
		db := must(persistence.OpenFile(path, persistence.Options{Keys: r}))(t)
		fn(db)
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
	}
	readable := func(db *persistence.DB, want bool) {
		t.Helper()
		for _, name := range []string{"a", "b"} {
			c := must(db.Config(t.Context(), key(name)))(t)
			g := must(db.Gray(t.Context(), key(name), "beta"))(t)
			h := must(db.HistoryOf(t.Context(), key(name), 1, 1))(t)
			row := must(db.History(t.Context(), h.Items[0].NID))(t)
			if got := c.Content == secret && g.Content == secret && row.Content == secret && c.Err == nil; got != want {
				t.Errorf("%s: %+v %+v %+v", name, c, g, row)
			}
			if c.MD5 != digest(secret) || want == (c.Err != nil) {
				t.Errorf("%+v", c)
			}
		}
	}
	write := func(db *persistence.DB, name string) {
		t.Helper()
		mustApply(t, db, publish(name, secret))
		mustApply(t, db, publish(name, secret)) // adds a history row with the old content
		mustApply(t, db, persistence.PublishGray{ConfigKey: key(name), Writer: writer("x"), Name: "beta", Rule: persistence.BetaRule("1"), Content: secret, MD5: digest(secret)})
	}
	in(nil, func(db *persistence.DB) { write(db, "a") })
	in(newKeyring(t, false, "old"), func(db *persistence.DB) {
		write(db, "b")
		readable(db, true)
		if _, err := db.SearchConfigs(t.Context(), persistence.ConfigSearch{Detail: "fox"}, 1, 10); !errors.Is(err, persistence.ErrSealed) {
			t.Errorf("searched: %v", err)
		}
		if r := must(db.Reseal(t.Context()))(t); r.Rows != 5 || r.Failed != 0 {
			t.Errorf("%+v", r) // config a, its canary version and three history rows
		}
		readable(db, true)
	})
	wantNoPlaintext(t, path, plain)
	in(nil, func(db *persistence.DB) { readable(db, false) })
	in(newKeyring(t, false, "new", "old"), func(db *persistence.DB) {
		readable(db, true)
		if r := must(db.Reseal(t.Context()))(t); r.Rows != 10 {
			t.Errorf("%+v", r)
		}
		if r := must(db.Reseal(t.Context()))(t); r.Rows != 0 {
			t.Errorf("again %+v", r)
		}
	})
	in(newKeyring(t, false, "old"), func(db *persistence.DB) {
		readable(db, false)
		if r := must(db.Reseal(t.Context()))(t); r.Failed != 10 {
			t.Errorf("%+v", r)
		}
	})
	in(newKeyring(t, true, "new"), func(db *persistence.DB) {
		readable(db, true)
		must(db.Reseal(t.Context()))(t)
	})
	in(nil, func(db *persistence.DB) { readable(db, true) })
}

// Reseal must finish the job if the server stopped after re-encrypting rows but before vacuuming,
// or if plaintext was written and deleted while no key was configured.
func TestResealResumesAfterRestart(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "p.db")
	in := func(r *seal.Keyring, fn func(db *persistence.DB)) {
		t.Helper()
		db := must(persistence.OpenFile(path, persistence.Options{Keys: r}))(t)
		fn(db)
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
	}
	secret := strings.Repeat("a secret ", 1000)
	in(nil, func(db *persistence.DB) { must(db.Apply(t.Context(), publish("a", secret)))(t) })
	in(newKeyring(t, false, "k"), func(db *persistence.DB) { must(persistence.ResealRows(t.Context(), db))(t) })
	if !bytes.Contains(must(os.ReadFile(path))(t), []byte("a secret")) {
		t.Fatal("nothing is left to be done")
	}
	for range 2 {
		in(newKeyring(t, false, "k"), func(db *persistence.DB) { must(db.Reseal(t.Context()))(t) })
		wantNoPlaintext(t, path, "a secret")
		in(nil, func(db *persistence.DB) {
			must(db.Apply(t.Context(), publish("b", secret)))(t)
			must(db.Apply(t.Context(), persistence.RemoveConfig{ConfigKey: publish("b", "").ConfigKey}))(t)
			must(db.Apply(t.Context(), persistence.PurgeHistory{Before: time.Now().AddDate(1, 0, 0), Limit: 10}))(t)
		})
	}
}

// wantNoPlaintext fails the test if the file of a closed database contains the given string, even
// in free pages.
func wantNoPlaintext(t *testing.T, path, what string) {
	t.Helper()
	if b := must(os.ReadFile(path))(t); bytes.Contains(b, []byte(what)) {
		t.Errorf("%q stands in %s", what, filepath.Base(path))
	}
}

func TestSealedLogEntries(t *testing.T) {
	db := must(persistence.OpenFile(filepath.Join(t.TempDir(), "p.db"), persistence.Options{Keys: newKeyring(t, false, "k")}))(t)
	defer func() { _ = db.Close() }()
	b := must(db.Seal(publish("a", "a secret")))(t)
	if bytes.Contains(b, []byte("a secret")) {
		t.Error("the entry is readable")
	}
	if got := must(db.Unseal(b))(t).(persistence.PublishConfig); got.Content != "a secret" {
		t.Errorf("%+v", got)
	}
	for i := range b {
		bad := bytes.Clone(b)
		bad[i] ^= 1
		if op, err := db.Unseal(bad); err == nil && op.(persistence.PublishConfig).Content != "a secret" {
			t.Fatalf("byte %d: %+v", i, op)
		}
	}
}

func TestRejectsContentWithEncryptionPrefix(t *testing.T) {
	wantRejection(t, open(t), publish("a", seal.Prefix+"x"), persistence.ErrValue)
}

// SinceSealed returns the log version that an entry requires, or an error if this node cannot read
// the entry.
func TestSinceSealed(t *testing.T) {
	open := func(r *seal.Keyring) *persistence.DB {
		db := must(persistence.OpenFile(filepath.Join(t.TempDir(), "p.db"), persistence.Options{Keys: r}))(t)
		t.Cleanup(func() { _ = db.Close() })
		return db
	}
	plain, sealed, other := open(nil), open(newKeyring(t, false, "a")), open(newKeyring(t, false, "b"))
	op := publish("a", "x")
	readable, secret := must(plain.Seal(op))(t), must(sealed.Seal(op))(t)
	for _, tt := range []struct {
		name  string
		db    *persistence.DB
		b     []byte
		known bool
	}{
		{"plain", plain, readable, true},
		{"plain, by one that seals", sealed, readable, true},
		{"sealed", sealed, secret, true},
		{"sealed, by one without a key", plain, secret, false},
		{"sealed with another key", other, secret, false},
		{"of a later version", plain, append([]byte{0xf0, 0x01}, readable[2:]...), false},
		{"cut", plain, readable[:1], false},
	} {
		v, err := tt.db.SinceSealed(tt.b)
		if (err == nil) != tt.known || (tt.known && v != persistence.Since(op)) {
			t.Errorf("%s: %d %v", tt.name, v, err)
		}
	}
}

// Content that looks like ciphertext is unreadable if it is stored as plaintext. Turning encryption
// off must leave it encrypted and report it.
func TestResealKeepsContentWithEncryptionPrefix(t *testing.T) {
	t.Parallel()
	path, content := filepath.Join(t.TempDir(), "p.db"), seal.Prefix+"x"
	db := must(persistence.OpenFile(path, persistence.Options{Replayed: true, Keys: newKeyring(t, false, "k")}))(t)
	mustApply(t, db, publish("a", content))
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	db = must(persistence.OpenFile(path, persistence.Options{Replayed: true, Keys: newKeyring(t, true, "k")}))(t)
	defer func() { _ = db.Close() }()
	if got, want := must(db.Reseal(t.Context()))(t), (persistence.Resealed{Failed: 2}); got != want { // the config and its history row
		t.Errorf("got %+v, want %+v", got, want)
	}
	if c := must(db.Config(t.Context(), key("a")))(t); c.Err != nil || c.Content != content {
		t.Errorf("got content %q and error %v, want %q", c.Content, c.Err, content)
	}
}

// Reseal must process rows beyond the first batch, whether the row limit or the size limit ends it.
func TestResealContinuesAfterFullBatch(t *testing.T) {
	t.Parallel()
	const rows = 103
	db := must(persistence.OpenFile(createWithSQL(t, "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 103) "+
		"INSERT INTO config_info (data_id, group_id, tenant_id, content, gmt_create, gmt_modified) "+
		"SELECT i, 'G', '', CASE i WHEN 1 THEN hex(zeroblob(2 << 20)) ELSE 'x' END, 0, 0 FROM n"),
		persistence.Options{Replayed: true, Keys: newKeyring(t, false, "k")}))(t)
	defer func() { _ = db.Close() }()
	if got := must(persistence.ResealRows(t.Context(), db))(t); got != (persistence.Resealed{Rows: rows}) {
		t.Errorf("got %+v, want %d rows", got, rows)
	}
}
