package health_test

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/netns"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const pingAdvice = "add the group to the sysctl net.ipv4.ping_group_range"

// awaitSubstring waits until the result of text contains words.
func awaitSubstring(t *testing.T, words string, text func() string) {
	t.Helper()
	wait.Eventually(t, func() error {
		if got := text(); !strings.Contains(got, words) {
			return fmt.Errorf("no %q in %s", words, got)
		}
		return nil
	})
}

func TestPing(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "kills the server")
	if !netns.Enter(t, "PHAROS_TEST_BINARY="+server.Binary(t)) {
		return
	}
	srv := server.Start(t, server.Options{})
	c := &apiClient{t, srv}
	c.call(http.MethodPut, "/v1/ns/operator/switches", url.Values{"entry": {"tcpHealthParams"}, "value": {`{"max":3000,"min":500,"factor":0.5}`}})
	c.call(http.MethodPut, "/v1/ns/operator/switches", url.Values{"entry": {"healthCheckTimes"}, "value": {"1"}})
	host := checkTarget{name: "ping", checker: `{"type":"PING"}`}
	c.register(&host)
	shown := func() string {
		return string(c.call(http.MethodGet, "/v3/console/ext/instances", url.Values{"serviceName": {"health-ping"}}))
	}
	awaitSubstring(t, "not checked: PING is not permitted", shown)
	awaitSubstring(t, pingAdvice, srv.Log)

	netns.AllowPing(t)
	c.awaitHealth([]checkTarget{host}, true)
	srv.Kill()
	srv.Restart()
	netns.Set(t, "net.ipv4.icmp_echo_ignore_all", "1")
	c.awaitHealth([]checkTarget{host}, false)
	awaitSubstring(t, "PING 127.0.0.1: timed out", shown)
}

func TestAgentPing(t *testing.T) {
	t.Parallel()
	if !netns.Enter(t, "PHAROS_TEST_BINARY="+server.Binary(t)) {
		return
	}
	srv := server.Start(t, server.Options{})
	c := &apiClient{t, srv}
	file := filepath.Join(t.TempDir(), "agent.yaml")
	text := fmt.Sprintf("servers: [127.0.0.1:%d]\nservices: [{name: printer, ip: 127.0.0.7, check: {ping: 127.0.0.7, interval: 100ms, timeout: 300ms}}]", srv.Port)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	agent := server.Spawn(t, "", server.Binary(t), "agent", file)
	listed := func() string {
		return string(c.call(http.MethodGet, "/v1/ns/instance/list", url.Values{"serviceName": {"printer"}}))
	}
	awaitSubstring(t, pingAdvice, agent.Output)
	netns.AllowPing(t)
	awaitSubstring(t, `"ip":"127.0.0.7","port":0`, listed)
	netns.Set(t, "net.ipv4.icmp_echo_ignore_all", "1")
	awaitSubstring(t, "no reply to PING", agent.Output)
	awaitSubstring(t, `"hosts":[]`, listed)
}
