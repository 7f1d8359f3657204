package persistence_test

import (
	"database/sql"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/jdbc"
	"github.com/pharos-registry/pharos/test/mariadb"
)

func TestMoveAndRestoreCarryTheSame(t *testing.T) {
	tagged := publish("a", "one")
	tagged.Tags, tagged.Desc = new("x,y"), new("d")
	from := replica(t, tagged, publish("b", "one"), publish("b", "two"),
		persistence.PublishGray{ConfigKey: key("a"), Writer: writer("x"), Name: "beta", Rule: persistence.BetaRule("10.0.0.1"), Content: "g", MD5: digest("g")},
		persistence.CreateTenant{ID: "dev", Name: "Dev", Time: now},
		persistence.CreateUser{Name: "u", Password: "p", First: "ROLE_ADMIN"},
		persistence.AddPermission{Role: "r", Resource: ":*:*", Action: "r"},
		persistence.RevokeTokens{User: "u", Before: now},
		persistence.EndSession{User: "u", ID: "s", Expires: now, Now: now, Max: 1},
		persistence.PutPolicy{Tenant: "dev", Policy: "{}", Rows: 1},
		persistence.PutPreference{User: "u", Name: "theme", Value: "dark", Bounds: persistence.PreferenceBounds{Names: 1, Bytes: 9, Rows: 1}},
	)
	s, ctx := mariadb.Start(t), t.Context()
	empty := func(name string) *persistence.DB {
		return openMySQL(t, persistence.MySQLOptions{Sources: []jdbc.Source{source(s, s.Create(name))}})
	}
	if err := (persistence.Image{DB: from}).Load(ctx, empty("restored"), false, func() error { return nil }); err != nil {
		t.Fatal(err)
	}
	must(persistence.Move(ctx, from, empty("moved"), now))(t)
	if d := cmp.Diff(carriedRows(t, s.DB("restored")), carriedRows(t, s.DB("moved"))); d != "" {
		t.Errorf("-restored +moved:\n%s", d)
	}
}

// carriedRows returns the rows of all tables but the marks, without the numbers that a move gives anew.
func carriedRows(t *testing.T, db *sql.DB) map[string][]string {
	t.Helper()
	all := map[string][]string{}
	for _, table := range sortedTexts(t, db, "SHOW TABLES") {
		cols := sortedTexts(t, db, "SELECT CONCAT('QUOTE(`', column_name, '`)') FROM information_schema.columns WHERE table_schema = DATABASE() "+
			"AND table_name = ? AND NOT (column_name IN ('id', 'nid') AND data_type = 'bigint')", table)
		if rows := sortedTexts(t, db, "SELECT CONCAT_WS(' ', "+strings.Join(cols, ", ")+") FROM "+table); len(rows) > 0 && table != "pharos_marks" {
			all[table] = rows
		}
	}
	return all
}

func sortedTexts(t *testing.T, db *sql.DB, query string, args ...any) (all []string) {
	t.Helper()
	rows, err := db.QueryContext(t.Context(), query, args...)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = rows.Close() }()
	for rows.Next() {
		var s string
		if err := rows.Scan(&s); err != nil {
			t.Fatal(err)
		}
		all = append(all, s)
	}
	if err := rows.Err(); err != nil {
		t.Fatal(err)
	}
	slices.Sort(all)
	return all
}
