package distro_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/test/faketime"
)

// A repair that began before the initial load stops, instead of sending every record a second time.
func TestNoRepairDuringLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 2)
		for i := range 100 {
			l.nodes[0].applyLocally(write{Op: "put", ID: fmt.Sprint("x", i), Value: "v"})
		}
		faketime.Pass(20 * time.Second)
		l.net.Delay(host(0), host(1), 5*time.Millisecond)
		l.restart(1, 10*time.Second+100*time.Millisecond)
		for l.nodes[1].list() == "" {
			faketime.Pass(time.Millisecond)
		}
		emptyList := append([]byte{1, 1}, make([]byte, 128)...)
		if _, err := l.nodes[0].peer.Call(t.Context(), host(1), "distro.list", emptyList); peer.CodeOf(err) < peer.FirstFree {
			t.Errorf("during the load: got %v, want a rejection", err)
		}
		l.waitReady()
		if _, err := l.nodes[0].peer.Call(t.Context(), host(1), "distro.list", emptyList); err != nil {
			t.Errorf("after the load: %v", err)
		}
	})
}
