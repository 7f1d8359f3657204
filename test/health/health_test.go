// Package health_test runs the health checks of the pharos binary against real servers. A
// responsive instance must be listed as healthy, and an unresponsive instance as unhealthy.
package health_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/grpc"
	grpchealth "google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// checkTarget is an instance whose health check the test can make fail.
type checkTarget struct {
	name    string
	checker string // healthChecker JSON of its cluster; "" selects the default
	port    int
	fail    func() // makes all further checks fail
}

func listen(tb testing.TB) (net.Listener, int) {
	tb.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = l.Close() })
	addr, _ := l.Addr().(*net.TCPAddr)
	return l, addr.Port
}

func tcpTarget(tb testing.TB) checkTarget {
	tb.Helper()
	l, port := listen(tb)
	go acceptLoop(l, func(net.Conn) {})
	return checkTarget{name: "tcp", port: port, fail: func() { _ = l.Close() }}
}

// acceptLoop calls fn for each connection until l is closed.
func acceptLoop(l net.Listener, fn func(net.Conn)) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer func() { _ = c.Close() }()
			fn(c)
		}()
	}
}

func httpTarget(tb testing.TB) checkTarget {
	tb.Helper()
	l, port := listen(tb)
	status := make(chan int, 1)
	status <- http.StatusOK
	go func() {
		_ = http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			s := <-status
			status <- s
			if r.URL.Path != "/ready" || r.Header.Get("X-Probe") != "pharos" {
				s = http.StatusNotFound
			}
			w.WriteHeader(s)
		}))
	}()
	return checkTarget{
		name: "http", port: port,
		checker: `{"type":"HTTP","path":"/ready","headers":"X-Probe:pharos","expectedResponseCode":200}`,
		fail:    func() { <-status; status <- http.StatusServiceUnavailable }, // a soft failure, which must occur three times
	}
}

func redisTarget(tb testing.TB) checkTarget {
	tb.Helper()
	l, port := listen(tb)
	go acceptLoop(l, func(c net.Conn) {
		b := make([]byte, 64)
		if n, _ := c.Read(b); string(b[:n]) == "*1\r\n$4\r\nPING\r\n" {
			_, _ = io.WriteString(c, "+PONG\r\n")
		}
	})
	return checkTarget{name: "redis", port: port, checker: `{"type":"REDIS"}`, fail: func() { _ = l.Close() }}
}

func grpcTarget(tb testing.TB) checkTarget {
	tb.Helper()
	l, port := listen(tb)
	state := grpchealth.NewServer()
	state.SetServingStatus("shop", grpc_health_v1.HealthCheckResponse_SERVING)
	srv := grpc.NewServer()
	grpc_health_v1.RegisterHealthServer(srv, state)
	go func() { _ = srv.Serve(l) }()
	tb.Cleanup(srv.Stop)
	return checkTarget{
		name: "grpc", port: port, checker: `{"type":"GRPC","cmd":"shop"}`,
		fail: func() { state.SetServingStatus("shop", grpc_health_v1.HealthCheckResponse_NOT_SERVING) },
	}
}

// customTarget returns a target and its check command, which succeeds as long as a marker file
// exists.
func customTarget(tb testing.TB) (p checkTarget, command string) {
	tb.Helper()
	dir := tb.TempDir()
	marker, script := filepath.Join(dir, "well"), filepath.Join(dir, "check")
	if err := os.WriteFile(marker, nil, 0o600); err != nil {
		tb.Fatal(err)
	}
	text := fmt.Sprintf("#!/bin/sh\n[ \"$PHAROS_CHECK_SERVICE\" = health-custom ] && [ -e %s ] || exit 2\n", marker)
	if err := os.WriteFile(script, []byte(text), 0o700); err != nil {
		tb.Fatal(err)
	}
	return checkTarget{name: "custom", port: 9, checker: `{"type":"CUSTOM"}`, fail: func() { _ = os.Remove(marker) }}, script
}

// apiClient sends HTTP requests to the server under test.
type apiClient struct {
	tb  testing.TB
	srv *server.Server
}

func (c *apiClient) call(method, path string, form url.Values) []byte {
	c.tb.Helper()
	req, err := http.NewRequestWithContext(c.tb.Context(), method, c.srv.URL(path)+"?"+form.Encode(), http.NoBody)
	if err != nil {
		c.tb.Fatal(err)
	}
	r, err := http.DefaultClient.Do(req)
	if err != nil {
		c.tb.Fatal(err)
	}
	defer func() { _ = r.Body.Close() }()
	b, err := io.ReadAll(r.Body)
	if err != nil || r.StatusCode != http.StatusOK {
		c.tb.Fatalf("%s %s?%s: %d %s %v", method, path, form.Encode(), r.StatusCode, b, err)
	}
	return b
}

func (p *checkTarget) service() string { return "DEFAULT_GROUP@@health-" + p.name }

