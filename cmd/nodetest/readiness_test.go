package nodetest_test

import (
	"encoding/json"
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
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
	"github.com/pharos-registry/pharos/test/support/mariadb"
)

const (
	probePath  = "/v1/console/health/readiness"
	doctorPath = "/v3/admin/core/doctor"
	listPath   = "/v1/ns/instance/list?serviceName="
)

func stopEach(nodes ...*nodetest.Member) {
	for _, m := range nodes {
		m.Stop()
	}
}

func startEach(nodes ...*nodetest.Member) {
	for _, m := range nodes {
		m.Start()
	}
}

func eraseEach(t *testing.T, nodes ...*nodetest.Member) {
	t.Helper()
	for _, m := range nodes {
		m.Stop()
		st.Must(t, os.RemoveAll(m.Dir()))
	}
}

func expectStatusOf(t *testing.T, m *nodetest.Member, line string, want int) (body string) {
	t.Helper()
	method, target, _ := strings.Cut(line, " ")
	u, err := url.Parse(target)
	st.Must(t, err)
	status, body := m.Call(method, u.Path, u.Query())
	if status != want {
		t.Fatalf("%s at %s: %d %s, want %d", line, m.Addr(), status, body, want)
	}
	return body
}

func TestRestoredLeasesWaitForTheProbe(t *testing.T) {
	for _, tt := range []struct {
		name            string
		size, returning int           // the nodes return a minute apart
		expiry          time.Duration // after the last node has returned
	}{
		{"a quorum of three returns", 3, 2, 45 * time.Second},
		{"a quorum of five returns", 5, 3, 45 * time.Second},
		{"the wait is limited", 3, 1, 4 * time.Minute},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				l := nodetest.Cluster(t, tt.size)
				first := l.Nodes[0]
				s := dial(t, l, first, "naming")
				defer s.close()
				s.register("x", "10.2.0.1")
				for i := range 4 {
					send(t, first, fmt.Sprintf("POST /v1/ns/instance?serviceName=x&port=80&ip=10.1.0.%d", i))
				}
				faketime.Pass(2 * time.Second)
				stopEach(l.Nodes...)
				first.Start()
				for _, m := range l.Nodes[1:tt.returning] {
					faketime.Pass(time.Minute)
					m.Start()
				}
				faketime.Pass(10 * time.Second)
				st.Equal(t, "restored instances", countHosts(t, first, "x"), 5)
				waitForText(l, first, 0, listPath+"x", false, `"healthy":false`)
				faketime.Pass(tt.expiry)
				st.Equal(t, "instances whose providers never returned", countHosts(t, first, "x"), 0)
			})
		})
	}
}

// After a restore from a backup, only one node knows that the cluster had providers.
func TestEmptyNodeWaitsForLostInstances(t *testing.T) {
	for _, delay := range []time.Duration{0, 5 * time.Second} {
		t.Run(delay.String(), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				l := nodetest.Cluster(t, 3)
				kept, empty := l.Nodes[:2], l.Nodes[2]
				expectStatusOf(t, empty, "GET "+listPath+"x", http.StatusOK)
				stopEach(kept...)
				eraseEach(t, empty)
				for _, m := range kept {
					st.Must(t, os.Remove(filepath.Join(m.Dir(), "instances.bin")))
				}
				startEach(kept...)
				faketime.Pass(delay)
				empty.Start()
				waitForText(l, empty, time.Minute, listPath+"x", true, "still waiting for instances")
				faketime.Pass(time.Minute)
				for _, m := range l.Nodes {
					expectStatusOf(t, m, "GET "+listPath+"x", http.StatusOK)
				}
			})
		})
	}
}

func TestMinorityOwnsItsInstances(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 5)
		stopEach(l.Nodes...)
		startEach(l.Nodes[:2]...)
		faketime.Pass(15 * time.Second)
		waitForText(l, l.Nodes[0], 0, probePath, true, "unreachable peers: 10.0.0.3:7848, 10.0.0.4:7848, 10.0.0.5:7848")
		for i := range 4 {
			send(t, l.Nodes[0], fmt.Sprintf("POST /v1/ns/instance?serviceName=x&port=80&ip=10.1.0.%d", i))
		}
		for range 9 {
			faketime.Pass(5 * time.Second)
			for i := range 2 {
				send(t, l.Nodes[0], fmt.Sprintf("PUT /v1/ns/instance/beat?serviceName=x&port=80&ip=10.1.0.%d", i))
			}
		}
		for _, m := range l.Nodes[:2] {
			st.Equal(t, "instances that send heartbeats", countHosts(t, m, "x"), 2)
		}
	})
}

func TestProbeNamesADifferentSecret(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		m := l.Nodes[0]
		stopEach(m, l.Nodes[2])
		m.Tune(func(s *settings.Settings) { s.Cluster.Secret = "the next secret of a test" })
		m.Start()
		faketime.Pass(10 * time.Second)
		waitForText(l, m, 0, probePath, true, "authentication failed with peers: 10.0.0.2:7848 (")
		waitForText(l, m, 0, probePath, true, "unreachable peers: 10.0.0.3:7848 (")
	})
}

