package raftlog_test

import (
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// During a rolling upgrade, a new kind of command is rejected until every Raft server supports it,
// including servers that are down.
func TestOldMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		versions := []int{2, 2, 1}
		l := newVersionedCluster(t, versions)
		refused := func(when string) {
			t.Helper()
			for _, n := range l.nodes[:2] {
				err := proposeV2(t, n)
				if !errors.Is(err, raftlog.ErrOldMember) || !strings.HasSuffix(err.Error(), " "+addr(2)) {
					t.Errorf("%s: %s answers %v", when, n.id, err)
				}
				n.set("known", when)
			}
			if got := l.nodes[0].disk.get("new"); got != "" {
				t.Errorf("%s: it was written", when)
			}
		}
		l.startAndSettle()
		old := l.nodes[2]
		refused("an older member")
		old.stop()
		faketime.Pass(10 * time.Second)
		refused("an older member that is down")
		versions[2] = 2
		old.start()
		faketime.Pass(5 * time.Second)
		for _, n := range l.nodes {
			if err := proposeV2(t, n); err != nil {
				t.Errorf("all are new: %s answers %v", n.id, err)
			}
		}
		if s := l.waitConverged(5 * time.Second); s.Count != 7 {
			t.Errorf("%d commands, not 4 known ones and 3 new ones", s.Count)
		}
	})
}

// A listed member that was never added to the Raft group does not block new commands. It is added
// once it supports the commands in the log.
func TestMemberOutsideGroupDoesNotBlockUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		versions := []int{2, 2, 1}
		l := newVersionedCluster(t, versions)
		late := l.nodes[2]
		l.nodes[0].start()
		l.nodes[1].start()
		l.leader()
		if err := proposeV2(t, l.nodes[0]); err != nil {
			t.Errorf("a member that was never seen holds it back: %v", err)
		}
		late.start()
		faketime.Pass(10 * time.Second)
		if got := late.disk.currentState().Applied; got != 0 || late.Failure() != nil {
			t.Errorf("an older member was given the log up to %d: %v", got, late.Failure())
		}
		if err := proposeV2(t, l.nodes[1]); err != nil {
			t.Errorf("a member that was refused holds it back: %v", err)
		}
		late.stop()
		versions[2] = 2
		late.start()
		faketime.Pass(5 * time.Second)
		if s := l.waitConverged(5 * time.Second); s.Count != 2 {
			t.Errorf("%d commands, not 2", s.Count)
		}
	})
}

func newVersionedCluster(t *testing.T, versions []int) *testCluster {
	t.Helper()
	return newTestCluster(t, len(versions), func(i int, _ *raftlog.Options, m *cluster.Options) {
		m.Meta = func() cluster.Meta { return cluster.Meta{LogVersion: versions[i]} }
	})
}

// proposeV2 proposes a command that requires log version 2.
func proposeV2(t *testing.T, n *node) error {
	t.Helper()
	_, err := n.Propose(t.Context(), raftlog.KindDB, 2, []byte(`{"Key":"new","Value":"1"}`))
	return err
}

// The leader rejects an unsupported command that the proposer let through, and commits the commands
// that were batched with it.
func TestLeaderChecksLogVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		errNew := errors.New("not known here")
		knows := []int{2, 2, 2}
		l := newTestCluster(t, 3, func(i int, o *raftlog.Options, _ *cluster.Options) {
			o.Since = func(_ raftlog.Kind, data []byte) (int, error) {
				switch {
				case !strings.Contains(string(data), `"new"`):
					return 1, nil
				case knows[i] < 2:
					return 0, errNew
				default:
					return 2, nil
				}
			}
		})
		l.startAndSettle()
		lead := l.leader()
		// No node announces version 2, and the proposing node does not check.
		for _, n := range l.nodes {
			if _, err := n.propose(5*time.Second, op{Key: "new", Value: "1"}); !errors.Is(err, raftlog.ErrOldMember) {
				t.Errorf("%s, leader %s: %v", n.id, lead.id, err)
			}
			var wg sync.WaitGroup
			for _, key := range []string{"a", "new", "b", "c", "new", "d"} {
				wg.Go(func() {
					_, err := n.propose(5*time.Second, op{Key: key, Value: "1"})
					if old := errors.Is(err, raftlog.ErrOldMember); old != (key == "new") || (err != nil && !old) {
						t.Errorf("%s, with others: %s: %v", n.id, key, err)
					}
				})
			}
			wg.Wait()
		}
		knows[lead.i] = 1
		other := l.nodes[(lead.i+1)%3]
		if _, err := other.propose(5*time.Second, op{Key: "new", Value: "1"}); !errors.Is(err, raftlog.ErrOldMember) || !strings.Contains(err.Error(), "the leader cannot apply it") {
			t.Errorf("a leader that does not know it: %v", err)
		}
		if s := l.waitConverged(5 * time.Second); s.Count != 12 {
			t.Errorf("%d commands, not 12", s.Count)
		}
		for _, n := range l.nodes {
			if err := n.Failure(); err != nil {
				t.Errorf("%s: %v", n.id, err)
			}
		}
	})
}
