package doctor_test

import (
	"archive/zip"
	"context"
	"crypto/tls"
	"encoding/base64"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/manual"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

func readFile(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	st.Must(t, err)
	return string(b)
}

func fetch(t *testing.T, method, address string) string {
	t.Helper()
	req, err := http.NewRequest(method, address, http.NoBody)
	st.Must(t, err)
	resp, err := http.DefaultClient.Do(req)
	st.Must(t, err)
	defer func() { _ = resp.Body.Close() }()
	b, err := io.ReadAll(resp.Body)
	st.Must(t, err)
	return string(b)
}

func TestManual(t *testing.T) {
	t.Parallel()
	cert := writeCertificate(t, 100)
	c := server.StartCluster(t, 3, server.ClusterOptions{Settings: settingMap{
		minFreeDiskKey: "0", "nacos.remote.server.rpc.tls.enableTls": "true", "pharos.tls.cert": cert, "pharos.tls.key": cert,
		"nacos.remote.server.rpc.tls.compatibility": "false", "pharos.auth.mode": "observe", // as for the report in monitoring.md
	}})
	slices.SortFunc(c.Nodes, func(a, b *server.Server) int { return strings.Compare(a.Addr(), b.Addr()) })
	first := c.Nodes[0]
	sh := manual.AfterQuickStart(t, first)
	// The drain comes last, because it takes a node out of service.
	examples := manual.Code(t, "monitoring.md#Doctor", "console") + manual.Code(t, "troubleshooting.md#Collect a support bundle", "console") +
		manual.Code(t, "cluster.md#Drain a node", "console")
	page := strings.NewReplacer(loopback(8858), c.Nodes[1].Addr(), loopback(8868), c.Nodes[2].Addr()).Replace(examples)
	sh.Await(page) // a busy machine can cause an election at any time
	checkContains(t, readFile(t, filepath.Join(sh.Home, "support.zip")), "doctor.json")
	t.Run("monitoring", func(t *testing.T) {
		secure := &tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}}}
		dial := func(ctx context.Context, address string) (net.Conn, error) {
			return secure.DialContext(ctx, "tcp", address)
		}
		connectWithDialer(t, dial, loopback(first.Port+1000), "naming").request("HealthCheckRequest", "{}")
		st.Equal(t, "registration", fetch(t, http.MethodPost, first.URL("/v1/ns/instance?serviceName=s&ip=127.0.0.1&port=1")), "ok")
		checkQueriesHaveData(t, fetch(t, http.MethodGet, first.URL("/actuator/prometheus")))
	})
}

func TestTroubleshootingPage(t *testing.T) {
	t.Parallel()
	need.Program(t, "curl")
	sh := manual.AfterQuickStart(t, server.Start(t, server.Options{DefaultAuth: true}))
	const lasting = `&port=80&metadata={"preserved.heart.beat.timeout":"900000","preserved.ip.delete.timeout":"900000"}`
	sh.Await(strings.ReplaceAll(manual.Code(t, "troubleshooting.md", "console"), "&port=80", lasting))
}

func dialTCP(t *testing.T, s *server.Server) *sdkClient {
	t.Helper()
	return connectWithDialer(t, func(_ context.Context, address string) (net.Conn, error) { return net.Dial("tcp", address) }, loopback(s.Port+1000), "naming")
}

func TestDrainTimeout(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "drains one node by its address")
	s := server.Start(t, server.Options{Settings: settingMap{"nacos.inetutils.ip-address": "127.0.0.1"}})
	_, out := server.Run(t, nil, "drain", s.Addr(), "--server", s.URL(""))
	checkContains(t, out, "not a quorum")
	dialTCP(t, s)
	code, out := server.Run(t, nil, "drain", s.Addr(), "--server", s.URL(""), "--force", "--wait", "0")
	checkContains(t, out, "still has 1 connections")
	st.Equal(t, "exit status", code, 1)
}

// This test examines a cluster with authentication and all checks enabled: while it is healthy,
// through a support bundle, and after it loses quorum.
func TestSecuredCluster(t *testing.T) {
	t.Parallel()
	key := base64.StdEncoding.EncodeToString([]byte("0f3a9c1e7b5d2486a1c3e5f70b9d8642"))
	silent := loopback(server.FreePort(t))
	c := server.StartCluster(t, 3, server.ClusterOptions{Settings: settingMap{
		minFreeDiskKey: "0", "nacos.core.auth.enabled": "true", "pharos.auth.admin.password": password,
		"pharos.cluster.secret": "canary-of-the-cluster", "nacos.core.auth.ldap.password": "canary",
		"nacos.core.auth.plugin.nacos.token.secret.key": key, "pharos.config.encryption.key": key,
		"pharos.naming.cmdb.url": "http://" + silent + "/canary?key=canary", // this URL also appears in a warning
		"db.url.0":               "jdbc:mysql://(host=db, password = canary)/nacos",
		"embeddedStorage":        "true",
	}})
	first := c.Nodes[0].URL("")
	admin := []string{"PHAROS_USER=nacos", "PHAROS_PASSWORD=" + password, "PHAROS_SERVER=" + first}
	st.Equal(t, "exit status", awaitFindings(t, first, "no_backups no_receiver", "pharos.backup.interval", admin...), 0)
	awaitFindings(t, first, "not_examined", "Log in")

	content := writeFile(t, filepath.Join(t.TempDir(), "content"), "canary")
	wait.Equal(t, "a config is published", 0, func() int {
		code, _ := server.Run(t, admin, "config", "set", "app", content)
		return code
	})
	var all string
	wait.Equal(t, "nodes whose warning is in the bundle", true, func() bool {
		_, out := server.Run(t, admin, "bundle", "-")
		z, err := zip.NewReader(strings.NewReader(out), int64(len(out)))
		st.Must(t, err)
		var b strings.Builder
		warned := 0
		for _, f := range z.File {
			text, err := fs.ReadFile(z, f.Name)
			st.Must(t, err)
			b.Write(text)
			warned += min(strings.Count(string(text), "failed to load address labels"), 1)
		}
		all = b.String()
		return warned == 3
	})
	checkContains(t, all, "pharos.cluster.secret = ******", "http://"+silent+"/******", "pharos_raft_term", "drain.(*Service).Run", `"findings"`)
	st.Equal(t, "secrets", slices.DeleteFunc(strings.Split(all, "\n"), func(line string) bool {
		return !strings.Contains(line, "canary") && !strings.Contains(line, key) && !strings.Contains(line, password)
	}), []string{})

	c.Nodes[1].Kill()
	c.Nodes[2].Kill()
	awaitFindings(t, first, "node_down no_quorum no_backups no_receiver", "Start the node", admin...)
}
