package raftlog

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// sentMessage is the future of a message that a pipeline has sent.
type sentMessage struct {
	raft.AppendFuture

	request *raft.AppendEntriesRequest
	start   time.Time
}

func (m sentMessage) Request() *raft.AppendEntriesRequest { return m.request }

func (m sentMessage) Start() time.Time { return m.start }

// A leadership transfer repeats the last message until its target has acknowledged every entry. The
// transfer times out if the pipeline holds back one of these calls.
func TestRedundantMessageReturnsImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		request := &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 7, LeaderCommitIndex: 7}
		last := sentMessage{request: request, start: time.Now()}
		p := &pipeline{n: new(Node), last: last}
		got, err := p.AppendEntries(request, new(raft.AppendEntriesResponse))
		if err != nil || got != last {
			t.Errorf("AppendEntries = %v, %v; want the last message", got, err)
		}
		if waited := time.Since(last.start); waited != 0 {
			t.Errorf("AppendEntries waited for %v", waited)
		}
	})
}

// An idle pipeline waits instead of returning to the library's timer, but never holds back an entry or a
// commit index.
func TestIdlePipelineWaitsOnlyWithoutWork(t *testing.T) {
	const never = time.Hour
	for name, c := range map[string]struct {
		lastIndex, committed uint64
		storeAfter, want     time.Duration
	}{
		"idle":                  {7, 7, never, idleAppendInterval},
		"entry during the wait": {7, 7, time.Millisecond, time.Millisecond},
		"entry before the wait": {8, 7, never, 0},
		"uncommitted entry":     {7, 6, never, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				logs := &lazyLogStore{LogStore: raft.NewInmemStore()}
				store := func(index uint64) {
					if err := logs.StoreLog(&raft.Log{Index: index, Term: 2, Type: raft.LogNoop}); err != nil {
						t.Error(err)
					}
				}
				store(c.lastIndex)
				defer time.AfterFunc(c.storeAfter, func() { store(c.lastIndex + 1) }).Stop()
				request := &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 7, LeaderCommitIndex: c.committed}
				last := sentMessage{request: request, start: time.Now()}
				p := &pipeline{n: &Node{logs: logs}, last: last, idleSince: time.Now().Add(-idleAppendInterval)}
				// The node is not the leader, so it must send nothing after the tick either.
				if got, err := p.AppendEntries(request, new(raft.AppendEntriesResponse)); err != nil || got != last {
					t.Errorf("AppendEntries = %v, %v; want the last message", got, err)
				}
				if waited := time.Since(last.start); waited != c.want {
					t.Errorf("AppendEntries waited for %v of fake time, want %v", waited, c.want)
				}
			})
		})
	}
}
