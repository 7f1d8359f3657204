package preflight

import (
	"maps"
	"os"
	"strings"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/server"
)

func TestAllProblemsAreReportedTogether(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	s.occupy(s.port + 1000)
	s.set("pharos.alarm.ca-file", s.write("ca.pem", "junk"), "pharos.console.dir", s.root+"/missing",
		"pharos.naming.check.command", "no-such-program", adminPassword, strings.Repeat("long", 30))
	problems := []string{"gRPC port", "pharos.alarm.ca-file", "pharos.console.dir", "no-such-program", adminPassword}

	code, output := s.preflight()
	st.Equal(t, "exit status", code, 7)
	checkContains(t, output, append(problems, "The server would not start.")...)
	checkContains(t, s.launch().Log(), problems...)
	_, err := os.Stat(s.dir())
	st.Equal(t, "the data directory was not created", os.IsNotExist(err), true)
}

func TestPortsThatNacosHolds(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	s.occupy(s.port)
	s.occupy(s.port + 1000)
	code, output := s.preflight("--nacos-running")
	st.Equal(t, "exit status", code, 0)
	checkContains(t, output, "No findings.", wouldStart, "Stop Nacos", "8080 (console)", "nacos.console.port=0",
		"clients: not required", "console: required only once an administrator exists")

	_, output = s.preflight("--nacos-running", "--bind", "203.0.113.9") // not an address of this machine
	checkContains(t, output, "ERROR port_taken")
}

func TestTokenAdvice(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		enabled, secret string
		want            bool
	}{
		{"true", "", true},
		{"true", "SecretKey" + strings.Repeat("0123456789", 6), true},
		{"true", ownSecret, false},
		{"false", "", false},
	} {
		s := newSetup(t)
		s.set("nacos.core.auth.enabled", tt.enabled, tokenSecret, tt.secret)
		code, output := s.preflight()
		if code != 0 || strings.Contains(output, "restart those clients") != tt.want {
			t.Errorf("%+v: status %d:\n%s", tt, code, output)
		}
	}
}

func TestInheritedDatabase(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	s.useDatabase(database.MariaDB.Start(t), "mysql/nacos-3.0.3.sql")
	const insertConfig = "INSERT INTO config_info (tenant_id, group_id, data_id, content, md5, gmt_create, gmt_modified) VALUES "
	s.exec("DELETE FROM config_info", "DELETE FROM tenant_info", "DELETE FROM roles", "DELETE FROM users",
		"INSERT INTO tenant_info (kp, tenant_id, tenant_name, gmt_create, gmt_modified) VALUES ('1', 'f00d', 'shop', 0, 0)",
		insertConfig+"('public', 'mcp-server-versions', 'a-mcp-versions.json', '{}', MD5('{}'), NOW(), NOW()), ('', 'G', 'old', 'a', MD5('a'), NOW(), NOW()),"+
			"('f00d', 'agent-version', 'a', 'a', MD5('a'), NOW(), NOW()), ('lost', 'G', 'a', 'a', MD5('a'), NOW(), NOW())",
		"CREATE TABLE ai_resource (type text)", "INSERT INTO ai_resource VALUES ('skill'), ('skill'), ('prompt'), ('mcp')",
		"INSERT INTO users VALUES ('app', '$2a$10$"+strings.Repeat("a", 53)+"', 1), ('typed', 'plain text', 1)",
		"INSERT INTO roles VALUES ('ghost', 'ROLE_ADMIN')")
	s.set(adminPassword, password, "pharos.db.layout", "3")

	code, output := s.preflight("--config", s.write("application.properties", "nacos.k8s.sync.enabled=true"))
	st.Equal(t, "exit status of "+output, code, 0)
	const counts = "rows of ai_resource: 3; configs of agents: 1"
	checkContains(t, output, "public: 2", "f00d (shop): 1", "lost (not in the namespace list): 1", counts, "plugin that nacos.k8s.sync.enabled",
		"console: required\n", "administrator role: ghost", "bcrypt hash: typed", "no permission: app", "nacos the first administrator")

	srv := s.launch()
	checkContains(t, srv.Log(), counts)
	env := []string{"PHAROS_PASSWORD=" + password, "PHAROS_DB_PASSWORD=" + s.settings["db.password.0"]}
	_, output = server.Run(t, env, "doctor", "--server", srv.URL(""), "--user", "nacos")
	checkContains(t, output, "NOTE nacos_ai_data", counts)
	_, output = server.Run(t, env, "migrate", "--check", "--from", s.settings["db.url.0"]+"&pharosLayout=3", "--db-user", s.settings["db.user.0"], "--server", srv.URL(""))
	checkContains(t, output, "rows of ai_resource: 3")

	srv.Stop()
	_, output = s.preflight()
	checkContains(t, output, "pharos.auth.admin.password would be ignored")
}

// Creating this administrator writes to a table that a Nacos database lacks, and that preflight must not create.
func TestAdministratorBesideTheDefaultUser(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	s.useDatabase(database.MariaDB.Start(t), "mysql/nacos-2.0.3.sql")
	s.set(adminPassword, password)
	code, output := s.preflight()
	st.Equal(t, "exit status of "+output, code, 0)
	checkContains(t, output, wouldStart, "admin the first administrator")
}

func TestRowsAndWritesThatWouldNotWork(t *testing.T) {
	t.Parallel()
	s, db := newSetup(t), database.MariaDB.Start(t)
	s.useDatabase(db, "mysql/nacos-2.0.3.sql")
	s.exec("INSERT INTO config_info (tenant_id, group_id, data_id, content) VALUES ('', NULL, 'nameless', 'a')")
	_, output := s.preflight()
	st.Equal(t, "a warning about publishing in "+output, strings.Contains(output, "publishing configs"), false)
	st.Equal(t, "copy_failing in "+output, strings.Contains(output, "copy_failing"), false)

	db.Grant(dbName, "reader")
	s.exec("REVOKE INSERT, UPDATE, DELETE ON " + dbName + ".* FROM reader@'127.0.0.1'")
	s.set("db.user.0", "reader", "db.password.0", "reader")
	code, output := s.preflight()
	st.Equal(t, "exit status of "+output, code, 0)
	checkContains(t, output, wouldStart, "NOTE rows_unserved", "publishing configs", "NOTE copy_failing", "permission to create tables")
}

func TestServerThatLostItsDatabaseSettings(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	embedded := maps.Clone(s.settings)
	s.useDatabase(database.MariaDB.Start(t), "mysql/nacos-2.0.3.sql")
	s.launch().Stop()

	s.settings = embedded
	const problem = "has used an external database"
	_, output := s.preflight()
	checkContains(t, output, problem, "The server would not start.")
	checkContains(t, s.launch().Log(), problem)
	s.set("embeddedStorage", "true")
	checkContains(t, s.launch().Log(), "server started")
}
