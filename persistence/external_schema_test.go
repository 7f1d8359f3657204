package persistence_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/test/support/database"
)

// statementsAfter returns the SQL that follows marker in an error message.
func statementsAfter(t *testing.T, err error, marker string) string {
	t.Helper()
	_, statements, ok := strings.Cut(persistence.Explanation(err), marker)
	if !ok {
		t.Fatalf("the error has no statement: %v", err)
	}
	return statements
}

func TestIncompleteSchema(t *testing.T) {
	t.Parallel()
	database.Each(t, func(t *testing.T, s database.Server) {
		t.Helper()
		name := s.Create("nacos")
		o := optionsFor(s, name, "")
		mustApply(t, openExternal(t, o), publish("a", "one"))
		grant := persistence.AddPermission{Role: "dev", Resource: "dev:*:*", Action: "r"}
		permissions := func(db *persistence.DB) int64 {
			return must(db.Permissions(t.Context(), persistence.Match{}, 1, 10))(t).Total
		}

		t.Run("account tables read as empty until a write creates them", func(t *testing.T) {
			mustExec(t, s, name, "DROP TABLE permissions; DROP TABLE roles; DROP TABLE users")
			db, other := openExternal(t, o), openExternal(t, o)
			if c := must(db.Contents(t.Context()))(t); c != (persistence.Contents{Configs: 1}) || permissions(db) != 0 {
				t.Errorf("contents: %+v", c)
			}
			mustApply(t, db, grant)
			if n := permissions(other); n != 1 {
				t.Errorf("another node reads %d permissions", n)
			}
		})
		t.Run("a table that disappears is not empty", func(t *testing.T) {
			db := openExternal(t, o)
			mustExec(t, s, name, "DROP TABLE permissions")
			if _, err := db.Permissions(t.Context(), persistence.Match{}, 1, 10); err == nil {
				t.Error("the read succeeded")
			}
		})
		t.Run("a user who cannot create tables gets the statement", func(t *testing.T) {
			s.Grant(name, "limited")
			limited := optionsFor(s, name, "")
			limited.Sources[0].User, limited.Sources[0].Password = "limited", "limited"
			_, err := openExternal(t, limited).Apply(t.Context(), grant)
			if !errors.Is(err, persistence.ErrUnsupported) {
				t.Fatalf("got %v, want ErrUnsupported", err)
			}
			mustExec(t, s, name, statementsAfter(t, err, "run: "))
			mustExec(t, s, name, "SELECT role, resource, action FROM permissions")
		})
		t.Run("the error completes any other schema", func(t *testing.T) {
			// Rebuilding only the first tables, in alphabetical order, would look like a loading dump.
			mustExec(t, s, name, "DROP TABLE group_capacity; ALTER TABLE config_info DROP COLUMN c_schema; ALTER TABLE config_tags_relation DROP COLUMN nid;"+
				"ALTER TABLE tenant_capacity DROP COLUMN max_size")
			_, err := openTracked(t.Context(), o)
			statements := statementsAfter(t, err, "complete the schema with: ")
			if err := persistence.CheckLayout(t.Context(), o); statementsAfter(t, err, "complete the schema with: ") != statements {
				t.Errorf("the check before the start: %v", err)
			}
			mustExec(t, s, name, statements)
			mustApply(t, openExternal(t, o), publish("a", "two"))
		})
	})
}
