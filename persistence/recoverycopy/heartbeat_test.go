package recoverycopy_test

import (
	"errors"
	"testing"

	"github.com/pharos-registry/pharos/persistence/recoverycopy"
	"github.com/pharos-registry/pharos/test/support/database"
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
	c := recoverycopy.New(member, openExternal(t, s, name), member.Apply, nil)
	must(recoverycopy.NewArbiter(ctx, c, "cluster"))(t)
	renews := func() bool {
		var before, after string
		err := raw.QueryRowContext(ctx, "SELECT beat FROM pharos_copy").Scan(&before)
		sent := recoverycopy.RepeatHeartbeat(ctx, c)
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
