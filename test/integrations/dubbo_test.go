// Package integrations runs unmodified products that use Nacos against the pharos binary.
package integrations

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// A Dubbo consumer must keep a live provider while all servers are killed and restarted, and must
// drop a provider that dies during the outage.
func TestDubboOverRestarts(t *testing.T) {
	restarts, _ := strconv.Atoi(os.Getenv("PHAROS_RESTARTS"))
	if restarts == 0 {
		need.Target(t, "stress NAME=restarts")
	}
	t.Run("standalone", func(t *testing.T) { checkDubboAcrossRestarts(t, restarts, server.Start(t, server.Options{})) })
	t.Run("cluster", func(t *testing.T) {
		checkDubboAcrossRestarts(t, restarts, server.StartCluster(t, 3, server.ClusterOptions{}).Nodes...)
	})
}

func checkDubboAcrossRestarts(t *testing.T, restarts int, nodes ...*server.Server) {
	t.Helper()
	registry := "nacos://" + nodes[0].Addr()
	if len(nodes) > 1 {
		registry += "?backup=" + nodes[1].Addr() + "," + nodes[2].Addr()
	}
	start := func(ready string, args ...string) *server.Program {
		target := filepath.Join(server.Root(), "test/integrations/dubbo/target")
		p := spawnDubbo(t, target, append([]string{"check.Main", registry}, args...)...)
		awaitDubbo(t, p, ready)
		return p
	}
	live, dying := strconv.Itoa(server.FreePort(t)), strconv.Itoa(server.FreePort(t))
	start("@ready", live)
	victim := start("@ready", dying)
	consumer, call := start("@list"), regexp.MustCompile(`(?m)^@.*\n`)
	calls := func() []string { return call.FindAllString(consumer.Output(), -1) }
	listsVictim := func() bool { all := calls(); return strings.Contains(all[len(all)-1], dying) }
	var former []string
	for round := range restarts {
		former = append(former, awaitDubboClients(t, nodes, former)...)
		made := len(calls())
		wait.Equal(t, "the consumer has made 20 more calls", true, func() bool { return len(calls()) >= made+20 })
		if !listsVictim() {
			t.Fatalf("a live provider is missing before restart %d", round+1)
		}
		for _, n := range nodes {
			n.Kill()
		}
		if round == restarts-1 {
			victim.End(os.Kill)
		}
		for _, n := range nodes {
			n.Launch()
		}
		for _, n := range nodes {
			n.WaitReady(wait.Limit)
		}
	}
	ready := time.Now()
	wait.Equal(t, "the dead provider is listed", false, listsVictim)
	t.Logf("%d calls; the dead provider left the list %.0f s after the last start", len(calls()), time.Since(ready).Seconds())
	for i, c := range calls() {
		if !strings.HasPrefix(c, "@list") || !strings.Contains(c, live) {
			t.Fatalf("call %d: %s", i, c)
		}
	}
}

// spawnDubbo runs Java with the classes that Maven has built in target.
func spawnDubbo(t *testing.T, target string, args ...string) *server.Program {
	t.Helper()
	home := t.TempDir()
	return server.Spawn(t, home, "java", append([]string{
		"-Xmx256m", "-XX:TieredStopAtLevel=1", "-Duser.home=" + home, "-cp", target + "/classes:" + target + "/lib/*",
		"-XX:+UseSerialGC", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
		// The first call of a JVM on a busy machine can exceed the SDK's timeouts of 3 s.
		"-Dnacos.remote.client.grpc.timeout=100000", "-Dnacos.remote.client.grpc.server.check.timeout=100000",
	}, args...)...)
}

// awaitDubbo waits until a program prints ready.
func awaitDubbo(t *testing.T, p *server.Program, ready string) {
	t.Helper()
	started := func() error {
		if !strings.Contains(p.Output(), ready) {
			return fmt.Errorf("the Dubbo program has not printed %s", ready)
		}
		return nil
	}
	if wait.Poll(t.Context(), started) != nil { // the startup is CPU-bound, so it gets a second time limit
		wait.Eventually(t, started)
	}
}

// awaitDubboClients waits until both providers have registered and the consumer has subscribed, and
// returns their client IDs. It ignores the IDs in former, because a restarted server restores those
// clients' registrations from its checkpoint.
func awaitDubboClients(t *testing.T, nodes []*server.Server, former []string) []string {
	t.Helper()
	var ids []string
	wait.Equal(t, "new clients of the service", 3, func() int {
		ids = nil
		for _, n := range nodes {
			ids = append(ids, clientsOf(t, n, "provider")...)
		}
		slices.Sort(ids)
		ids = slices.DeleteFunc(slices.Compact(ids), func(id string) bool { return slices.Contains(former, id) })
		return len(ids)
	})
	return ids
}

// clientsOf returns the IDs of the clients that publish or subscribe to a service.
func clientsOf(t *testing.T, node *server.Server, name string) []string {
	t.Helper()
	get := func(path string, form ...string) []byte {
		body, _ := new(deployment).call(t.Context(), node, http.MethodGet, "/v2/ns/client/"+path, form...) // the client may have disconnected
		return body
	}
	var all struct{ Data []string }
	if err := json.Unmarshal(get("list"), &all); err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(all.Data, func(id string) bool {
		services := string(get("publish/list", "clientId", id)) + string(get("subscribe/list", "clientId", id))
		return !strings.Contains(services, `"serviceName":"`+name+`"`)
	})
}
