package raftlog

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/stall"
)

// Names and error codes of the peer RPCs.
const (
	rpcPropose   = "raft.propose"
	rpcRead      = "raft.read"
	rpcBootstrap = "raft.form"
	rpcAdmin     = "raft.admin"

	rpcProgress = "raft.progress"

	codeNotLeader      = peer.FirstFree + 1 // nothing was written
	codeOutcomeUnknown = peer.FirstFree + 2 // the entry may have been written
	codeOldMember      = peer.FirstFree + 3 // nothing was written
)

// enqueueTimeout is how long a write waits for room in the leader's Raft queue before it fails.
const enqueueTimeout = 5 * time.Second

// proposal is a command that is waiting to be committed.
type proposal struct {
	entryItem

	ctx  context.Context //nolint:containedctx // the caller's, which may be canceled while the command is queued
	done chan proposalOutcome
}

type proposalOutcome struct {
	result Answer
	err    error
}

// Propose commits a command, and returns its result after this node has applied it.
//
// minVersion is the log version that introduced the command. A node that cannot apply a committed
// command must stop, so Propose returns ErrOldMember unless every server announces at least that
// version in cluster.Meta. All servers support version 1.
//
// ErrNoLeader means that nothing was written. ErrUnknown means that the command may still take
// effect.
func (n *Node) Propose(ctx context.Context, k Kind, minVersion int, data []byte) (Answer, error) {
	if len(data) > MaxCommand {
		return Answer{}, ErrTooLarge
	}
	if err := n.awaitVersion(ctx, minVersion); err != nil {
		n.counters.failed.Add(1)
		return Answer{}, err
	}
	n.counters.proposed.Add(1)
	p := &proposal{entryItem: entryItem{k, data}, ctx: ctx, done: make(chan proposalOutcome, 1)}
	select {
	case n.queue <- p:
	case <-n.stopped:
		return Answer{}, n.stopReason()
	case <-ctx.Done():
		return Answer{}, fmt.Errorf("%w: %w", ErrNoLeader, ctx.Err())
	}
	o := n.awaitOutcome(ctx, p)
	if o.err != nil {
		n.counters.failed.Add(1)
	}
	return o.result, o.err
}

// awaitOutcome waits for the outcome of a queued proposal. The Raft library blocks until the leader
// has applied the entry, which never happens while the leader's disk is full or its followers' disks
// are stalled. awaitOutcome therefore checks periodically whether this node still applies entries,
// and otherwise returns ErrUnknown.
func (n *Node) awaitOutcome(ctx context.Context, p *proposal) proposalOutcome {
	check := time.NewTicker(n.opt.ProposeTimeout)
	defer check.Stop()
	applied, appliedAt := n.Applied(), time.Now()
	for {
		select {
		case o := <-p.done:
			return o
		case <-check.C:
			if err := n.retryErr.Load(); err != nil {
				return proposalOutcome{err: fmt.Errorf("%w: %w", ErrUnknown, *err)}
			}
			if now := n.Applied(); now != applied {
				applied, appliedAt = now, time.Now()
			} else if time.Since(appliedAt) >= 2*stall.Limit { // the leader appends, and then its followers
				return proposalOutcome{err: ErrUnknown}
			}
		case <-n.stopped:
			select {
			case o := <-p.done:
				return o
			default:
				return proposalOutcome{err: errors.Join(ErrUnknown, n.stopReason())}
			}
		case <-ctx.Done():
			return proposalOutcome{err: fmt.Errorf("%w: %w", ErrUnknown, ctx.Err())}
		}
	}
}

// awaitVersion is checkVersion, but gives the servers whose versions are unknown a moment to respond, once.
// A server can join the group before this node has pinged it.
func (n *Node) awaitVersion(ctx context.Context, minVersion int) error {
	const limit = 500 * time.Millisecond
	if n.checkVersion(minVersion) == nil {
		return nil
	}
	var deadline time.Time
	for _, m := range n.groupMembers(n.opt.Members.View()) {
		if m.Meta.LogVersion == 0 {
			stored, _ := n.versionDeadlines.LoadOrStore(m.Addr, time.Now().Add(limit))
			if at, _ := stored.(time.Time); at.After(deadline) {
				deadline = at
			}
		}
	}
	if time.Now().Before(deadline) {
		ctx, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		n.opt.Members.Doubt()
		_, _ = n.opt.Members.Wait(ctx, func(*cluster.View) bool { return n.checkVersion(minVersion) == nil })
	}
	for _, m := range n.groupMembers(n.opt.Members.View()) {
		if m.Meta.LogVersion != 0 { // Its replacement gets a moment of its own.
			n.versionDeadlines.Delete(m.Addr)
		}
	}
	return n.checkVersion(minVersion)
}

