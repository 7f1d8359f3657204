// Package operate tests operator tasks through the command line, such as inspecting a cluster,
// removing a member and recovering from a lost quorum.
package operate

import (
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const secret = "the secret of this test"

// startMember starts a node that joins the cluster of first. If first is nil, the node starts a new
// cluster.
func startMember(t *testing.T, first *server.Server) *server.Server {
	t.Helper()
	port := server.FreePort(t)
	set := map[string]string{"nacos.console.port": "0"}
	if first == nil {
		set["nacos.member.list"] = "127.0.0.1:" + strconv.Itoa(port)
	} else {
		set["pharos.cluster.join"] = first.Addr()
	}
	return server.Start(t, server.Options{
		Port: port, Settings: set, Args: []string{"--mode", "cluster"}, Env: []string{"PHAROS_CLUSTER_SECRET=" + secret},
	})
}

// runPharos runs a pharos command and returns its output and whether it succeeded.
func runPharos(t *testing.T, args ...string) (string, bool) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), server.Binary(t), args...)
	cmd.Env = append(cmd.Environ(), "PHAROS_CLUSTER_SECRET="+secret)
	out, err := cmd.CombinedOutput()
	return string(out), err == nil
}

// publish writes a config, and retries while the cluster has no leader. The killed node may have
// been the leader, and an election can be slow on a busy machine.
func publish(t *testing.T, s *server.Server, content string) {
	t.Helper()
	c, err := client.New(client.Options{Server: s.URL("")})
	if err != nil {
		t.Fatal(err)
	}
	wait.Eventually(t, func() error {
		err := c.PublishConfig(t.Context(), client.Config{Group: "G", DataID: "a", Content: content}, "")
		e, ok := errors.AsType[*client.Error](err)
		if err != nil && (!ok || e.Status != http.StatusServiceUnavailable || !strings.Contains(e.Msg, "nothing was written")) {
			t.Fatalf("publish: %v", err)
		}
		return err
	})
}

func TestRemoveMemberAndRecoverQuorum(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "kills the server")
	first := startMember(t, nil)
	second, third := startMember(t, first), startMember(t, first)
	for _, s := range []*server.Server{first, second, third} {
		s.WaitMembers(3)
	}
	publish(t, second, "1")

	whole := func(text string) bool {
		return strings.Count(text, " UP ") == 3 && strings.Count(text, "Leader") == 1 && strings.Contains(text, third.Addr())
	}
	awaitClusterStatus(t, whole, "--port", strconv.Itoa(second.Port))
	awaitClusterStatus(t, whole, "--server", second.Addr())

	third.Kill()
	if out, ok := runPharos(t, "cluster", "remove", third.Addr(), "--join", first.Addr()); !ok {
		t.Errorf("remove: %s", out)
	}
	if out, ok := runPharos(t, "cluster", "remove", third.Addr(), "--join", first.Addr()); ok {
		t.Errorf("removed twice: %s", out)
	}
	publish(t, first, "2") // both remaining nodes are up, which is a quorum
	awaitClusterStatus(t, func(text string) bool { return !strings.Contains(text, third.Addr()) }, "--join", first.Addr())

	// Lose the quorum.
	second.Kill()
	recovery := []string{"recover", "--port", strconv.Itoa(first.Port), "--data", first.Dir, "--set", "nacos.member.list=" + first.Addr()}
	if out, ok := runPharos(t, recovery...); ok || !strings.Contains(out, "in use by process") {
		t.Errorf("recovery of a running node: %s", out)
	}
	first.Kill()
	out, ok := runPharos(t, recovery...)
	last := regexp.MustCompile(`last log index (\d+)`).FindStringSubmatch(out)
	if !ok || last == nil || !strings.Contains(out, "Nothing was changed") || !strings.Contains(out, ": unreachable") {
		t.Fatalf("recovery that only looks: %s", out)
	}
	if out, ok := runPharos(t, append(recovery, "--yes", "--last-index", last[1]+"0")...); ok || !strings.Contains(out, "last index does not match") {
		t.Errorf("recovery with another index: %s", out)
	}
	second.Launch() // not ready without a quorum, but responds to peers
	awaitLiveness(t, second)
	if out, ok := runPharos(t, append(recovery, "--yes", "--last-index", last[1])...); ok || !strings.Contains(out, "a quorum is still reachable") {
		t.Errorf("recovery while a majority is alive: %s", out)
	}
	second.Kill()
	if out, ok := runPharos(t, append(recovery, "--yes", "--last-index", last[1])...); !ok {
		t.Fatalf("recovery: %s", out)
	}
	first.Restart()
	publish(t, first, "3")
	awaitClusterStatus(t, func(text string) bool { return strings.Count(text, "Leader") == 1 }, "--join", first.Addr())
}

// awaitClusterStatus retries "pharos cluster status" until the output satisfies the predicate.
// Changes reach other nodes with a delay, and a busy machine can cause an election.
func awaitClusterStatus(t *testing.T, matches func(string) bool, where ...string) {
	t.Helper()
	wait.Eventually(t, func() error {
		if text, ok := runPharos(t, append([]string{"cluster", "status"}, where...)...); !ok || !matches(text) {
			return fmt.Errorf("the status is\n%s", text)
		}
		return nil
	})
}

// awaitLiveness waits until s responds to HTTP requests. The node does not have to be ready.
func awaitLiveness(t *testing.T, s *server.Server) {
	t.Helper()
	wait.Eventually(t, func() error {
		resp, err := http.Get(s.URL("/v1/console/health/liveness"))
		if err != nil {
			return err
		}
		return resp.Body.Close()
	})
}
