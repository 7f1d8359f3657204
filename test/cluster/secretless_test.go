//go:build linux

package cluster

import (
	"database/sql"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const secretlessPassword = "the password of this test"

// withoutSecret returns the settings of a node that requires a login and has no cluster secret. Its
// server identity is too short to be one.
func withoutSecret(storage map[string]string) map[string]string {
	set := map[string]string{
		"pharos.mode": "cluster", "pharos.cluster.secret": "", "nacos.console.port": "0",
		"nacos.core.auth.enabled": "true", "pharos.auth.admin.password": secretlessPassword,
		"nacos.core.auth.server.identity.key": "who", "nacos.core.auth.server.identity.value": "x7q",
	}
	maps.Copy(set, storage)
	return set
}

func logInAt(t *testing.T, s *server.Server) (token string) {
	t.Helper()
	wait.Eventually(t, func() error {
		status, body := request(t, http.MethodPost, s.URL("/v1/auth/login?"+values("username", "nacos", "password", secretlessPassword).Encode()))
		_, rest, found := strings.Cut(body, `"accessToken":"`)
		token, _, _ = strings.Cut(rest, `"`)
		if !found {
			return fmt.Errorf("login: %d %s", status, body)
		}
		return nil
	})
	return token
}

func request(t *testing.T, method, url string) (status int, body string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	noError(t, err)
	resp, err := http.DefaultClient.Do(req)
	noError(t, err)
	defer func() { _ = resp.Body.Close() }()
	b, err := io.ReadAll(resp.Body)
	noError(t, err)
	return resp.StatusCode, string(b)
}

func checkTokenWorks(t *testing.T, token string, nodes ...*server.Server) {
	t.Helper()
	for _, s := range nodes {
		wait.Equal(t, "the status of a request with the token at "+s.Addr(), http.StatusOK, func() int {
			status, _ := request(t, http.MethodGet, s.URL("/v1/ns/service/list?pageNo=1&pageSize=1&accessToken="+token))
			return status
		})
	}
}

// askNodes runs "pharos cluster status" against the peer port of s, and reports whether s responded.
func askNodes(t *testing.T, s *server.Server, storage map[string]string, dir string) bool {
	t.Helper()
	args := []string{"cluster", "status", "--mode", "cluster", "--join", s.Addr(), "--data", dir}
	for key, value := range storage {
		args = append(args, "--set", key+"="+value)
	}
	code, out := server.Run(t, nil, args...)
	t.Log(out)
	return code == 0 && strings.Contains(out, "UP")
}

// Nodes that start together on one database need no secret. They share a token key, and keep it and
// each other's keys through restarts, an outage and the loss of a data directory.
func TestClusterWithoutSecret(t *testing.T) {
	t.Parallel()
	database.Each(t, func(t *testing.T, db database.Server) {
		t.Helper()
		storage := db.Settings(db.Create("nacos"))
		nodes := server.StartCluster(t, 3, server.ClusterOptions{Settings: withoutSecret(storage)}).Nodes
		token := logInAt(t, nodes[0])
		checkTokenWorks(t, token, nodes...)
		if !askNodes(t, nodes[0], storage, t.TempDir()) {
			t.Error("a command with write access to the database was rejected")
		}

		nodes[1].Kill()
		noError(t, os.RemoveAll(nodes[1].Dir))
		nodes[1].Restart()
		checkTokenWorks(t, token, nodes[1])

		db.Kill()
		for _, s := range nodes {
			s.Kill()
		}
		for _, s := range nodes {
			s.Launch()
		}
		for _, s := range nodes {
			s.WaitMembers(3)
		}
		checkTokenWorks(t, token, nodes[1])
		if !askNodes(t, nodes[0], storage, nodes[2].Dir) {
			t.Error("a command with a node's data directory was rejected during the outage")
		}
	})
}

func TestClusterWithoutSecretOrCreatePrivilege(t *testing.T) {
	t.Parallel()
	database.EachLong(t, func(t *testing.T, db database.Server) {
		t.Helper()
		storage := db.Settings(db.Create("nacos"))
		server.Start(t, server.Options{Settings: storage}).Stop() // creates the Nacos tables
		db.Grant("nacos", "narrow")
		storage["db.user.0"], storage["db.password.0"] = "narrow", "narrow"
		nodes := server.StartCluster(t, 2, server.ClusterOptions{Settings: withoutSecret(storage)}).Nodes
		checkTokenWorks(t, logInAt(t, nodes[0]), nodes[1])
	})
}

// A dump contains no private key, and a node that runs on a dump cannot join. Loading that node's
// own dump into the cluster's database does not admit it either.
func TestDumpAdmitsNoOne(t *testing.T) {
	t.Parallel()
	db := database.MariaDB.Start(t)
	nodes := server.StartCluster(t, 2, server.ClusterOptions{Settings: withoutSecret(db.Settings(db.Create("nacos")))}).Nodes
	token, raw := logInAt(t, nodes[0]), db.DB("nacos")
	status, body := request(t, http.MethodPost, nodes[0].URL("/v1/ns/service?serviceName=in-the-recovery-copy&accessToken="+token))
	if status != http.StatusOK {
		t.Fatal(status, body)
	}
	var dump string
	wait.True(t, "the dump has the recovery copy", func() bool {
		dump = copyDatabase(t, raw, db.Create("dump"))
		return strings.Contains(dump, "in-the-recovery-copy")
	})
	for _, file := range []string{"token.key", "peer.key"} {
		text, err := os.ReadFile(filepath.Join(nodes[0].Dir, "secrets", file))
		noError(t, err)
		key, err := base64.StdEncoding.DecodeString(string(text))
		noError(t, err)
		for _, form := range []string{strings.TrimSpace(string(text)), string(key), hex.EncodeToString(key)} {
			if strings.Contains(dump, form) {
				t.Errorf("the dump contains %s", file)
			}
		}
	}

	// The outsider trusts the members, so only the members can reject the connection.
	dir := t.TempDir()
	noError(t, os.Mkdir(filepath.Join(dir, "secrets"), 0o700))
	trusted := strings.Join(cells(t, raw, "SELECT public_key FROM dump.pharos_peer_keys"), "\n")
	noError(t, os.WriteFile(filepath.Join(dir, "secrets", "peer.trusted"), []byte(trusted), 0o600))
	outsider := server.New(t, server.Options{Dir: dir, Settings: withoutSecret(db.Settings("dump")), Args: []string{"--join", nodes[0].Addr()}})
	outsider.Launch()
	wait.True(t, "the outsider is rejected", func() bool { return strings.Contains(outsider.Log(), "join request was rejected") })
	if askNodes(t, nodes[0], nil, dir) || !askNodes(t, nodes[0], nil, nodes[1].Dir) {
		t.Error("want the outsider's key to be rejected, and a member's key to be accepted")
	}

	other := server.StartCluster(t, 1, server.ClusterOptions{Settings: withoutSecret(db.Settings(db.Create("published")))}).Nodes[0]
	noError(t, os.WriteFile(filepath.Join(other.Dir, "secrets", "peer.trusted"), []byte(trusted), 0o600))
	other.Kill()
	_, err := raw.ExecContext(t.Context(), "INSERT INTO pharos_peer_keys SELECT * FROM published.pharos_peer_keys")
	noError(t, err)
	if askNodes(t, nodes[0], nil, other.Dir) {
		t.Error("a key from a loaded dump was accepted")
	}
}

// copyDatabase copies every table of a MariaDB database, and returns all of their values.
func copyDatabase(t *testing.T, from *sql.DB, to string) string {
	t.Helper()
	var all []string
	for _, table := range cells(t, from, "SHOW TABLES") {
		_, err := from.ExecContext(t.Context(), fmt.Sprintf("CREATE TABLE %s.%s LIKE %[2]s; INSERT INTO %[1]s.%[2]s SELECT * FROM %[2]s", to, table))
		noError(t, err)
		all = append(all, cells(t, from, "SELECT * FROM "+to+"."+table)...)
	}
	return strings.Join(all, "\n")
}

func cells(tb testing.TB, db *sql.DB, query string) (all []string) {
	tb.Helper()
	rows, err := db.QueryContext(tb.Context(), query)
	noError(tb, err)
	defer func() { _ = rows.Close() }()
	columns, err := rows.Columns()
	noError(tb, err)
	for rows.Next() {
		row := make([]any, len(columns))
		for i := range row {
			row[i] = new(sql.NullString)
		}
		noError(tb, rows.Scan(row...))
		for _, cell := range row {
			if text, ok := cell.(*sql.NullString); ok {
				all = append(all, text.String)
			}
		}
	}
	noError(tb, rows.Err())
	return all
}

// A cluster of one starts without a secret on embedded storage, and admits no one.
func TestClusterOfOneNeedsNoSecret(t *testing.T) {
	t.Parallel()
	only := server.StartCluster(t, 1, server.ClusterOptions{Settings: withoutSecret(nil)}).Nodes[0]
	other := server.StartCluster(t, 1, server.ClusterOptions{Settings: withoutSecret(nil)}).Nodes[0]
	token := logInAt(t, only)
	only.Restart()
	checkTokenWorks(t, token, only)
	if askNodes(t, only, nil, other.Dir) || !askNodes(t, only, nil, only.Dir) {
		t.Error("want only the node's own key to be accepted")
	}
}

// A node whose port differs from the listed ports says so.
func TestMappedPortIsNamed(t *testing.T) {
	t.Parallel()
	listed := "127.0.0.1:" + strconv.Itoa(server.FreePort(t))
	s := server.New(t, server.Options{Settings: map[string]string{"nacos.member.list": listed, "pharos.cluster.secret": "the secret of this test"}})
	s.Launch()
	wait.True(t, "the log names the ports", func() bool { return strings.Contains(s.Log(), "mapped ports") })
}

func noError(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}
