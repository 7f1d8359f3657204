package main

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// The conditions under which a JVM is warm.
const (
	stableSteps = 3    // number of consecutive steps that must agree
	maxSpread   = 1.15 // highest cost among these steps, divided by the lowest
	// maxCompilerShare limits the JIT compiler's share of the CPU time. The cost of a request can be
	// flat for seconds while its methods wait to be compiled.
	maxCompilerShare = 0.1
	// minWarmupRequests is twice the number of calls after which HotSpot fully optimizes a method.
	minWarmupRequests = 10_000
)

const (
	// warmupConns is the number of connections during a warm-up. With many connections, the request
	// threads leave almost no CPU time to the JIT compiler, and the warm-up takes much longer.
	warmupConns = 4
	// maxWarmupFailures is the number of failed steps that end a warm-up. A few are expected, because
	// Nacos serves new test data only after a delay.
	maxWarmupFailures = 5
)

// warmupStep is the result of one step of a warm-up.
type warmupStep struct {
	requests      int
	cost          float64 // CPU µs per request, excluding the JIT compiler
	compilerShare float64
}

// isStable reports whether the steps so far show that the JVM is warm.
func isStable(steps []warmupStep) bool {
	requests := 0
	for _, s := range steps {
		requests += s.requests
	}
	if len(steps) < stableSteps || requests < minWarmupRequests {
		return false
	}
	var costs []float64
	var share float64
	for _, s := range steps[len(steps)-stableSteps:] {
		costs, share = append(costs, s.cost), share+s.compilerShare/stableSteps
	}
	return share <= maxCompilerShare && slices.Max(costs) <= maxSpread*slices.Min(costs)
}

// warmUp repeats step until the JVM's CPU time per request is stable, or until the -warmup limit.
// The step function adds one sample of serverCPU, and returns the number of requests that it sent.
func (b *bench) warmUp(ctx context.Context, j *jvm, title string, step func(*samples) (int, error)) (stable bool, _ error) {
	var steps []warmupStep
	start := time.Now()
	for failures := 0; len(steps) == 0 || (!stable && time.Since(start) < b.warmup); {
		var f samples
		compiling, before := j.startCompilerMeter(), j.cpu()
		n, err := step(&f)
		if err != nil {
			failures++
			if failures == maxWarmupFailures || !pause(ctx, time.Second) {
				return false, fmt.Errorf("warm-up: %w", err)
			}
			continue
		}
		steps = append(steps, warmupStep{n, f[serverCPU][0], float64(compiling()) / float64(j.cpu()-before)})
		stable = isStable(steps)
	}
	state, last := "stable", steps[len(steps)-1]
	if !stable {
		state = "NOT stable"
	}
	progress("Nacos: %s: %s after %.0f s; from %.0f to %.0f µs per request; the JIT compiler uses %.0f%% of the CPU time",
		title, state, time.Since(start).Seconds(), steps[0].cost, last.cost, 100*last.compilerShare)
	return stable, nil
}

// nacosOutcome qualifies the Nacos figures of one table row.
type nacosOutcome struct {
	unstable bool  // the warm-up reached its time limit
	err      error // a request failed, so the row has no Nacos figures
}

// format formats one of the row's Nacos figures.
func (o nacosOutcome) format(x float64) string {
	switch {
	case o.err != nil:
		return "**failed**"
	case o.unstable:
		return formatNumber(x) + unstableMark
	default:
		return formatNumber(x)
	}
}

// unstableMark follows a figure that was measured before the JVM was warm.
const unstableMark = "†"

// explainNacos prints how Nacos was measured, and returns an error for each row in which it failed.
func (b *bench) explainNacos(rows []*resultRow) (errs []error) {
	if b.nacosDir == "" {
		return nil
	}
	b.printf("\nNacos runs standalone with a 512 MB heap, and is warmed up before each row. Its CPU time excludes the JIT compiler and the background work of an idle server.")
	if slices.ContainsFunc(rows, func(r *resultRow) bool { return r.nacos.unstable && r.nacos.err == nil }) {
		b.printf("\n%s The CPU time of Nacos did not stabilize within the warm-up limit of %v, so this figure may overstate its cost. Increase `-warmup`.", unstableMark, b.warmup)
	}
	for _, r := range rows {
		if r.nacos.err != nil {
			b.printf("\nNacos failed in the row %q: %q", r.title, r.nacos.err)
			errs = append(errs, deploymentError{kindNacos, r.nacos.err})
		}
	}
	return errs
}
