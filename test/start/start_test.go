// Package start tests the startup, startup errors and shutdown of the pharos binary.
package start

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// TestStartWithDefaults starts the binary without any settings. It uses the default ports, so it is
// not a parallel test.
func TestStartWithDefaults(t *testing.T) {
	need.Process(t)
	for _, port := range []string{"8848", "9848"} {
		l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", ":"+port)
		if err != nil {
			need.Missing(t, "the port "+port+", which is in use")
		}
		_ = l.Close()
	}
	dir := t.TempDir()
	p := startProcess(t, dir, nil)
	record, warnings := p.awaitStartup()
	urls := []string{"http://127.0.0.1:8848/nacos/v1/console/health/liveness"}
	if !slices.ContainsFunc(warnings, isConsolePortWarning) { // another test may be using port 8080
		urls = append(urls, "http://127.0.0.1:8080/v1/console/health/liveness")
	}
	if w := slices.DeleteFunc(warnings, isConsolePortWarning); len(w) > 0 {
		t.Errorf("warnings with nothing set: %q", w)
	}
	for key, want := range map[string]any{
		"level": "INFO", "msg": "server started", "url": "http://localhost:8848/nacos", "bind": "all addresses",
		"mode": "standalone", "function": "all", "data": "data", "storage": "embedded", "auth": "local",
		"auth_admin_api": "local", "auth_console": "local",
	} {
		if record[key] != want {
			t.Errorf("the start line says %s=%v, want %v", key, record[key], want)
		}
	}
	for _, url := range urls {
		if got := httpGet(t, url); got != "200 OK" {
			t.Errorf("%s answered %q", url, got)
		}
	}
	if code := p.terminate(); code != 0 {
		t.Errorf("SIGTERM: exit code %d, want 0", code)
	}
	if _, err := os.Stat(filepath.Join(dir, "data", "pharos.db")); err != nil {
		t.Errorf("no database in ./data: %v", err)
	}
}

// isConsolePortWarning reports whether warning is about the console port being in use.
func isConsolePortWarning(warning string) bool { return strings.Contains(warning, "console port") }

func TestTwoServersByPortAndData(t *testing.T) {
	dir := t.TempDir()
	a, b := server.FreePort(t), server.FreePort(t)
	var warnings []string
	for _, port := range []int{a, b} {
		p := startProcess(t, dir, nil, "--port", strconv.Itoa(port), "--data", "d"+strconv.Itoa(port))
		_, own := p.awaitStartup()
		warnings = append(warnings, own...)
		defer func() {
			if code := p.terminate(); code != 0 {
				t.Errorf("exit code %d", code)
			}
		}()
	}
	// At most one server gets port 8080. Neither does if another test is using it.
	if len(warnings) == 0 || len(warnings) > 2 || slices.ContainsFunc(warnings, func(w string) bool { return !isConsolePortWarning(w) }) {
		t.Errorf("warnings %q, want one about the console port", warnings)
	}
	for _, port := range []int{a, b} {
		if got := httpGet(t, "http://127.0.0.1:"+strconv.Itoa(port)+"/nacos/v1/console/health/readiness"); got != "200 OK" {
			t.Errorf("port %d answered %q", port, got)
		}
	}
}

// A failed startup must print a single line that explains the problem and the fix. The exit code is
// 1, or 2 for a usage error.
func TestStartupErrors(t *testing.T) {
	server.OneNode(t, "uses the data directory of a running process")
	busy, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = busy.Close() }()
	_, busyPort, _ := net.SplitHostPort(busy.Addr().String())
	occupied := filepath.Join(t.TempDir(), "file")
	conf := filepath.Join(t.TempDir(), "application.properties")
	for path, content := range map[string]string{occupied: "", conf: "# a comment\nserver.port=88x48\n"} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	held := server.Start(t, server.Options{})
	tests := []struct {
		name string
		args []string
		env  []string
		want []string // substrings of the error message
	}{
		{"port in use", []string{"--bind", "127.0.0.1", "--port", busyPort, "--data", t.TempDir()}, nil, []string{"address already in use", "--port"}},
		{"address of another machine", []string{"--bind", "192.0.2.2", "--data", t.TempDir()}, nil, []string{"192.0.2.2", "--bind"}},
		{"directory that cannot be made", []string{"--data", filepath.Join(occupied, "data")}, nil, []string{"data directory", "--data"}},
		{"directory of a running server", []string{"--data", held.Dir}, nil, []string{"in use by process " + strconv.Itoa(held.PID()), "--data"}},
		{"value in a file", []string{"--config", conf}, nil, []string{conf + ":2: ", `invalid value for server.port: "88x48"`, "; expected "}},
		{"value in the environment", nil, []string{"NACOS_APPLICATION_PORT=0"}, []string{"environment NACOS_APPLICATION_PORT: ", `"0"`, "; expected "}},
		{"value in a flag", []string{"--mode", "clustre"}, nil, []string{"flag --mode: ", `"clustre"`, "standalone, cluster"}},
		{"unknown flag", []string{"--prot", "1"}, nil, []string{"--prot", "did you mean --port?"}},
		{"unknown flag without a suggestion", []string{"--xyzzy", "1"}, nil, []string{"--xyzzy", "pharos help"}},
		{"unknown command", []string{"start"}, nil, []string{`"start"`, `did you mean "serve"?`}},
		{"unknown key", []string{"--set", "no.such=1"}, nil, []string{"unknown setting", "pharos settings"}},
		{"file that is not there", []string{"--config", occupied + ".x"}, nil, []string{"no such file"}},
		{"log file that cannot be written", []string{"--set", "pharos.log.file=" + occupied + "/x.log"}, nil, []string{"log file", occupied}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			code, out := server.Run(t, tt.env, tt.args...)
			want := 1
			if strings.HasPrefix(tt.name, "unknown ") || tt.name == "value in a flag" { // usage error
				want = 2
			}
			if code != want || strings.Count(out, "\n") != 1 || !strings.HasPrefix(out, "pharos: ") {
				t.Errorf("exit code %d and output %q, want %d and one line", code, out, want)
			}
			for _, part := range tt.want {
				if !strings.Contains(out, part) {
					t.Errorf("output %q does not say %q", out, part)
				}
			}
		})
	}
}

