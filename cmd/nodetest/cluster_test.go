package nodetest_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/raftlog"
)

const readModeHeader = "Pharos-Read"

func configForm(id, content string) url.Values {
	v := url.Values{"dataId": {id}, "group": {"G"}}
	if content != "" {
		v.Set("content", content)
	}
	return v
}

func publish(t *testing.T, m *nodetest.Member, id, content string, header ...string) {
	t.Helper()
	if status, body := m.Call(http.MethodPost, "/v1/cs/configs", configForm(id, content), header...); body != "true" {
		t.Fatalf("publish %s=%s on %s: %d %s", id, content, m.Addr(), status, body)
	}
}

func expectConfig(t *testing.T, m *nodetest.Member, id, want string, header ...string) {
	t.Helper()
	if status, body := m.Get("/v1/cs/configs", configForm(id, ""), header...); body != want {
		t.Errorf("%s on %s: %d %q, want %q", id, m.Addr(), status, body, want)
	}
}

// waitForLeader waits until a node is the leader, and returns its index.
func waitForLeader(t *testing.T, l *nodetest.Lab) (at int) {
	t.Helper()
	l.Eventually(30*time.Second, func() bool {
		for i, m := range l.Nodes {
			if m.Node != nil && m.Leads() {
				at = i
				return true
			}
		}
		return false
	})
	return at
}

// A write is immediately readable on the same node, wakes a long poll on another node, and survives
// a crash and restart of the leader.
func TestDurableWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		lead := waitForLeader(t, l)
		a, b := l.Nodes[(lead+1)%3], l.Nodes[(lead+2)%3]

		woken := make(chan string, 1)
		go func() {
			_, body := b.Call(http.MethodPost, "/v1/cs/configs/listener", url.Values{"Listening-Configs": {"a\x02G\x02\x01"}}, "Long-Pulling-Timeout", "30000")
			woken <- body
		}()
		synctest.Wait()
		publish(t, a, "a", "1")
		expectConfig(t, a, "a", "1")
		expectConfig(t, b, "a", "1", readModeHeader, "linearizable")
		began := time.Now()
		if body := <-woken; !strings.HasPrefix(body, "a%02G%01") || time.Since(began) > time.Second {
			t.Errorf("the long poll was answered %q after %v", body, time.Since(began))
		}

		// A cluster rejects writes with the same responses as a standalone server.
		if status, body := a.Call(http.MethodPost, "/v1/cs/configs", configForm("a", "2"), "Casmd5", "0123"); status != http.StatusInternalServerError {
			t.Errorf("stale compare-and-set: %d %s", status, body)
		}
		ns := url.Values{"customNamespaceId": {"n1"}, "namespaceName": {"n1"}}
		for i, want := range []string{"true", "false"} {
			if _, body := l.Nodes[i].Call(http.MethodPost, "/v1/console/namespaces", ns); body != want {
				t.Errorf("namespace made %d times: %s, want %s", i+1, body, want)
			}
		}

		l.Nodes[lead].Crash()
		for i := range 20 {
			publish(t, a, fmt.Sprintf("c%d", i), "x")
		}
		expectConfig(t, b, "c19", "x", readModeHeader, "linearizable")
		l.Nodes[lead].Start()
		l.Ready()
		expectConfig(t, l.Nodes[lead], "c19", "x")
		if a.Leads() == b.Leads() {
			t.Error("two leaders, or none")
		}
	})
}

// The registration and deregistration of a persistent instance reach all nodes.
func TestPersistentInstances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		in := url.Values{"serviceName": {"s"}, "ip": {"1.1.1.1"}, "port": {"80"}, "ephemeral": {"false"}, "clusterName": {"c"}}
		listed := func(m *nodetest.Member) bool {
			_, body := m.Get("/v1/ns/instance/list", url.Values{"serviceName": {"s"}})
			return strings.Contains(body, `"ip":"1.1.1.1"`)
		}
		for i, method := range []string{http.MethodPost, http.MethodDelete} {
			if _, body := l.Nodes[i].Call(method, "/v1/ns/instance", in); body != "ok" {
				t.Fatal(method, body)
			}
			if got := listed(l.Nodes[i]); got != (i == 0) {
				t.Errorf("%s: listed where it was written: %v", method, got)
			}
			for _, m := range l.Nodes {
				l.Eventually(time.Second, func() bool { return listed(m) == (i == 0) })
			}
		}
	})
}

// Without a quorum, writes and linearizable reads fail with 503, but ordinary reads succeed.
func TestNoLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		publish(t, l.Nodes[0], "a", "1")
		l.Nodes[1].Crash()
		l.Nodes[2].Crash()
		began := time.Now()
		status, body := l.Nodes[0].Call(http.MethodPost, "/v1/cs/configs", configForm("a", "2"))
		if status != http.StatusServiceUnavailable || time.Since(began) > 15*time.Second {
			t.Errorf("publish without a majority: %d %s after %v", status, body, time.Since(began))
		}
		if status, body := l.Nodes[0].Get("/v1/cs/configs", configForm("a", ""), readModeHeader, "linearizable"); status != http.StatusServiceUnavailable {
			t.Errorf("a linearizable read without a majority: %d %s", status, body)
		}
		expectConfig(t, l.Nodes[0], "a", "1")
	})
}

