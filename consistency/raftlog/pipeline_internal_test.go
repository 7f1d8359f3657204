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
