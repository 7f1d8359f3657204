package main

import (
	"context"
	"fmt"
	"os"
	"time"
)

// startupRuns is the number of startups that are timed.
const startupRuns = 5

// start measures startup on an empty data directory, from exec until the first successful readiness
// probe.
func (b *bench) start(ctx context.Context) error {
	var ready, rss []float64
	for range startupRuns {
		t, err := b.open(ctx)
		if err != nil {
			return err
		}
		ready = append(ready, milliseconds(t.ready))
		rested := pause(ctx, 2*time.Second)
		rss = append(rss, t.rss())
		t.stop()
		if !rested {
			return ctx.Err()
		}
	}
	b.row("start with an empty database, until ready, ms", atMost(quantile(ready, 0.5), 300))
	b.row("memory (RSS) two seconds later, pages of the program file included, MB", atMost(quantile(rss, 0.5), 30))
	return nil
}

// restart measures startup on a database with many configs.
func (b *bench) restart(ctx context.Context) error {
	n := b.size(50_000)
	dir, err := os.MkdirTemp("", "pharos-bench-")
	if err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	t, err := b.openOn(ctx, dir)
	if err != nil {
		return err
	}
	err = seedConfigs(ctx, t.host, n)
	t.stop()
	if err != nil {
		return err
	}
	if t, err = b.openOn(ctx, dir); err != nil {
		return err
	}
	defer t.stop()
	if err := callOnce(ctx, t.host, query(t.host, "GET", "/v1/cs/configs", map[string][]string{"dataId": {fmt.Sprintf("bench-%d", n-1)}, "group": {"DEFAULT_GROUP"}})); err != nil {
		return fmt.Errorf("read the last config: %w", err)
	}
	b.row("start with "+thousands(n)+" configs of 1 KB, until ready, s", atMost(t.ready.Seconds(), 3))
	return nil
}
