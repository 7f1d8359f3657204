package raftlog_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// A follower catches up after missing more data than the cache, one message and the trailing log
// can hold. The log is compacted by size, although it has few entries.
func TestLargeCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3, nil)
		l.startAndSettle()
		lead := l.leader()
		offline := l.nodes[(lead.i+1)%3]
		offline.stop()
		large := strings.Repeat("x", 4<<20)
		for i := range 24 {
			lead.set("large", fmt.Sprint(i, large))
			lead.set("small", strconv.Itoa(i))
		}
		faketime.Pass(3 * time.Second)
		if s := lead.Stats(); s.Snapshot == 0 || s.Last-s.First > 40 {
			t.Errorf("the log was not cut by its size: %+v", s)
		}
		offline.start()
		if s := l.waitConverged(30 * time.Second); s.Count != 48 {
			t.Errorf("%d commands, not 48", s.Count)
		}
		if lead != l.leader() {
			t.Error("another node leads")
		}
	})
}

// If every node's disk fails temporarily, no node stops, and all resume without intervention.
func TestTemporaryDiskFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3, nil)
		l.startAndSettle()
		l.leader().set("a", "1")
		fail := func(err error) {
			for _, n := range l.nodes {
				n.disk.mu.Lock()
				n.disk.fail = err
				n.disk.mu.Unlock()
			}
		}
		fail(fmt.Errorf("%w: %w", raftlog.ErrAgain, errDisk))
		if _, err := l.nodes[0].propose(5*time.Second, op{Key: "b", Value: "1"}); !isUnavailable(err) {
			t.Errorf("answered %v", err)
		}
		faketime.Pass(time.Minute)
		for _, n := range l.nodes {
			if n.Failure() == nil {
				t.Errorf("%s looks well", n.id)
			}
		}
		fail(nil)
		faketime.Pass(10 * time.Second)
		l.leader().set("c", "1")
		if s := l.waitConverged(10 * time.Second); s.Count != 3 {
			t.Errorf("%d commands, not 3", s.Count)
		}
		for _, n := range l.nodes {
			if err := n.Failure(); err != nil {
				t.Errorf("%s: %v", n.id, err)
			}
		}
	})
}

// A former leader must delete its uncommitted entries before it can append those of its successor.
func TestAppendFailsAfterTruncation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3, nil)
		l.startAndSettle()
		old := l.leader()
		l.net.Isolate(host(old.i), host(0), host(1), host(2))
		if _, err := old.propose(time.Second, op{Key: "lost", Value: "1"}); err == nil {
			t.Fatal("an isolated leader committed a command")
		}
		old.stop()
		successor := l.leader(old)
		successor.set("large", strings.Repeat("x", 512<<10))
		successor.stop() // The next leader sends all missing entries in one message.
		successor.start()
		l.leader(old)
		old.start()
		faketime.Pass(time.Second)
		blobs := filepath.Join(old.dir, "large")
		if err := os.Remove(blobs); err != nil {
			t.Fatal(err)
		}
		l.net.HealAll()
		faketime.Pass(30 * time.Second)
		if old.AppendError() == nil {
			t.Fatal("the append did not fail")
		}
		if err := os.Mkdir(blobs, 0o700); err != nil {
			t.Fatal(err)
		}
		if s := l.waitConverged(30 * time.Second); s.Count != 1 {
			t.Errorf("%d commands, not 1", s.Count)
		}
	})
}

// Peers can ask for a node's state before its log is open.
func TestStateBeforeStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 1, nil)
		n := offlineNode(t, l, l.nodes[0])
		_, stall := n.Stall()
		if err := errors.Join(n.AppendError(), n.Failure(), stall); err != nil || n.HasLeader() || n.Leads() || n.Stats().Last != 0 {
			t.Errorf("error %v, state %+v", err, n.Stats())
		}
	})
}

// The blob files of large commands are read after a restart and deleted with their entries.
// Orphaned files are deleted at startup.
func TestLargeCommandsOnDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3, withShortLog)
		l.startAndSettle()
		large := strings.Repeat("x", 1<<20)
		for i := range 20 {
			l.leader().set("large", fmt.Sprint(i, large))
		}
		for _, n := range l.nodes {
			n.crash(func(int) int { return 0 }) // Force a replay of the log.
		}
		first := l.nodes[0]
		files := func() int {
			found, err := os.ReadDir(filepath.Join(first.dir, "large"))
			if err != nil {
				t.Fatal(err)
			}
			return len(found)
		}
		if n := files(); n != 20 {
			t.Errorf("%d files for 20 large commands", n)
		}
		if err := os.WriteFile(filepath.Join(first.dir, "large", "1000-1"), []byte("half"), 0o600); err != nil {
			t.Fatal(err)
		}
		l.startAndSettle()
		if s := l.waitConverged(10 * time.Second); s.Count != 20 {
			t.Errorf("%d commands, not 20", s.Count)
		}
		if n := files(); n != 20 {
			t.Errorf("%d files after a start", n)
		}
		if err := first.TakeSnapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
		if n := files(); n > 5 {
			t.Errorf("%d files after a snapshot that leaves 5 entries", n)
		}
	})
}
