package storage

import (
	"io/fs"
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const (
	// lastRejectedRelease is 0.8.0, the last release with peer protocol version 1.
	lastRejectedRelease = "2113016b"
	upgradeAdvice       = "upgrade all nodes to 0.9.0 first, or stop all nodes"
)

// fileDigests returns the MD5 of each file under dir.
func fileDigests(t *testing.T, dir string) map[string]string {
	t.Helper()
	files, digests := os.DirFS(dir), map[string]string{}
	err := fs.WalkDir(files, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		content, err := fs.ReadFile(files, path)
		digests[path] = md5Of(string(content))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return digests
}

// expectRefusal starts s with the current binary, and waits until it exits with the upgrade advice.
func expectRefusal(t *testing.T, s *server.Server) {
	t.Helper()
	logged := len(s.Log())
	s.Change(func(o *server.Options) { o.Binary = server.Binary(t) })
	s.Launch()
	wait.True(t, "the node exits", func() bool { return !s.Running() })
	if log := s.Log()[logged:]; !strings.Contains(log, "cannot join the cluster") || !strings.Contains(log, upgradeAdvice) {
		t.Fatalf("the node exited without the upgrade advice: %s", log)
	}
}

// A node does not start beside nodes that are too old, and leaves its data as it was. The cluster upgrades
// once all nodes have stopped.
func TestStartingNodeRefusesOldPeers(t *testing.T) {
	t.Parallel()
	c := server.StartCluster(t, 3, server.ClusterOptions{Binary: server.Release(t, lastRejectedRelease)})
	s := c.Nodes[2]
	s.Stop()
	before := fileDigests(t, s.Dir)
	expectRefusal(t, s)
	if after := fileDigests(t, s.Dir); !maps.Equal(before, after) {
		t.Errorf("the data directory changed from %v to %v", before, after)
	}
	publishA(t, c.Nodes[0], "one")
	upgradeAll(t, c)
	for _, s := range c.Nodes {
		awaitServed(t, s, "one", md5Of("one"))
	}
}

// Nodes without a cluster secret refuse too, with stored keys and with an empty data directory.
func TestStartingNodeWithoutSecretRefusesOldPeers(t *testing.T) {
	t.Parallel()
	need.Long(t)
	db := mariadb.Start(t)
	set := db.Settings(db.Create("nacos"))
	set["pharos.cluster.secret"] = ""
	c := server.StartCluster(t, 3, server.ClusterOptions{Binary: server.Release(t, lastRejectedRelease), Settings: set})
	s := c.Nodes[2]
	s.Stop()
	before := fileDigests(t, s.Dir)
	expectRefusal(t, s)
	if after := fileDigests(t, s.Dir); !maps.Equal(before, after) {
		t.Errorf("the data directory changed from %v to %v", before, after)
	}
	if err := os.RemoveAll(s.Dir); err != nil {
		t.Fatal(err)
	}
	expectRefusal(t, s)
}

// Upgraded nodes reject a member that returns with its old release, and admit it once it is upgraded.
func TestRunningNodesRejectOldPeer(t *testing.T) {
	t.Parallel()
	c := server.StartCluster(t, 3, server.ClusterOptions{Binary: server.Release(t, lastRejectedRelease)})
	upgraded, old := &server.Cluster{Nodes: c.Nodes[:2]}, c.Nodes[2]
	old.Stop()
	upgradeAll(t, upgraded)
	old.Launch()
	for _, s := range c.Nodes {
		wait.True(t, s.Addr()+" logs the upgrade advice", func() bool { return strings.Contains(s.Log(), upgradeAdvice) })
	}
	publishA(t, upgraded.Nodes[0], "one")
	for _, s := range upgraded.Nodes {
		awaitServed(t, s, "one", md5Of("one"))
		s.WaitMembers(len(upgraded.Nodes))
	}
	if strings.Count(old.Log(), "this node is ready") > 1 {
		t.Error("the old node became ready again")
	}
	old.Stop()
	old.Change(func(o *server.Options) { o.Binary = server.Binary(t) })
	old.Restart()
	old.WaitMembers(len(c.Nodes))
	awaitServed(t, old, "one", md5Of("one"))
}
