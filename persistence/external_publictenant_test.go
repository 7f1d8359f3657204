package persistence_test

import (
	"database/sql"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/jdbc"
	"github.com/pharos-registry/pharos/test/support/mariadb"
)

// loadNacosDump loads a database dump from a real Nacos server, and returns options whose URL has
// no time zone.
func loadNacosDump(t *testing.T, s *mariadb.Server, version string) (*sql.DB, persistence.ExternalOptions) {
	t.Helper()
	name := s.Create("nacos")
	s.Load(name, filepath.Join("testdata", "mysql", "nacos-"+version+".sql"))
	src := jdbcSource(s, name)
	src.URL = regexp.MustCompile(`(server|connection)Time[zZ]one=[^&]*`).ReplaceAllString(src.URL, "")
	return s.DB(name), persistence.ExternalOptions{Sources: []jdbc.Source{src}, LocalCopy: filepath.Join(t.TempDir(), "copy.db")}
}

func runSQL(t *testing.T, raw *sql.DB, statements string) {
	t.Helper()
	must(raw.ExecContext(t.Context(), statements))(t)
}

// insertAppSQL returns a statement that inserts the config G/app.
func insertAppSQL(tenant, content, year, user string) string {
	at := "'" + year + "-01-01'"
	return "INSERT INTO config_info (data_id, group_id, tenant_id, content, md5, gmt_create, gmt_modified, src_user) VALUES ('app', 'G', '" +
		tenant + "', '" + content + "', MD5('" + content + "'), " + at + ", " + at + ", '" + user + "');"
}

// servedApp opens the database, and returns the content of G/app, or "refused".
func servedApp(t *testing.T, o persistence.ExternalOptions) (string, persistence.Doubts) {
	t.Helper()
	db, err := openTracked(t.Context(), o)
	if err != nil {
		if !strings.Contains(err.Error(), "G/app") || !strings.Contains(strings.ToLower(err.Error()), "layout=2") {
			t.Fatalf("the refusal lacks the row or the setting: %v", err)
		}
		return "refused", persistence.Doubts{}
	}
	defer func() { _ = db.Close() }()
	content := ""
	if c := must(db.Config(t.Context(), persistence.ConfigKey{Group: "G", DataID: "app"}))(t); c != nil {
		content = c.Content
	}
	return content, must(db.Doubts(t.Context()))(t)
}

