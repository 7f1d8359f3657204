package start

import (
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// nacos3Settings writes a settings file of Nacos 3, which requires a login for its console. The
// identity is a placeholder, which release 0.4.0 accepted.
func nacos3Settings(t *testing.T) []string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "application.properties")
	st.Must(t, os.WriteFile(path, []byte("nacos.deployment.type=merged\nnacos.core.auth.enabled=false\n"+
		"nacos.core.auth.server.identity.key=X-Identity\nnacos.core.auth.server.identity.value=your_identity_value\n"), 0o600))
	return []string{"--config", path}
}

// consoleStatus returns the status of a console request that has no login, but has the identity.
func consoleStatus(t *testing.T, s *server.Server) int {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL("/v3/console/cs/config/list?pageNo=1&pageSize=1&dataId=&groupName="), nil)
	st.Must(t, err)
	req.Header.Set("X-Identity", "your_identity_value")
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	st.Must(t, err)
	st.Must(t, resp.Body.Close())
	return resp.StatusCode
}

func restart(s *server.Server, change func(*server.Options)) {
	s.Stop()
	s.Change(change)
	s.Launch()
	s.WaitReady(wait.Limit)
}

func TestNewAndUpgradedServersReadSettingsAsNacosDoes(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	db := mariadb.Start(t)
	replaceDataDir := func(s *server.Server) { restart(s, func(*server.Options) { s.Dir = t.TempDir() }) }

	t.Run("takeover", func(t *testing.T) {
		s := server.Start(t, server.Options{Settings: db.Settings(db.Create("taken")), Args: nacos3Settings(t)})
		st.Equal(t, "first startup", consoleStatus(t, s), http.StatusForbidden)
		st.Equal(t, "the log names the ignored identity", strings.Contains(s.Log(), "public_secret"), true)
		restart(s, func(*server.Options) {})
		st.Equal(t, "after a restart", consoleStatus(t, s), http.StatusForbidden)
		replaceDataDir(s)
		st.Equal(t, "with a new data directory", consoleStatus(t, s), http.StatusForbidden)
	})
	t.Run("upgrade", func(t *testing.T) {
		s := server.Start(t, server.Options{Binary: server.Release(t, "0250c2ae"), Settings: db.Settings(db.Create("upgraded")), Args: nacos3Settings(t)})
		st.Equal(t, "0.4.0", consoleStatus(t, s), http.StatusOK)
		restart(s, func(o *server.Options) { o.Binary, o.Env = "", []string{"PHAROS_TAKEOVER=false"} })
		st.Equal(t, "after the upgrade", consoleStatus(t, s), http.StatusForbidden)
		for _, want := range []string{"public_secret", "PHAROS_TAKEOVER"} {
			st.Equal(t, "the log has "+want, strings.Contains(s.Log(), want), true)
		}
	})
}

// imageOnDatabase returns the variables of a Nacos image of unknown version, on a new database whose
// only config has the given tenant. Nacos 3 uses the tenant "public".
func imageOnDatabase(t *testing.T, db database.Server, name, tenant string) server.Options {
	t.Helper()
	schema := map[database.Kind]string{database.MariaDB: "mysql", database.PostgreSQL: "postgresql"}[database.Of(db)]
	db.Load(db.Create(name), filepath.Join(server.Root(), "persistence", "schema", schema+"-001-nacos.sql"))
	_, err := db.DB(name).ExecContext(t.Context(), "INSERT INTO config_info (data_id, group_id, tenant_id, content, encrypted_data_key, gmt_create, gmt_modified) "+
		"VALUES ('a', 'g', '"+tenant+"', 'x', '', NOW(), NOW())")
	st.Must(t, err)
	return server.Options{Settings: db.Settings(name), Env: []string{"NACOS_AUTH_ENABLE=false", "NACOS_AUTH_TOKEN=b25seS1mb3ItdGhlLXRha2VvdmVyLXRlc3Qtb2YtcGhhcm9z"}}
}

func expectPreflight(t *testing.T, o server.Options, want string) {
	t.Helper()
	args := []string{"preflight", "--data", t.TempDir(), "--port", strconv.Itoa(server.FreePort(t))}
	for key, value := range o.Settings {
		args = append(args, "--set", key+"="+value)
	}
	if _, out := server.Run(t, o.Env, args...); !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
		t.Errorf("preflight does not print %q:\n%s", want, out)
	}
}

func TestNacos3DatabaseKeepsTheConsoleLogin(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	const warning = "the database is from Nacos 3"
	database.EachLong(t, func(t *testing.T, db database.Server) {
		t.Helper()
		t.Run("Nacos 2", func(t *testing.T) {
			s := server.Start(t, imageOnDatabase(t, db, "two", ""))
			st.Equal(t, "console", consoleStatus(t, s), http.StatusOK)
			st.Equal(t, "warning", strings.Contains(s.Log(), warning), false)
		})
		t.Run("upgrade", func(t *testing.T) {
			o := imageOnDatabase(t, db, "upgraded", "public")
			o.Binary = server.Release(t, "3fe7b132")
			s := server.Start(t, o)
			st.Equal(t, "0.5.0", consoleStatus(t, s), http.StatusOK)
			expectPreflight(t, o, warning)
			for _, dir := range []string{s.Dir, s.Dir, t.TempDir()} {
				restart(s, func(o *server.Options) { o.Binary, s.Dir = "", dir })
				st.Equal(t, "after the upgrade", consoleStatus(t, s), http.StatusOK)
				st.Equal(t, "warning", strings.Contains(s.Log(), warning), true)
			}
		})
		t.Run("takeover", func(t *testing.T) {
			o := imageOnDatabase(t, db, "three", "public")
			expectPreflight(t, o, "console: required")
			s := server.Start(t, o)
			st.Equal(t, "first startup", consoleStatus(t, s), http.StatusForbidden)
			s.Restart()
			st.Equal(t, "after a restart", consoleStatus(t, s), http.StatusForbidden)
			_, err := db.DB("three").ExecContext(t.Context(), "DELETE FROM config_info")
			st.Must(t, err)
			st.Equal(t, "an empty disk, and no rows that show the version", consoleStatus(t, server.Start(t, o)), http.StatusForbidden)
			db.Kill()
			s.Restart()
			st.Equal(t, "during an outage", consoleStatus(t, s), http.StatusForbidden)
		})
	})
}
