//go:build linux

package nodetest_test

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/settings"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func (s *simulation) isReady(node int) bool {
	status, _ := s.call(node, http.MethodGet, "/v1/console/health/readiness")
	return status == http.StatusOK
}

func (s *simulation) term(node int) string {
	_, metrics := s.call(node, http.MethodGet, "/actuator/prometheus")
	return regexp.MustCompile(`(?m)^pharos_raft_term\S* (\d+)`).FindStringSubmatch(metrics)[1]
}

func (s *simulation) expectWritable(nodes ...int) {
	s.t.Helper()
	for _, node := range nodes {
		if status, body := s.publishAt(node); status != http.StatusOK || !s.isReady(node) {
			s.t.Errorf("node %d: ready %t, publish %d %s", node, s.isReady(node), status, body)
		}
	}
}

func (s *simulation) expectStallDiagnosed(node int) {
	s.t.Helper()
	_, report := s.call(node, http.MethodGet, "/v3/admin/core/doctor")
	if !strings.Contains(report, "disk_stalled") || strings.Contains(report, "no_quorum") || strings.Contains(report, "node_behind") {
		s.t.Errorf("the doctor at node %d: %s", node, report)
	}
}

func withDisks(t *testing.T, name string, test func(s *simulation, leader int)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := newSimulation(t, 3, nil, 0)
			time.Sleep(3 * time.Second)
			test(s, waitForLeader(t, s.lab))
			time.Sleep(healTime)
			s.expectWritable(0, 1, 2)
		})
	})
}

// A follower stores the first entries after its snapshot, but the leader has stopped waiting for the response.
func TestFirstStartOnSlowDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStoppedSimulation(t, 3, nil, 0)
		for i := range s.disks {
			time.AfterFunc(40*time.Second, s.disks[i].slow("append", 6*time.Second))
		}
		s.startAll()
		time.Sleep(time.Minute)
		s.expectWritable(0, 1, 2)
	})
}

func TestStartSurvivesAnUnconfirmedCreationOfTheAdministrator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStoppedSimulation(t, 3, nil, 0)
		first, password := s.lab.Nodes[0], ""
		first.Tune(func(set *settings.Settings) { set.Auth.Enabled, set.Auth.AdminPassword = settings.Yes, password })
		for i := range s.lab.Nodes {
			s.start(i)
		}
		s.lab.Ready()
		first.Stop()
		time.Sleep(5 * time.Second)
		s.start(0) // stores the entries of any new leader
		s.lab.Ready()
		first.Stop()
		for i := range s.disks {
			time.AfterFunc(20*time.Second, s.disks[i].slow("append", forever))
		}
		password = "the-first-one"
		s.start(0)
		first.Ready()
		login(t, first, "nacos", password)
	})
}

func TestStalledNodeIsEvacuated(t *testing.T) {
	for offset, role := range []string{"leader", "follower"} {
		for _, operation := range []string{"", "append", "database"} {
			withDisks(t, role+" "+operation, func(s *simulation, leader int) {
				bad, good := (leader+offset)%3, (leader+2)%3
				client := dial(s.t, s.lab, s.lab.Nodes[bad], "config")
				defer client.close()
				defer s.disks[bad].slow(operation, forever)()
				deadline := time.After(13 * time.Second)
				status, body := s.publishAt(bad)
				st.Equal(s.t, body, status == http.StatusServiceUnavailable && strings.Contains(body, "may or may not"), true)
				<-deadline
				st.Equal(s.t, "ready", s.isReady(bad), false)
				s.expectWritable(good)
				st.Equal(s.t, "client moved", isToldToReconnect(client), true)
				s.expectStallDiagnosed(good)
				s.expectStallDiagnosed(bad)
				_, body = s.call(good, http.MethodPut, "/v3/admin/core/drain")
				st.Equal(s.t, body, strings.Contains(body, "not a quorum"), true)
			})
		}
	}
}

