package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// goalRelease is the commit of the release that the improvement goals refer to.
const goalRelease = "3fe7b132"

// regressionGoal limits a cost relative to the last release. It allows for the difference between
// two runs of the same binary.
const regressionGoal = 1.15

// goalTable is the report of the goals benchmark.
type goalTable struct {
	*bench

	releaseVersion string // output of the release's version command
}

// goals compares Pharos with the last release. The -n flag replaces the million instances and configs,
// and scales the Dubbo fleet in proportion.
func (b *bench) goals(ctx context.Context) error {
	own := *b
	own.base = ""
	g := goalTable{&own, versionOf(ctx, b.release)}
	b.printf("\nRequests: %s", b.describeMethod())
	b.table("measurement", "Pharos", "release", "÷ release (goal)")
	return b.runParts(ctx, []part{
		{"dubbo", g.dubboRows},
		{"join", g.joinRows},
		{"configs", g.configRows},
		{"requests", g.requestRows},
		{"register", g.registrationRow},
	})
}

// goalRow is a measurement and its goal, which is a fraction of the result of goalRelease.
type goalRow struct {
	title string
	goal  float64
}

// goalValues holds the results of one row. A version that was not measured is absent.
type goalValues map[serverKind]float64

func (v goalValues) of(p serverKind) float64 {
	if x, ok := v[p]; ok {
		return x
	}
	return math.NaN()
}

// add prints one row.
func (g goalTable) add(title string, values goalValues, goal float64) {
	if !strings.Contains(g.releaseVersion, goalRelease) {
		goal = regressionGoal // a later release already has the improvement
	}
	own, release, verdict := values.of(kindPharos), values.of(kindRelease), ""
	if !math.IsNaN(own / release) {
		verdict = atMost(own/release, goal)
	}
	g.row(title, own, release, verdict)
}

// measureRows calls measure for Pharos and then for the release, even if the first call fails. measure
// records its results in the order of the rows. Each row is printed as soon as it is complete.
func (g goalTable) measureRows(rows []goalRow, measure func(b *bench, record func(...float64)) error) (failures error) {
	values := make([]goalValues, len(rows))
	for i := range values {
		values[i] = goalValues{}
	}
	kinds, next := g.versions(), 0
	for _, p := range kinds {
		next = 0
		record := func(results ...float64) {
			for _, x := range results {
				if values[next][p] = x; p == kinds[len(kinds)-1] {
					g.add(rows[next].title, values[next], rows[next].goal)
				} else {
					progress("%s: %s: %s", p, rows[next].title, formatNumber(x))
				}
				next++
			}
		}
		if err := measure(g.version(p), record); err != nil {
			progress("%s failed: %v", p, err)
			failures = errors.Join(failures, deploymentError{p, err})
		}
	}
	for ; next < len(rows); next++ {
		g.add(rows[next].title, values[next], rows[next].goal)
	}
	return failures
}

// records returns the number of instances or configs in a large server.
func (g goalTable) records() int { return g.size(1_000_000) }

func (g goalTable) dubboRows(ctx context.Context) error {
	s := g.fullDubboScenario(g.records()/1000, 1)
	return g.measureRows([]goalRow{
		{"Sent for a deployment among " + thousands(s.processes) + " Dubbo processes, MB", 0.1},
		{"Sent when the fleet subscribes, MB", 0.2},
		{"CPU for the deployment, s", 0.5},
		{"CPU to register the fleet, s", 0.5},
		{"Memory at rest, MB", 0.6},
	}, func(b *bench, record func(...float64)) error {
		r, err := b.runDubbo(ctx, kindPharos, s) // b selects the version
		if err != nil {
			return err
		}
		record(r.deploy.sentMB, r.subscribe.sentMB, r.deploy.cpu, r.register.cpu, r.restMB)
		return r.check()
	})
}

func (g goalTable) joinRows(ctx context.Context) error {
	return g.measureRows([]goalRow{
		{"A node joins " + thousands(g.records()) + " instances, s", 0.3},
		{"p99 of registrations meanwhile, ms", 0.3},
		{"Idle CPU of each of the three nodes, millicores", 0.3},
	}, func(b *bench, record func(...float64)) error {
		c := b.newJoinCluster()
		defer c.close()
		if err := c.start(ctx); err != nil {
			return err
		}
		if err := c.populate(ctx); err != nil {
			return err
		}
		progress("join: filling the nodes used %.1f s of CPU", cpuOf(c.nodes).Seconds())
		(&deployment{nodes: c.nodes[:1]}).awaitIdle(ctx, fullIdle)
		r, err := c.addThird(ctx)
		if r != nil {
			record(r.ready.Seconds(), quantile(r.registrations, 0.99))
		}
		if err != nil {
			return err
		}
		cores, err := c.medianIdleCores(ctx)
		if err == nil {
			record(1000 * cores)
		}
		return err
	})
}