func TestPublicNamespace(t *testing.T) {
	const (
		twin    = "nacos_namespace_migrate"
		none    = "DELETE FROM config_info;"
		third   = "CREATE TABLE ai_resource (id int PRIMARY KEY);"
		earlier = "INSERT INTO config_info (data_id, group_id, tenant_id, content, md5, gmt_create, gmt_modified, src_user) SELECT data_id, group_id, 'public'," +
			" content, md5, gmt_create, gmt_modified, '" + twin + "' FROM config_info WHERE tenant_id = '' AND data_id <> 'app';"
	)
	live, stale, fresh := insertAppSQL("", "real", "2020", "ann"), insertAppSQL("public", "stray", "2019", "bob"), insertAppSQL("public", "stray", "2037", "bob")
	s := mariadb.Start(t)
	for _, tt := range []struct {
		name, version, rows, layout string
		server, mover               string
		nacos                       int
		hidden, mistaken, writes    bool
	}{
		{name: "a schema before 2.5", version: "2.0.3", rows: live + fresh, server: "real", mover: "real", hidden: true},
		{name: "an old stray row", version: "2.5.1", rows: live + stale, server: "real", mover: "real", hidden: true},
		{name: "a new stray row", version: "2.5.1", rows: live + fresh, server: "refused", mover: "refused"},
		{
			name: "3 without twins and a new stray row", version: "2.5.1", server: "refused", mover: "refused",
			rows: none + live + stale + "INSERT INTO config_info (data_id, group_id, tenant_id, content, gmt_modified) VALUES ('other', 'G', 'public', 'x', '2019-01-01');",
		},
		{name: "set to 2", version: "2.5.1", rows: live + fresh, layout: "2", server: "real", mover: "real", hidden: true},
		{name: "only public", version: "2.5.1", rows: none + stale, server: "stray", mover: "stray"},
		{name: "only public before 2.5", version: "2.0.3", rows: none + stale, nacos: 2, server: "stray", mover: "stray"},
		{name: "only copies under public", version: "2.5.1", rows: none + insertAppSQL("public", "copy", "2019", twin), server: "copy", mover: "copy"},
		{name: "a new stray row and settings of 2", version: "2.5.1", rows: live + fresh, nacos: 2, server: "real", mover: "refused", hidden: true},
		{name: "a conflict and settings of 3", version: "2.5.1", rows: live + fresh, nacos: 3, server: "refused", mover: "refused"},
		{name: "no conflict and settings of 3", version: "2.5.1", rows: fresh, nacos: 3, server: "stray", mover: "refused", writes: true},
		{name: "set to 3", version: "2.5.1", rows: none + stale, layout: "3", server: "stray", mover: "stray"},
		{name: "the schema of 3.2", version: "2.5.1", rows: none + third + stale, server: "stray", mover: "stray"},
		{name: "3 and a row without a twin", version: "3.0.3", rows: stale, server: "stray", mover: "stray"},
		{name: "3 and a row of an older node", version: "3.0.3", rows: live, server: "real", mover: "refused", writes: true},
		{name: "3 and a conflict", version: "3.0.3", rows: live + stale, server: "refused", mover: "refused"},
		{name: "back from 3 to 2", version: "3.0.3", rows: live + insertAppSQL("public", "old", "2019", twin), server: "refused", mover: "refused"},
		{name: "mistaken 2.0", version: "2.0.3", rows: live + stale + earlier, server: "stray", mover: "refused", hidden: true, mistaken: true},
		{name: "mistaken 2.5", version: "2.5.1", rows: live + stale + earlier, server: "stray", mover: "refused", hidden: true, mistaken: true},
		{name: "mistaken, then changed", version: "2.5.1", rows: earlier + live + insertAppSQL("public", "old", "2019", twin), server: "real", mover: "refused", mistaken: true, writes: true},
		{name: "the way out", version: "2.5.1", rows: live + stale + earlier, layout: "2", server: "real", mover: "real", hidden: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			raw, o := loadNacosDump(t, s, tt.version)
			runSQL(t, raw, tt.rows)
			sum := func() (n int64) {
				if err := raw.QueryRowContext(t.Context(), "CHECKSUM TABLE config_info").Scan(new(string), &n); err != nil {
					t.Fatal(err)
				}
				return n
			}
			before, src := sum(), o.Sources[0]
			o.Layout, o.Nacos = tt.layout, tt.nacos
			if tt.layout != "" {
				src.URL += "&pharosLayout=" + tt.layout
			}
			if got, _ := servedApp(t, persistence.ExternalOptions{Sources: []jdbc.Source{src}, Foreign: true}); got != tt.mover {
				t.Errorf("a move reads %q, want %q", got, tt.mover)
			}
			if err := persistence.CheckLayout(t.Context(), o); (err != nil) != (tt.server == "refused") {
				t.Errorf("the check before the start: %v", err)
			}
			for range 2 { // the first startup must not affect the second
				got, d := servedApp(t, o)
				if got != tt.server || strings.Contains(d.Hidden, "G/app") != tt.hidden || d.Mistaken != tt.mistaken {
					t.Errorf("served %q with %+v", got, d)
				}
			}
			if wrote := sum() != before; wrote != tt.writes {
				t.Errorf("rows were written: %v", wrote)
			}
		})
	}
	t.Run("the check after a refused start", func(t *testing.T) {
		raw, o := loadNacosDump(t, s, "3.0.3")
		runSQL(t, raw, live+insertAppSQL("public", "old", "2019", twin))
		o.LocalCopy = filepath.Join(t.TempDir(), "copy.db")
		if got, _ := servedApp(t, o); got != "refused" || persistence.CheckLayout(t.Context(), o) == nil {
			t.Errorf("served %q, or the check has passed", got)
		}
		o.Layout = "2"
		servedApp(t, o)
		o.Layout = ""
		if err := persistence.CheckLayout(t.Context(), o); err != nil {
			t.Errorf("the check of a server that has run: %v", err)
		}
	})
	t.Run("a server keeps the layout that it chose", func(t *testing.T) {
		raw, o := loadNacosDump(t, s, "2.5.1")
		runSQL(t, raw, none+stale)
		servedApp(t, o)
		runSQL(t, raw, "INSERT INTO config_info (data_id, group_id, content) VALUES ('other', 'G', 'x')")
		if got, _ := servedApp(t, o); got != "stray" {
			t.Errorf("after a row was added under '': served %q", got)
		}
		raw, o = loadNacosDump(t, s, "2.5.1")
		runSQL(t, raw, none)
		servedApp(t, o)
		runSQL(t, raw, stale)
		o.Nacos = 3
		if got, d := servedApp(t, o); got != "" || d.Hidden != "G/app" {
			t.Errorf("after a row was added under 'public': served %q with %+v", got, d)
		}
	})
	t.Run("a stray row beside a server that has run", func(t *testing.T) {
		raw, o := loadNacosDump(t, s, "2.5.1")
		runSQL(t, raw, none+live)
		servedApp(t, o)
		runSQL(t, raw, fresh)
		if got, d := servedApp(t, o); got != "real" || d.Hidden != "G/app" {
			t.Errorf("served %q with %+v", got, d)
		}
	})
}

