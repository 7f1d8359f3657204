package persistence_test

import (
	"database/sql"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/mariadb"
)

// staleDigests lists what an md5 column may hold after a manual edit, as SQL expressions.
var staleDigests = []string{"'" + digest("other") + "'", "NULL", "''", "UPPER(md5)"}

func publishBeta(dataID, content string) persistence.PublishGray {
	return persistence.PublishGray{
		ConfigKey: key(dataID), Writer: writer("ann"), Name: persistence.BetaName, Rule: persistence.BetaRule("10.0.0.2"), Content: content, MD5: digest(content),
	}
}

// checkDigests checks the MD5s that every kind of query returns for the database's only config, which
// has the given content in its main version, canary version and history.
func checkDigests(t *testing.T, db *persistence.DB, content string) {
	t.Helper()
	ctx, k := t.Context(), key("a")
	summary, history := must(db.Digests(ctx, []persistence.ConfigKey{k}))(t)[k], must(db.HistoryOf(ctx, k, 1, 1))(t).Items[0]
	for query, got := range map[string]string{
		"ScanConfigs":   scanOnly(t, db).MD5,
		"Config":        must(db.Config(ctx, k))(t).MD5,
		"SearchConfigs": must(db.SearchConfigs(ctx, persistence.ConfigSearch{}, 1, 9))(t).Items[0].MD5,
		"Digests":       summary.MD5,
		"gray Digests":  summary.Grays[persistence.BetaName].MD5,
		"Gray":          must(db.Gray(ctx, k, persistence.BetaName))(t).MD5,
		"GraySizes":     must(db.GraySizes(ctx, 0, 9))(t)[0].MD5,
		"HistoryOf":     history.MD5,
		"HistoryPage":   must(db.HistoryPage(ctx, persistence.HistoryFilter{}, 1))(t)[0].MD5,
		"History":       must(db.History(ctx, history.NID))(t).MD5,
	} {
		if got != digest(content) {
			t.Errorf("%s returns the MD5 %q, want %q", query, got, digest(content))
		}
	}
	for _, gray := range []string{"", persistence.BetaName} {
		if got := must(db.Text(ctx, k, gray, digest(content)))(t); got != content {
			t.Errorf("version %q has the content %q", gray, got)
		}
	}
}

// An external database's md5 columns are ignored, whichever hash functions its server has.
func TestExternalDigestsComeFromContent(t *testing.T) {
	database.Each(t, func(t *testing.T, s database.Server) {
		t.Helper()
		for name, tc := range map[string]struct {
			missingHashes int
			encrypted     bool
		}{"MD5": {}, "only SHA-256": {1, false}, "no hash function": {2, false}, "encrypted": {0, true}, "encrypted without MD5": {1, true}} {
			t.Run(name, func(t *testing.T) {
				schema := s.Create("nacos")
				o := optionsFor(s, schema, "")
				if tc.encrypted {
					o.Keys = newKeyring(t, false, "k")
				}
				db := openExternal(t, o)
				if err := persistence.DisableHashes(t.Context(), db, tc.missingHashes); err != nil {
					t.Fatal(err)
				}
				testStaleColumns(t, db, s.DB(schema))
			})
		}
	})
}

func testStaleColumns(t *testing.T, db *persistence.DB, raw *sql.DB) {
	t.Helper()
	update := func(set string) {
		for _, table := range []string{"config_info", "config_info_gray", "his_config_info"} {
			must(raw.ExecContext(t.Context(), "UPDATE "+table+" SET "+set))(t)
		}
	}
	const content = "host: 数据库 "
	main, beta := publish("a", content), publishBeta("a", content)
	for _, column := range staleDigests {
		mustApply(t, db, main)
		mustApply(t, db, beta)
		update("md5 = " + column)
		checkDigests(t, db, content)
		main.CAS, beta.CAS = digest("other"), digest("other")
		wantRejection(t, db, main, persistence.ErrConflict)
		wantRejection(t, db, beta, persistence.ErrConflict)
		main.CAS, beta.CAS = digest(content), digest(content)
	}
	update("content = 'edited'")
	checkDigests(t, db, "edited")
	wantRejection(t, db, persistence.RemoveConfig{ConfigKey: key("a"), Writer: writer("ann"), CAS: digest(content)}, persistence.ErrConflict)
	mustApply(t, db, persistence.RemoveGray{ConfigKey: key("a"), Writer: writer("ann"), Name: persistence.BetaName, CAS: digest("edited")})
	mustApply(t, db, persistence.RemoveConfig{ConfigKey: key("a"), Writer: writer("ann"), CAS: digest("edited")})
}