func TestConfigMasksSecrets(t *testing.T) {
	t.Parallel()
	secrets := []string{"token-secret-1", "db-secret-2", "ldap-secret-3", "identity-secret-4", "cluster-secret-5", "url-secret-6"}
	dir := t.TempDir()
	conf := filepath.Join(dir, "application.properties")
	content := "spring.datasource.platform=mysql\ndb.url.0=jdbc:mysql://h:1/d?user=u&password=" + secrets[5] + "\n" +
		"db.user=u\ndb.password=" + secrets[1] + "\nnacos.core.auth.ldap.password=${LDAP}\nno.such.key=1\n"
	if err := os.WriteFile(conf, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	code, out := server.Run(t,
		[]string{"NACOS_AUTH_TOKEN=" + secrets[0], "LDAP=" + secrets[2], "NACOS_AUTH_IDENTITY_VALUE=" + secrets[3]},
		"settings", "--config", conf, "--set", "pharos.cluster.secret="+secrets[4], "--port", "12345")
	if code != 0 {
		t.Fatalf("exit code %d: %s", code, out)
	}
	for _, s := range secrets {
		if strings.Contains(out, s) {
			t.Errorf("%q is shown", s)
		}
	}
	for _, want := range [][]string{
		{"server.port", "= 12345", "(flag --port)"},
		{"db.password.0", "= ******", "(" + conf + ":4)"},
		{"db.url.0", "= jdbc:mysql://h:1/d?user=u&password=******", "(" + conf + ":2)"},
		{"nacos.core.auth.plugin.nacos.token.secret.key", "= ******", "(environment NACOS_AUTH_TOKEN)"},
		{"nacos.core.auth.ldap.password", "= ******", "(" + conf + ":5)"},
		{"pharos.data.dir", "= data", "(default)"},
		{"ignored", "= no.such.key (line 6)"},
	} {
		found := false
		for line := range strings.SplitSeq(out, "\n") {
			found = found || (strings.HasPrefix(line, want[0]+" ") && containsAll(line, want[1:]))
		}
		if !found {
			t.Errorf("no line says %q", want)
		}
	}
}

func containsAll(line string, parts []string) bool {
	for _, p := range parts {
		if !strings.Contains(line, p) {
			return false
		}
	}
	return true
}

// Earlier releases ran standalone in each pod of the Nacos Helm chart, because they ignored its
// environment variables. A pod with such data must stay standalone and keep serving the data.
func TestPodWithDataStaysStandalone(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	s := server.Start(t, server.Options{})
	publish, read := s.URL("/v1/cs/configs?dataId=a&group=G&content=kept"), s.URL("/v1/cs/configs?dataId=a&group=G")
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, publish, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatal(resp, err)
	}
	_ = resp.Body.Close()
	s.Stop()
	s.Change(func(o *server.Options) {
		o.Env = append(o.Env, "SERVICE_NAME=nacos-hs", "POD_NAMESPACE=prod", "DOMAIN_NAME=cluster.local")
	})
	s.Restart()
	if got := httpGet(t, read); got != "200 kept" {
		t.Errorf("after the restart: %q", got)
	}
	if !strings.Contains(s.Log(), "staying in standalone mode") {
		t.Error("it does not say that it goes on alone")
	}
}

