package persistence_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/mariadb"
)

// MySQL has no transactional DDL, so a killed server can leave only the first tables. Startup
// completes such a schema, but not one that already holds configs.
func testInterruptedSchemaCreation(t *testing.T, s *mariadb.Server) {
	t.Helper()
	mustApply(t, openExternal(t, optionsFor(s, s.Create("nacos"), "")), publish("a", "one"))
	o := optionsFor(s, s.Create("partial"), "")
	mustExec(t, s, "partial", "CREATE TABLE config_info LIKE nacos.config_info; INSERT INTO config_info SELECT * FROM nacos.config_info")
	if _, err := openTracked(t.Context(), o); err == nil || !strings.Contains(err.Error(), "schema does not match Nacos") {
		t.Fatalf("with a config: got %v, want a schema mismatch", err)
	}
	mustExec(t, s, "partial", "DELETE FROM config_info")
	mustApply(t, openExternal(t, o), publish("a", "one"))
}

// A restore writes nothing if its begin callback fails, and loses no row when it splits a table
// into several statements.
func testRestoreInSeveralStatements(t *testing.T, s database.Server) {
	t.Helper()
	content := strings.Repeat("x", 100<<10)
	img := persistence.Image{DB: newReplica(t, publish("a", content), publish("b", content), publish("c", content))}
	to, errBegin := openExternal(t, optionsFor(s, s.Create("nacos"), "")), errors.New("cannot begin")
	if err := img.Load(t.Context(), persistence.ExternalOf(to), false, func() error { return errBegin }); !errors.Is(err, errBegin) {
		t.Fatalf("got %v, want the error of begin", err)
	}
	if err := img.Load(t.Context(), persistence.ExternalOf(to), false, func() error { return nil }); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a", "b", "c"} {
		if c := must(to.Config(t.Context(), key(name)))(t); c == nil || c.Content != content {
			t.Errorf("config %s is missing or differs", name)
		}
	}
}
