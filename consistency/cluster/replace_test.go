package cluster_test

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

func TestRetireKeepsNoNodeOut(t *testing.T) {
	for name, id := range map[string]string{"the same node": "id2", "another node": "other"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newTestCluster(t)
				nodes := c.startThree()
				nodes[0].Retire(addr(2))
				if len(nodes[0].View().Members) != 3 {
					t.Fatal("a responding node was retired")
				}
				nodes[2].stop()
				c.waitForStates(nodes[0], "UP UP DOWN", 10*time.Second)
				nodes[0].Retire(addr(2))
				c.waitForStates(nodes[1], "UP UP", 10*time.Second)
				nodes[2] = c.start(2, id, cluster.Options{Source: cluster.Static(addrs(0, 1, 2))})
				for _, n := range nodes {
					c.waitForStates(n, "UP UP UP", 10*time.Second)
				}
				if nodes[2].View().Removed {
					t.Error("the node considers itself removed")
				}
			})
		})
	}
}

func TestRetiredAddressExpiresUnlessListed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const listed, unlisted = 2, 3
		c, file := newTestCluster(t), filepath.Join(t.TempDir(), "members.json")
		o := cluster.Options{Source: cluster.Static(addrs(0, 1, listed)), PingEvery: time.Minute}
		c.start(1, "id1", o) // keeps sending the expired entry
		o.Roster = file
		n := c.start(0, "id0", o)
		n.Retire(addr(listed))
		n.Retire(addr(unlisted))
		for _, retained := range []bool{true, false} {
			faketime.Pass(50 * time.Minute)
			n.SetState(cluster.Up) // entries expire with the next change
			faketime.Pass(2 * time.Minute)
			saved, err := os.ReadFile(file)
			if err != nil || strings.Contains(string(saved), addr(unlisted)) != retained || stateLine(n.View()) != "UP UP" {
				t.Errorf("want retained = %t; states %s, roster %s, error %v", retained, stateLine(n.View()), saved, err)
			}
		}
	})
}

func TestSavedAddressOfMovedNodeIsNotDuplicate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, file := newTestCluster(t), filepath.Join(t.TempDir(), "members.json")
		n := c.start(0, "id0", cluster.Options{Roster: file})
		old := c.start(1, "moved", cluster.Options{Join: addrs(0)})
		c.waitForStates(n, "UP UP", 5*time.Second)
		n.stop()
		old.stop()
		c.net.Part(host(0), host(1)) // the new address responds before the saved one is down
		c.start(2, "moved", cluster.Options{})
		var logs bytes.Buffer
		c.log = slog.New(slog.NewTextHandler(&logs, &slog.HandlerOptions{Level: slog.LevelError}))
		n = c.start(0, "id0", cluster.Options{Roster: file, Source: cluster.Static(addrs(0, 2))})
		faketime.Pass(15 * time.Second)
		n.stop()
		if m, _ := n.View().ByID("moved"); m.Addr != addr(2) || logs.Len() > 0 {
			t.Errorf("the node is at %q, want %s and no errors: %s", m.Addr, addr(2), &logs)
		}
	})
}
