package raftlog

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// maxNotifyAttempts limits the commit notifications to a follower that does not have the entry yet.
// The delay between attempts starts at one millisecond and doubles.
const maxNotifyAttempts = 5

// runCommitNotifier sends the commit index to the followers as soon as it advances. The Raft
// library sends it only with the next entry or after its commit timeout, so on an idle cluster a
// write through a follower would wait tens of milliseconds for an entry that is already committed.
//
// A notification is an ordinary empty AppendEntries request. It carries the term of the committed
// entry, which must be the current term, so a follower accepts it only from the current leader and
// only if its log has that entry.
func (n *Node) runCommitNotifier(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	followers := map[raft.ServerID]chan struct{}{} // One goroutine per follower isolates a follower that hangs.
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.committed:
		}
		f := n.raft.GetConfiguration()
		if f.Error() != nil {
			continue
		}
		for _, s := range f.Configuration().Servers {
			if string(s.ID) == n.ID() {
				continue
			}
			ch := followers[s.ID]
			if ch == nil {
				ch = make(chan struct{}, 1)
				followers[s.ID] = ch
				wg.Go(func() { n.notifyFollower(ctx, s, ch) })
			}
			signal(ch)
		}
	}
}

// notifyFollower sends the commit index to s each time wake is signaled.
func (n *Node) notifyFollower(ctx context.Context, s raft.Server, wake <-chan struct{}) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-wake:
		}
		wait := time.Millisecond
		for range maxNotifyAttempts {
			if n.sendCommitIndex(s) {
				break
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(wait):
			}
			wait *= 2
		}
	}
}

// sendCommitIndex sends the commit index to s once. It returns false only if the follower rejected
// the request, typically because it does not have the entry yet. If there is nothing to send or the
// call fails, it returns true, so that the caller does not retry.
func (n *Node) sendCommitIndex(s raft.Server) bool {
	index, term := n.raft.CommitIndex(), n.raft.CurrentTerm()
	var l raft.Log
	if n.raft.State() != raft.Leader || n.logs.GetLog(index, &l) != nil || l.Term != term {
		return true // There is nothing to send.
	}
	req := &raft.AppendEntriesRequest{
		RPCHeader: n.rpcHeader(),
		Term:      term, PrevLogEntry: index, PrevLogTerm: term, LeaderCommitIndex: index,
	}
	var resp raft.AppendEntriesResponse
	if err := n.transport.NetworkTransport.AppendEntries(s.ID, s.Address, req, &resp); err != nil {
		return true // The library sends the commit index later.
	}
	return resp.Success
}