// checkVersion returns ErrOldMember unless every server in the Raft group supports log version
// minVersion. A server that has never responded is assumed to support only version 1. Members
// outside the group are ignored; isTooOld checks them when they join.
func (n *Node) checkVersion(minVersion int) error {
	v := n.opt.Members.View()
	if minVersion <= 1 || minVersion <= v.LogVersion() {
		return nil
	}
	var old []string
	for _, m := range n.groupMembers(v) {
		if m.Meta.LogVersion < minVersion {
			old = append(old, m.Addr)
		}
	}
	if len(old) == 0 {
		return nil
	}
	return fmt.Errorf("%w: it requires log version %d, and these nodes have not reported support for it: %s", ErrOldMember, minVersion, strings.Join(old, ", "))
}

// groupMembers returns the members in the Raft configuration, including this node. Before Raft has
// started, it returns all cluster members.
func (n *Node) groupMembers(v *cluster.View) []cluster.Member {
	select {
	case <-n.started:
	default:
		return v.Members
	}
	f := n.raft.GetConfiguration()
	if f.Error() != nil {
		return v.Members
	}
	var out []cluster.Member
	for _, s := range f.Configuration().Servers {
		m, ok := v.ByID(string(s.ID))
		if !ok { // The server has not responded since this node started.
			m.Addr = string(s.Address)
			if a, err := peer.MemberOf(m.Addr); err == nil {
				m.Addr = a
			}
		}
		out = append(out, m)
	}
	return out
}

// isTooOld reports whether m has a lower log version than every server in the group. The log may
// then contain commands that m cannot apply.
func (n *Node) isTooOld(v *cluster.View, m cluster.Member) bool {
	version := m.Meta.LogVersion
	for _, f := range n.groupMembers(v) {
		if f.Meta.LogVersion <= version {
			return false
		}
	}
	return true
}

// checkSupported verifies on the leader that every server can apply items, because a server that
// cannot would have to stop. The proposer's own check is not enough: its membership view may
// differ, or a member may have joined since.
func (n *Node) checkSupported(items []entryItem) error {
	for _, it := range items {
		if n.opt.Appliers[it.kind] == nil {
			return fmt.Errorf("%w: the leader does not support kind %d", ErrOldMember, it.kind)
		}
		if n.opt.Since == nil {
			continue
		}
		minVersion, err := n.opt.Since(it.kind, it.data)
		if err != nil {
			return fmt.Errorf("%w: the leader cannot apply it: %w", ErrOldMember, err)
		}
		if err := n.checkVersion(minVersion); err != nil {
			return err
		}
	}
	return nil
}

// runProposer packs queued commands into log entries and commits them. Each entry costs every
// node a disk sync, a transaction and several messages, so after an entry that is not full it waits
// for the outcome while further commands accumulate. A command on an idle node is never delayed.
func (n *Node) runProposer(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	var overflow *proposal // a command that did not fit in the previous entry
	for {
		select {
		case n.inFlight <- struct{}{}:
		case <-ctx.Done():
			n.stopAndFailQueued(overflow)
			return
		}
		if overflow == nil {
			select {
			case overflow = <-n.queue:
			case <-ctx.Done():
				n.stopAndFailQueued(nil)
				return
			}
		}
		var batch []*proposal
		batch, overflow = n.collectBatch(overflow)
		done := make(chan struct{})
		wg.Go(func() {
			defer func() { <-n.inFlight }()
			defer close(done)
			n.commit(ctx, batch)
		})
		if overflow == nil && len(batch) < maxPackedCommands {
			awaitEntry(ctx, done)
		}
	}
}

// awaitEntry waits until done is closed or ctx is canceled, for at most maxPackingDelay.
func awaitEntry(ctx context.Context, done <-chan struct{}) {
	timer := time.NewTimer(maxPackingDelay)
	defer timer.Stop()
	select {
	case <-done:
	case <-timer.C:
	case <-ctx.Done():
	}
}

