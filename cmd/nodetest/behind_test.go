//go:build linux

package nodetest_test

import (
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/consistency/backlog"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func (s *simulation) publishVersion(node, version int) {
	s.t.Helper()
	publish(s.t, s.lab.Nodes[node], "app", strconv.Itoa(version), "accessToken", s.admin)
}

func (s *simulation) expectStaleResponses(node int, protocol string, want int) {
	s.t.Helper()
	_, metrics := s.call(node, http.MethodGet, "/actuator/prometheus")
	series := `pharos_stale_responses_total{protocol="` + protocol + `"} `
	_, rest, _ := strings.Cut(metrics, series)
	got, _, _ := strings.Cut(rest, "\n")
	st.Equal(s.t, series, got, strconv.Itoa(want))
}

func TestNodeThatIsBehindServesNewData(t *testing.T) {
	for name, delay := range map[string]time.Duration{"stalled": forever, "slow": time.Second, "a little slow": 150 * time.Millisecond} {
		withDisks(t, name, func(s *simulation, leader int) {
			bad := (leader + 1) % 3
			defer s.disks[bad].slow("", delay)()
			for version := range 40 {
				s.publishVersion(leader, version)
				expectConfig(s.t, s.lab.Nodes[bad], "app", strconv.Itoa(version), "accessToken", s.admin)
				time.Sleep(time.Duration(version) * 50 * time.Millisecond)
			}
			s.expectStaleResponses(bad, "http", 0)
		})
	}
}

func TestNodeThatIsBehindRejectsARevokedToken(t *testing.T) {
	withDisks(t, "stalled follower", func(s *simulation, leader int) {
		good, bad := s.lab.Nodes[leader], (leader+1)%3
		named := createToken(s.t, good, s.admin, "app", "1h")
		post(s.t, good, "/v1/auth/users", s.admin, query("username", "second", "password", "a-long-one"))
		post(s.t, good, "/v1/auth/roles", s.admin, query("username", "second", "role", "second"))
		post(s.t, good, "/v1/auth/permissions", s.admin, query("role", "second", "resource", "*", "action", "rw"))
		user := login(s.t, good, "second", "a-long-one")
		expect := func(want int) {
			status, body := s.callAs(named, bad, http.MethodGet, "/v1/ns/instance/list", "serviceName", "x")
			st.Equal(s.t, "a list: "+body, status, want)
			status, body = s.callAs(user, bad, http.MethodGet, "/v1/core/cluster/nodes") // never relayed
			st.Equal(s.t, "the nodes: "+body, status, want)
		}
		defer s.disks[bad].slow("", forever)()
		s.publishVersion(leader, 1)
		expect(http.StatusOK)
		s.call(leader, http.MethodDelete, tokenRoute, "name", "app")
		s.call(leader, http.MethodDelete, "/v1/auth/users", "username", "second")
		expect(http.StatusForbidden)
	})
}

func TestGRPCClientGetsNewDataOrMoves(t *testing.T) {
	for delay, want := range map[time.Duration]string{300 * time.Millisecond: `"content":"2"`, forever: "connect to another node"} {
		withDisks(t, delay.String(), func(s *simulation, leader int) {
			bad := (leader + 1) % 3
			s.publishVersion(leader, 1)
			client := dial(s.t, s.lab, s.lab.Nodes[bad], "config")
			defer client.close()
			client.header = map[string]string{"accessToken": s.admin}
			defer s.disks[bad].slow("", delay)()
			s.publishVersion(leader, 2)
			expectContains(s.t, client.request("ConfigQueryRequest", `{"dataId":"app","group":"G"}`), want)
			st.Equal(s.t, "client moved", isToldToReconnect(client), delay == forever)
			s.expectStaleResponses(bad, "grpc", 0)
		})
	}
}

func TestPausedNodeServesNewData(t *testing.T) {
	for _, pause := range []time.Duration{time.Second, 5 * time.Second, 30 * time.Second} {
		withDisks(t, pause.String(), func(s *simulation, leader int) {
			bad := (leader + 1) % 3
			go s.stall(bad, pause)
			synctest.Wait()
			s.publishVersion(leader, 1)
			s.publishVersion(leader, 2)
			s.awaitResume(bad)
			expectConfig(s.t, s.lab.Nodes[bad], "app", "2", "accessToken", s.admin)
		})
	}
}

