package persistence

import (
	"context"
	"crypto/rand"
	"time"
)

// steadyState is what the database stored after a sync that only had to send a heartbeat. As long as
// neither database changes, another sync would make the same decisions.
type steadyState struct {
	head   recoveryCopyHeader
	stored epochRecord
	since  time.Time // after stored was read
}

// repeatHeartbeat sends a heartbeat if the database is still in the state s, and reports whether it
// did. Otherwise, a full sync must find out why. The single UPDATE needs no transaction, because every
// proxy sends it to the primary.
func (c *RecoveryCopy) repeatHeartbeat(ctx context.Context, s *steadyState) bool {
	e := c.external.external
	primary := e.primary.Load()
	if primary == nil || (c.cluster != "" && (s.stored.Holder == "" || s.stored.epoch != e.epoch.current())) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, copyHeartbeatTimeout)
	defer cancel()
	free, err := e.hosts.Acquire(ctx)
	if err != nil {
		return false
	}
	defer free()
	if e.confirmNoDump(ctx, primary) != nil {
		return false
	}
	beat := rand.Text()
	// earliest is a lower bound for the database's current time, in Unix seconds, which the UPDATE verifies.
	earliest := s.stored.readAt + int64(time.Since(s.since)/time.Second)
	query := "UPDATE pharos_copy SET beat = ? WHERE id = 1 AND store = ? AND owner = ? AND log_index = ? AND version = ? AND beat = ?"
	args := []any{beat, s.head.databaseID, s.head.owner, s.head.appliedIndex, s.head.version, s.head.heartbeat}
	if c.cluster != "" {
		query += " AND (SELECT value FROM pharos_marks WHERE name = '" + epochMark + "') = ?" +
			" AND COALESCE((" + selectGeneration + "), '{}') = ? AND " + primary.layout.unixTime + " >= ?"
		args = append(args, s.stored.raw, s.stored.rawGeneration, earliest)
	}
	if n, err := (&txn{primary.db.WithContext(ctx), primary.layout, nil}).exec(query, args...); err != nil || n != 1 {
		return false
	}
	// The match counts as a read of the header and the epoch.
	now := time.Now()
	c.lastHeader = s.head
	c.writerAlive = true
	c.headerReadAt, c.headerChangedAt = now, now
	c.insertAfter = now.Add(copyHeartbeatTimeout)
	if last := e.epoch.confirmed.Load(); c.cluster != "" && last < earliest {
		e.epoch.confirmed.CompareAndSwap(last, earliest)
	}
	s.head.heartbeat = beat
	return true
}

// beginHeartbeats completes a sync that has no rows to write, and lets the next syncs use repeatHeartbeat.
func (c *RecoveryCopy) beginHeartbeats(ctx context.Context, head recoveryCopyHeader, stored epochRecord) error {
	head.heartbeat = rand.Text()
	if err := c.writeHeartbeat(ctx, head.heartbeat); err != nil {
		return err
	}
	if err := c.publishEpoch(ctx, c.embedded.cachedClaim(), stored); err != nil {
		return err
	}
	c.steady = &steadyState{head, stored, time.Now()}
	return nil
}
