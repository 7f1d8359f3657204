//go:build linux

package cluster

import (
	"os"
	"strconv"
	"testing"

	"github.com/pharos-registry/pharos/test/need"
	"github.com/pharos-registry/pharos/test/server"
	"github.com/pharos-registry/pharos/test/wait"
)

func seedFrom(t *testing.T, own uint64) uint64 {
	t.Helper()
	if s, err := strconv.ParseUint(os.Getenv("PHAROS_SEED"), 10, 64); err == nil {
		own = s
	}
	t.Logf("run it again with PHAROS_SEED=%d", own)
	return own
}

// TestFaults injects each fault once, on the embedded database. See also TestExtendedFaults.
//
//	PHAROS_ONLY=text   only faults whose name contains text
//	PHAROS_SEED=n      the same draws again
func TestFaults(t *testing.T) {
	t.Parallel()
	seed := seedOf(t)
	much := usual()
	if os.Getenv("PHAROS_LOAD") == "durable" {
		much.services = 0
	}
	l := newLab(t, 3, seed, server.ClusterOptions{})
	w := newWorld(l, seed, much)
	for _, f := range selected(faults()) {
		if f.smallDisk && l.small == nil {
			t.Run(f.name, func(t *testing.T) { need.Missing(t, "root's right to mount a file system") })
			continue
		}
		l.say("---- %s", f.name)
		f.do(w)
		w.settle()
	}
	if w.services > 0 {
		w.forget()
	}
}

// TestWorkloadWithoutFaults checks that the workload and its checks pass on a healthy standalone
// server.
func TestAlone(t *testing.T) {
	t.Parallel()
	seed := seedOf(t)
	l := newLab(t, 1, seed, server.ClusterOptions{Settings: map[string]string{"pharos.mode": "standalone"}})
	w := newWorld(l, seed, usual())
	wait.True(t, "the load has published and deregistered", func() bool {
		w.book.mu.Lock()
		defer w.book.mu.Unlock()
		return w.book.count["publish"] >= 20 && w.book.count["deregister"] > 0
	})
	w.settle()
}
