package nodetest_test

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
)

// leaderStatus is a node's view of the leader.
type leaderStatus struct {
	Needed, All bool
	Leader      string
	Term        uint64
	Since       int64
}

func getLeaderStatus(t *testing.T, m *nodetest.Member) (l leaderStatus) {
	t.Helper()
	getConsole(t, m, "/leader", nil, &l)
	return l
}

type leaderMark struct {
	At     int64
	Leader string
}

// changeEvent is a response from the console's change feed.
type changeEvent struct {
	Epoch  string
	Seq    uint64
	Topics []string
}

func pollChanges(t *testing.T, m *nodetest.Member, since changeEvent, wait int) (c changeEvent) {
	t.Helper()
	status, body := m.Get(consolePath+"/changes", query("epoch", since.Epoch, "seq", strconv.FormatUint(since.Seq, 10), "wait", strconv.Itoa(wait), "topics", "nodes"))
	response := struct{ Data *changeEvent }{&c}
	if err := json.Unmarshal([]byte(body), &response); err != nil || status != http.StatusOK {
		t.Fatal(status, body)
	}
	return c
}

// Behind a round-robin proxy, a console that polls for changes neither spins nor waits long to reload.
func TestPollsAcrossNodesArePaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		event, polls := pollChanges(t, l.Nodes[0], changeEvent{}, 0), 0
		for start := time.Now(); time.Since(start) < 10*time.Second && polls < 100; {
			polls++
			getConsole(t, l.Nodes[polls%3], "/changes", query("epoch", event.Epoch, "wait", "25"), &event)
		}
		if polls != 5 {
			t.Errorf("%d polls in 10 seconds, want 5", polls)
		}
	})
}

// The console shows the loss of the leader within seconds, and later the new leader. Both events
// get a chart marker.
func TestLeaderIsShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		publish(t, l.Nodes[0], "a", "1")
		first := waitForLeader(t, l)
		for _, m := range l.Nodes {
			l.Eventually(5*time.Second, func() bool {
				got := getLeaderStatus(t, m)
				return got.Needed && got.All && got.Leader == l.Nodes[first].Addr() && got.Term > 0 && got.Since > 0
			})
		}
		last, other := l.Nodes[(first+1)%3], l.Nodes[(first+2)%3]
		other.Crash()
		time.Sleep(20 * time.Second) // let the notification of that crash pass
		before := pollChanges(t, last, changeEvent{}, 0)
		lost := time.Now()
		// Crash partitions the node immediately, but returns only after the node's calls have timed
		// out.
		var crashing sync.WaitGroup
		crashing.Go(l.Nodes[first].Crash)
		for event := before; getLeaderStatus(t, last).Leader != ""; {
			event = pollChanges(t, last, event, 10)
			if len(event.Topics) == 0 {
				t.Fatal("no subscriber is notified that the leader is lost")
			}
		}
		if took := time.Since(lost); took > 5*time.Second {
			t.Errorf("that the leader is lost is notified after %v", took)
		}
		if got := getLeaderStatus(t, last); !got.Needed || time.UnixMilli(got.Since).Before(lost) {
			t.Errorf("without a leader: %+v", got)
		}
		crashing.Wait()
		other.Start()
		l.Eventually(30*time.Second, func() bool { return getLeaderStatus(t, last).Leader != "" })
		var marks struct {
			Releases []struct{ DataID, Kind string }
			Leaders  []leaderMark
		}
		getConsole(t, last, "/marks", query("from", strconv.FormatInt(lost.UnixMilli(), 10)), &marks)
		if n := len(marks.Leaders); n < 2 || marks.Leaders[n-1].Leader != "" || marks.Leaders[0].Leader != getLeaderStatus(t, last).Leader || len(marks.Releases) != 0 {
			t.Errorf("after the loss: %+v", marks)
		}
		getConsole(t, last, "/marks", nil, &marks)
		newestFirst := func(x, y leaderMark) int { return cmp.Compare(y.At, x.At) }
		if len(marks.Releases) != 1 || marks.Releases[0].DataID != "a" || !slices.IsSortedFunc(marks.Leaders, newestFirst) {
			t.Errorf("of the day: %+v", marks)
		}
	})
}