func TestZoneIsChosenOnce(t *testing.T) {
	const east, west = "GMT+14:30", "GMT-12:30" // no machine is in these
	s := mariadb.Start(t)
	check := func(t *testing.T, o persistence.ExternalOptions, offered string, want *time.Location, warns bool) {
		t.Helper()
		o.Zone = offered
		db := must(openTracked(t.Context(), o))(t)
		defer func() { _ = db.Close() }()
		c, d := must(db.Config(t.Context(), persistence.ConfigKey{Group: "G", DataID: "app"}))(t), must(db.Doubts(t.Context()))(t)
		if !c.Modified.Equal(time.Date(2020, 1, 1, 0, 0, 0, 0, want)) || (d.Zone != "") != warns {
			t.Errorf("offered %q: %v with %+v, want midnight in %v", offered, c.Modified, d, want)
		}
	}
	fill := func(t *testing.T) (*sql.DB, persistence.ExternalOptions) {
		t.Helper()
		raw, o := loadNacosDump(t, s, "2.5.1")
		runSQL(t, raw, insertAppSQL("", "real", "2020", "ann"))
		return raw, o
	}
	local := time.Now().Location()
	t.Run("a first start", func(t *testing.T) {
		raw, o := fill(t)
		check(t, o, east, jdbc.Zone(east), false)
		other := o
		other.LocalCopy = filepath.Join(t.TempDir(), "copy.db")
		check(t, other, west, jdbc.Zone(east), true)
		other.LocalCopy = ""
		check(t, other, "", jdbc.Zone(east), false)
		runSQL(t, raw, "DROP TABLE pharos_marks")
		check(t, o, "", jdbc.Zone(east), false)
		o.Sources[0].URL += "&serverTimezone=UTC"
		check(t, o, east, time.UTC, false)
	})
	for name, zone := range map[string]*time.Location{"an earlier version without a disk": local, "a Nacos that has just written": jdbc.Zone(east)} {
		t.Run(name, func(t *testing.T) {
			raw, o := fill(t)
			const change = "UPDATE his_config_info SET gmt_modified = '1970-01-01' + INTERVAL (UNIX_TIMESTAMP() + ?) SECOND ORDER BY nid DESC LIMIT 1"
			_, offset := time.Now().In(zone).Zone()
			must(raw.ExecContext(t.Context(), change, offset))(t)
			check(t, o, east, zone, zone == local)
		})
	}
	t.Run("a restore before the first start", func(t *testing.T) {
		raw, o := loadNacosDump(t, s, "2.5.1")
		runSQL(t, raw, "DELETE FROM config_info; DELETE FROM tenant_info;")
		command := o
		command.LocalCopy, command.Zone = "", east
		if err := must(openTracked(t.Context(), command))(t).Close(); err != nil {
			t.Fatal(err)
		}
		runSQL(t, raw, insertAppSQL("", "real", "2020", "ann")+"CREATE TABLE pharos_preferences (username varchar(50), name varchar(50), value text);")
		check(t, o, east, jdbc.Zone(east), false)
	})
	t.Run("a server that has data", func(t *testing.T) {
		raw, o := fill(t)
		check(t, o, "", local, false)
		check(t, o, east, local, true)
		o.LocalCopy = filepath.Join(t.TempDir(), "copy.db")
		check(t, o, east, local, true)
		runSQL(t, raw, "UPDATE his_config_info SET gmt_modified = NOW() + INTERVAL 3 DAY")
		if _, d := servedApp(t, o); d.Ahead == 0 {
			t.Error("history in the future is not reported")
		}
	})
}

// The tables of Nacos 3.2 decide where public configs go even if there are none yet.
func TestEmptyPublicNamespaceOfNacos3(t *testing.T) {
	t.Parallel()
	raw, o := loadNacosDump(t, mariadb.Start(t), "2.5.1")
	runSQL(t, raw, "DELETE FROM config_info; CREATE TABLE ai_resource (id int PRIMARY KEY);")
	op := publish("a", "one")
	op.Tenant = ""
	mustApply(t, openExternal(t, o), op)
	if err := raw.QueryRowContext(t.Context(), "SELECT 1 FROM config_info WHERE tenant_id = 'public'").Scan(new(int)); err != nil {
		t.Errorf("no row under the tenant 'public': %v", err)
	}
}
