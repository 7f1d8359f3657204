//go:build linux

package cluster

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/pharos-registry/pharos/test/support/grpcclient"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// restartTwo restarts the first two nodes, after which the third must delay its stop.
func restartTwo(t *testing.T) *server.Cluster {
	t.Helper()
	needIdleMachine(t)
	t.Parallel()
	c := server.StartCluster(t, 3, server.ClusterOptions{Start: server.StartWithoutCapabilities})
	for _, n := range c.Nodes[:2] {
		n.StopPatiently()
		if strings.Contains(n.Log(), server.DelayMessage) {
			t.Errorf("a node delayed its stop although another had never been down:\n%s", n.Log())
		}
		n.Restart()
		c.Nodes[2].WaitMembers(3)
	}
	return c
}

// beginDelay signals a node, and waits until it delays its stop.
func beginDelay(t *testing.T, s *server.Server) *node {
	t.Helper()
	s.Signal(syscall.SIGTERM)
	wait.True(t, "the node delays its stop", func() bool { return strings.Contains(s.Log(), server.DelayMessage) })
	return &node{Server: s, client: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}}
}

func TestStopDelayEndsAtSecondSignal(t *testing.T) {
	n := beginDelay(t, restartTwo(t).Nodes[2])
	if r := n.callPatiently(t.Context(), http.MethodPost, "/v1/cs/configs", values("dataId", "a", "group", group, "content", "b")); !r.ok() {
		t.Errorf("a publish during the delay: %s", r)
	}
	n.StopPatiently()
	_, log, _ := strings.Cut(n.Log(), `"msg":"server is stopping","cause":"terminated`)
	for _, want := range []string{`"the delay has ended","cause":"another signal"`, "server stopped"} {
		if !strings.Contains(log, want) {
			t.Errorf("the log lacks %s after the signal:\n%s", want, n.Log())
		}
	}
}

// A proxy that skips the restarted nodes has no other node for a starting application.
func TestStopDelayKeepsServingGRPC(t *testing.T) {
	n := beginDelay(t, restartTwo(t).Nodes[2])
	wait.True(t, "the readiness probe fails", func() bool {
		return !n.callPatiently(t.Context(), http.MethodGet, "/v1/console/health/readiness", nil).ok()
	})
	client, _ := grpcclient.Connect(t, fmt.Sprint("127.0.0.1:", n.Port+1000), grpcclient.Options{}, grpcclient.Setup{Module: "naming"})
	if err := client.Check(t.Context()); err != nil {
		t.Errorf("a new connection during the delay: %v", err)
	}
	n.StopPatiently()
}

func TestStopDelayEndsWithTheCluster(t *testing.T) {
	c := restartTwo(t)
	n := beginDelay(t, c.Nodes[2])
	var wg sync.WaitGroup
	for _, other := range c.Nodes[:2] {
		wg.Go(other.StopPatiently)
	}
	wg.Wait()
	wait.Receive(t, "the node exits", n.Ended())
	if want := `"the delay has ended","cause":"no other node is running"`; !strings.Contains(n.Log(), want) {
		t.Errorf("the log lacks %s:\n%s", want, n.Log())
	}
}

func TestStopDelayAppliesIfPeersAreSlow(t *testing.T) {
	c := restartTwo(t)
	for _, other := range c.Nodes[:2] {
		other.Signal(syscall.SIGSTOP)
		defer other.Signal(syscall.SIGCONT)
	}
	n := beginDelay(t, c.Nodes[2])
	n.StopPatiently()
}

// A restart script may start the next process after a fixed pause, and a supervisor may kill the old one.
func TestStopDelayHoldsUpTheSuccessor(t *testing.T) {
	c := restartTwo(t)
	old := beginDelay(t, c.Nodes[2])
	successor := &node{Server: server.New(t, server.Options{Dir: old.Dir, Port: old.Port, Settings: c.Settings}), client: old.client}
	successor.Launch()
	if r := old.callPatiently(t.Context(), http.MethodPost, "/v1/cs/configs", values("dataId", "a", "group", group, "content", "kept")); !r.ok() {
		t.Errorf("a publish during the delay: %s", r)
	}
	wait.True(t, "the successor waits", func() bool { return strings.Contains(successor.Log(), "waiting for the previous server to stop") })
	old.Kill()
	successor.WaitReady(wait.Limit)
	if r := successor.callPatiently(t.Context(), http.MethodGet, "/v1/cs/configs", values("dataId", "a", "group", group)); r.body != "kept" {
		t.Errorf("a read after the kill: %s", r)
	}
}
