package nodetest_test

import (
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/cmd/settings"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/damage"
	"github.com/pharos-registry/pharos/test/support/faketime"
	"github.com/pharos-registry/pharos/test/support/need"
)

// diskImage copies a data directory. For a running node, the result is what a crash would leave.
func diskImage(t *testing.T, m *nodetest.Member) fstest.MapFS {
	t.Helper()
	synctest.Wait()
	image, dir := fstest.MapFS{}, os.DirFS(m.Dir())
	st.Must(t, fs.WalkDir(dir, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := fs.ReadFile(dir, name)
		image[name] = &fstest.MapFile{Data: data, Mode: 0o600}
		return err
	}))
	return image
}

// crashedCluster holds the disks of servers that crashed together. In a cluster, the laggard missed
// the last writes, which are lost if the victim (node 0) forgets them and still votes.
type crashedCluster struct {
	disks   []fstest.MapFS
	earlier fstest.MapFS // the victim's disk before most writes
	laggard int
}

const writeRounds = 3

func roundContent(round int) string { return strings.Repeat(fmt.Sprintf("pool=%d\n", round), 40_000) }

func writeRound(t *testing.T, m *nodetest.Member, round int) {
	t.Helper()
	publish(t, m, "large", roundContent(round)) // needs a file of its own in the Raft log
	send(t, m, fmt.Sprintf("POST /v1/ns/service?serviceName=s%d&protectThreshold=0.5", round), "POST /v1/ns/instance?serviceName=x&ip=10.1.0.1&port=80")
	publish(t, m, fmt.Sprint("c", round), fmt.Sprint("v", round))
	faketime.Pass(time.Second)
}

func expectAllRounds(t *testing.T, m *nodetest.Member) {
	t.Helper()
	if _, body := m.Get("/v1/cs/configs", configForm("large", "")); body != roundContent(writeRounds-1) {
		t.Errorf("%s serves %.60q", m.Addr(), body)
	}
	for round := range writeRounds {
		expectConfig(t, m, fmt.Sprint("c", round), fmt.Sprint("v", round))
		expectPhrases(t, sendAs(t, m, "", fmt.Sprint("GET /v1/ns/service?serviceName=s", round)), `"protectThreshold":0.5`)
	}
}

func newLabOfSize(t *testing.T, size int) *nodetest.Lab {
	t.Helper()
	l := nodetest.New(t, size)
	l.Nodes[0].Tune(func(s *settings.Settings) { s.Cluster.Standalone = size == 1 })
	return l
}

func crashCluster(t *testing.T, role string) (c crashedCluster) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		l := newLabOfSize(t, map[string]int{"standalone": 1, "leader": 3, "follower": 3}[role])
		for _, m := range l.Nodes {
			m.Start()
		}
		l.Ready()
		victim := l.Nodes[0]
		writeRound(t, victim, 0)
		c.earlier = diskImage(t, victim)
		writeRound(t, victim, 1)
		victim.Stop() // moves the write-ahead log into the database, and saves all other state
		victim.Start()
		l.Ready()
		c.laggard = len(l.Nodes) - 1
		if c.laggard > 0 {
			leader := l.Nodes[map[string]int{"leader": 0, "follower": 1}[role]]
			sendRaftCommand(victim, "doSnapshot", victim.PeerAddr())
			sendRaftCommand(victim, "transferLeader", leader.PeerAddr())
			l.Eventually(time.Minute, leader.Leads)
			l.Nodes[c.laggard].Stop()
		}
		writeRound(t, victim, 2)
		for _, m := range l.Nodes {
			c.disks = append(c.disks, diskImage(t, m))
		}
	})
	return c
}

// restore returns stopped nodes with the crashed disks.
func (c *crashedCluster) restore(t *testing.T) *nodetest.Lab {
	t.Helper()
	time.Sleep(time.Hour)
	l := newLabOfSize(t, len(c.disks))
	for i, m := range l.Nodes {
		st.Must(t, os.CopyFS(m.Dir(), c.disks[i]))
	}
	return l
}

// Every kind of damage to any one file ends with correct data, or with an error that names the file.
// The short suite tries one kind for each file, and only the Raft log and the database of a follower.
func TestEveryFileDamaged(t *testing.T) {
	need.Process(t)
	for offset, role := range []string{"standalone", "leader", "follower"} {
		c := crashCluster(t, role)
		for i, name := range slices.Sorted(maps.Keys(c.disks[0])) {
			for k, kind := range damage.Kinds() {
				if need.Size((i+k+2*offset)%len(damage.Kinds()) != 0, false) {
					continue
				}
				t.Run(role+"/"+name+"/"+string(kind), func(t *testing.T) {
					if role == "follower" && name != "raft/raft.db" && name != "pharos.db" {
						need.Long(t)
					}
					synctest.Test(t, func(t *testing.T) { c.survive(t, name, kind) })
				})
			}
		}
	}
}

func (c *crashedCluster) survive(t *testing.T, name string, kind damage.Kind) {
	t.Helper()
	l := c.restore(t)
	victim := l.Nodes[0]
	earlier, _ := c.earlier.ReadFile(name)
	st.Must(t, kind.Apply(filepath.Join(victim.Dir(), name), earlier, rand.New(rand.NewPCG(1, 2))))
	if err := victim.TryStart(); err != nil {
		t.Log(err)
		expectPhrases(t, err.Error(), path.Base(name))
		if strings.HasPrefix(name, "pharos.db") || strings.HasPrefix(name, "raft") {
			st.Equal(t, "servers that cannot repair themselves", len(l.Nodes), 1)
			expectPhrases(t, err.Error(), "pharos storage restore")
		}
		if victim.TryStart() == nil {
			t.Error("the second start ignores the damage")
		}
		return
	}
	for _, m := range slices.Backward(l.Nodes[1:]) { // the laggard gets the first chance to be elected
		m.Start()
		faketime.Pass(5 * time.Second)
	}
	l.Ready()
	publish(t, victim, "later", "yes")
	for _, m := range l.Nodes {
		expectConfig(t, m, "later", "yes", "Pharos-Read", "linearizable")
		expectAllRounds(t, m)
	}
}

func TestMajorityWithoutLogsWaitsForRecovery(t *testing.T) {
	c := crashCluster(t, "leader")
	synctest.Test(t, func(t *testing.T) {
		l := c.restore(t)
		for _, m := range l.Nodes[1:] {
			st.Must(t, os.RemoveAll(filepath.Join(m.Dir(), "raft")))
			m.Start()
			m.Stop() // an empty node would now be free to found a cluster
			m.Start()
		}
		faketime.Pass(time.Minute)
		status, body := l.Nodes[1].Get("/v1/console/health/readiness", nil)
		if status == http.StatusOK || !strings.Contains(body, "pharos recover") {
			t.Errorf("readiness: %d %s", status, body)
		}
	})
}
