package cluster_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
)

// Peers notice that a node has become ready without waiting for their next ping.
func TestReadinessSpreadsImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t)
		nodes := c.startThree()
		nodes[2].SetState(cluster.Starting)
		c.waitForStates(nodes[0], "UP UP STARTING", 2*time.Second)
		time.Sleep(100 * time.Millisecond)
		nodes[2].SetState(cluster.Up)
		c.waitForStates(nodes[0], "UP UP UP", 10*time.Millisecond)
	})
}
