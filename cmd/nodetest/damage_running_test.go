package nodetest_test

import (
	"errors"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/node"
	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/service/config"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/damage"
	"github.com/pharos-registry/pharos/test/support/faketime"
	"github.com/pharos-registry/pharos/test/support/need"
)

// awaitRepair waits until a node stops for a repair, and restarts it as the server command does.
func awaitRepair(t *testing.T, l *nodetest.Lab, m *nodetest.Member) {
	t.Helper()
	if err := m.Wait(); !errors.Is(err, node.ErrRepair) {
		t.Fatalf("the node stopped with %v", err)
	}
	m.Start()
	l.Ready()
	_, err := os.Stat(filepath.Join(m.Dir(), "damaged", "1", "pharos.db"))
	st.Must(t, err)
	l.Eventually(time.Minute, func() bool { return isFiring(t, m, "", "storage_repaired") })
}

func flipBits(t *testing.T, m *nodetest.Member, pattern string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(m.Dir(), pattern))
	st.Must(t, err)
	synctest.Wait()
	for _, file := range files {
		st.Must(t, damage.FlipBits.Apply(file, nil, rand.New(rand.NewPCG(1, 2))))
	}
}

func TestRunningNodeRepairsDamage(t *testing.T) {
	need.Unix(t, "to damage open files")
	c := crashCluster(t, "leader")
	for _, pattern := range []string{"pharos.db", "raft/large/*", "raft/snapshots/*/state.bin", "content"} {
		t.Run(pattern, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := c.restore(t)
				for _, m := range l.Nodes {
					m.Start()
				}
				l.Ready()
				faketime.Pass(10 * time.Second)
				flipBits(t, l.Nodes[0], pattern)
				if pattern == "content" { // as if it was damaged before the upgrade
					tamperWithConfigs(t, l.Nodes[0], "v7", config.Digest("v0"))
				}
				awaitRepair(t, l, l.Nodes[0])
				expectAllRounds(t, l.Nodes[0])
			})
		})
	}
}

// bbolt panics with its locks held when its mapped file shrinks.
func TestRunningNodeRepairsEmptiedLog(t *testing.T) {
	need.Unix(t, "to damage open files")
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		leader := waitForLeader(t, l)
		m := l.Nodes[(leader+1)%3]
		faketime.Pass(10 * time.Second)
		st.Must(t, os.Truncate(filepath.Join(m.Dir(), "raft", "raft.db"), 0))
		publish(t, l.Nodes[leader], "a", "b")
		awaitRepair(t, l, m)
		expectConfig(t, m, "a", "b")
	})
}

func TestRunningStandaloneServerReportsDamage(t *testing.T) {
	need.Unix(t, "to damage open files")
	c := crashCluster(t, "standalone")
	synctest.Test(t, func(t *testing.T) {
		l := c.restore(t)
		m := l.Nodes[0]
		m.Start()
		expectAllRounds(t, m)
		flipBits(t, m, "pharos.db")
		l.Eventually(2*time.Minute, func() bool { return isFiring(t, m, "", "storage_damaged") })
		expectConfig(t, m, "c0", "v0")
	})
	synctest.Test(t, func(t *testing.T) {
		m := c.restore(t).Nodes[0]
		m.Start()
		st.Must(t, os.Remove(filepath.Join(m.Dir(), "pharos.db-wal")))
		faketime.Pass(61 * time.Second)
		status, _ := m.Call(http.MethodPost, "/v1/cs/configs", configForm("a", "b"))
		st.Equal(t, "a publish to a deleted file", status, http.StatusServiceUnavailable)
	})
}

// No node can tell that its whole disk was rolled back. If it then elects a node that is behind, the
// intact node has applied entries that the cluster replaces, and must not skip their replacements.
func TestIntactNodeFollowsClusterThatLostWrites(t *testing.T) {
	c := crashCluster(t, "follower")
	c.disks[0] = c.earlier
	synctest.Test(t, func(t *testing.T) {
		l := c.restore(t)
		l.Nodes[0].Start()
		l.Nodes[2].Start()
		l.Ready()
		for _, to := range []int{0, 2, 0} { // overtake the intact node's term
			sendRaftCommand(l.Nodes[0], "transferLeader", l.Nodes[to].PeerAddr())
			publish(t, l.Nodes[2], "c2", "other")
		}
		l.Nodes[1].Start()
		awaitRepair(t, l, l.Nodes[1])
		expectConfig(t, l.Nodes[1], "c2", "other")
	})
}
