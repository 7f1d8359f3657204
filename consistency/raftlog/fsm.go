package raftlog

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"time"

	"github.com/hashicorp/raft"
)

// fsm implements raft.FSM for a node.
type fsm struct{ n *Node }

var _ raft.BatchingFSM = fsm{}

// Apply implements raft.FSM. Raft calls it instead of ApplyBatch when it does not batch.
func (f fsm) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch implements raft.BatchingFSM. The response is an []Answer for a command entry, and nil
// for any other entry.
func (f fsm) ApplyBatch(logs []*raft.Log) []any {
	out := make([]any, 0, len(logs))
	if f.n.failure.Load() != nil { // Never apply past a failed entry.
		return make([]any, len(logs))
	}
	for rest := logs; len(rest) > 0; {
		batch, err := f.n.applyNextBatch(&rest)
		if err != nil {
			f.n.fail(err)
			return make([]any, len(logs)) // Report success to no caller.
		}
		out = append(out, batch...)
	}
	return out
}

// applyNextBatch applies as many of the leading entries as fit in maxApplyBytes, but at least one,
// and removes them from *logs. If the leading entries were already applied, it only removes those.
func (n *Node) applyNextBatch(logs *[]*raft.Log) ([]any, error) {
	if applied := n.minApplied(); (*logs)[0].Index <= applied { // Skip replayed entries; no caller waits for their results.
		i := 0
		for i < len(*logs) && (*logs)[i].Index <= applied {
			i++
		}
		*logs = (*logs)[i:]
		return make([]any, i), nil
	}
	batch, rest, err := n.logs.loadBatch(*logs, maxApplyBytes)
	if err != nil {
		return nil, err
	}
	*logs = rest
	return n.applyWithRetry(batch)
}

const (
	minApplyRetryDelay = 50 * time.Millisecond
	maxApplyRetryDelay = 5 * time.Second
)

// applyWithRetry applies entries, and retries with backoff for as long as an Applier returns
// ErrAgain. Stopping instead would let a full or briefly failing disk take down every node at once.
// While it retries, the node reports a Failure and tries to give up leadership.
func (n *Node) applyWithRetry(logs []*raft.Log) ([]any, error) {
	for wait := minApplyRetryDelay; ; wait = min(2*wait, maxApplyRetryDelay) {
		out, err := n.apply(logs)
		if !errors.Is(err, ErrAgain) {
			if n.retryErr.Swap(nil) != nil && err == nil {
				n.opt.Logger.Info("resumed applying Raft log entries")
			}
			return out, err
		}
		if n.retryErr.Swap(&err) == nil {
			n.opt.Logger.Error("failed to apply committed Raft log entries; will retry", "error", err)
		}
		n.stepDown()
		select {
		case <-n.stopped:
			return nil, err
		case <-time.After(wait):
		}
	}
}

// stepDown starts a leadership transfer if this node is the leader.
func (n *Node) stepDown() {
	if n.isLeader() {
		_ = n.raft.LeadershipTransfer() // A failed transfer is repeated on the next retry.
	}
}

// minApplied returns the lowest applied index among the Appliers.
func (n *Node) minApplied() uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	lowest := uint64(math.MaxUint64)
	for _, k := range n.kinds {
		lowest = min(lowest, n.appliedByKind[k])
	}
	return lowest
}

// commandRun is a sequence of consecutive commands of one kind.
type commandRun struct {
	kind     Kind
	commands []Command
	entryPos []int // for each command, its entry's position in the batch
}

// apply passes a batch of entries to the Appliers.
func (n *Node) apply(logs []*raft.Log) (out []any, err error) {
	out = make([]any, len(logs))
	var runs []commandRun
	var last uint64 // index of the last command; callers never wait for Raft's internal entries
	for i, l := range logs {
		if l.Type != raft.LogCommand {
			continue
		}
		items, err := decodeEntry(l.Data)
		if err != nil {
			return nil, fmt.Errorf("log entry %d: %w", l.Index, err)
		}
		out[i], last = make([]Answer, 0, len(items)), l.Index
		for _, it := range items {
			if n.opt.Appliers[it.kind] == nil && it.kind&ignorableBit == 0 {
				return nil, fmt.Errorf("log entry %d: unknown kind %d; upgrade this node to the version that the other nodes run", l.Index, it.kind)
			}
			if len(runs) == 0 || runs[len(runs)-1].kind != it.kind {
				runs = append(runs, commandRun{kind: it.kind})
			}
			r := &runs[len(runs)-1]
			r.commands = append(r.commands, Command{Index: l.Index, Data: it.data})
			r.entryPos = append(r.entryPos, i)
		}
	}
	for _, r := range runs {
		results, err := n.applyRun(r)
		if err != nil {
			return nil, fmt.Errorf("log entries %d to %d: %w", r.commands[0].Index, r.commands[len(r.commands)-1].Index, err)
		}
		for i, a := range results {
			pos := r.entryPos[i]
			out[pos] = append(out[pos].([]Answer), a)
		}
	}
	n.advanceApplied(last, nil)
	return out, nil
}