// collectBatch returns a batch that starts with the given command and adds as many queued commands
// as fit in one entry. overflow is a dequeued command that did not fit, or nil.
func (n *Node) collectBatch(first *proposal) (batch []*proposal, overflow *proposal) {
	batch = append(batch, first)
	size := len(first.data)
	for len(batch) < maxPackedCommands {
		select {
		case p := <-n.queue:
			size += len(p.data)
			if size > maxPackedBytes {
				return batch, p
			}
			batch = append(batch, p)
		default:
			return batch, nil
		}
	}
	return batch, nil
}

// stopAndFailQueued stops the node, and fails overflow, if not nil, and all queued commands.
func (n *Node) stopAndFailQueued(overflow *proposal) {
	n.stop()
	if overflow != nil {
		overflow.done <- proposalOutcome{err: n.stopReason()}
	}
	for {
		select {
		case p := <-n.queue:
			p.done <- proposalOutcome{err: n.stopReason()}
		default:
			return
		}
	}
}

// commit commits a batch of proposals as one entry, and delivers their outcomes. It drops the
// proposals whose callers are no longer waiting.
func (n *Node) commit(ctx context.Context, batch []*proposal) {
	live := batch[:0]
	items := make([]entryItem, 0, len(batch))
	for _, p := range batch {
		if p.ctx.Err() == nil { // The caller is still waiting.
			live, items = append(live, p), append(items, p.entryItem)
			ctx = n.opt.Peer.OnBehalf(ctx, p.ctx) //nolint:fatcontext // only the first traced proposal wraps ctx
		}
	}
	if len(live) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, n.opt.ProposeTimeout)
	defer cancel()
	index, results, err := n.submitToLeader(ctx, items)
	if errors.Is(err, ErrOldMember) && len(live) > 1 { // Retry individually, so that only the unsupported commands fail.
		for _, p := range live {
			n.commit(ctx, []*proposal{p})
		}
		return
	}
	if err == nil && len(results) != len(live) {
		err = ErrUnknown // The leader stopped while applying the entry.
	}
	if err == nil {
		if werr := n.waitApplied(ctx, index); werr != nil {
			err = fmt.Errorf("%w: committed, but not yet applied on this node: %w", ErrUnknown, werr)
		}
	}
	for i, p := range live {
		if err != nil {
			p.done <- proposalOutcome{err: err}
		} else {
			p.done <- proposalOutcome{result: results[i]}
		}
	}
}

// submitToLeader commits items on the current leader. It retries for up to LeaderTimeout, but only
// while it is certain that nothing was written.
func (n *Node) submitToLeader(ctx context.Context, items []entryItem) (index uint64, results []Answer, err error) {
	entry := encodeEntry(items)
	leaderCtx, cancel := context.WithTimeout(ctx, n.opt.LeaderTimeout)
	defer cancel()
	if err := n.waitStarted(leaderCtx); err != nil {
		return 0, nil, err
	}
	for {
		changed := n.leaderChanged()
		if n.raft.State() == raft.Leader {
			if err := n.checkSupported(items); err != nil {
				return 0, nil, err
			}
			index, results, err = n.appendAsLeader(entry)
		} else {
			index, results, err = n.forward(ctx, entry)
		}
		if !errors.Is(err, ErrNoLeader) {
			return index, results, err
		}
		select {
		case <-changed:
		case <-time.After(100 * time.Millisecond): // Retry even without a change, as this node's view may lag.
		case <-n.stopped:
			return 0, nil, n.stopReason()
		case <-leaderCtx.Done():
			return 0, nil, err
		}
	}
}

// appendAsLeader commits an entry through the local Raft instance, which is expected to be the
// leader.
func (n *Node) appendAsLeader(entry []byte) (uint64, []Answer, error) {
	var f raft.ApplyFuture
	err := n.submit(func() raft.Future {
		f = n.raft.Apply(entry, enqueueTimeout)
		return f
	})
	switch {
	case err == nil:
	case f == nil: // The entry never reached Raft.
		return 0, nil, fmt.Errorf("%w: %w", ErrNoLeader, err)
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress), errors.Is(err, raft.ErrEnqueueTimeout):
		return 0, nil, fmt.Errorf("%w: %w", ErrNoLeader, err)
	default:
		return 0, nil, fmt.Errorf("%w: %w", ErrUnknown, err)
	}
	n.counters.entries.Add(1)
	results, ok := f.Response().([]Answer)
	if !ok {
		return 0, nil, errors.Join(ErrUnknown, n.stopReason())
	}
	signal(n.committed)
	return f.Index(), results, nil
}

func signal(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}
