package distro_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/test/support/faketime"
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

// emptySnapshots supplies ten pages without records.
type emptySnapshots struct{}

func (emptySnapshots) Open() func([]byte) ([]byte, bool) {
	pages := 0
	return func(b []byte) ([]byte, bool) { pages++; return b, pages < 10 }
}

func (emptySnapshots) NewDecoder() func([]byte) ([]distro.Record, error) {
	return func([]byte) ([]distro.Record, error) { return nil, nil }
}

func TestLoadFallsBackToDump(t *testing.T) {
	for name, withSnapshots := range map[string][]int{"receiver without snapshots": {0}, "lost pass": {0, 1}} {
		synctest.Test(t, func(t *testing.T) {
			l := newTestCluster(t, 2)
			l.withSnapshots = withSnapshots
			for _, i := range withSnapshots {
				l.restart(i, 0)
				l.waitReady()
			}
			l.nodes[0].applyLocally(write{Op: "put", ID: "x", Value: "v"})
			faketime.Pass(12 * time.Second) // x is no longer a recent change
			l.net.Delay(host(0), host(1), 5*time.Millisecond)
			time.AfterFunc(12*time.Millisecond, func() { // replaces a running pass
				_, _ = l.nodes[1].peer.Call(t.Context(), host(0), "distro.snapshot", []byte{1, 7, 0})
			})
			if count, err := l.nodes[1].syncer.Pull(t.Context(), addr(0)); err != nil || count != 1 {
				t.Errorf("%s: loaded %d records, want 1: %v", name, count, err)
			}
		})
	}
}
