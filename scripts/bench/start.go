package main

import (
	"context"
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
	b.row("RSS (private memory) two seconds later, MB", r.memory(kindPharos))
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
		b.row(other.kind.String()+": RSS (private memory) two seconds later, MB", r.memory(other.kind))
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
		f.add(privateMB, t.private())
		t.stop()
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	return nil
}