// A node that was partitioned can take seconds to catch up. Meanwhile, it must not serve its old data to
// its own clients, or to the clients of a node with a stalled disk.
func TestNodeIsBehindAfterAPartition(t *testing.T) {
	withDisks(t, "no further write", func(s *simulation, leader int) {
		returning, stalled := (leader+1)%3, (leader+2)%3
		s.publishVersion(leader, 1)
		isolate(s.lab, s.lab.Nodes[returning])
		time.Sleep(10 * time.Second)
		s.publishVersion(leader, 2)
		defer s.disks[stalled].slow("", forever)()
		time.Sleep(20 * time.Second)
		defer s.disks[returning].slow("", 4*time.Second)()
		s.lab.Net.HealAll()
		for elapsed := time.Duration(0); elapsed < 15*time.Second; elapsed += 50 * time.Millisecond {
			expectConfig(s.t, s.lab.Nodes[stalled], "app", "2", "accessToken", s.admin)
			if elapsed > 2*time.Second { // the next ping has shown that the partition is over
				expectConfig(s.t, s.lab.Nodes[returning], "app", "2", "accessToken", s.admin)
			}
			time.Sleep(50 * time.Millisecond)
		}
	})
}

func TestLoneNodeThatIsBehindKeepsServing(t *testing.T) {
	withDisks(t, "partitioned after the write", func(s *simulation, leader int) {
		bad := (leader + 1) % 3
		s.publishVersion(leader, 1)
		defer s.disks[bad].slow("", forever)()
		s.publishVersion(leader, 2)
		isolate(s.lab, s.lab.Nodes[bad])
		defer s.lab.Net.HealAll()
		expectConfig(s.t, s.lab.Nodes[bad], "app", "1", "accessToken", s.admin)
		time.Sleep(time.Minute)
		began := time.Now()
		expectConfig(s.t, s.lab.Nodes[bad], "app", "1", "accessToken", s.admin)
		st.Equal(s.t, "delay", time.Since(began), 0)
	})
}

func TestStaleResponsesAreReported(t *testing.T) {
	withDisks(t, "stalled and partitioned", func(s *simulation, leader int) {
		const reads = 6
		bad := (leader + 1) % 3
		m := s.lab.Nodes[bad]
		s.publishVersion(leader, 1)
		client := dial(s.t, s.lab, m, "config")
		defer client.close()
		client.header = map[string]string{"accessToken": s.admin}
		repairDisk := sync.OnceFunc(s.disks[bad].slow("", forever))
		defer repairDisk()
		s.publishVersion(leader, 2)
		isolate(s.lab, m)
		time.Sleep(10 * time.Second)
		for range reads {
			expectConfig(s.t, m, "app", "1", "accessToken", s.admin)
			expectContains(s.t, client.request("ConfigQueryRequest", `{"dataId":"app","group":"G"}`), `"content":"1"`)
			time.Sleep(5 * time.Second)
		}
		s.expectStaleResponses(bad, "http", reads)
		s.expectStaleResponses(bad, "grpc", reads)
		s.expectStaleResponses(leader, "http", 0)
		a := awaitAlarm(s.t, m, s.admin, "stale_responses", true)
		st.Equal(s.t, "subject", a.Subject.Name, m.Addr())
		expectPhrases(s.t, a.Advice, "connection to the other nodes", "its disk", "without a restart")

		repairDisk()
		s.lab.Net.HealAll()
		awaitAlarm(s.t, m, s.admin, "stale_responses", false)
		expectConfig(s.t, m, "app", "2", "accessToken", s.admin)
	})
}

func TestRemovedNodeServesNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		removed := l.Nodes[2]
		timeCall(t, l.Nodes[0], http.MethodPost, "/v3/admin/core/ops/raft", query("groupId", "naming_persistent_service_v2", "command", "removePeer", "value", removed.PeerAddr()))
		waitForText(l, removed, 20*time.Second, probePath, true, "removed")
		for _, path := range []string{"/v1/ns/instance/list", "/v1/cs/configs", "/v1/console/namespaces", "/v1/core/cluster/nodes"} {
			status, body := removed.Get(path, query("serviceName", "x", "dataId", "a", "group", "G"))
			if status != http.StatusServiceUnavailable || !strings.Contains(body, "removed from the cluster") {
				t.Errorf("%s: %d %s", path, status, body)
			}
		}
	})
}

// A node whose disk hangs still responds to pings.
func TestStalledFollowerDelaysOneWrite(t *testing.T) {
	withDisks(t, "stalled follower", func(s *simulation, leader int) {
		defer s.disks[(leader+1)%3].slow("", forever)()
		delayed := 0
		for range 20 {
			began := time.Now()
			if status, body := s.publishAt(leader); status != http.StatusOK {
				s.t.Fatalf("publish: %d %s", status, body)
			}
			if time.Since(began) >= backlog.Patience {
				delayed++
			}
			time.Sleep(time.Second)
		}
		if delayed != 1 {
			s.t.Errorf("%d of 20 publishes were delayed, want 1", delayed)
		}
	})
}
