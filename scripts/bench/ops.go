package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// ops measures each operation on Pharos, r-nacos, the last release and the baseline server.
func (b *bench) ops(ctx context.Context) error {
	groups, err := b.groups()
	if err != nil {
		return err
	}
	b.printf("\n%s Pairs are Pharos; r-nacos. The goal of a p99 is that of r-nacos.", b.describeMethod())
	b.table("operation", "requests/s", "CPU µs", "÷ r-nacos", "÷ release", "÷ bare Gin", "p99 ms", "memory, MB")
	for _, group := range groups {
		at := b.enabledKinds()
		if !group[0].isGRPC() {
			at = append(at, kindBaseline)
		}
		err := compare(ctx, at, b.standalone, func(l deploymentSet) error {
			return b.measureOperations(ctx, l, group, true, func(op *operation, t *results) {
				b.row(op.title, t.pair(kindRnacos, perSecond), t.pair(kindRnacos, serverCPU), t.cpuVerdict(op.isGRPC()),
					t.cpuRatio(kindRelease), t.cpuRatio(kindBaseline), t.latencyVerdict(), t.pair(kindRnacos, residentMB))
			})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) describeMethod() string {
	return fmt.Sprintf("%d connections; medians of %d × %d s.", b.conns, b.rounds, b.seconds)
}

func (b *bench) dataset() dataset {
	return dataset(max(b.size(defaultServices*instancesPerService)/instancesPerService, 100))
}

// groups returns the selected operations, grouped by protocol and by the data that they need. Each
// group runs on fresh servers, so that the expiry of one group's instances does not affect the
// next.
func (b *bench) groups() (groups [][]*operation, err error) {
	only := strings.Split(b.only, ",")
	var last *operation
	for _, op := range b.dataset().operations() {
		protocol, _, _ := strings.Cut(strings.ToLower(op.title), " ")
		if b.only != "" && !slices.Contains(only, op.name) && !slices.Contains(only, protocol) {
			continue
		}
		if last == nil || last.isGRPC() != op.isGRPC() || last.naming != op.naming {
			groups = append(groups, nil)
		}
		groups[len(groups)-1], last = append(groups[len(groups)-1], op), op
	}
	if last == nil {
		return nil, fmt.Errorf("no operation is called %q", b.only)
	}
	return groups, nil
}

// measureOperations measures operations that need the same data, and reports each as it finishes.
func (b *bench) measureOperations(ctx context.Context, l deploymentSet, ops []*operation, withLatency bool, report func(*operation, *results)) error {
	for _, op := range ops {
		c := &comparison{bench: b, length: time.Duration(b.seconds) * time.Second}
		if err := c.prepare(ctx, l, op); err != nil {
			return err
		}
		if err := c.saturate(ctx); err != nil {
			return err
		}
		if withLatency {
			if err := c.measureLatency(ctx); err != nil {
				return err
			}
		}
		report(op, &c.results)
	}
	return nil
}

// comparison measures one operation on several deployments. They take turns in each round, so that
// changes in machine speed affect all of them equally.
type comparison struct {
	*bench

	length    time.Duration // duration of one turn
	kinds     []serverKind
	workloads [numKinds]*workload
	results   results
}

// prepare builds the requests and warms up the deployments.
func (c *comparison) prepare(ctx context.Context, l deploymentSet, op *operation) (err error) {
	if op.durable {
		l[kindBaseline] = nil
	}
	for p, to := range l {
		if to == nil {
			continue
		}
		c.kinds = append(c.kinds, serverKind(p))
		if c.workloads[p], err = c.newWorkload(ctx, to, op, int(c.dataset())*instancesPerService); err != nil {
			return deploymentError{serverKind(p), err}
		}
	}
	return c.runRounds(ctx, 1, c.kinds, func(t *workload, _ *samples) error { return t.saturate(ctx, c.length/5, new(samples)) })
}

func (c *comparison) saturate(ctx context.Context) error {
	return c.runRounds(ctx, c.rounds, c.kinds, func(t *workload, f *samples) error { return t.saturate(ctx, c.length, f) })
}

// measureLatency measures the p99 latency of Pharos and of r-nacos, or else of the last release, at
// half the throughput of the slower one. A database comparison measures all deployments. At
// saturation on shared cores, the latency would reflect the OS scheduler instead.
func (c *comparison) measureLatency(ctx context.Context) error {
	both := slices.DeleteFunc(slices.Clone(c.kinds), func(p serverKind) bool { return p == kindBaseline })
	both = both[:min(2, len(both))]
	if c.workloads[kindPostgres] != nil {
		both = c.kinds
	}
	rate := c.results.median(both[0], perSecond) / 2
	for _, p := range both {
		rate = min(rate, c.results.median(p, perSecond)/2)
	}
	return c.runRounds(ctx, c.rounds, both, func(t *workload, f *samples) error { return t.measureLatency(ctx, rate, c.length, f) })
}

func (c *comparison) runRounds(ctx context.Context, rounds int, of []serverKind, turn func(*workload, *samples) error) error {
	for range rounds {
		for _, p := range of {
			if err := c.seed(ctx, p); err != nil {
				return deploymentError{p, fmt.Errorf("prepare: %w", err)}
			}
			if err := turn(c.workloads[p], &c.results[p]); err != nil {
				return deploymentError{p, err}
			}
		}
	}
	return nil
}

// seed loads a deployment's test data if it is missing or about to expire.
func (c *comparison) seed(ctx context.Context, p serverKind) error {
	const healthyFor = 12 * time.Second // HTTP instances become unhealthy 15 s after a heartbeat
	op, to, all := c.workloads[p].op, c.workloads[p].to, c.dataset()
	fades := op.naming && !op.isGRPC() && time.Since(to.seeded)+c.length > healthyFor
	if p == kindBaseline || !to.seeded.IsZero() && !fades {
		return nil
	}
	seed, n := all.configSeed(), 2*int(all)
	switch {
	case op.naming && op.isGRPC():
		seed, n = all.grpcRegister(), int(all)*instancesPerService
	case op.naming:
		seed, n = all.httpRegister(), int(all)*instancesPerService
	}
	to.seeded = time.Now()
	t, err := c.newWorkload(ctx, to, seed, n)
	if err != nil {
		return err
	}
	err = t.sendOnce(ctx)
	if errors.Is(err, errRejected) && pause(ctx, 2*time.Second) { // newly started servers may time out on a busy machine
		progress("%s: once more after: %v", p, err)
		err = t.sendOnce(ctx)
	}
	return err
}
