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
	b.printf("\n%s Pairs are Pharos; r-nacos. The goal of a p99 is that of r-nacos.", b.method())
	b.table("operation", "requests/s", "CPU µs", "÷ r-nacos", "÷ release", "÷ bare Gin", "p99 ms", "memory, MB")
	for _, group := range groups {
		at := b.entrants()
		if !group[0].grpc() {
			at = append(at, ofBare)
		}
		err := compare(ctx, at, b.standalone, func(l lineup) error {
			return b.contests(ctx, l, group, true, func(op *operation, t *tally) {
				b.line(op.title, t.pair(ofRnacos, perSecond), t.pair(ofRnacos, serverCPU), t.cpuVerdict(op.grpc()),
					t.cpuTo(ofRelease), t.cpuTo(ofBare), t.latencyVerdict(), t.pair(ofRnacos, residentMB))
			})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) method() string {
	return fmt.Sprintf("%d connections; medians of %d × %d s.", b.conns, b.rounds, b.seconds)
}

func (b *bench) population() population { return population(max(b.size(services*hosts)/hosts, 100)) }

// groups returns the selected operations, grouped by protocol and by the data that they need. Each
// group runs on fresh servers, so that the expiry of one group's instances does not affect the
// next.
func (b *bench) groups() (groups [][]*operation, err error) {
	only := strings.Split(b.only, ",")
	var last *operation
	for _, op := range b.population().operations() {
		protocol, _, _ := strings.Cut(strings.ToLower(op.title), " ")
		if b.only != "" && !slices.Contains(only, op.name) && !slices.Contains(only, protocol) {
			continue
		}
		if last == nil || last.grpc() != op.grpc() || last.naming != op.naming {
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
func (b *bench) contests(ctx context.Context, l lineup, ops []*operation, withLatency bool, report func(*operation, *tally)) error {
	for _, op := range ops {
		c := &contest{bench: b, length: time.Duration(b.seconds) * time.Second}
		if err := c.enter(ctx, l, op); err != nil {
			return err
		}
		if err := c.saturate(ctx); err != nil {
			return err
		}
		if withLatency {
			if err := c.steady(ctx); err != nil {
				return err
			}
		}
		report(op, &c.tally)
	}
	return nil
}

// comparison measures one operation on several deployments. They take turns in each round, so that
// changes in machine speed affect all of them equally.
type contest struct {
	*bench

	length  time.Duration // duration of one turn
	entered []place
	traffic [places]*traffic
	tally   tally
}

// prepare builds the requests and warms up the deployments.
func (c *contest) enter(ctx context.Context, l lineup, op *operation) (err error) {
	if op.durable {
		l[ofBare] = nil
	}
	for p, to := range l {
		if to == nil {
			continue
		}
		c.entered = append(c.entered, place(p))
		if c.traffic[p], err = c.newTraffic(ctx, to, op, int(c.population())*hosts); err != nil {
			return contenderError{place(p), err}
		}
	}
	return c.turns(ctx, 1, c.entered, func(t *traffic, _ *figures) error { return t.saturate(ctx, c.length/5, new(figures)) })
}

func (c *contest) saturate(ctx context.Context) error {
	return c.turns(ctx, c.rounds, c.entered, func(t *traffic, f *figures) error { return t.saturate(ctx, c.length, f) })
}

// measureLatency measures the p99 latency of Pharos and of r-nacos, or else of the last release, at
// half the throughput of the slower one. A database comparison measures all deployments. At
// saturation on shared cores, the latency would reflect the OS scheduler instead.
func (c *contest) steady(ctx context.Context) error {
	both := slices.DeleteFunc(slices.Clone(c.entered), func(p place) bool { return p == ofBare })
	both = both[:min(2, len(both))]
	if c.traffic[ofPostgres] != nil {
		both = c.entered
	}
	rate := c.tally.of(both[0], perSecond) / 2
	for _, p := range both {
		rate = min(rate, c.tally.of(p, perSecond)/2)
	}
	return c.turns(ctx, c.rounds, both, func(t *traffic, f *figures) error { return t.steady(ctx, rate, c.length, f) })
}

func (c *contest) turns(ctx context.Context, rounds int, of []place, turn func(*traffic, *figures) error) error {
	for range rounds {
		for _, p := range of {
			if err := c.seed(ctx, p); err != nil {
				return contenderError{p, fmt.Errorf("prepare: %w", err)}
			}
			if err := turn(c.traffic[p], &c.tally[p]); err != nil {
				return contenderError{p, err}
			}
		}
	}
	return nil
}

// seed loads a deployment's test data if it is missing or about to expire.
func (c *contest) seed(ctx context.Context, p place) error {
	const healthyFor = 12 * time.Second // HTTP instances become unhealthy 15 s after a heartbeat
	op, to, all := c.traffic[p].op, c.traffic[p].to, c.population()
	fades := op.naming && !op.grpc() && time.Since(to.seeded)+c.length > healthyFor
	if p == ofBare || !to.seeded.IsZero() && !fades {
		return nil
	}
	seed, n := all.configSeed(), 2*int(all)
	switch {
	case op.naming && op.grpc():
		seed, n = all.grpcRegister(), int(all)*hosts
	case op.naming:
		seed, n = all.httpRegister(), int(all)*hosts
	}
	to.seeded = time.Now()
	t, err := c.newTraffic(ctx, to, seed, n)
	if err != nil {
		return err
	}
	err = t.pass(ctx)
	if errors.Is(err, errRefused) && pause(ctx, 2*time.Second) { // newly started servers may time out on a busy machine
		progress("%s: once more after: %v", p, err)
		err = t.pass(ctx)
	}
	return err
}
