package persistence_test

import (
	"database/sql"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/jdbc"
	"github.com/pharos-registry/pharos/test/support/mariadb"
)

// checksums returns the checksum of each table.
func checksums(t *testing.T, raw *sql.DB) map[string]string {
	t.Helper()
	var tables string
	if err := raw.QueryRowContext(t.Context(), "SELECT GROUP_CONCAT(table_name) FROM information_schema.tables WHERE table_schema = DATABASE()").Scan(&tables); err != nil {
		t.Fatal(err)
	}
	all := map[string]string{}
	for table := range strings.SplitSeq(tables, ",") {
		var sum string
		if err := raw.QueryRowContext(t.Context(), "CHECKSUM TABLE "+table).Scan(new(string), &sum); err != nil {
			t.Fatal(err)
		}
		all[table] = sum
	}
	return all
}

// This test adds stray rows, which Nacos did not serve, to real Nacos databases. Pharos must either
// serve the same data as Nacos, or fail to start without writing anything until the layout is
// configured.
func TestTakeoverWithStrayRows(t *testing.T) {
	shadow := func(year string) string {
		return "INSERT INTO config_info (data_id, group_id, tenant_id, content, md5, gmt_create, gmt_modified) SELECT data_id, group_id, 'public', 'stray', MD5('stray'), '" +
			year + "-01-01', '" + year + "-01-01' FROM config_info WHERE tenant_id = '' ORDER BY id LIMIT 2"
	}
	const changed = "UPDATE config_info SET content = 'stray', md5 = MD5('stray'), src_user = 'bob' WHERE tenant_id = '' AND data_id = 'harbour.yaml'"
	s := mariadb.Start(t)
	for _, tt := range []struct {
		name, version, rows string
		rejected            bool
	}{
		{"old rows in 2.0", "2.0.3", shadow("2019"), false},
		{"new rows in 2.0", "2.0.3", shadow("2037"), false},
		{"old rows in 2.5", "2.5.1", shadow("2019"), false},
		{"new rows in 2.5", "2.5.1", shadow("2037"), true},
		{"a stale copy in 3.0", "3.0.3", strings.Replace(changed, ", src_user = 'bob'", ", src_user = 'nacos_namespace_migrate'", 1), false},
		{"a changed copy in 3.0", "3.0.3", changed, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			name := s.Create("nacos")
			s.Load(name, filepath.Join("testdata", "mysql", "nacos-"+tt.version+".sql"))
			raw := s.DB(name)
			if n := must(must(raw.ExecContext(t.Context(), tt.rows))(t).RowsAffected())(t); n == 0 {
				t.Fatal("no stray row was made")
			}
			before := checksums(t, raw)
			o := persistence.ExternalOptions{Sources: []jdbc.Source{jdbcSource(s, name)}, LocalCopy: filepath.Join(t.TempDir(), "copy.db")}
			if tt.rejected {
				if _, err := openTracked(t.Context(), o); err == nil || !strings.Contains(err.Error(), "pharos.db.layout") {
					t.Fatalf("want a refusal that names the setting: %v", err)
				}
				if d := cmp.Diff(before, checksums(t, raw)); d != "" {
					t.Errorf("the refusal wrote: %s", d)
				}
				o.Layout = tt.version[:1]
			}
			db, n := openExternal(t, o), readRecording(t, tt.version)
			for _, want := range n.Configs {
				c := must(db.Config(t.Context(), n.key(want)))(t)
				if c == nil {
					t.Fatalf("%v is not there", n.key(want))
				}
				checkContent(t, c.DataID, want, c.Content)
			}
			n.checkGrays(t, db)
			n.checkHistory(t, db)
			after := checksums(t, raw)
			for table, sum := range before {
				if after[table] != sum {
					t.Errorf("%s was written", table)
				}
			}
		})
	}
}
