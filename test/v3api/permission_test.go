package v3api

import (
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/mariadb"
)

// resourceOfLength returns a permission resource that is n characters long.
func resource(letter string, n int) string {
	return ":G:config/" + strings.Repeat(letter, n-len(":G:config/"))
}

const grant = "POST /v3/auth/permission?role=dev&action=r&resource="

func longResources(c caller) {
	c.t.Helper()
	c.ok(grant + resource("a", 512))
	c.ok(grant + resource("A", 512))
	c.want(400, grant+resource("a", 513), "512")
	c.ok("GET /v3/auth/permission/list?search=accurate&pageNo=1&pageSize=9", `"totalCount":2`, resource("a", 512), resource("A", 512))
}

func TestLongResources(t *testing.T) {
	t.Parallel()
	c := start(t, nil)
	c.ok("POST /v3/auth/role?role=dev&username=nacos")
	longResources(c)
}

func TestLongResourcesInMySQL(t *testing.T) {
	t.Parallel()
	db := mariadb.Start(t)
	db.Create("nacos")
	run := func(statement string) {
		t.Helper()
		if _, err := db.DB("nacos").ExecContext(t.Context(), statement); err != nil {
			t.Fatal(statement, err)
		}
	}
	c := start(t, db.Settings("nacos"))
	c.ok("POST /v3/auth/role?role=dev&username=nacos")
	longResources(c)

	run("DELETE FROM permissions")
	run("ALTER TABLE permissions MODIFY resource varchar(128) NOT NULL") // the Nacos 2.5 schema
	_, cure, _ := strings.Cut(c.want(400, grant+resource("a", 129)), "on MySQL, run ")
	run(cure)
	longResources(c)
}