func TestHandoverSurvivesLostElection(t *testing.T) {
	withDisks(t, "followers are partitioned", func(s *simulation, leader int) {
		a, b := (leader+1)%3, (leader+2)%3
		defer s.disks[leader].slow("", forever)()
		go s.publishAt(leader)
		time.Sleep(6500 * time.Millisecond) // until just before the stall is detected
		s.lab.Net.Part(s.lab.Nodes[a].PeerAddr(), s.lab.Nodes[b].PeerAddr())
		time.Sleep(5 * time.Second)
		s.lab.Net.HealAll()
		time.Sleep(10 * time.Second)
		s.expectWritable(a, b)
	})
}

func TestStalledVote(t *testing.T) {
	withDisks(t, "successor of a drained leader", func(s *simulation, leader int) {
		bad := (leader + 1) % 3
		defer s.disks[bad].slow("vote", forever)()
		s.call(leader, http.MethodPut, "/v3/admin/core/drain")
		defer s.call(leader, http.MethodDelete, "/v3/admin/core/drain")
		time.Sleep(healTime)
		st.Equal(s.t, "ready", s.isReady(bad), false)
		s.expectWritable((leader + 2) % 3)
	})
}

func TestStalledLeaderCanBeDrained(t *testing.T) {
	withDisks(t, "long stall", func(s *simulation, leader int) {
		defer s.disks[leader].slow("", forever)()
		go s.publishAt(leader)
		time.Sleep(time.Second)
		s.call(leader, http.MethodPut, "/v3/admin/core/drain")
		defer s.call(leader, http.MethodDelete, "/v3/admin/core/drain")
		time.Sleep(healTime)
		_, body := s.call(leader, http.MethodGet, "/v3/admin/core/drain")
		st.Equal(s.t, body, strings.Contains(body, `"done":true`), true)
		time.Sleep(2 * time.Minute) // until the node rejects Raft connections
	})
}

func TestStalledFollowersFailWrites(t *testing.T) {
	withDisks(t, "healthy leader", func(s *simulation, leader int) {
		defer s.disks[(leader+1)%3].slow("", forever)()
		defer s.disks[(leader+2)%3].slow("", forever)()
		status, body := s.publishAt(leader)
		st.Equal(s.t, body, status, http.StatusServiceUnavailable)
	})
}

func TestSlowDisksCauseNoRepeatedElections(t *testing.T) {
	for _, delay := range []time.Duration{4 * time.Second, 9 * time.Second, forever} {
		withDisks(t, "leader "+delay.String(), func(s *simulation, leader int) {
			defer s.disks[leader].slow("", delay)()
			other := (leader + 1) % 3
			terms := map[string]bool{s.term(other): true}
			for range 12 {
				s.publishAt(other)
				time.Sleep(3 * time.Second)
				terms[s.term(other)] = true
			}
			st.Equal(s.t, "at most one election", len(terms) <= 2, true)
			st.Equal(s.t, "still the leader", s.lab.Nodes[leader].Leads(), delay == 4*time.Second)
		})
		withDisks(t, "all "+delay.String(), func(s *simulation, leader int) {
			term := s.term(leader)
			for i := range 3 {
				defer s.disks[i].slow("", delay)()
			}
			for i := range 60 {
				if i%5 == 0 {
					go s.publishAt(i % 3)
				}
				time.Sleep(time.Second)
				st.Equal(s.t, "ready", s.isReady(0) && s.isReady(1) && s.isReady(2), true)
			}
			st.Equal(s.t, "term", s.term(leader), term)
			st.Equal(s.t, "still the leader", s.lab.Nodes[leader].Leads(), true)
			if delay == forever {
				s.expectStallDiagnosed(leader)
			}
		})
	}
}

func TestStalledDiskAlarmClears(t *testing.T) {
	withDisks(t, "follower", func(s *simulation, leader int) {
		good, bad := s.lab.Nodes[leader], (leader+1)%3
		func() {
			defer s.disks[bad].slow("", forever)()
			publish(s.t, good, "during", "the stall", "accessToken", s.admin)
			awaitAlarm(s.t, good, s.admin, "disk_stalled", true)
		}()
		awaitAlarm(s.t, good, s.admin, "disk_stalled", false)
		expectConfig(s.t, s.lab.Nodes[bad], "during", "the stall", "accessToken", s.admin)
	})
}
