package naming_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	members "github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/test/faketime"
)

// Exactly one node counts each client as its own, while a node is starting and after it has joined.
func TestClientsHaveOneOwnerDuringAJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clients = 90
		l := newTestCluster(t, 3)
		for i := range clients {
			l.send(0, "put", "x", fmt.Sprint("1.1.1.", i))
		}
		for _, state := range []members.State{members.Up, members.Starting, members.Up} {
			l.nodes[2].members.SetState(state)
			faketime.Pass(2 * time.Second)
			third := l.nodes[2].s.Counts().Owned
			if all := l.nodes[0].s.Counts().Owned + l.nodes[1].s.Counts().Owned + third; all != clients || (third > 0) != (state == members.Up) {
				t.Errorf("%v: the third node owns %d of %d clients, want %d in total", state, third, all, clients)
			}
		}
	})
}

// When owners change, only a node that has received heartbeats forwards them.
func TestOnlyReceivedHeartbeatsAreHandedOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3)
		ip := l.ownedBy(2)
		l.send(0, "put", "x", ip)
		l.waitForList("x", ip, time.Second)
		l.send(1, "beat", "x", ip)
		faketime.Pass(3 * time.Second)
		for i, want := range []int{0, 1} {
			if got := naming.QueueRecentBeats(l.nodes[i].s); got != want {
				t.Errorf("node %d queued %d heartbeats, want %d", i, got, want)
			}
		}
	})
}
