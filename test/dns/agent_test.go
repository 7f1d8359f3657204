package dns

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

func startAgent(t *testing.T, dir string) *server.Program {
	t.Helper()
	return server.Spawn(t, "", server.Binary(t), "agent", filepath.Join(dir, "agent.yaml"))
}

func TestAgentRegisters(t *testing.T) {
	t.Parallel()
	n, dir, local, port := start(t, freeAddress(t), "nacos.core.auth.enabled=true"), t.TempDir(), freeAddress(t), strconv.Itoa(server.FreePort(t))
	token := n.login()
	writeFile(t, dir, "password", password+"\r\n")
	writeFile(t, dir, "agent.yaml", fmt.Sprintf(`
servers: [%s, %s] # the first is down
user: nacos
passwordFile: password
dns: {listen: "%s"}
services:
  - {name: web, group: shop, port: %[4]s, weight: 2, check: {http: "http://127.0.0.1:%[4]s/"}}
  - {name: web, port: %[4]s}
`, freeAddress(t), n.Addr(), local, port))
	web := func() *server.Program {
		return server.Spawn(t, t.TempDir(), "python3", "-m", "http.server", port, "--bind", "127.0.0.1")
	}
	listed := func() bool {
		return strings.Contains(n.call("GET", "/v1/ns/instance/list?serviceName=shop@@web&"+token), `"weight":2.0`)
	}
	seen := func(want string) {
		t.Helper()
		awaitAnswer(t, n.dns, "web.nacos", want)
		awaitAnswer(t, n.dns, "web.shop.nacos", want)
		wait.Equal(t, "listed for SDKs", want != "NXDOMAIN", listed)
	}
	a, w := startAgent(t, dir), web()
	seen("127.0.0.1")
	awaitAnswer(t, local, "web.nacos", "127.0.0.1")
	w.End(os.Kill)
	seen("NXDOMAIN")
	awaitAnswer(t, local, "web.nacos", "NXDOMAIN")
	wait.True(t, "the agent says what it did", func() bool { return strings.Contains(a.Output(), "deregistered") })
	checkContains(t, a.Output(), "connection refused")
	web()
	seen("127.0.0.1")
	n.call("DELETE", "/v1/ns/instance?serviceName=web&ip=127.0.0.1&port="+port+"&"+token)
	seen("127.0.0.1")
	checkEqual(t, "exit code", a.End(syscall.SIGTERM), 0)
	checkAnswer(t, n.dns, "web.nacos", "NXDOMAIN")
	checkAnswer(t, n.dns, "web.shop.nacos", "NXDOMAIN")
	checkEqual(t, "listed after the end", listed(), false)
}

// Set PHAROS_OUTAGE=5m for a longer outage. The cmd/internal/agent tests cover a one-hour outage in fake
// time.
func TestAgentSurvivesServerOutage(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "kills the server")
	outage, err := time.ParseDuration(cmp.Or(os.Getenv("PHAROS_OUTAGE"), "3s"))
	must(t, err)
	n, dir, local := start(t, freeAddress(t)), t.TempDir(), freeAddress(t)
	n.register("Orders", "10.0.0.1")
	n.register("pay", "10.0.0.2", "namespaceId=prod&groupName=shop")
	n.register("unasked", "10.0.0.3")
	writeFile(t, dir, "agent.yaml", fmt.Sprintf("servers: [%s]\ndns: {listen: %q, groups: [DEFAULT_GROUP, prod/shop], preload: [pay]}", n.Addr(), local))
	a := startAgent(t, dir)
	awaitAnswer(t, local, "orders.nacos", "10.0.0.1")
	wait.Equal(t, "instances on disk", 2, func() int { return strings.Count(readFile(dir, "agent-state/services.json"), "10.0.0.") })
	n.Kill()
	// The answer must not change during the outage, so there is no event to wait for.
	for end := time.Now().Add(outage); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		checkAnswer(t, local, "orders.nacos", "10.0.0.1")
	}
	a.End(os.Kill)
	startAgent(t, dir)
	awaitAnswer(t, local, "orders.nacos", "10.0.0.1")
	checkAnswer(t, local, "pay.shop.prod.nacos", "10.0.0.2")
	checkAnswer(t, local, "unasked.nacos", "SERVFAIL")
	n.Restart()
	n.register("new", "10.0.0.4")
	awaitAnswer(t, local, "new.nacos", "10.0.0.4")
}

func TestAgentWritesFiles(t *testing.T) {
	t.Parallel()
	n, dir := start(t, freeAddress(t)), t.TempDir()
	publish := func(name, content string) {
		n.call("POST", "/v1/cs/configs?tenant=dev&group=DEFAULT_GROUP&dataId="+name+"&content="+content)
	}
	reloads := func(want string) {
		t.Helper()
		wait.Equal(t, "what reloads have seen", want, func() string { return readFile(dir, "seen") })
	}
	writeFile(t, dir, "agent.yaml", "servers: ["+n.Addr()+`]
namespace: dev
configs:
  - {dataId: a, path: a, mode: 0640, verify: [grep, -qv, bad, "%s"], reload: &reload [sh, -c, "test ! -e broken && cat a etc/b >>seen"]}
  - {dataId: b, path: etc/b, reload: *reload}
`)
	publish("a", "1")
	publish("b", "x")
	a := startAgent(t, dir)
	logged := func(text string) {
		t.Helper()
		wait.True(t, text, func() bool { return strings.Contains(a.Output(), text) })
	}
	reloads("1x")
	checkEqual(t, "modes", runShell(t, dir, "stat -c %a a etc/b"), "640\n600")
	reader, err := os.Open(filepath.Join(dir, "a"))
	must(t, err)
	publish("a", "2")
	reloads("1x2x")
	old, _ := io.ReadAll(reader)
	must(t, reader.Close())
	checkEqual(t, "for a reader that had it open", string(old), "1")

	publish("a", "bad")
	logged("failed to update config file")
	n.call("DELETE", "/v1/cs/configs?tenant=dev&group=DEFAULT_GROUP&dataId=a")
	logged("config not found")
	checkEqual(t, "the file", readFile(dir, "a"), "2")

	a.End(syscall.SIGTERM)
	a = startAgent(t, dir)
	logged("config not found")
	publish("a", "3")
	reloads("1x2x3x") // restarting the agent did not trigger a reload

	broken := writeFile(t, dir, "broken", "")
	publish("b", "y")
	logged("reload command failed")
	a.End(os.Kill)
	must(t, os.Remove(broken))
	startAgent(t, dir)
	reloads("1x2x3x3y")
}
