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
// probe, and the memory use two seconds later.
func (b *bench) start(ctx context.Context) error {
	var r resultRow
	if err := measureStartup(ctx, startupRuns, b.open, &r.results[kindPharos]); err != nil {
		return err
	}
	b.row("startup time with an empty database, ms", atMost(r.median(kindPharos, startupMS), 300))
	b.row("memory (RSS) two seconds later, including the mapped binary, MB", atMost(r.median(kindPharos, residentMB), 30))
	for _, other := range []struct {
		kind serverKind
		path string
		runs int
		open func(context.Context) (*target, error)
	}{
		// openRnacos would wait for Raft and publish a config, so the server would not be empty.
		{kindRnacos, b.rnacos, startupRuns, func(ctx context.Context) (*target, error) { return b.rnacosNode(ctx, nil) }},
		{kindNacos, b.nacosDir, min(b.rounds, startupRuns), b.openNacos},
	} {
		if other.path == "" {
			continue
		}
		if err := measureStartup(ctx, other.runs, other.open, &r.results[other.kind]); err != nil {
			return deploymentError{other.kind, err}
		}
		b.row(other.kind.String()+": startup time, ms", r.median(other.kind, startupMS))
		b.row(other.kind.String()+": memory (RSS) two seconds later, MB", r.median(other.kind, residentMB))
	}
	b.chart.add(sectionFootprint, "Startup time, ms", &r, startupMS)
	b.chart.add(sectionFootprint, "Memory when idle, MB", &r, residentMB)
	return nil
}

// measureStartup starts a fresh server the given number of times, and adds the results to f.
func measureStartup(ctx context.Context, runs int, open func(context.Context) (*target, error), f *samples) error {
	for range runs {
		t, err := open(ctx)
		if err != nil {
			return err
		}
		f.add(startupMS, milliseconds(t.ready))
		pause(ctx, 2*time.Second)
		f.add(residentMB, t.rss())
		t.stop()
		if err := ctx.Err(); err != nil {
			return err
		}
	}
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
	b.row("startup time with "+thousands(n)+" configs of 1 KB, s", atMost(t.ready.Seconds(), 3))
	return nil
}
