package persistence_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/jdbc"
	"github.com/pharos-registry/pharos/test/support/mariadb"
)

// Move copies the embedded data to MySQL only once, and preserves rows that already exist there.
func TestMove(t *testing.T) {
	from := open(t)
	for _, name := range []string{"a", "b", "there"} {
		op := publish(name, "one "+name)
		op.Tags, op.Desc = new("x,y"), new("d")
		mustApply(t, from, op)
		mustApply(t, from, publish(name, "two "+name))
	}
	mustApply(t, from, publish("gone", "x"))
	mustApply(t, from, persistence.RemoveConfig{ConfigKey: key("gone"), Writer: writer("x")})
	mustApply(t, from, persistence.PublishGray{ConfigKey: key("a"), Writer: writer("x"), Name: "beta", Rule: persistence.BetaRule("10.0.0.1"), Content: "g", MD5: digest("g")})
	mustApply(t, from, persistence.CreateTenant{ID: "dev", Name: "Dev", Time: now})
	mustApply(t, from, persistence.CreateUser{Name: "u", Password: "p", First: "ROLE_ADMIN"})
	mustApply(t, from, persistence.AddPermission{Role: "r", Resource: ":*:*", Action: "r"})
	mustApply(t, from, persistence.RevokeTokens{User: "u", Before: now})
	mustApply(t, from, persistence.EndSession{User: "u", ID: "s", Expires: now, Now: now, Max: 1})
	mustApply(t, from, persistence.PutPolicy{Tenant: "dev", Policy: "{}", Rows: 1})
	mustApply(t, from, persistence.PutPreference{User: "u", Name: "theme", Value: "dark", Bounds: persistence.PreferenceBounds{Names: 1, Bytes: 9, Rows: 1}})

	s := mariadb.Start(t)
	to := openExternal(t, persistence.ExternalOptions{Sources: []jdbc.Source{jdbcSource(s, s.Create("nacos"))}})
	mustApply(t, to, publish("there", "of its own"))
	if d := cmp.Diff([]string{"config public/" + key("there").Group + "/there"}, must(persistence.MoveConflicts(t.Context(), from, to))(t)); d != "" {
		t.Error(d)
	}
	m := must(persistence.Move(t.Context(), from, to, now))(t)
	want := persistence.Moved{
		Configs: 2, Grays: 1, Tenants: 1, Users: 1, Roles: 1, Permissions: 1, History: 7,
		Kept: persistence.Contents{Configs: 1},
	}
	if d := cmp.Diff(want, m); d != "" {
		t.Error(d)
	}
	if again := must(persistence.Move(t.Context(), from, to, now))(t); again.Contents != (persistence.Contents{}) || again.History != 0 {
		t.Errorf("%+v", again)
	}
	if at := must(from.MovedAt(t.Context()))(t); !at.Equal(now) {
		t.Errorf("moved at %v", at)
	}
	for _, name := range []string{"a", "b"} {
		w, g := must(from.Config(t.Context(), key(name)))(t), must(to.Config(t.Context(), key(name)))(t)
		w.ID = g.ID
		if d := cmp.Diff(w, g); d != "" {
			t.Error(d)
		}
		wh, gh := must(from.HistoryOf(t.Context(), key(name), 1, 10))(t), must(to.HistoryOf(t.Context(), key(name), 1, 10))(t)
		for i := range wh.Items {
			wh.Items[i].NID = gh.Items[i].NID
			if wh.Items[i].ID != 0 && wh.Items[i].PublishType == "formal" {
				wh.Items[i].ID = g.ID
			}
		}
		if d := cmp.Diff(wh, gh); d != "" {
			t.Error(d)
		}
	}
	if c := must(to.Config(t.Context(), key("there")))(t); c.Content != "of its own" {
		t.Errorf("%+v", c)
	}
	if r := must(to.Revocations(t.Context()))(t); len(r) != 1 {
		t.Errorf("%+v", r)
	}
	if r := must(to.EndedSessions(t.Context()))(t); len(r) != 1 || r[0].ID != "s" || !r[0].Expires.Equal(now) {
		t.Errorf("%+v", r)
	}
	if p := must(to.Policies(t.Context()))(t); len(p) != 1 || p[0].Tenant != "dev" {
		t.Errorf("%+v", p)
	}
	if p := must(to.Preferences(t.Context(), "u"))(t); len(p) != 1 || p[0].Value != "dark" {
		t.Errorf("%+v", p)
	}
}

// newReplica returns an embedded database that has applied ops.
func newReplica(t *testing.T, ops ...persistence.Op) *persistence.DB {
	t.Helper()
	db := open(t)
	for _, op := range ops {
		mustApply(t, db, op)
	}
	return db
}

