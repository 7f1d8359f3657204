package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"
)

// Goals of the bulk benchmark on MySQL.
const (
	bulkStatementGoal = 0.5  // statements per config
	bulkNacosGoal     = 0.1  // time of an import or a clone ÷ Nacos
	bulkFloorGoal     = 3    // time of an import ÷ the floor
	bulkMigrateGoal   = 1.5  // time of storage migrate ÷ storage restore
	bulkFindGoal      = 0.15 // CPU time of a search ÷ the last release
	bulkDelayGoal     = 3    // p99 of other publishes during an import ÷ without one
)

// The measured operations, in the order of the table.
const (
	bulkImport    = "import"
	bulkClone     = "clone"
	bulkFindKey   = "find a key"
	bulkFindValue = "find a value"
	bulkDelete    = "delete"
	bulkApply     = "config apply"
	bulkMigrate   = "migrate"
)

// The measurements that only the goals use.
const (
	bulkFloor          = "floor"
	bulkStorageMigrate = "storage migrate"
	bulkStorageRestore = "storage restore"
	bulkQuietDelay     = "quiet p99"
	bulkBusyDelay      = "busy p99"
)

// bulkResults holds the samples of one server by operation.
type bulkResults struct {
	seconds, cpuSeconds, statements *series

	peak float64 // MB of the first node
}

func medianOf(s *series, title string) float64 {
	if len(s.samples[title]) == 0 {
		return math.NaN()
	}
	return quantile(s.samples[title], 0.5)
}

// bulk measures operations on a whole namespace.
func (b *bench) bulk(ctx context.Context) error {
	b.printf("\nSpring YAML files of 2 to 20 KB; medians of %d rounds with different content. CPU is that of the servers. In each pair, the first figure is for this build and the second for the last release.", b.rounds)
	measure := func(storage string, kinds []serverKind, start func(context.Context, serverKind) (*deployment, error)) func(context.Context) error {
		return func(ctx context.Context) (err error) {
			for _, n := range slices.Compact([]int{b.size(500), b.size(5000)}) {
				err = errors.Join(err, b.compareBulk(ctx, storage, n, kinds, start))
			}
			return err
		}
	}
	return b.runParts(ctx, []part{
		{"embedded", measure("embedded storage", b.withNacos(b.enabledKinds()), b.startForBulk)},
		{"mysql", measure("MySQL 8", b.withNacos(b.versions()), b.startOneOnMySQL)},
		{"three", measure("three nodes on MySQL 8", b.versions(), func(ctx context.Context, p serverKind) (*deployment, error) {
			return withDatabase(ctx, b.startMySQL, func(db *database) (*deployment, error) { return b.withArgs(db.args).startClustered(ctx, p) })
		})},
	})
}

// startForBulk starts one server on embedded storage. r-nacos imports only in its console, which needs a login.
func (b *bench) startForBulk(ctx context.Context, p serverKind) (*deployment, error) {
	if p == kindRnacos {
		return b.deployRnacos(ctx, 1, true)
	}
	return b.standalone(ctx, p)
}

func (b *bench) startOneOnMySQL(ctx context.Context, p serverKind) (*deployment, error) {
	return withDatabase(ctx, b.startMySQL, func(db *database) (*deployment, error) {
		if p != kindNacos {
			return b.withArgs(db.args).standalone(ctx, p)
		}
		options, err := b.prepareForNacos(ctx, db)
		if err != nil {
			return nil, err
		}
		return b.deployNacos(ctx, options...)
	})
}

// compareBulk measures one deployment after another, so that their background work does not overlap.
func (b *bench) compareBulk(ctx context.Context, storage string, n int, kinds []serverKind, start func(context.Context, serverKind) (*deployment, error)) error {
	var all [numKinds]bulkResults
	for p := range all {
		all[p] = bulkResults{seconds: newSeries(""), cpuSeconds: newSeries(""), statements: newSeries(""), peak: math.NaN()}
	}
	for _, p := range kinds {
		progress("%s: %d configs on %s", p, n, storage)
		err := compare(ctx, []serverKind{p}, start, func(l deploymentSet) error {
			run := &bulkRun{bench: b.version(p), kind: p, site: l[p], n: n, results: &all[p]}
			return run.measureAll(ctx)
		})
		if err != nil {
			return err
		}
	}
	b.reportBulk(fmt.Sprintf("%s configs, %s", thousands(n), storage), &all)
	return nil
}

func (b *bench) reportBulk(heading string, all *[numKinds]bulkResults) {
	own, release := &all[kindPharos], &all[kindRelease]
	pair := func(a, b *series, title string) string {
		return formatNumber(medianOf(a, title)) + "; " + formatNumber(medianOf(b, title))
	}
	b.table(heading, "seconds", "CPU seconds", "statements per config", "seconds of Nacos", "seconds of r-nacos")
	for _, op := range []string{bulkImport, bulkClone, bulkFindKey, bulkFindValue, bulkDelete, bulkApply, bulkMigrate} {
		b.row(op, pair(own.seconds, release.seconds, op), pair(own.cpuSeconds, release.cpuSeconds, op), pair(own.statements, release.statements, op),
			medianOf(all[kindNacos].seconds, op), medianOf(all[kindRnacos].seconds, op))
	}
	b.table(heading, "Pharos (goal)", "the release")
	goal := func(title string, limit float64, value func(*bulkResults) float64) {
		if x := value(own); !math.IsNaN(x) {
			b.row(title, atMost(x, limit), value(release))
		}
	}
	goal("Most statements per config", bulkStatementGoal, func(r *bulkResults) (most float64) {
		for _, op := range []string{bulkImport, bulkClone, bulkDelete, bulkApply, bulkMigrate} {
			most = max(most, medianOf(r.statements, op))
		}
		return most
	})
	timeRatio := func(op, other string) func(*bulkResults) float64 {
		return func(r *bulkResults) float64 { return medianOf(r.seconds, op) / medianOf(r.seconds, other) }
	}
	for _, op := range []string{bulkImport, bulkClone} {
		goal("Time to "+op+" ÷ Nacos", bulkNacosGoal, func(r *bulkResults) float64 { return medianOf(r.seconds, op) / medianOf(all[kindNacos].seconds, op) })
	}
	goal("Time to import ÷ the floor", bulkFloorGoal, timeRatio(bulkImport, bulkFloor))
	goal("Time of storage migrate ÷ storage restore", bulkMigrateGoal, timeRatio(bulkStorageMigrate, bulkStorageRestore))
	for _, op := range []string{bulkFindKey, bulkFindValue} {
		goal("CPU to "+op+" ÷ the release", bulkFindGoal, func(r *bulkResults) float64 { return medianOf(r.cpuSeconds, op) / medianOf(release.cpuSeconds, op) })
	}
	goal("p99 of publishes during an import ÷ without one", bulkDelayGoal, timeRatio(bulkBusyDelay, bulkQuietDelay))
	const perSecond = float64(time.Second / time.Millisecond)
	b.row("p99 of publishes during an import, ms", perSecond*medianOf(own.seconds, bulkBusyDelay), perSecond*medianOf(release.seconds, bulkBusyDelay))
	b.row("Peak memory of a node, MB", own.peak, release.peak)
}
