package security_test

import (
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/grpcclient"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/netns"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// startTCPProxy runs nginx as the user nobody. It forwards each of the ports from listen to upstream.
func startTCPProxy(t *testing.T, listen, upstream string, ports map[int]int) {
	t.Helper()
	const nobody = 65534
	program, dir := need.Program(t, "nginx"), t.TempDir()
	st.Must(t, os.Chown(dir, nobody, nobody))
	st.Must(t, os.Chmod(filepath.Dir(dir), 0o711))
	var config strings.Builder
	fmt.Fprintf(&config, "load_module %s;\n", filepath.Join(program, "../../lib/nginx/modules/ngx_stream_module.so"))
	config.WriteString("daemon off; master_process off; pid nginx.pid; events {} stream {\n")
	for from, to := range ports {
		fmt.Fprintf(&config, "server { listen %s:%d; proxy_pass %s:%d; }\n", listen, from, upstream, to)
	}
	st.Must(t, os.WriteFile(filepath.Join(dir, "nginx.conf"), []byte(config.String()+"}\n"), 0o644))
	server.Spawn(t, dir, "setpriv", "--reuid", strconv.Itoa(nobody), program, "-e", "stderr", "-p", dir, "-c", "nginx.conf")
	for port := range ports {
		wait.True(t, "nginx listens", func() bool {
			c, err := net.Dial("tcp", listen+":"+strconv.Itoa(port))
			return err == nil && c.Close() == nil
		})
	}
}

// A TCP proxy adds no header, so only its user tells it from a local caller.
func TestProxyUnderAnotherUserOpensNothing(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		need.Missing(t, "root, to run nginx as another user")
	}
	need.Program(t, "nginx")
	if !netns.Enter(t, "PHAROS_TEST_BINARY="+server.Binary(t)) {
		return
	}
	server.OneNode(t, "tests a standalone server")
	const reason, consolePort = "belongs to another user", 8080
	s := server.Start(t, server.Options{DefaultAuth: true, Args: []string{"--bind", "::", "--set", "nacos.console.port=" + strconv.Itoa(consolePort)}})
	expect := func(method, target string, status int, text string) {
		t.Helper()
		if got, body := call(t, method, target, url.Values{}, nil); got != status || !strings.Contains(body, text) {
			t.Errorf("%s %s: %d %.500s, want %d and %q", method, target, got, body, status, text)
		}
	}
	expectRead := func(host string, port int, reported, text string) {
		t.Helper()
		c, _ := grpcclient.Connect(t, host+":"+strconv.Itoa(port), grpcclient.Options{IP: reported}, grpcclient.Setup{Module: "config"})
		expectOverGRPC(t, c, "", text)
	}
	expect(http.MethodPost, s.URL(publishConfig), http.StatusOK, "true")
	setUp := "/v1/auth/users/admin?password=" + adminPassword
	for _, host := range []string{"127.0.0.1", "[::1]"} {
		startTCPProxy(t, host, host, map[int]int{7001: s.Port, 7002: consolePort, 7003: s.Port + 1000})
		for direct, proxied := range map[int]int{s.Port: 7001, consolePort: 7002} {
			for _, path := range []string{readConfig, listNodes} {
				expect(http.MethodGet, fmt.Sprintf("http://%s:%d/nacos%s", host, direct, path), http.StatusOK, "")
				expect(http.MethodGet, fmt.Sprintf("http://%s:%d/nacos%s", host, proxied, path), http.StatusForbidden, reason)
			}
			expect(http.MethodPost, fmt.Sprintf("http://%s:%d/nacos%s", host, proxied, setUp), http.StatusForbidden, reason)
		}
		expectRead(host, s.Port+1000, "127.0.0.1", `"content":"secret"`)
		expectRead(host, s.Port+1000, otherAddress, "reports the address of another machine")
		expectRead(host, 7003, "127.0.0.1", reason)
	}
	expect(http.MethodPost, "http://127.0.0.1:7001/nacos"+setUp+"&code="+s.SetupCode(), http.StatusOK, adminPassword)
}