// A migration from one node also counts for its replicas, but not for an unrelated server or a
// different target.
func TestMoveHappensOnce(t *testing.T) {
	s, ctx := mariadb.Start(t), t.Context()
	to := openExternal(t, persistence.ExternalOptions{Sources: []jdbc.Source{jdbcSource(s, s.Create("nacos"))}})
	log := []persistence.Op{persistence.CreateUser{Name: "leaver", Password: "p"}, publish("a", "x"), publish("b", "x")}
	a, lagging := newReplica(t, log...), newReplica(t, log[:2]...)
	must(persistence.Move(ctx, a, to, now))(t)
	mustApply(t, to, persistence.RemoveUser{Name: "leaver"})
	once := func(what string, from *persistence.DB) {
		if m := must(persistence.Move(ctx, from, to, now.Add(time.Hour)))(t); !m.Earlier.Equal(now) || must(to.Contents(ctx))(t).Users != 0 {
			t.Errorf("%s: %+v", what, m)
		}
	}
	once("the same node", a)
	once("a node that lags", lagging)

	must(s.DB("nacos").ExecContext(ctx, "DELETE FROM pharos_marks"))(t)
	once("a move that an earlier version noted only in the file", a)
	once("and its replica", newReplica(t, log...))

	if m := must(persistence.Move(ctx, newReplica(t, publish("c", "x")), to, now))(t); m.Configs != 1 {
		t.Errorf("another server: %+v", m)
	}
	if m := must(persistence.MoveAgain(ctx, lagging, to, now))(t); m.Users != 1 {
		t.Errorf("on demand: %+v", m)
	}
	other := openExternal(t, persistence.ExternalOptions{Sources: []jdbc.Source{jdbcSource(s, s.Create("other"))}})
	if m := must(persistence.Move(ctx, a, other, now))(t); m.Configs != 2 {
		t.Errorf("another MySQL: %+v", m)
	}
}

func TestMoveCarriesEmojiAndQuotas(t *testing.T) {
	const emoji = "ship it 🚀"
	s, ctx := mariadb.Start(t), t.Context()
	limit := func(group string, quota, size int64) persistence.Op {
		of := persistence.EnsureCapacity{Of: persistence.CapacityOf{Name: group}, Time: now}
		return persistence.UpdateCapacity{EnsureCapacity: of, Quota: &quota, MaxSize: &size}
	}
	first := publish("a", emoji)
	first.Desc, first.Tags = new(emoji), new(emoji)
	from := newReplica(t, first, publish("a", "plain"), limit("new", 1, 2), limit("there", 3, 4),
		persistence.PublishGray{ConfigKey: key("a"), Writer: writer("x"), Name: "beta", Rule: persistence.BetaRule("10.0.0.1"), Content: emoji, MD5: digest(emoji)},
		persistence.CreateTenant{ID: "dev", Name: emoji, Time: now}, persistence.CreateUser{Name: emoji, Password: "p", First: emoji},
		persistence.PutPreference{User: emoji, Name: "n", Value: emoji, Bounds: persistence.PreferenceBounds{Names: 1, Bytes: 99, Rows: 1}})
	to := openExternal(t, persistence.ExternalOptions{Sources: []jdbc.Source{jdbcSource(s, s.Create("nacos"))}})
	mustApply(t, to, limit("there", 9, 0))

	must(s.DB("nacos").ExecContext(ctx, "ALTER TABLE his_config_info CONVERT TO CHARACTER SET utf8"))(t)
	if _, err := persistence.Move(ctx, from, to, now); err == nil || !strings.Contains(err.Error(), "CONVERT TO") {
		t.Errorf("into a table of Nacos: %v", err)
	}
	must(s.DB("nacos").ExecContext(ctx, "ALTER TABLE his_config_info CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_bin"))(t)
	if m := must(persistence.Move(ctx, from, to, now))(t); m.History != 3 {
		t.Errorf("%+v", m)
	}
	if p := must(to.Preferences(ctx, emoji))(t); len(p) != 1 || p[0].Value != emoji {
		t.Errorf("%+v", p)
	}
	for group, want := range map[string][2]int64{"new": {1, 2}, "there": {9, 4}} {
		if c := must(to.Capacity(ctx, persistence.CapacityOf{Name: group}))(t); c == nil || [2]int64{c.Quota, c.MaxSize} != want {
			t.Errorf("%s: %+v, want %v", group, c, want)
		}
	}
}

func TestMoveCopiesInBatches(t *testing.T) {
	const configs = 300
	from := open(t)
	for i := range configs {
		op := publish("c"+strconv.Itoa(i), "x")
		op.Tags = new("t")
		mustApply(t, from, op)
	}
	s := mariadb.Start(t)
	to := openExternal(t, persistence.ExternalOptions{Sources: []jdbc.Source{jdbcSource(s, s.Create("nacos"))}})
	conn := s.DB("nacos")
	statements := func() (n int) {
		if err := conn.QueryRowContext(t.Context(), "SHOW GLOBAL STATUS LIKE 'Questions'").Scan(new(string), &n); err != nil {
			t.Fatal(err)
		}
		return n
	}
	var progress persistence.CopyProgress
	before := statements()
	m := must(persistence.Move(progress.Track(t.Context()), from, to, now))(t)
	if n := statements() - before; m.Configs != configs || m.History != configs || n > configs/2 {
		t.Errorf("%d statements for %+v", n, m)
	}
	if done, total := progress.Rows(); done != 2*configs || total != done {
		t.Errorf("progress: %d of %d rows", done, total)
	}
}