// medianIdleCores returns the average load of an idle node. It is the median of three periods, because
// the first may include the last work of a join.
func (g *joinCluster) medianIdleCores(ctx context.Context) (float64, error) {
	cores := make([]float64, 3)
	for i := range cores {
		cpu, took, err := g.measureIdle(ctx, g.restPeriod()/time.Duration(len(cores)))
		if err != nil {
			return 0, err
		}
		for _, used := range cpu {
			cores[i] += used / took / float64(len(cpu))
		}
	}
	progress("join: idle cores per node: %.4f", cores)
	if g.cpuProfiles != "" && !g.isRelease {
		defer g.startProfiles(ctx, "idle", 2*profileSeconds, hostsOf(g.nodes)...)()
		pause(ctx, time.Second) // let the first profiles start
	}
	return quantile(cores, 0.5), nil
}

// configRows starts each version on its own copy of a database that the older version created.
func (g goalTable) configRows(ctx context.Context) error {
	n, kinds, filled := g.records(), g.versions(), new(growthServer)
	defer filled.close()
	if err := filled.start(ctx, g.version(kinds[len(kinds)-1]), ""); err != nil {
		return err
	}
	if err := errors.Join(filled.createAdmin(ctx), growConfigs(ctx, filled, n)); err != nil {
		return err
	}
	return g.measureRows([]goalRow{
		{"Startup memory with " + thousands(n) + " configs, MB", 0.5},
		{"Startup time, s", 0.5},
		{"Name search in these configs, CPU ms", 0.1},
	}, func(b *bench, record func(...float64)) error {
		s := &growthServer{size: n}
		defer s.close()
		if err := s.start(ctx, b, filled.dir); err != nil {
			return err
		}
		if err := s.logIn(ctx); err != nil {
			return err
		}
		record(s.rss(), s.ready.Seconds())
		progress("configs: the startup used %.1f s of CPU, and at most %.0f MB", s.cpu().Seconds(), s.peak())
		(&deployment{nodes: []*target{s.target}}).awaitIdle(ctx, max(shortIdle, s.ready/4))
		var d axisResult
		search := s.searchProbe(fmt.Sprintf("c%d.yaml", n-1))
		if err := s.measure(ctx, &d, 0, []probe{search}, max(b.rounds, 3)); err != nil {
			return err
		}
		record(d.curves[0].cost[0] / 1000)
		if b.cpuProfiles == "" || b.isRelease {
			return nil
		}
		return errors.Join(os.MkdirAll(b.cpuProfiles, 0o700), s.profile(ctx, search, filepath.Join(b.cpuProfiles, "search-node1.pprof")))
	})
}

// requestRows measures the CPU time of each request of the ops benchmark.
func (g goalTable) requestRows(ctx context.Context) error {
	b := *g.bench
	b.only, b.n = "", g.n/100 // ops has a hundredth of the instances
	groups, failures := b.groups()
	for _, group := range groups {
		failures = errors.Join(failures, compare(ctx, b.versions(), b.standalone, func(l deploymentSet) error {
			return b.measureOperations(ctx, l, group, false, func(op *operation, r *results) {
				values := goalValues{kindPharos: r.median(kindPharos, serverCPU), kindRelease: r.median(kindRelease, serverCPU)}
				g.add(op.title+", CPU µs", values, requestGoal(op))
			})
		}))
	}
	return failures
}

func requestGoal(op *operation) float64 {
	switch op.kind {
	case "": // HTTP
		return 0.85
	case "HealthCheckRequest", "InstanceRequest":
		return 0.9
	default:
		return 1
	}
}

// registrationRow measures the gRPC registrations of the million benchmark.
func (g goalTable) registrationRow(ctx context.Context) error {
	each := servicesPerProvider(g.records())
	row := goalRow{"New gRPC registration at " + thousands(each*providerCount) + " instances, CPU µs", 0.7}
	return g.measureRows([]goalRow{row}, func(b *bench, record func(...float64)) error {
		return b.withProviders(ctx, each, func(t *target, atTenth, atFull float64) error {
			t.kill() // do not wait for the server to remove the instances
			record(atFull)
			progress("register: %.2f times the %.1f µs at a tenth of the size", atFull/atTenth, atTenth)
			return nil
		})
	})
}
