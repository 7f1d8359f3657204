package preflight

import (
	"net/http"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/server"
)

const (
	authMode   = "pharos.auth.mode"
	needChoice = "no setting says whether clients must log in"
)

func TestProductionHasToChoose(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(*setup){
		"cluster":        func(s *setup) { s.set("nacos.member.list", loopback(s.port)) },
		"empty database": func(s *setup) { s.useDatabase(database.MariaDB.Start(s.t), "") },
		"upgraded server": func(s *setup) {
			s.useDatabase(database.MariaDB.Start(s.t), "mysql/nacos-2.5.1.sql")
			s.launch().Stop()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSetup(t)
			prepare(s)
			delete(s.settings, authMode)
			advice := []string{needChoice, "--set nacos.core.auth.enabled=true", "--set pharos.auth.mode=observe"}

			before := s.snapshot()
			code, output := s.run("serve")
			st.Equal(t, "exit status of "+output, code, 1)
			checkContains(t, output, advice...)
			st.Equal(t, "changes to the installation", cmp.Diff(before, s.snapshot()), "")

			code, output = s.preflight("--console-dir", s.root+"/missing")
			st.Equal(t, "exit status of "+output, code, 7)
			checkContains(t, output, append(advice, "pharos.console.dir", "The server would not start.", "clients: not chosen", "Configs")...)
			_, output = s.preflight("--set", "pharos.log.max-size=big")
			checkContains(t, output, needChoice, "pharos.log.max-size")

			s.set(authMode, "observe")
			st.Equal(t, "the server runs with a choice", s.launch().Running(), true)
		})
	}
}

func TestOfflineCommandsNeedNoChoice(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	s.set("nacos.member.list", loopback(s.port), "pharos.cluster.secret", ownSecret)
	srv := s.launch()
	delete(s.settings, authMode)
	code, output := s.run("cluster status")
	st.Equal(t, "exit status of "+output, code, 0)
	srv.Stop()
	_, output = s.run("recover")
	checkContains(t, output, "--last-index")
	st.Equal(t, "a choice is required in "+output, strings.Contains(output, needChoice), false)
}

func TestLoginPlanOfAStandaloneServerWithoutAChoice(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	delete(s.settings, authMode)
	code, output := s.preflight()
	st.Equal(t, "exit status of "+output, code, 0)
	const local = "required only once an administrator exists; until then, other machines are denied\n"
	checkContains(t, output, wouldStart, "clients: "+local, "admin API: "+local, "console: "+local)

	s.set(adminPassword, password)
	_, output = s.preflight()
	checkContains(t, output, wouldStart, "clients: required\n", "admin API: required\n", "console: required\n")
}

func TestEmbeddedConfigsThatAreNoLongerServed(t *testing.T) {
	t.Parallel()
	const config = "/v1/cs/configs?group=G&dataId=app&content=a"
	status := func(srv *server.Server, method string) int {
		req, err := http.NewRequest(method, srv.URL(config), http.NoBody)
		st.Must(t, err)
		resp, err := http.DefaultClient.Do(req)
		st.Must(t, err)
		st.Must(t, resp.Body.Close())
		return resp.StatusCode
	}
	s := newSetup(t)
	srv := s.launch()
	st.Equal(t, "publish", status(srv, http.MethodPost), http.StatusOK)
	srv.Stop()

	s.useDatabase(database.MariaDB.Start(t), "")
	ways := []string{"pharos storage migrate", "EMBEDDED_STORAGE=embedded"}
	code, output := s.preflight()
	st.Equal(t, "exit status of "+output, code, 7)
	checkContains(t, output, append(ways, "rows_left_behind", "contains 1 configs")...)
	srv = s.launch()
	checkContains(t, srv.Log(), append(ways, "ignoring data in the embedded database")...)
	st.Equal(t, "on the external database", status(srv, http.MethodGet), http.StatusNotFound)
	srv.Stop()

	platform := s.settings["spring.datasource.platform"]
	s.set("spring.datasource.platform", "", "embeddedStorage", "true")
	srv = s.launch()
	st.Equal(t, "on embedded storage again", status(srv, http.MethodGet), http.StatusOK)
	srv.Stop()

	s.set("spring.datasource.platform", platform)
	delete(s.settings, authMode) // the command needs no choice
	code, output = s.run("storage migrate")
	st.Equal(t, "exit status of "+output, code, 0)
	s.set(authMode, "observe")
	_, output = s.preflight()
	st.Equal(t, "rows_left_behind in "+output, strings.Contains(output, "rows_left_behind"), false)
	st.Equal(t, "after the migration", status(s.launch(), http.MethodGet), http.StatusOK)
}
