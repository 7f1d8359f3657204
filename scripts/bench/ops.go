package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// ops measures each operation on Pharos, r-nacos, Nacos, the last release and the baseline server.
func (b *bench) ops(ctx context.Context) error {
	groups, err := b.groups()
	if err != nil {
		return err
	}
	// All groups share one Nacos server, so that it stays warm.
	var nacos *deployment
	if b.nacosDir != "" {
		if nacos, err = b.deployNacos(ctx); err != nil {
			return deploymentError{kindNacos, err}
		}
		defer nacos.close()
	}
	// In reverse order, the HTTP naming group is last. It is the only group that leaves instances
	// behind, and their expiry would add to the CPU time of Nacos in a later group.
	var all []*comparison
	for _, group := range slices.Backward(groups) {
		var measured []*comparison
		measured, err = b.measureGroup(ctx, group, nacos)
		all = append(measured, all...)
		if err != nil {
			break
		}
	}
	return errors.Join(err, b.reportOperations(all))
}

// measureGroup measures a group of operations on nacos, which may be nil, and on fresh servers of
// the other kinds. After an error, it also returns the operations that were completed.
func (b *bench) measureGroup(ctx context.Context, group []*operation, nacos *deployment) (measured []*comparison, _ error) {
	kinds := b.enabledKinds()
	if !group[0].isGRPC() {
		kinds = append(b.optionalRelease().enabledKinds(), kindBaseline)
	}
	err := compare(ctx, kinds, b.standalone, func(l deploymentSet) error {
		if nacos != nil {
			l[kindNacos] = &deployment{nodes: nacos.nodes, jvm: nacos.jvm, stop: func() {}}
			defer l[kindNacos].close()
		}
		for _, op := range group {
			progress("ops: %s", op.title)
			c, err := b.measureOperation(ctx, l, op, true, (*comparison).measurePaced)
			if err != nil {
				return err
			}
			measured = append(measured, c)
		}
		return nil
	})
	return measured, err
}

// reportOperations prints the tables of the ops benchmark, and adds its results to the chart. It
// returns the failures of Nacos.
func (b *bench) reportOperations(all []*comparison) error {
	b.printf("\n%s Each ratio is the CPU time of Pharos divided by the CPU time of the other server.", b.describeMethod())
	b.table("CPU µs per request", "Pharos", "r-nacos", "Nacos", "÷ r-nacos", "÷ Nacos", "÷ release", "÷ empty Gin")
	var rows []*resultRow
	for _, c := range all {
		b.row(c.title, c.median(kindPharos, serverCPU), c.median(kindRnacos, serverCPU), c.nacosCell(serverCPU),
			c.rnacosVerdict(c.op), c.cpuRatio(kindNacos), c.cpuRatio(kindRelease), c.cpuVerdict(kindBaseline, httpGoal))
		rows = append(rows, &c.resultRow)
		section := sectionHTTP
		if c.op.isGRPC() {
			section = sectionGRPC
		}
		_, name, _ := strings.Cut(c.title, " ")
		b.chart.add(section, strings.ToUpper(name[:1])+name[1:], &c.resultRow, serverCPU)
	}
	b.reportPaced(all)
	b.table("at saturation", "Pharos, requests/s", "r-nacos, requests/s", "Nacos, requests/s", "release, requests/s",
		"Pharos, RSS (private), MB", "r-nacos, MB", "Nacos, MB", "release, MB")
	var highest resultRow
	for _, c := range all {
		b.row(c.title, c.median(kindPharos, perSecond), c.median(kindRnacos, perSecond), c.nacosCell(perSecond), c.median(kindRelease, perSecond),
			c.memory(kindPharos), c.memory(kindRnacos), c.memory(kindNacos), c.memory(kindRelease))
		for p := range numKinds {
			if x := c.median(p, residentMB); x > quantile(highest.results[p][residentMB], 1) {
				highest.results[p][residentMB] = []float64{x}
			}
		}
	}
	b.chart.add(sectionFootprint, "Highest memory under load, MB", &highest, residentMB)
	b.table("p99 latency at a fixed rate, ms", "requests/s", "Pharos", "r-nacos", "release", "sync floor")
	for _, c := range all {
		if c.rate > 0 {
			b.row(c.title, c.rate, c.p99Verdict(c.op), c.median(kindRnacos, latency), c.median(kindRelease, latency), c.median(kindPharos, syncFloor))
		}
	}
	return errors.Join(b.explainNacos(rows)...)
}

func (b *bench) describeMethod() string {
	return fmt.Sprintf("%d connections; medians of %d rounds of %d s.", b.conns, b.rounds, b.seconds)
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
		return nil, fmt.Errorf("unknown operation %q in -ops", b.only)
	}
	return groups, nil
}

// measureOperations measures operations that need the same data, and reports each as it finishes.
func (b *bench) measureOperations(ctx context.Context, l deploymentSet, ops []*operation, withLatency bool, report func(*operation, *results)) error {
	for _, op := range ops {
		c, err := b.measureOperation(ctx, l, op, withLatency)
		if err != nil {
			return err
		}
		report(op, &c.results)
	}
	return nil
}