func TestDigestsOnMySQL(t *testing.T) {
	t.Parallel()
	s := mariadb.Start(t)
	for charset, content := range map[string]string{"gbk": "host: 数据库", "latin1": "café €", "utf16": "host: 数据库"} {
		t.Run("clients hash UTF-8, but the table stores "+charset, func(t *testing.T) {
			schema := s.Create("nacos")
			db := openExternal(t, optionsFor(s, schema, ""))
			for _, table := range []string{"config_info", "config_info_gray", "his_config_info"} {
				mustExec(t, s, schema, "ALTER TABLE "+table+" MODIFY content longtext CHARACTER SET "+charset+" NOT NULL")
			}
			mustApply(t, db, publish("a", content))
			mustApply(t, db, publishBeta("a", content))
			checkDigests(t, db, content)
		})
	}
	t.Run("neither a restart nor a poll transfers encrypted content again", func(t *testing.T) {
		schema := s.Create("nacos")
		o := optionsFor(s, schema, "")
		o.Keys = newKeyring(t, false, "k")
		content := strings.Repeat("x", 1<<20)
		mustApply(t, openExternal(t, o), publish("a", content))
		o.LocalCopy = filepath.Join(t.TempDir(), "copy.db")
		for _, limit := range []int{2 * len(content), len(content) / 4} { // Base64 adds a third
			before := s.BytesSent()
			db := must(openTracked(t.Context(), o))(t)
			got := scanOnly(t, db.DB).MD5
			if err := errors.Join(db.Sync(t.Context(), persistence.SyncScope{All: true}), db.Close()); err != nil {
				t.Fatal(err)
			}
			if sent := s.BytesSent() - before; got != digest(content) || sent > limit {
				t.Errorf("got the MD5 %s after %d bytes, want %s after at most %d", got, sent, digest(content), limit)
			}
		}
	})
}

// An embedded database is rehashed once. A later mismatch is left as evidence of damage.
func TestRehash(t *testing.T) {
	for _, column := range staleDigests {
		path := filepath.Join(t.TempDir(), "p.db")
		db := must(persistence.OpenFile(path, persistence.Options{Replayed: true, Keys: newKeyring(t, false, "k")}))(t)
		raw := must(sql.Open("sqlite3", path))(t)
		t.Cleanup(func() { _, _ = db.Close(), raw.Close() })
		mustApply(t, db, publish("a", "one"))
		mustApply(t, db, publishBeta("a", "one"))
		for _, table := range []string{"config_info", "config_info_gray", "his_config_info"} {
			must(raw.ExecContext(t.Context(), "UPDATE "+table+" SET md5 = "+column))(t)
		}
		withoutKey := must(persistence.OpenFile(path, persistence.Options{Replayed: true}))(t)
		t.Cleanup(func() { _ = withoutKey.Close() })
		for _, d := range []*persistence.DB{withoutKey, db} { // the first attempt must not count
			if err := d.Rehash(t.Context(), d.Apply); err != nil {
				t.Fatal(err)
			}
		}
		checkDigests(t, db, "one")

		must(raw.ExecContext(t.Context(), "UPDATE config_info SET content = 'damaged'"))(t)
		if err := db.Rehash(t.Context(), db.Apply); err != nil || must(db.Config(t.Context(), key("a")))(t).MD5 != digest("one") {
			t.Errorf("the second call rehashed the config, or failed: %v", err)
		}
		if err := (persistence.Image{DB: db}).Rehash(t.Context()); err != nil || must(db.Config(t.Context(), key("a")))(t).MD5 != digest("damaged") {
			t.Errorf("a restore did not rehash the config: %v", err)
		}
	}
}

// A correction does not apply to a version that was published after the rows were read, even if its
// MD5 equals the stale one.
func TestCorrectionSkipsNewerVersion(t *testing.T) {
	db := open(t)
	stale, revert := publish("a", "edited"), publish("a", "original")
	stale.MD5, revert.Time = revert.MD5, now.Add(time.Second)
	mustApply(t, db, stale)
	mustApply(t, db, revert)
	res := mustApply(t, db, persistence.CorrectDigests{Rows: []persistence.DigestCorrection{{ID: 1, Modified: now.UnixMilli(), Old: stale.MD5, New: digest("edited")}}})
	if got := must(db.Config(t.Context(), key("a")))(t).MD5; res.N != 0 || got != revert.MD5 {
		t.Errorf("%d rows were corrected, and the MD5 is %s", res.N, got)
	}
}

// scanOnly returns the only config of db, as ScanConfigs reports it.
func scanOnly(t *testing.T, db *persistence.DB) (row persistence.ConfigInfo) {
	t.Helper()
	if err := db.ScanConfigs(t.Context(), func(c *persistence.ConfigInfo) error { row = *c; return nil }); err != nil {
		t.Fatal(err)
	}
	return row
}
