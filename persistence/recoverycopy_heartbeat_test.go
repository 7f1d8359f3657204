package persistence_test

import (
	"errors"
	"testing"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/postgres"
)

// A single statement renews the heartbeat, but only while the header and the marks are unchanged.
func TestRepeatedHeartbeat(t *testing.T) {
	t.Parallel()
	database.Each(t, testRepeatedHeartbeat)
}

func testRepeatedHeartbeat(t *testing.T, s database.Server) {
	t.Helper()
	name, ctx := s.Create("nacos"), t.Context()
	raw := s.DB(name)
	if database.Of(s) != database.PostgreSQL {
		raw.SetMaxOpenConns(1) // this connection keeps the old default
		runSQL(t, raw, "SET GLOBAL autocommit = 0")
	}
	member := open(t)
	c := persistence.NewRecoveryCopy(member, openExternal(t, optionsFor(s, name, "")), member.Apply, nil)
	must(persistence.NewArbiter(ctx, c, "cluster"))(t)
	renews := func() bool {
		var before, after string
		err := raw.QueryRowContext(ctx, "SELECT beat FROM pharos_copy").Scan(&before)
		sent := persistence.RepeatHeartbeat(ctx, c)
		if err = errors.Join(err, raw.QueryRowContext(ctx, "SELECT beat FROM pharos_copy").Scan(&after)); err != nil || sent == (before == after) {
			t.Fatalf("sent is %t, but the heartbeat went from %q to %q: %v", sent, before, after, err)
		}
		return sent
	}
	for _, change := range []string{
		"UPDATE pharos_copy SET beat = 'other'",
		"UPDATE pharos_copy SET version = 'other'",
		"UPDATE pharos_marks SET value = CONCAT(' ', value) WHERE name = 'epoch'",
		`INSERT INTO pharos_marks (name, value) VALUES ('generation', '{"number":2}')`,
		"UPDATE pharos_copy SET owner = 'other'",
	} {
		for range 4 { // a sync may change the claim, which the next sync copies
			if err := c.Keep(ctx); err != nil {
				t.Fatal(err)
			}
		}
		for range 2 {
			if !renews() {
				t.Errorf("no heartbeat before %s", change)
			}
		}
		runSQL(t, raw, change)
		if renews() {
			t.Errorf("heartbeat after %s", change)
		}
	}
}

// A database that refuses connections has an outage, even before a probe has noticed it. Health reports
// the outage, so the copy does not.
func TestRefusedConnectionOnlyDelaysTheCopy(t *testing.T) {
	t.Parallel()
	database.Each(t, testRefusedConnection)
}

func testRefusedConnection(t *testing.T, s database.Server) {
	t.Helper()
	name, member := s.Create("nacos"), open(t)
	o := optionsFor(s, name, "")
	if err := persistence.NewRecoveryCopy(member, openExternal(t, o), member.Apply, nil).Keep(t.Context()); err != nil { // creates the tables
		t.Fatal(err)
	}
	s.Grant(name, "narrow")
	o.Sources[0].User = "narrow"
	o.Sources[0].Password = "narrow"
	external := openExternal(t, o)
	c := persistence.NewRecoveryCopy(member, external, member.Apply, nil)
	if pg, ok := s.(*postgres.Server); ok {
		pg.Admin("ALTER ROLE narrow CONNECTION LIMIT 0")
	} else {
		mustExec(t, s, name, "ALTER USER narrow@'127.0.0.1' IDENTIFIED BY 'rotated'")
	}
	persistence.CloseSockets(external)
	for range 3 {
		if err := c.Keep(t.Context()); err != nil {
			t.Errorf("Keep returned %v", err)
		}
	}
}
