//go:build linux

package cluster

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/oneserver"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// startHAProxy runs the manual's configuration in front of three local HTTP ports, and returns its URL.
// The program's output is its log.
func startHAProxy(t *testing.T, nodePorts [3]int) (string, *server.Program) {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(server.Root(), "docs", "production.md"))
	noError(t, err)
	_, conf, _ := strings.Cut(string(page), "```haproxy\n")
	conf, _, _ = strings.Cut(conf, "```")
	const grpcOffset = 1000
	dir, port := t.TempDir(), server.FreePort(t)
	local := func(port int) string { return fmt.Sprint("127.0.0.1:", port) }
	edits := []string{"/dev/log", "stdout", "user haproxy", "", "bind :8848", "bind " + local(port), "bind :9848", "bind " + local(port+grpcOffset)}
	for i, p := range nodePorts {
		edits = append(edits, fmt.Sprintf("10.0.0.%d:8848", i+1), local(p), fmt.Sprintf("10.0.0.%d:9848", i+1), local(p+grpcOffset))
	}
	for i := 0; i < len(edits); i += 2 {
		if !strings.Contains(conf, edits[i]) {
			t.Fatalf("the manual's HAProxy configuration lacks %q; update this test", edits[i])
		}
	}
	noError(t, os.WriteFile(filepath.Join(dir, "haproxy.cfg"), []byte(strings.NewReplacer(edits...).Replace(conf)), 0o600))
	proxy := server.Spawn(t, dir, "haproxy", "-db", "-f", "haproxy.cfg")
	base := "http://" + local(port)
	wait.Eventually(t, func() error {
		_, err := getThroughProxy(t, base+"/nacos/v1/console/health/liveness")
		return err
	})
	return base, proxy
}

// getThroughProxy returns the response body for a client that claims another address.
func getThroughProxy(t *testing.T, url string) (string, error) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, http.NoBody)
	noError(t, err)
	req.Header.Set("X-Forwarded-For", "192.0.2.9")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	return string(body), err
}

// TestRestartsBehindHAProxy checks that clients notice no rolling restart that waits only for readiness.
func TestRestartsBehindHAProxy(t *testing.T) {
	needIdleMachine(t)
	need.Program(t, "haproxy")
	c := server.StartCluster(t, 3, server.ClusterOptions{
		Settings: map[string]string{"nacos.core.auth.enabled": "true", "pharos.auth.admin.password": adminPassword},
		Start:    server.StartWithoutCapabilities,
	})
	base, _ := startHAProxy(t, [3]int{c.Nodes[0].Port, c.Nodes[1].Port, c.Nodes[2].Port})
	checker, err := oneserver.Start(t.Context(), base+"/nacos", "nacos", adminPassword)
	noError(t, err)
	defer checker.Stop()
	noError(t, checker.AwaitRound(t.Context()))
	for _, n := range c.Nodes {
		n.StopPatiently()
		noError(t, checker.AwaitRound(t.Context())) // HAProxy's own retries would hide a short absence
		n.Restart()
	}
	noError(t, checker.AwaitRound(t.Context()))
	for _, a := range checker.TakeAnomalies() {
		t.Error(a)
	}
	t.Logf("%d requests", checker.Requests())
}

func TestHAProxyForwardsTheAddressAndLogsNoToken(t *testing.T) {
	t.Parallel()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, strings.Join(r.Header.Values("X-Forwarded-For"), ",")) // a failure also fails the test
	}))
	defer node.Close()
	port := int(netip.MustParseAddrPort(node.Listener.Addr().String()).Port())
	base, proxy := startHAProxy(t, [3]int{port, port, port})
	const path, token = "/nacos/v1/cs/configs", "token-of-a-client"
	if got, err := getThroughProxy(t, base+path+"?accessToken="+token); got != "127.0.0.1" {
		t.Errorf("the node got X-Forwarded-For %q (%v), want only the client's address", got, err)
	}
	node.Close()
	_, err := getThroughProxy(t, base+path+"?accessToken="+token)
	noError(t, err)
	wait.True(t, "both requests are logged", func() bool { return strings.Count(proxy.Output(), path) == 2 })
	if strings.Contains(proxy.Output(), token) {
		t.Errorf("HAProxy logged the token:\n%s", proxy.Output())
	}
}