func (b *bench) measureOperation(ctx context.Context, l deploymentSet, op *operation, withLatency bool, more ...func(*comparison, context.Context) error) (*comparison, error) {
	c := b.newComparison(op)
	err := c.prepare(ctx, l)
	if err == nil {
		err = c.saturate(ctx)
	}
	if err == nil && withLatency && (!b.short || !op.durable) {
		err = c.measureLatency(ctx, c.latencyKinds())
	}
	for i := 0; i < len(more) && err == nil; i++ {
		err = more[i](c, ctx)
	}
	if err == nil {
		err = c.profileRound(ctx, func(t *workload) error { return t.saturate(ctx, c.length, new(samples)) })
	}
	c.workloads = [numKinds]*workload{} // release the prepared requests
	return c, err
}

// comparison measures one operation on several deployments. They take turns in each round, so that
// changes in machine speed affect all of them equally.
type comparison struct {
	*bench
	resultRow

	op        *operation
	length    time.Duration // duration of one turn
	kinds     []serverKind
	workloads [numKinds]*workload
	rate      float64 // requests per second while the latency was measured; 0 if it was not
}

func (b *bench) newComparison(op *operation) *comparison {
	return &comparison{bench: b, op: op, length: time.Duration(b.seconds) * time.Second, title: op.title}
}

// prepare builds the requests and warms up the deployments.
func (c *comparison) prepare(ctx context.Context, l deploymentSet) (err error) {
	if c.op.durable {
		l[kindBaseline] = nil
	}
	for p, to := range l {
		if to == nil {
			continue
		}
		c.kinds = append(c.kinds, serverKind(p))
		if c.workloads[p], err = c.newWorkload(ctx, to, c.op, int(c.dataset())*instancesPerService); err != nil {
			return deploymentError{serverKind(p), err}
		}
	}
	if c.workloads[kindNacos] != nil {
		c.warmUpNacos(ctx)
	}
	return c.runRounds(ctx, 1, c.kinds, func(t *workload, _ *samples) error { return t.saturate(ctx, c.length/5, new(samples)) })
}

// warmUpNacos sends the operation to Nacos on a few connections, in steps of one second.
func (c *comparison) warmUpNacos(ctx context.Context) {
	few := *c.workloads[kindNacos]
	few.conns = few.conns[:min(warmupConns, len(few.conns))]
	err := c.seed(ctx, kindNacos) // the first load of the test data does not count against the time limit
	if err != nil {
		c.nacos.err = fmt.Errorf("load test data: %w", err)
		return
	}
	stable, err := c.warmUp(ctx, few.to.jvm, c.title, func(f *samples) (int, error) {
		if err := c.seed(ctx, kindNacos); err != nil {
			return 0, err
		}
		if err := few.saturate(ctx, time.Second, f); err != nil {
			return 0, err
		}
		return int(f[perSecond][0]), nil
	})
	c.nacos = nacosOutcome{!stable, err}
}

func (c *comparison) saturate(ctx context.Context) error {
	return c.runRounds(ctx, c.rounds, c.kinds, func(t *workload, f *samples) error { return t.saturate(ctx, c.length, f) })
}

// latencyKinds returns the deployments other than the baseline and Nacos.
func (c *comparison) latencyKinds() []serverKind {
	return slices.DeleteFunc(slices.Clone(c.kinds), func(p serverKind) bool { return p == kindBaseline || p == kindNacos })
}

// measureLatency measures the p99 latency of some deployments at half the throughput of the slowest.
// At saturation on shared cores, the latency would reflect the OS scheduler instead.
func (c *comparison) measureLatency(ctx context.Context, kinds []serverKind) error {
	c.rate = c.median(kinds[0], perSecond) / 2
	for _, p := range kinds {
		c.rate = min(c.rate, c.median(p, perSecond)/2)
	}
	if t := c.workloads[kindNacos]; t != nil {
		defer t.to.jvm.suspend()()
	}
	return c.runRounds(ctx, c.rounds, kinds, func(t *workload, f *samples) error {
		err := t.measureLatency(ctx, c.rate, c.length, f)
		if err != nil || !c.op.durable || t != c.workloads[kindPharos] || t.to.database != nil {
			return err
		}
		floor, err := measureSyncFloor(ctx, c.rate, c.length)
		f.add(syncFloor, floor)
		return err
	})
}

func (c *comparison) runRounds(ctx context.Context, rounds int, of []serverKind, turn func(*workload, *samples) error) error {
	for range rounds {
		for _, p := range of {
			err := c.takeTurn(ctx, p, c.workloads[p].to, func(f *samples) error {
				if err := c.seed(ctx, p); err != nil {
					return fmt.Errorf("load test data: %w", err)
				}
				return turn(c.workloads[p], f)
			})
			if err != nil {
				return err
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
	if p == kindBaseline || (!to.seeded.IsZero() && !fades) {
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
		progress("%s: retrying after an error: %v", p, err)
		err = t.sendOnce(ctx)
	}
	to.awaitDeferred(ctx, shortIdle)
	return err
}