func TestEmptyMajorityOnEmbeddedStorage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		old, others := l.Nodes[2], l.Nodes[:2]
		publish(t, old, "a", "1")
		eraseEach(t, others...)
		startEach(others...)
		faketime.Pass(15 * time.Second)
		expectStatusOf(t, others[0], "GET /v1/cs/configs?dataId=a&group=G", http.StatusOK) // relayed to the survivor
		for _, m := range l.Nodes {
			waitForText(l, m, 0, doctorPath, true, "1 of 3 voting nodes are reachable and have their Raft log")
		}

		// With a member list that omits the survivor, the empty nodes form another cluster.
		old.Stop()
		eraseEach(t, others...)
		listOnly(others...)
		startEach(others...)
		l.Ready()
		old.Start()
		faketime.Pass(100 * time.Millisecond) // It does not know yet that its data is foreign. The others would return 404.
		expectStatusOf(t, old, "GET /v1/cs/configs?dataId=a&group=G", http.StatusServiceUnavailable)
		faketime.Pass(15 * time.Second)
		waitForText(l, old, 0, probePath, true, "belongs to a different cluster")
		for _, m := range l.Nodes {
			waitForText(l, m, 0, doctorPath, true, "belongs to a different cluster")
			waitForText(l, m, 0, doctorPath, false, "node_behind")
		}
		expectStatusOf(t, old, "GET "+listPath+"x", http.StatusServiceUnavailable)
		expectStatusOf(t, old, "GET /v1/cs/configs?dataId=a&group=G", http.StatusServiceUnavailable)
		for i := range 6 {
			waitForText(l, others[0], 0, fmt.Sprintf("/v1/ns/operator/distro/client?port=80&ip=10.1.0.%d", i), false, old.Addr())
		}
	})
}

func TestEmptyNodeOnADatabase(t *testing.T) {
	t.Parallel()
	db := mariadb.Start(t)
	source := db.Settings(db.Create("nacos"))
	const password = "the-password-of-this-test"
	onDatabase := func(s *settings.Settings) {
		s.Auth.Enabled, s.Auth.AdminPassword, s.Storage.Platform = settings.Yes, password, "mysql"
		s.Storage.Sources = []settings.DataSource{{URL: source["db.url.0"], User: source["db.user.0"], Password: source["db.password.0"]}}
	}
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.New(t, 3)
		for _, m := range l.Nodes {
			m.Tune(onDatabase)
		}
		startEach(l.Nodes...)
		l.Ready()
		lone := l.Nodes[0] // the lowest address, so it also bootstraps the next cluster
		const login = "POST /v1/auth/login?password=" + password + "&username="
		tokenOf := func(user string) string {
			var response struct{ AccessToken string }
			st.Must(t, json.Unmarshal([]byte(expectStatusOf(t, lone, login+user, http.StatusOK)), &response))
			return "&accessToken=" + response.AccessToken
		}
		admin := tokenOf("nacos")
		send(t, lone, "POST /v1/auth/users?username=web&password="+password+admin, "POST /v1/auth/roles?role=web&username=web"+admin,
			"POST /v1/auth/permissions?role=web&action=rw&resource=:DEFAULT_GROUP:naming/*"+admin,
			"PUT /v3/admin/governance/intention?serviceName=pay&mode=enforce&allow=user:other"+admin)
		web := tokenOf("web")
		expectEnforced := func(nodes ...*nodetest.Member) {
			t.Helper()
			for _, m := range nodes {
				send(t, m, "POST /v1/ns/instance?serviceName=x&port=80&ip=10.1.0.1"+web)
				waitForText(l, m, 5*time.Second, listPath+"x"+web, true, "10.1.0.1")
				for _, denied := range []string{"x", "x&groupName=OTHER" + web, "pay" + web} {
					expectStatusOf(t, m, "GET "+listPath+denied, http.StatusForbidden)
				}
			}
		}

		t.Log("The peers are serving without the empty node.")
		eraseEach(t, lone)
		l.Net.Isolate(lone.PeerAddr(), l.Nodes[1].PeerAddr(), l.Nodes[2].PeerAddr())
		lone.Start()
		faketime.Pass(20 * time.Second)
		expectStatusOf(t, lone, "GET "+listPath+"x"+web, http.StatusServiceUnavailable)

		t.Log("It serves while they are down, and then joins them.")
		stopEach(l.Nodes[1:]...)
		l.Net.HealAll()
		faketime.Pass(20 * time.Second)
		expectEnforced(lone)
		expectStatusOf(t, lone, "GET "+probePath, http.StatusInternalServerError)
		startEach(l.Nodes[1:]...)
		l.Ready()
		expectEnforced(l.Nodes...)

		t.Log("Without a token key, it accepts no one.")
		eraseEach(t, l.Nodes...)
		lone.Tune(func(s *settings.Settings) { onDatabase(s); s.Cluster.Secret = "" })
		lone.Start()
		faketime.Pass(20 * time.Second)
		expectStatusOf(t, lone, login+"web", http.StatusServiceUnavailable)
		expectStatusOf(t, lone, "GET "+listPath+"x"+web, http.StatusServiceUnavailable)
		expectStatusOf(t, lone, "GET "+listPath+"x", http.StatusForbidden)

		t.Log("It serves after another restart, and then bootstraps a cluster.")
		lone.Stop()
		lone.Tune(onDatabase)
		lone.Start()
		faketime.Pass(20 * time.Second)
		expectEnforced(lone)
		startEach(l.Nodes[1:]...)
		l.Ready()
		expectEnforced(l.Nodes...)
	})
}
