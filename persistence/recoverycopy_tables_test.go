package persistence_test

import (
	"testing"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/recoverycopy"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/postgres"
)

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
	if err := recoverycopy.New(member, persistence.ExternalOf(openExternal(t, o)), member.Apply, nil).Keep(t.Context()); err != nil { // creates the tables
		t.Fatal(err)
	}
	s.Grant(name, "narrow")
	o.Sources[0].User = "narrow"
	o.Sources[0].Password = "narrow"
	external := openExternal(t, o)
	c := recoverycopy.New(member, persistence.ExternalOf(external), member.Apply, nil)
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
