package raftlog_test

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/raftlog"
)

func withShortLog(_ int, o *raftlog.Options, _ *cluster.Options) {
	o.TrailingLogs, o.SnapshotThreshold, o.SnapshotEvery = 5, 1<<40, time.Hour // Take snapshots only on demand.
}

// A node that lags too far receives one snapshot, even if restoring it is slow.
func TestSnapshotToReturningNode(t *testing.T) {
	t.Run("quick disk", func(t *testing.T) { testSnapshotToReturningNode(t, 0) })
	t.Run("slow disk", func(t *testing.T) { testSnapshotToReturningNode(t, 20*time.Second) })
}

func testSnapshotToReturningNode(t *testing.T, slow time.Duration) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3, withShortLog)
		l.startAndSettle()
		lead := l.leader()
		offline := l.nodes[(lead.i+1)%3]
		offline.set("first", "v") // A state without any command is also restored from the local snapshot.
		offline.stop()
		offline.disk.restoreDelay = slow
		for i := range 50 {
			lead.set(strconv.Itoa(i), "v")
		}
		for _, n := range l.nodes {
			if n.Node != nil {
				if err := n.TakeSnapshot(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
		}
		before := offline.disk.restores
		offline.start()
		l.waitConverged(10*time.Second + slow)
		if offline.disk.restores != before+1 {
			t.Errorf("restored %d snapshots", offline.disk.restores-before)
		}
		offline.set("x", "y") // Replication resumes after the snapshot.
		l.waitConverged(time.Second)
	})
}

// At startup, a node restores the latest snapshot only if its state is older, as after a crash
// between receiving and restoring the snapshot.
func TestRestoreOnStart(t *testing.T) {
	for _, tt := range []struct {
		name     string
		old      bool
		restores int
	}{{"state behind the snapshot", true, 1}, {"state ahead of it", false, 0}} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newTestCluster(t, 3, withShortLog)
				l.startAndSettle()
				lead := l.leader()
				f := l.nodes[(lead.i+1)%3]
				f.set("first", "1")
				old := f.disk.currentState()
				for i := range 20 {
					f.set(strconv.Itoa(i), "v")
				}
				for _, n := range l.nodes {
					if err := n.TakeSnapshot(t.Context()); err != nil {
						t.Fatal(err)
					}
				}
				f.set("last", "1")
				f.stop()
				if tt.old {
					f.disk.state = old
				}
				before := f.disk.restores
				f.start()
				f.set("again", "1")
				l.waitConverged(10 * time.Second)
				if got := f.disk.restores - before; got != tt.restores {
					t.Errorf("restored %d times, want %d", got, tt.restores)
				}
			})
		})
	}
}

// Replay skips the commands that the state already contains; the test Applier would reject them.
func TestRestartReplaysExactly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3, nil)
		l.startAndSettle()
		for i := range 10 {
			l.nodes[i%3].set(strconv.Itoa(i), "v")
		}
		for _, n := range l.nodes {
			n.stop()
		}
		l.nodes[0].disk.rollBack(func(n int) int { return n / 2 })
		l.startAndSettle()
		if s := l.waitConverged(10 * time.Second); s.Count != 10 {
			t.Errorf("%d commands", s.Count)
		}
		l.nodes[0].set("more", "1")
		l.waitConverged(time.Second)
	})
}

// A node that cannot apply an entry stops and reports the error instead of diverging. After a
// restart with a working disk, it catches up.
func TestCannotApply(t *testing.T) {
	for _, tt := range []struct {
		name   string
		poison bool
	}{{"disk full", false}, {"panic", true}} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newTestCluster(t, 3, withShortLog)
				l.startAndSettle()
				lead := l.leader()
				lead.set("a", "1")
				f := l.nodes[(lead.i+1)%3]
				if tt.poison { // No node can apply the command, so all of them stop.
					if _, err := lead.propose(5*time.Second, op{Poison: true}); !isUnavailable(err) {
						t.Errorf("poison: %v", err)
					}
					<-lead.done
					if lead.err == nil || !strings.Contains(lead.err.Error(), "poison") {
						t.Errorf("Run returned %v", lead.err)
					}
					return
				}
				f.disk.mu.Lock()
				f.disk.fail = errDisk
				f.disk.mu.Unlock()
				lead.set("b", "2")
				<-f.done
				f.mu.Lock()
				if !errors.Is(f.fatal, errDisk) || !errors.Is(f.err, errDisk) {
					t.Errorf("fatal %v, Run %v", f.fatal, f.err)
				}
				f.mu.Unlock()
				if _, err := f.propose(time.Second, op{Key: "x"}); !errors.Is(err, raftlog.ErrStopped) || !errors.Is(err, errDisk) {
					t.Errorf("propose on a stopped node: %v", err)
				}
				lead.set("c", "3") // The other two nodes continue.
				f.disk.fail = nil
				f.start()
				l.waitConverged(10 * time.Second)
			})
		})
	}
}

// A corrupt snapshot does not replace a valid state.
func TestDamagedSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 1, withShortLog)
		l.startAndSettle()
		n := l.nodes[0]
		n.set("a", "1")
		if err := n.TakeSnapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
		n.stop()
		files, err := filepath.Glob(filepath.Join(n.dir, "snapshots", "*", "state.bin"))
		if err != nil || len(files) == 0 {
			t.Fatal(files, err)
		}
		for _, f := range files {
			if err := os.Truncate(f, 10); err != nil {
				t.Fatal(err)
			}
		}
		n.start()
		<-n.done
		if n.err == nil || n.disk.get("a") != "1" {
			t.Errorf("%v, %q", n.err, n.disk.get("a"))
		}
	})
}
