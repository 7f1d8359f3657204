package readiness

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/pharos-registry/pharos/consistency/stall"
)

// This file has the observations behind the readiness table.

// fullDiskBytes is the free space below which the next durable write may fail.
const fullDiskBytes = 1 << 20

var (
	errNoLeader   = errors.New("this node has no Raft leader")
	errNoDatabase = errors.New("this node cannot reach the external database")
)

// checkStarted returns the step of BecomeReady that is in progress, or nil.
func (t *Tracker) checkStarted() error {
	if reason := t.starting.Load(); reason != nil {
		return *reason
	}
	return nil
}

// HasStoredData reports whether this node has the intentions, tokens and persistent instances that
// discovery depends on, even if they are stale.
func (t *Tracker) HasStoredData() bool {
	switch {
	case t.c.Resumed || t.caughtUp.Load():
		return true
	case !t.startedLeaderless.Load() || t.c.Raft.HasLeader(): // the leader's snapshot may be far behind its log
		return false
	default: // this node started without a leader, and still has none
		if t.c.Converts || t.c.Recovery.HasBorrowed() || t.c.Raft.Applied() > 0 {
			return true
		}
		// The node has a database from an earlier run and a Raft log, but has applied no entry. Its cluster
		// has never had a durable write, so no data is missing.
		return t.c.DBExisted && t.c.Raft.Stats().Last > 0
	}
}

// mayLackPolicies reports whether this node could write a config without knowing that the change
// requires approval. With embedded storage, such a write needs the leader.
func (t *Tracker) mayLackPolicies() bool {
	return t.o.External != nil && !t.caughtUp.Load() && !t.c.Recovery.KnowsPolicies()
}

// isNeededEarly reports whether this node must pass its probe before its startup is complete.
func (t *Tracker) isNeededEarly() bool {
	return t.isAwaitingPods() || t.c.Recovery.StandsIn()
}

// afterStartup returns a function that is like check, but returns nil during the startup.
func (t *Tracker) afterStartup(check func() error) func() error {
	return func() error {
		if t.starting.Load() != nil {
			return nil
		}
		return check()
	}
}

// CheckStale returns the reason why this node may be missing writes that other nodes have
// acknowledged, or nil.
func (t *Tracker) CheckStale() error {
	if t.c.Raft == nil {
		return nil
	}
	return cmp.Or(t.checkStorage(), t.checkLeader(), errorIf(t.c.Backlog.IsOverdue(), errBehind))
}

// checkStorage returns the reason why this node cannot store or load changes, or nil.
func (t *Tracker) checkStorage() error {
	if _, err := t.c.Raft.Stall(); err != nil {
		return err
	}
	if err := t.c.Raft.Failure(); err != nil {
		return err
	}
	if err := t.c.Raft.AppendError(); err != nil {
		return fmt.Errorf("this node cannot append to its Raft log: %w", err)
	}
	return errorIf(t.o.External != nil && t.o.External.IsUnreachable(), errNoDatabase)
}

func (t *Tracker) checkLeader() error { return errorIf(!t.c.Raft.HasLeader(), errNoLeader) }

// IsUnwritable reports whether this node's disk rejects writes, or is about to. A node with a full
// disk sees no error until one of its files has to grow.
func (t *Tracker) IsUnwritable() bool {
	if t.caughtUp.Load() && cmp.Or(t.c.Raft.Failure(), t.c.Raft.AppendError()) != nil {
		return true
	}
	full, _ := stall.Fetch(&t.diskStats, t.o.StatTimeout, func() bool {
		free, known := t.o.FreeBytes()
		return known && free < fullDiskBytes
	})
	return full
}