// register registers p as an unhealthy persistent instance and configures its health checker.
func (c *apiClient) register(p *checkTarget) {
	c.tb.Helper()
	c.call(http.MethodPost, "/v1/ns/instance", url.Values{
		"serviceName": {p.service()}, "ip": {"127.0.0.1"}, "port": {strconv.Itoa(p.port)},
		"ephemeral": {"false"}, "healthy": {"false"},
	})
	if p.checker != "" {
		c.call(http.MethodPut, "/v1/ns/cluster", url.Values{
			"serviceName": {p.service()}, "clusterName": {"DEFAULT"}, "checkPort": {"80"},
			"useInstancePort4Check": {"true"}, "healthChecker": {p.checker},
		})
	}
}

// isHealthy returns the health of p from the catalog API. The client API is not suitable, because
// it reports all instances as healthy when every instance of a service is unhealthy.
func (c *apiClient) isHealthy(p *checkTarget) bool {
	c.tb.Helper()
	var got struct {
		List []struct {
			Healthy bool `json:"healthy"`
		} `json:"list"`
	}
	b := c.call(http.MethodGet, "/v1/ns/catalog/instances", url.Values{
		"serviceName": {p.service()}, "clusterName": {"DEFAULT"}, "pageNo": {"1"}, "pageSize": {"10"},
	})
	if err := json.Unmarshal(b, &got); err != nil || len(got.List) != 1 {
		c.tb.Fatalf("%s: %v in %s", p.name, err, b)
	}
	return got.List[0].Healthy
}

// awaitHealth waits until every target has the given health.
func (c *apiClient) awaitHealth(targets []checkTarget, healthy bool) {
	c.tb.Helper()
	for _, p := range targets {
		wait.Equal(c.tb, p.name+" is healthy", healthy, func() bool { return c.isHealthy(&p) })
	}
}

func TestChecks(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "kills the server")
	scripted, command := customTarget(t)
	targets := []checkTarget{tcpTarget(t), httpTarget(t), redisTarget(t), grpcTarget(t), scripted}
	srv := server.Start(t, server.Options{Settings: map[string]string{"pharos.naming.check.command": command}})
	c := &apiClient{t, srv}
	// Use the shortest allowed check intervals to keep the test fast.
	for _, entry := range []string{"tcpHealthParams", "httpHealthParams", "mysqlHealthParams"} {
		c.call(http.MethodPut, "/v1/ns/operator/switches", url.Values{"entry": {entry}, "value": {`{"max":3000,"min":500,"factor":0.5}`}})
	}
	none := checkTarget{name: "none", port: 9, checker: `{"type":"NONE"}`}
	c.register(&none)
	for i := range targets {
		c.register(&targets[i])
	}
	c.awaitHealth(targets, true)

	for _, p := range targets {
		p.fail()
	}
	c.awaitHealth(targets, false)
	if c.isHealthy(&none) {
		t.Error("an instance without checks has become healthy")
	}
	c.call(http.MethodPut, "/v1/ns/health/instance", url.Values{
		"serviceName": {none.service()}, "ip": {"127.0.0.1"}, "port": {"9"}, "healthy": {"true"},
	})
	srv.Kill()
	srv.Restart() // health status must survive a restart
	c.awaitHealth([]checkTarget{none}, true)
	for _, p := range targets {
		if c.isHealthy(&p) {
			t.Errorf("%s is healthy after a restart", p.name)
		}
	}
	if got := string(c.call(http.MethodGet, "/v1/ns/health/checkers", nil)); strings.Contains(got, "REDIS") || !strings.Contains(got, "MYSQL") {
		t.Errorf("checkers: %s", got)
	}
}

// A registration alone must not run a command. Only the operator's settings enable custom checks.
func TestCustomCheckRequiresServerSetting(t *testing.T) {
	t.Parallel()
	srv := server.Start(t, server.Options{})
	c := &apiClient{t, srv}
	p := checkTarget{name: "custom", port: 9, checker: `{"type":"CUSTOM","cmd":"touch /tmp/pwned"}`}
	c.register(&p)
	if got := string(c.call(http.MethodGet, "/actuator/prometheus", nil)); !strings.Contains(got, "\npharos_checked_instances 0\n") {
		t.Errorf("something is checked: %s", got)
	}

	for _, set := range [][]string{
		{"--set", "pharos.naming.check.command=/no/such/program"},
		{"--set", "pharos.naming.check.command=/bin/true", "--set", "pharos.naming.check.hook=http://127.0.0.1:1/"},
	} {
		code, out := server.Run(t, nil, append(set, "--data", t.TempDir(), "--port", strconv.Itoa(server.FreePort(t)), "--bind", "127.0.0.1")...)
		if code != 1 || strings.Count(strings.TrimSpace(out), "\n") != 0 || !strings.Contains(out, "check") {
			t.Errorf("%v: code %d, %s", set, code, out)
		}
	}
}