// A standalone server retains its data when it bootstraps a cluster. A server with its own data
// cannot join an existing cluster.
func TestExistingDataOnBootstrapAndJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.New(t, 3)
		alone := func(s *settings.Settings) { s.Cluster.Standalone = true }
		first := l.Nodes[1]
		first.Tune(alone)
		first.Start()
		publish(t, first, "a", "mine")
		first.Stop()
		first.Tune(nil)
		leaveInterruptedBootstrap(t, first.Dir())
		for _, m := range l.Nodes {
			m.Start()
		}
		l.Ready()
		for _, m := range l.Nodes {
			expectConfig(t, m, "a", "mine")
		}
		first.Stop()
		first.Tune(alone)
		if err := first.TryStart(); err == nil || !strings.Contains(err.Error(), "belongs to a cluster node") {
			t.Errorf("a member starts alone: %v", err)
		}
		first.Tune(nil)
		first.Start()

		other := l.Add(alone)
		other.Start()
		publish(t, other, "b", "other")
		other.Stop()
		other.Tune(func(s *settings.Settings) { s.Cluster.Join = []string{first.Addr()} })
		other.Start()
		if err := other.Wait(); !errors.Is(err, raftlog.ErrForeignData) {
			t.Errorf("a node with other data joins: %v", err)
		}
	})
}

// leaveInterruptedBootstrap creates the files that a node leaves behind if it exits while
// converting its data into the cluster's first snapshot. No node has used that Raft log.
func leaveInterruptedBootstrap(t *testing.T, dir string) {
	t.Helper()
	dir = filepath.Join(dir, "raft")
	err := errors.Join(
		os.MkdirAll(filepath.Join(dir, "snapshots", "1-1-1.tmp"), 0o700),
		os.WriteFile(filepath.Join(dir, "raft.db"), []byte("half"), 0o600),
		os.WriteFile(filepath.Join(dir, "founding"), nil, 0o600),
	)
	if err != nil {
		t.Fatal(err)
	}
}

// A node joins through one member, and later rejoins with a new address.
func TestMemberJoinsAndChangesAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		publish(t, l.Nodes[0], "a", "1")
		m := l.Add(nil)
		m.Start()
		l.Ready()
		expectConfig(t, m, "a", "1")
		m.Stop()
		m.Move(9)
		publish(t, l.Nodes[0], "a", "2")
		m.Start()
		l.Ready()
		expectConfig(t, m, "a", "2")
		publish(t, m, "a", "3")
		expectConfig(t, l.Nodes[0], "a", "3", readModeHeader, "linearizable")
	})
}

// A request sees the effect of a write just made on another node, even if replication lags.
func TestRequestsSeeWritesOfOtherNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, admin := startObserving(t, 3)
		for _, from := range l.Nodes { // delay replication
			for _, to := range l.Nodes {
				l.Net.Delay(from.PeerAddr(), to.PeerAddr(), 40*time.Millisecond)
			}
		}
		instance := url.Values{"serviceName": {"s"}, "ip": {"1.1.1.1"}, "port": {"80"}, "ephemeral": {"false"}}
		for _, step := range []struct {
			method, path string
			form         url.Values
			want         string
		}{
			{http.MethodPost, "/v1/auth/users", url.Values{"username": {"u"}, "password": {"pw"}}, "create user ok!"},
			{http.MethodPost, "/v1/auth/users/login", url.Values{"username": {"u"}, "password": {"pw"}}, `"username":"u"`},
			{http.MethodPost, "/v1/auth/roles", url.Values{"username": {"u"}, "role": {"r"}}, "add role ok!"},
			{http.MethodPost, "/v1/auth/permissions", url.Values{"role": {"r"}, "resource": {":*:*"}, "action": {"rw"}}, "add permission ok!"},
			{http.MethodPut, "/v1/auth/users", url.Values{"username": {"u"}, "newPassword": {"pw2"}}, "update user ok!"},
			{http.MethodPost, "/v1/ns/instance", instance, "ok"},
			{http.MethodDelete, "/v1/ns/service", url.Values{"serviceName": {"s"}}, "is not empty"},
			{http.MethodDelete, "/v1/ns/instance", instance, "ok"},
			{http.MethodPost, "/v1/ns/instance", instance, "ok"},
			{http.MethodPost, "/v1/console/namespaces", url.Values{"customNamespaceId": {"n"}, "namespaceName": {"n"}}, "true"},
			{http.MethodGet, "/v1/console/namespaces", url.Values{"checkNamespaceIdExist": {"true"}, "customNamespaceId": {"n"}}, "true"},
		} {
			m := l.Nodes[0] // send each step to the next node
			l.Nodes = append(l.Nodes[1:], m)
			if step.path != "/v1/auth/users/login" { // a login with a token would only renew that token
				step.form.Set("accessToken", admin)
			}
			if status, body := m.Call(step.method, step.path, step.form); !strings.Contains(body, step.want) {
				t.Errorf("%s %s on %s: %d %s, want %s", step.method, step.path, m.Addr(), status, body, step.want)
			}
		}
		_, body := l.Nodes[1].Get("/v1/ns/instance/list", url.Values{"serviceName": {"s"}}, readModeHeader, "linearizable")
		if !strings.Contains(body, "1.1.1.1") {
			t.Errorf("an instance that was taken away elsewhere and registered again is not there: %s", body)
		}
	})
}
