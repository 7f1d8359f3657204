package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/pharos-registry/pharos/test/support/oneserver"
)

// restartGap is the time from one node's readiness to the next node's restart. It is longer than the
// 10 seconds for which nginx skips a failed node.
const restartGap = 15 * time.Second

var errAnomalies = errors.New("the cluster did not behave like one server")

// anomalies counts the responses of a cluster that one server would not have given. The clusters run
// one after another, so that none is delayed by the load of another.
func (b *bench) anomalies(ctx context.Context) error {
	b.printf("\nThree nodes with authentication, behind a round-robin nginx. No request is repeated.")
	b.table("server", "phase", "seconds", "requests", "errors", "stale reads", "short lists")
	var errs []error
	for _, kind := range b.withNacos(b.enabledKinds()) {
		errs = append(errs, compare(ctx, []serverKind{kind}, b.startBehindNginx, func(l deploymentSet) error {
			if err := b.countAnomalies(ctx, kind, l[kind]); err != nil {
				return deploymentError{kind, err}
			}
			return nil
		}))
		if ctx.Err() != nil {
			break
		}
	}
	return errors.Join(errs...)
}

// countAnomalies prints one row for each phase. An anomaly is an error only for Pharos.
func (b *bench) countAnomalies(ctx context.Context, kind serverKind, c *deployment) error {
	checker, err := oneserver.StartApplications(ctx, c.proxies[0].base, benchUser, benchPassword)
	if err != nil {
		return fmt.Errorf("start the checker: %w", err)
	}
	defer checker.Stop()
	length := min(b.hold, 30*time.Second)
	pause(ctx, length) // a warm-up, in which a JVM loads its classes
	checker.TakeAnomalies()

	total := 0
	for _, phase := range []part{
		{"no fault", func(ctx context.Context) error {
			pause(ctx, length)
			return ctx.Err()
		}},
		{"rolling restart", c.restartInTurn},
	} {
		start, requests := time.Now(), checker.Requests()
		err := phase.run(ctx)
		if err == nil {
			err = checker.AwaitRound(ctx) // so that a request that hangs counts in its own phase
		}
		if err != nil {
			return fmt.Errorf("%s: %w", phase.name, err)
		}
		counts := countByKind(kind, checker.TakeAnomalies())
		b.row(kind, phase.name, time.Since(start).Seconds(), int(checker.Requests()-requests),
			counts[oneserver.Error], counts[oneserver.Stale], counts[oneserver.Short])
		total += counts[oneserver.Error] + counts[oneserver.Stale] + counts[oneserver.Short]
	}
	if kind == kindPharos && total > 0 {
		return fmt.Errorf("%w: %d anomalies", errAnomalies, total)
	}
	return nil
}

// countByKind counts the anomalies, and prints the first few of each kind outside the report.
func countByKind(server serverKind, anomalies []oneserver.Anomaly) map[oneserver.Kind]int {
	const maxExamples = 5
	counts := map[oneserver.Kind]int{}
	for _, a := range anomalies {
		counts[a.Kind]++
		if counts[a.Kind] <= maxExamples {
			progress("%v: %v", server, a)
		}
	}
	return counts
}

// restartInTurn stops each node with SIGTERM, starts it on the same data, and waits until it is ready.
func (c *deployment) restartInTurn(ctx context.Context) error {
	for _, old := range c.nodes {
		restarted, err := old.restart(ctx)
		if err != nil {
			return err
		}
		// The earlier stop function removes the data, so the new process must end first.
		stop := c.stop
		c.stop = func() {
			restarted.kill()
			stop()
		}
		if !pause(ctx, restartGap) {
			return ctx.Err()
		}
	}
	return nil
}
