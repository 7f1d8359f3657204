package preflight

import (
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const ownSecret = "q3Jm1v8Zr0yXk5Tn7Lw2Hc9Ub4Ed6Gs+Af0Pi3Oy8Nk="

func TestCostsOfASwap(t *testing.T) {
	t.Parallel()
	const (
		instances = "persistent instances"
		mounts    = "run preflight with the server's mounts"
		shell     = "no shell"
		key       = "keep the data directory on a persistent volume"
		peers     = "reach each other"
	)
	nacosFiles := func(s *setup) { s.write("data/protocol/raft/naming_instance_metadata/log/LOG", "") }
	login := func(s *setup) { s.set("nacos.core.auth.enabled", "true") }
	cluster := func(s *setup) { s.set("nacos.member.list", loopback(s.port)) }
	for _, tt := range []struct {
		name    string
		prepare func(*setup)
		want    string
	}{
		{"new installation", func(*setup) {}, ""},
		{"empty database", func(s *setup) { s.useDatabase(database.MariaDB.Start(s.t), "") }, ""},
		{"Nacos database", func(s *setup) { s.useDatabase(database.MariaDB.Start(s.t), "mysql/nacos-2.0.3.sql") }, instances + mounts + shell},
		{"Nacos files", nacosFiles, instances + mounts + shell},
		{"generated key", login, key},
		{"second start", func(s *setup) { nacosFiles(s); login(s); s.launch().Stop() }, key},
		{"token secret", func(s *setup) { login(s); s.set(tokenSecret, ownSecret) }, ""},
		{"cluster", func(s *setup) { login(s); cluster(s) }, key + peers},
		{"cluster secret", func(s *setup) { login(s); cluster(s); s.set("pharos.cluster.secret", ownSecret) }, peers},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newSetup(t)
			tt.prepare(s)
			code, output := s.preflight()
			st.Equal(t, "exit status of "+output, code, 0)
			for _, text := range []string{instances, mounts, shell, key, peers} {
				st.Equal(t, strconv.Quote(text)+" in "+output, strings.Contains(output, text), strings.Contains(tt.want, text))
			}
		})
	}
}

func TestInheritedData(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"standalone", "cluster"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			database.EachLong(t, func(t *testing.T, db database.Server) {
				t.Helper()
				s := newSetup(t)
				s.useDatabase(db, "")
				s.set(adminPassword, password)
				if mode == "cluster" {
					s.set("nacos.member.list", loopback(s.port))
				}
				testInheritedData(t, s)
			})
		})
	}
}

func testInheritedData(t *testing.T, s *setup) {
	t.Helper()
	srv := s.launch()
	run := func(args ...string) string {
		code, output := server.Run(t, []string{"PHAROS_PASSWORD=" + password}, append(args, "--server", srv.URL(""), "--user", "nacos")...)
		st.Equal(t, "exit status of "+output, code, 0)
		return output
	}
	post := func(path string) {
		resp, err := http.PostForm(srv.URL(path), url.Values{})
		st.Must(t, err)
		st.Must(t, resp.Body.Close())
		st.Equal(t, "status of "+path, resp.StatusCode, http.StatusOK)
	}
	awaitCopy := func(text string) {
		db := s.db.DB(dbName)
		wait.Eventually(t, func() error {
			return db.QueryRow("SELECT 1 FROM pharos_copy_rows WHERE body LIKE '%" + text + "%'").Scan(new(int))
		})
	}
	register := "/v1/ns/instance?ephemeral=false&ip=127.0.0.1&port=" + strconv.Itoa(s.port) + "&serviceName="
	for _, name := range []string{"oncall", "retired"} {
		run("receiver", "set", name, "--type", "webhook", "--url", srv.URL("/hook-secret"))
	}
	run("receiver", "delete", "retired")
	post("/v1/cs/configs?group=DEFAULT_GROUP&dataId=app&content=from-production")
	post(register + "ledger")
	awaitCopy("ledger")
	srv.Stop()

	const section = "Recovery copy"
	_, output := s.preflight()
	st.Equal(t, "a server with data would load the copy: "+output, strings.Contains(output, section), false)
	st.Must(t, os.RemoveAll(s.dir()))
	code, output := s.preflight()
	st.Equal(t, "exit status of "+output, code, 0)
	checkContains(t, output, section, "receivers: oncall\n", "persistent instances of public/DEFAULT_GROUP/ledger: 1\n")
	st.Equal(t, "a secret in "+output, strings.Contains(output, "hook-secret"), false)
}
