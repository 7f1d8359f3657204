package naming

import (
	"context"
	"log/slog"
	"time"

	"github.com/pharos-registry/pharos/consistency/lease"
)

// cleaner removes empty services, unused Views, and expired overrides and settings.
type cleaner struct {
	*Registry
	overrides *overrideService
	settings  *settingsService
	queue     *workQueue[Key] // services whose overlays or settings may have expired
	log       *slog.Logger

	emptyInterval, emptyAfter, retryInterval time.Duration
}

// run deletes expired overlays and service settings from the database until ctx is canceled.
// It is separate from sweep so that a slow database cannot delay heartbeat expiry.
func (c *cleaner) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.queue.wake:
		}
		for _, k := range c.queue.takeAll() {
			c.cleanService(ctx, k, time.Now())
		}
	}
}

// cleanService deletes the expired overlays and settings of a service, and schedules a retry on
// failure. It does not use service.LeaderLoop, because the timing wheel triggers it per service, and
// followers also delete the overlays that they own.
func (c *cleaner) cleanService(ctx context.Context, k Key, now time.Time) {
	err := c.overrides.cleanOverlays(ctx, k, lease.At(now))
	if err == nil {
		err = c.settings.cleanSettings(ctx, k, lease.At(now))
	}
	if err != nil && ctx.Err() == nil {
		c.log.Warn("failed to remove overrides of deleted service; will retry", "service", k.Grouped(), "error", err)
		c.wheel.scheduleCleanup(k, lease.At(now)+c.retryInterval.Milliseconds())
	}
}

// untilCleanup returns the time until the next removal of empty services. Removals follow the wall
// clock, so that a service disappears from all nodes together.
func (c *cleaner) untilCleanup(now time.Time) time.Duration {
	interval := max(c.emptyInterval, sweepInterval)
	return now.Truncate(interval).Add(interval).Sub(now)
}

// pruneServicesAndViews removes empty services and unused Views until ctx is canceled. It is
// separate from sweep so that waiting for the index cannot delay heartbeat expiry.
func (c *cleaner) pruneServicesAndViews(ctx context.Context) {
	clean, evict := time.NewTimer(c.untilCleanup(time.Now())), time.NewTicker(viewEvictionInterval)
	defer clean.Stop()
	defer evict.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-clean.C:
			clean.Reset(c.untilCleanup(time.Now()))
			c.removeEmptyServices(now)
		case <-evict.C:
			c.evictViews()
		}
	}
}

// removeEmptyServices removes the services that have had no instances for CleanEmptyAfter.
func (c *cleaner) removeEmptyServices(now time.Time) {
	ms := lease.At(now)
	c.eachEntryIn(c.index.empty, func(e *entry) {
		e.mu.Lock()
		if e.exists && len(e.regs) == 0 && ms-e.lastChanged >= c.emptyAfter.Milliseconds() {
			e.exists = false
			e.markStale()
			e.view.Store(nil)
			c.expireOverlays(e, ms)
			if e.meta != nil {
				m := *e.meta
				m.expiredAt = ms
				e.meta = &m
				c.wheel.scheduleCleanup(e.key, ms+c.cleanMetaAfter)
			}
		}
		c.releaseEntry(e)
	})
}
