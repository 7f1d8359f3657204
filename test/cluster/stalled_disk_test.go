//go:build linux

package cluster

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
)

// restartStallable restarts n, so that all its file writes can be blocked.
func (l *harness) restartStallable(n *node) {
	l.t.Helper()
	l.kill(n)
	n.disk.allWrites = true
	n.Change(func(o *server.Options) { o.Start = n.disk.start })
	l.start(n)
	if n.disk.unsupported.Load() {
		need.Missing(l.t, seccompSupport)
	}
	l.t.Cleanup(func() { n.disk.stalled.Store(false) })
}

// checkDiscovery registers, renews and lists a new instance. It also writes to the audit log.
func (l *harness) checkDiscovery(n *node, port int) {
	l.t.Helper()
	instance := values("serviceName", "stall", "ip", "127.0.0.1", "port", strconv.Itoa(port))
	for _, call := range []string{"POST /v1/ns/instance", "PUT /v1/ns/instance/beat", "GET /v1/ns/instance/list", "GET /v1/console/health/readiness", "GET /actuator/prometheus"} {
		method, path, _ := strings.Cut(call, " ")
		if r := n.callPatiently(l.t.Context(), method, path, instance, l.bearer()...); !r.ok() {
			l.t.Fatalf("%s at node %d: %s", call, n.number, r)
		}
	}
	if r := n.callPatiently(l.t.Context(), http.MethodGet, "/v3/admin/core/doctor", nil); r.status != http.StatusForbidden {
		l.t.Fatalf("a request without a token: %s", r)
	}
}

func TestAllDisksStalled(t *testing.T) {
	need.Long(t)
	t.Parallel()
	for mode, size := range map[string]int{"standalone": 1, "cluster": 3} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			stallAll(t, newHarness(t, size, 1, server.ClusterOptions{Settings: map[string]string{
				"pharos.mode": mode, "pharos.log.level": "debug", "pharos.log.access": "true",
			}}))
		})
	}
}

func stallAll(t *testing.T, l *harness) {
	t.Helper()
	var alarmed atomic.Bool
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), "disk_stalled") {
			alarmed.Store(true)
		}
	}))
	defer hook.Close()
	for _, n := range l.all() {
		l.restartStallable(n)
	}
	l.login(t.Context())
	first := l.all()[0]
	l.must(first, http.MethodPut, "/v3/admin/governance/alarm/receiver", values("type", "webhook", "name", "ops", "secretUrl", hook.URL))
	for _, n := range l.all() {
		l.awaitWritable(n)
	}
	for _, n := range l.all() {
		n.disk.stalled.Store(true)
	}
	l.logf("all disks are stalled")
	port := 0
	r := first.callPatiently(t.Context(), http.MethodPost, "/v1/cs/configs", values("group", "G", "dataId", "a", "content", "1"), l.bearer()...)
	l.logf("publish: %s", r)
	if r.status != http.StatusServiceUnavailable || (len(l.all()) == 1 && !strings.Contains(r.body, "disk is stalled")) {
		t.Errorf("a publish returned %s", r)
	}
	l.pollPause = time.Second
	l.waitUntil("the alarm is delivered", func() string {
		for _, n := range l.all() {
			port++
			l.checkDiscovery(n, port)
		}
		if alarmed.Load() {
			return ""
		}
		return "no notification"
	})
	l.logf("the alarm was delivered")
	if report := l.must(first, http.MethodGet, "/v3/admin/core/doctor", nil); !strings.Contains(report, "disk_stalled") || strings.Contains(report, "no_quorum") {
		t.Errorf("the doctor reports %s", report)
	}
	for _, n := range l.all() {
		n.disk.stalled.Store(false)
	}
	l.awaitWritable(first)
}