// Kubernetes creates the next pod of a StatefulSet only when the previous pod is ready. A node that
// waits for members whose names do not resolve must therefore pass the readiness probe, while it
// returns 503 to clients.
func TestFirstPodOfAStatefulSet(t *testing.T) {
	t.Parallel()
	port := server.FreePort(t)
	s := server.New(t, server.Options{Port: port, Settings: map[string]string{
		"pharos.mode": "cluster", "pharos.cluster.secret": "only this test knows it", "nacos.inetutils.ip-address": "127.0.0.1",
		"nacos.member.list": "127.0.0.1:" + strconv.Itoa(port) + ",nacos-1-.none:8848,nacos-2-.none:8848", // a label that ends in a dash never resolves
	}})
	s.Launch()
	s.WaitReady(wait.Limit)
	if got := httpGet(t, s.URL("/v1/cs/configs?dataId=a&group=G")); !strings.HasPrefix(got, "503 ") {
		t.Errorf("a client is answered %q", got)
	}
}

func TestIgnoredKeysAreLoggedOnce(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "stops the server")
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, "conf"), 0o750); err != nil {
		t.Fatal(err)
	}
	content := "server.tomcat.basedir=file:.\nmanagement.metrics.export.elastic.enabled=false\n"
	if err := os.WriteFile(filepath.Join(dir, "conf", "application.properties"), []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	s := server.Start(t, server.Options{Dir: dir, Env: []string{"PHAROS_PROT=1"}})
	s.Stop()
	if n := strings.Count(s.Log(), "ignoring unsupported settings"); n != 1 {
		t.Errorf("%d records of ignored keys, want 1:\n%s", n, s.Log())
	}
	for _, key := range []string{"server.tomcat.basedir (line 1)", "elastic.enabled (line 2)", "PHAROS_PROT"} {
		if !strings.Contains(s.Log(), key) {
			t.Errorf("the log does not name %s", key)
		}
	}
}

// After SIGTERM, the server must complete an in-flight request and then exit with code 0.
func TestGracefulShutdown(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "stops the server")
	s := server.Start(t, server.Options{Start: server.StartWithoutCapabilities, Settings: map[string]string{"pharos.limits.drain": wait.Limit.String()}})
	conn, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", "127.0.0.1:"+strconv.Itoa(s.Port))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	// Withhold the body, so that the handler blocks on it.
	_, err = io.WriteString(conn, "POST /nacos/v1/core/cluster/switch/lookup HTTP/1.1\r\nHost: x\r\nContent-Type: application/x-www-form-urlencoded\r\nContent-Length: 3\r\nExpect: 100-continue\r\n\r\n")
	if err != nil {
		t.Fatal(err)
	}
	r := bufio.NewReader(conn)
	if line, err := r.ReadString('\n'); err != nil || !strings.Contains(line, "100") {
		t.Fatalf("the handler does not wait for its body: %q, %v", line, err)
	}
	ended := make(chan struct{})
	go func() { s.Stop(); close(ended) }()
	awaitPortClosed(t, s.Port)
	if _, err := io.WriteString(conn, "a=b"); err != nil {
		t.Fatal(err)
	}
	_, _ = r.ReadString('\n') // the blank line after 100 Continue
	if line, err := r.ReadString('\n'); err != nil || !strings.HasPrefix(line, "HTTP/1.1 ") {
		t.Errorf("the request under way was answered %q, %v", line, err)
	}
	<-ended
}

func TestFunctionMode(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "stops the server")
	const naming, config = "/v1/ns/instance/list?serviceName=a", "/v1/cs/configs?dataId=a&group=b"
	for _, tt := range []struct {
		function string
		want     map[string]string // expected status by path
	}{
		{"all", map[string]string{naming: "200", config: "404"}}, // no such config
		{"naming", map[string]string{naming: "200", config: "404"}},
		{"config", map[string]string{naming: "404", config: "404"}},
	} {
		s := server.Start(t, server.Options{Args: []string{"-f", tt.function}})
		for path, want := range tt.want {
			got := httpGet(t, s.URL(path))
			if !strings.HasPrefix(got, want) {
				t.Errorf("-f %s: %s answered %q, want %s", tt.function, path, got, want)
			}
			if served := path == config && strings.Contains(got, "config data not exist"); served != (path == config && tt.function != "naming") {
				t.Errorf("-f %s: %s answered %q", tt.function, path, got)
			}
		}
		s.Stop()
	}
}

func TestAccessLog(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "stops the server")
	s := server.Start(t, server.Options{Settings: map[string]string{"pharos.log.access": "true"}})
	httpGet(t, s.URL("/v1/console/health/liveness?accessToken=hidden"))
	s.Stop()
	got, err := os.ReadFile(filepath.Join(s.Dir, "access.log"))
	if err != nil {
		t.Fatal(err)
	}
	if want := `"GET /nacos/v1/console/health/liveness?accessToken=*** HTTP/1.1" 200 2 `; !strings.Contains(string(got), want) {
		t.Errorf("the access log is %q, want %q in it", got, want)
	}
}
