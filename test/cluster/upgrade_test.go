//go:build linux

package cluster

import (
	"fmt"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// TestUpgrade upgrades a cluster of each release under load: one node at a time from the previous
// release, and by stopping all nodes from older ones. It checks the clients' view after each step. It
// then kills the leader, to check that the upgraded nodes recover on their own.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	for _, release := range server.Releases() {
		t.Run(release, func(t *testing.T) {
			nodesPerStep := 1
			if server.RequiresFullStop(release) {
				need.Long(t) // test/storage opens the data of every release
				nodesPerStep = 3
			}
			upgrade(t, server.Release(t, release), nodesPerStep)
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
				m.awaitClients()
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

func upgrade(t *testing.T, old string, nodesPerStep int) {
	t.Helper()
	seed := randomSeed(t)
	l := newHarness(t, 3, seed, server.ClusterOptions{Binary: old})
	w := newWorkload(l, seed, defaultOptions())
	for step := range slices.Chunk(l.all(), nodesPerStep) {
		for _, n := range step {
			if !n.runsBinary(t, old) {
				t.Fatalf("node %d does not run the older program", n.number)
			}
			n.Change(func(o *server.Options) { o.Binary = "" })
			l.logf("---- node %d is upgraded", n.number)
			l.stopOldRelease(n)
		}
		for _, n := range step {
			l.launch(n)
		}
		for _, n := range step {
			n.WaitReady(wait.Limit)
			if n.runsBinary(t, old) {
				t.Fatalf("node %d still runs the older program", n.number)
			}
		}
		w.verify()
	}
	lead := l.leader()
	l.kill(lead)
	sleep(2 * time.Second)
	l.start(lead)
	w.verify()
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
