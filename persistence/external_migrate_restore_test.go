package persistence_test

import (
	"database/sql"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/jdbc"
	"github.com/pharos-registry/pharos/test/support/mariadb"
)

func TestMoveAndRestoreCopySameRows(t *testing.T) {
	tagged := publish("a", "one")
	tagged.Tags, tagged.Desc = new("x,y"), new("d")
	quota := func(of persistence.CapacityOf) persistence.Op {
		return persistence.UpdateCapacity{
			Of: of, Time: now,
			Quota: new(int64(1)), MaxSize: new(int64(2)), MaxAggrCount: new(int64(3)), MaxAggrSize: new(int64(4)),
		}
	}
	from := newReplica(t, tagged, publish("b", "one"), publish("b", "two"),
		persistence.PublishGray{ConfigKey: key("a"), Writer: writer("x"), Name: "beta", Rule: persistence.BetaRule("10.0.0.1"), Content: "g", MD5: digest("g")},
		persistence.CreateTenant{ID: "dev", Name: "Dev", Time: now},
		persistence.UpdateTenant{ID: "dev", Name: "Renamed", Time: now.Add(time.Hour)},
		persistence.AddPart{ConfigKey: key("b"), Datum: "1"}, persistence.AddPart{ConfigKey: key("b"), Datum: "2"},
		quota(persistence.CapacityOf{Name: "idle"}), quota(persistence.CapacityOf{Name: "dev", Tenant: true}),
		persistence.CreateUser{Name: "u", Password: "p", First: "ROLE_ADMIN"},
		persistence.AddPermission{Role: "r", Resource: ":*:*", Action: "r"},
		persistence.RevokeTokens{User: "u", Before: now},
		persistence.EndSession{User: "u", ID: "s", Expires: now, Now: now, Max: 1},
		persistence.PutPolicy{Tenant: "dev", Policy: "{}", Rows: 1},
		persistence.PutPreference{User: "u", Name: "theme", Value: "dark", Bounds: persistence.PreferenceBounds{Names: 1, Bytes: 9, Rows: 1}},
	)
	s, ctx := mariadb.Start(t), t.Context()
	s.Load(s.Create("old"), filepath.Join("testdata", "mysql", "nacos-2.0.3.sql"))
	empty := func(name string) *persistence.DB {
		o := persistence.ExternalOptions{Sources: []jdbc.Source{jdbcSource(s, s.Create(name))}}
		openExternal(t, o)
		// A database that was upgraded from Nacos 2.0 still has config_info_aggr.
		must(s.DB(name).ExecContext(t.Context(), "CREATE TABLE config_info_aggr LIKE old.config_info_aggr"))(t)
		return openExternal(t, o)
	}
	if err := (persistence.Image{DB: from}).Load(ctx, persistence.ExternalOf(empty("restored")), false, func() error { return nil }); err != nil {
		t.Fatal(err)
	}
	must(persistence.Move(ctx, from, empty("moved"), now))(t)
	moved := comparableRows(t, s.DB("moved"))
	if d := cmp.Diff(comparableRows(t, s.DB("restored")), moved); d != "" {
		t.Errorf("-restored +moved:\n%s", d)
	}
	for _, table := range []string{"config_info_aggr", "group_capacity", "tenant_capacity"} {
		if len(moved[table]) == 0 {
			t.Errorf("%s has no rows", table)
		}
	}
}

// Unlike a restore, a migration accepts an old schema and tables that already have rows.
func TestMoveIntoNacos20(t *testing.T) {
	s, ctx := mariadb.Start(t), t.Context()
	s.Load(s.Create("nacos"), filepath.Join("testdata", "mysql", "nacos-2.0.3.sql"))
	to := openExternal(t, persistence.ExternalOptions{Sources: []jdbc.Source{jdbcSource(s, "nacos")}})
	both := []persistence.Op{
		persistence.CreateTenant{ID: "both", Name: "Both", Time: now},
		publish("there", "x"),
		persistence.AddRole{Role: "r", User: "both"},
		persistence.AddPermission{Role: "r", Resource: ":*:*", Action: "r"},
	}
	for _, op := range append(both, persistence.CreateUser{Name: "both", Password: "kept"}) {
		mustApply(t, to, op)
	}
	arrived := publish("new", "x")
	arrived.Note = persistence.ArrivalNote + "old"
	from := newReplica(t, append(both, arrived, persistence.CreateUser{Name: "both", Password: "p"}, persistence.CreateUser{Name: "new", Password: "p", First: "first"},
		persistence.AddPart{ConfigKey: key("there"), Datum: "1"}, persistence.AddPart{ConfigKey: key("new"), Datum: "1"})...)
	want := persistence.Moved{
		Configs: 1, Users: 1, Roles: 1, History: 1,
		Kept: persistence.Contents{Configs: 1, Tenants: 1, Users: 1},
	}
	if d := cmp.Diff(want, must(persistence.Move(ctx, from, to, now))(t)); d != "" {
		t.Error(d)
	}
	if u := must(to.User(ctx, "both"))(t); u.Password != "kept" {
		t.Errorf("%+v", u)
	}
	for name, parts := range map[string]int{"there": 0, "new": 1} {
		if got := must(to.Aggregates(ctx, key(name)))(t); len(got) != parts {
			t.Errorf("parts of %s: %+v", name, got)
		}
	}
	if h := must(to.HistoryOf(ctx, key("new"), 1, 1))(t).Items[0]; !h.Arrived() || h.ID != 0 {
		t.Errorf("the arrival from another server: %+v", h)
	}
}

// comparableRows returns the rows of all tables except pharos_marks, without the IDs that a
// migration reassigns.
func comparableRows(t *testing.T, db *sql.DB) map[string][]string {
	t.Helper()
	all := map[string][]string{}
	for _, table := range querySorted(t, db, "SHOW TABLES") {
		cols := querySorted(t, db, "SELECT CONCAT('QUOTE(`', column_name, '`)') FROM information_schema.columns WHERE table_schema = DATABASE() "+
			"AND table_name = ? AND NOT (column_name IN ('id', 'nid') AND data_type = 'bigint')", table)
		if rows := querySorted(t, db, "SELECT CONCAT_WS(' ', "+strings.Join(cols, ", ")+") FROM "+table); len(rows) > 0 && table != "pharos_marks" {
			all[table] = rows
		}
	}
	return all
}

func querySorted(t *testing.T, db *sql.DB, query string, args ...any) (all []string) {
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

func TestRestoreIntoTheLayoutOfNacos3(t *testing.T) {
	k, ctx := persistence.ConfigKey{Group: "G", DataID: "app"}, t.Context()
	from := newReplica(t,
		persistence.PublishConfig{ConfigKey: k, Writer: writer("x"), Content: "one", MD5: digest("one")},
		persistence.PublishGray{ConfigKey: k, Writer: writer("x"), Name: "beta", Rule: persistence.BetaRule("127.0.0.1"), Content: "g", MD5: digest("g")},
	)
	s := mariadb.Start(t)
	o := persistence.ExternalOptions{Sources: []jdbc.Source{jdbcSource(s, s.Create("third"))}, Layout: "3"}
	if err := (persistence.Image{DB: from}).Load(ctx, persistence.ExternalOf(openExternal(t, o)), false, func() error { return nil }); err != nil {
		t.Fatal(err)
	}
	for _, table := range []string{"config_info", "config_info_gray", "his_config_info"} {
		if got := querySorted(t, s.DB("third"), "SELECT DISTINCT tenant_id FROM "+table); !slices.Equal(got, []string{"public"}) {
			t.Errorf("%s has the tenants %q", table, got)
		}
	}
}
