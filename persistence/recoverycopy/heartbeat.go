package recoverycopy

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/pharos-registry/pharos/persistence"
)

// steadyState is what the database stored after a sync that only had to send a heartbeat. As long as
// neither database changes, another sync would make the same decisions.
type steadyState struct {
	head   persistence.CopyHeader
	stored epochRecord
	since  time.Time // after stored was read
}

// repeatHeartbeat sends a heartbeat if the database is still in the state s, and reports whether it
// did. Otherwise, a full sync must find out why.
func (c *Copy) repeatHeartbeat(ctx context.Context, s *steadyState) bool {
	var mark *persistence.EpochMark // a standalone server ignores epochs
	if c.cluster != "" {
		if s.stored.Holder == "" || s.stored.epoch != c.guard.current() {
			return false
		}
		mark = &s.stored.mark
	}
	ctx, cancel := context.WithTimeout(ctx, heartbeatTimeout)
	defer cancel()
	beat := rand.Text()
	earliest, sent := c.tables.RepeatHeartbeat(ctx, beat, s.head, mark, s.since)
	if !sent {
		return false
	}
	// The match counts as a read of the header and the epoch.
	now := time.Now()
	c.lastHeader = s.head
	c.writerAlive = true
	c.headerReadAt, c.headerChangedAt = now, now
	c.insertAfter = now.Add(heartbeatTimeout)
	if last := c.guard.confirmed.Load(); c.cluster != "" && last < earliest {
		c.guard.confirmed.CompareAndSwap(last, earliest)
	}
	s.head.Heartbeat = beat
	return true
}

// beginHeartbeats completes a sync that has no rows to write, and lets the next syncs use repeatHeartbeat.
func (c *Copy) beginHeartbeats(ctx context.Context, head persistence.CopyHeader, stored epochRecord) error {
	head.Heartbeat = rand.Text()
	if err := c.writeHeartbeat(ctx, head.Heartbeat); err != nil {
		return err
	}
	if err := c.publishEpoch(ctx, c.embedded.cachedClaim(), stored); err != nil {
		return err
	}
	c.steady = &steadyState{head, stored, time.Now()}
	return nil
}