// applyRun passes a run to its Applier, and converts a panic to an error. It skips commands that
// were already applied; no caller is waiting for their results.
func (n *Node) applyRun(r commandRun) (results []Answer, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
			if cause, ok := p.(error); ok {
				err = fmt.Errorf("panic: %w", cause)
			}
		}
	}()
	results = make([]Answer, len(r.commands))
	a := n.opt.Appliers[r.kind]
	if a == nil { // The kind is ignorable.
		return results, nil
	}
	n.mu.Lock()
	have := n.appliedByKind[r.kind]
	n.mu.Unlock()
	skip := 0
	for skip < len(r.commands) && r.commands[skip].Index <= have {
		skip++
	}
	todo := r.commands[skip:]
	if len(todo) == 0 {
		return results, nil
	}
	defer n.opt.Disk.Begin("database write")()
	got, err := a.Apply(todo)
	if err != nil {
		return nil, err
	}
	if len(got) != len(todo) {
		return nil, fmt.Errorf("got %d results for %d commands", len(got), len(todo))
	}
	copy(results[skip:], got)
	n.advanceApplied(0, map[Kind]uint64{r.kind: todo[len(todo)-1].Index})
	return results, nil
}

// fail stops the node after it could not apply a committed entry. It blocks Raft's FSM goroutine
// until the node has stopped, so that no later entry counts as applied and no snapshot captures an
// incomplete state.
func (n *Node) fail(err error) {
	if n.failure.CompareAndSwap(nil, &err) && !errors.Is(err, ErrAgain) { // ErrAgain gets here only during shutdown.
		n.opt.Logger.Error("failed to apply committed Raft log entry; stopping this node", "error", err)
		go func() {
			n.stop()
			n.opt.Fatal(err)
		}()
	}
	<-n.stopped
}

// Snapshot implements raft.FSM.
func (f fsm) Snapshot() (raft.FSMSnapshot, error) {
	n := f.n
	if n.failure.Load() != nil {
		return nil, ErrStopped
	}
	s := &snapshot{header: snapshotHeader{Applied: map[Kind]uint64{}}}
	for _, k := range n.kinds {
		index, err := n.opt.Appliers[k].Applied()
		if err == nil {
			s.header.Applied[k] = index
			var r io.ReadCloser
			if r, err = n.opt.Appliers[k].Snapshot(); err == nil {
				s.sections = append(s.sections, section{k, r})
			}
		}
		if err != nil {
			s.Release()
			return nil, fmt.Errorf("failed to create snapshot section %d: %w", k, err)
		}
	}
	return s, nil
}

// Restore implements raft.FSM.
func (f fsm) Restore(rc io.ReadCloser) error {
	err := f.n.restore(bufio.NewReaderSize(rc, maxChunkBytes))
	return errors.Join(err, rc.Close())
}

// restore passes each section of a snapshot to its Applier, and reloads the applied indexes. A
// section of an unknown kind is an error, unless the kind is ignorable.
func (n *Node) restore(r io.Reader) error {
	if _, err := readHeader(r); err != nil {
		return fmt.Errorf("failed to restore the Raft snapshot: %w", err)
	}
	err := readSections(r, func(k Kind, r io.Reader) error {
		a := n.opt.Appliers[k]
		switch {
		case a != nil:
			return a.Restore(r)
		case k&ignorableBit == 0:
			return fmt.Errorf("unknown kind %d; upgrade this node to the version that the other nodes run", k)
		default:
			return nil
		}
	})
	if err != nil {
		return fmt.Errorf("failed to restore the Raft snapshot: %w", err)
	}
	return n.loadAppliedIndexes()
}

// loadAppliedIndexes reads each Applier's applied index into the node.
func (n *Node) loadAppliedIndexes() error {
	applied := map[Kind]uint64{}
	var highest uint64
	for _, k := range n.kinds {
		index, err := n.opt.Appliers[k].Applied()
		if err != nil {
			return fmt.Errorf("failed to read the last applied Raft index (kind %d): %w", k, err)
		}
		applied[k] = index
		highest = max(highest, index)
	}
	n.mu.Lock()
	n.appliedIndex = min(n.appliedIndex, highest) // a snapshot may be older than the state that it replaced
	n.mu.Unlock()
	n.advanceApplied(highest, applied)
	return nil
}

// waiter is a caller that is blocked until an index has been applied.
type waiter struct {
	index uint64
	done  chan struct{}
}

// advanceApplied records the overall and per-kind applied indexes, and wakes the waiters that are
// satisfied.
func (n *Node) advanceApplied(index uint64, byKind map[Kind]uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	maps.Copy(n.appliedByKind, byKind)
	if index <= n.appliedIndex {
		return
	}
	n.appliedIndex = index
	for w := range n.waiters {
		if w.index <= index {
			close(w.done)
			delete(n.waiters, w)
		}
	}
}

// Applied returns the index of the last command applied on this node.
func (n *Node) Applied() uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.appliedIndex
}

// waitApplied blocks until this node has applied index.
func (n *Node) waitApplied(ctx context.Context, index uint64) error {
	n.mu.Lock()
	if n.appliedIndex >= index {
		n.mu.Unlock()
		return nil
	}
	w := &waiter{index: index, done: make(chan struct{})}
	n.waiters[w] = struct{}{}
	n.mu.Unlock()
	defer func() {
		n.mu.Lock()
		delete(n.waiters, w)
		n.mu.Unlock()
	}()
	select {
	case <-w.done:
		return nil
	case <-n.stopped:
		return n.stopReason()
	case <-ctx.Done():
		return ctx.Err()
	}
}
