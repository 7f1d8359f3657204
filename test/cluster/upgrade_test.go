//go:build linux

package cluster

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
)

// TestUpgrade performs a rolling upgrade from each release under load, and checks the clients' view
// while versions are mixed and afterward. It then kills the leader, to check that the upgraded
// nodes recover on their own.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	releases := server.Releases()
	for i, release := range releases {
		t.Run(release, func(t *testing.T) {
			if i < len(releases)-1 {
				need.Long(t) // test/storage opens the data of every release
			}
			upgrade(t, release, server.Release(t, release))
		})
	}
}

// TestUpgradeOnDatabase checks that a mix of this build and the last release converges after
// publishes, SQL changes and a hold, with one upgraded node and then with two.
func TestUpgradeOnDatabase(t *testing.T) {
	t.Parallel()
	for _, d := range bothDatabases {
		t.Run(d.String(), func(t *testing.T) {
			if d == postgreSQL {
				need.Long(t)
			}
			s := newIdleSite(t, d.fromLastRelease(), 1)
			m := s.newModel("MIXED")
			upgradeNode := func(n *node) {
				s.l.stopOldRelease(n)
				n.Change(func(o *server.Options) { o.Binary = "" })
				s.start(n)
				s.awaitMembers()
			}
			for i, endHold := range []func(*node){m.writeBack, m.accept} {
				upgradeNode(s.nodes[i])
				for _, n := range s.l.running() {
					names := m.create(4)
					m.publish(n, version{name: names[0]})
					m.publish(n, version{name: names[0], beta: true})
					m.remove(n, version{name: names[1]})
					m.awaitClients()
					m.editRows(true, version{name: names[0]})
					m.deleteRows(names[2])
					m.moveRows(names[3])
					m.rescan(n)
					m.verify()
				}
				m.deleteRows(m.create(manyConfigs)...)
				m.rescan(s.l.running()...)
				s.awaitSymptom("configs_vanished", false)
				m.awaitClients() // the lists of 0.5.0 omit held configs
				endHold(s.nodes[i])
				m.verify()
			}
			upgradeNode(s.nodes[2])
			m.verify()
			m.verifyBackups(s.l.running()...)
			operator := &monitor{l: s.l, token: s.l.token}
			s.l.waitUntil("every alarm and warning has cleared", func() string { return operator.findSymptom(t.Context()) })
		})
	}
}

func upgrade(t *testing.T, release, old string) {
	t.Helper()
	seed := randomSeed(t)
	l := newHarness(t, 3, seed, server.ClusterOptions{Binary: old})
	w := newWorkload(l, seed, defaultOptions())
	for _, n := range l.all() {
		if !n.runsBinary(t, old) {
			t.Fatalf("node %d does not run the older program", n.number)
		}
		n.Change(func(o *server.Options) { o.Binary = "" })
		l.logf("---- node %d is upgraded", n.number)
		l.stopOldRelease(n)
		l.start(n)
		if n.runsBinary(t, old) {
			t.Fatalf("node %d still runs the older program", n.number)
		}
		w.verify()
		if n == l.all()[0] {
			l.checkSplitGate(n, release)
			l.checkAutomaticRolloutGate(n, l.all()[1], release)
		}
	}
	lead := l.leader()
	l.kill(lead)
	sleep(2 * time.Second)
	l.start(lead)
	w.verify()
}

// checkSplitGate checks that the upgraded node n accepts a new service rollout only if the other
// nodes' release supports rollouts.
func (l *harness) checkSplitGate(n *node, release string) {
	l.t.Helper()
	want, known := map[string]int{"66254ba": http.StatusServiceUnavailable, "9ade551c": http.StatusOK, "0250c2ae": http.StatusOK, "3fe7b132": http.StatusOK, "3aabae08": http.StatusOK, "4b5239a0": http.StatusOK, "2113016b": http.StatusOK}[release]
	if !known {
		return
	}
	ctx := l.t.Context()
	for _, port := range []string{"1", "2"} {
		instance := values("serviceName", "gated", "ip", "127.0.0.1", "port", port, "ephemeral", "false")
		l.waitUntil("an instance is registered", func() string {
			if r := n.callPatiently(ctx, http.MethodPost, "/v1/ns/instance", instance, l.bearer()...); !r.ok() {
				return r.String()
			}
			return ""
		})
	}
	split := values("serviceName", "gated", "instances", "127.0.0.1:1", "share", "10", "force", "true")
	if r := n.callPatiently(ctx, http.MethodPut, "/v3/admin/governance/split", split, l.bearer()...); r.status != want {
		l.t.Errorf("a split beside nodes of %s: %v, want status %d", release, r, want)
	}
}

// checkAutomaticRolloutGate checks that no node accepts an automatic config rollout beside 0.6.0, which
// has guards but would never advance the rollout.
func (l *harness) checkAutomaticRolloutGate(upgraded, old *node, release string) {
	l.t.Helper()
	if release != "3aabae08" {
		return
	}
	const publish = "/v3/console/ext/config/publish"
	key := []string{"groupName", "GATED", "dataId", "gated.yaml", "expect", "any"}
	l.must(upgraded, http.MethodPost, publish, values(append(key, "content", "a: 1")...))
	rollout := values(append(key, "content", "a: 2", "guard", "back", "seconds", "30", "betaIps", "127.0.0.1,count:auto")...)
	for n, want := range map[*node]string{upgraded: "finish the upgrade", old: "target_count"} {
		if r := n.callPatiently(l.t.Context(), http.MethodPost, publish, rollout, l.console()...); r.status != http.StatusBadRequest || !strings.Contains(r.body, want) {
			l.t.Errorf("an automatic rollout at node %d: %v, want status 400 with %q", n.number, r, want)
		}
		if status := l.must(n, http.MethodGet, "/v3/console/ext/config/rollout", values(key...)); !strings.Contains(status, `"state":"none"`) || strings.Contains(status, `"progress"`) {
			l.t.Errorf("node %d stored a rejected rollout: %s", n.number, status)
		}
		if main := l.must(n, http.MethodGet, "/v3/admin/cs/config", values(key...)); !strings.Contains(main, `"content":"a: 1"`) {
			l.t.Errorf("node %d published a rejected rollout: %s", n.number, main)
		}
	}
}

// stopOldRelease stops a node that runs an earlier release. A slow shutdown is not a defect of the
// current build, so the node is killed after 20 seconds, as an operator would do.
func (l *harness) stopOldRelease(n *node) {
	l.t.Helper()
	l.logf("stop node %d", n.number)
	n.Signal(syscall.SIGTERM)
	select {
	case <-n.Ended():
	case <-time.After(20 * time.Second):
		l.logf("node %d, of the earlier build, did not stop by itself", n.number)
		l.kill(n)
	}
	n.pid.Store(0)
	n.client.CloseIdleConnections()
}

// runsBinary reports whether the node's process runs the given executable.
func (n *node) runsBinary(t *testing.T, file string) bool {
	t.Helper()
	running, err := os.Stat(fmt.Sprintf("/proc/%d/exe", n.PID()))
	if err != nil {
		t.Fatal(err)
	}
	named, err := os.Stat(file)
	if err != nil {
		t.Fatal(err)
	}
	return os.SameFile(running, named)
}
