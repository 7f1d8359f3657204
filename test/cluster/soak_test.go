//go:build linux

package cluster

import (
	"context"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/oneserver"
)

// TestSoak performs routine operations on one cluster under churn. Files and tables must stay within
// their documented bounds, and the nodes must not leak.
//
//	PHAROS_SOAK=duration   the length of the run
//	PHAROS_ONLY=regexp     only operations whose name matches
//	PHAROS_SEED=n          the same order again
func TestSoak(t *testing.T) {
	if os.Getenv("PHAROS_SOAK") == "" {
		need.Target(t, "stress NAME=soak")
	}
	length, err := time.ParseDuration(os.Getenv("PHAROS_SOAK"))
	noError(t, err)
	all, steady := soakRoutines(t)
	s := newSite(t, deployment{database: database.MySQL, soak: true})
	c := newChurn(s.w)
	requireReads := s.watchStaleReads()
	b, g := newBounds(s), &gauges{s: s, churn: c, dir: t.TempDir()}
	defer b.report() // also if a check ends the test early

	s.performFor(length*2/3, all, func() {
		requireReads()
		b.check()
	})
	checkHistory := b.markHistory()
	s.performFor(length/3, steady, func() {
		requireReads()
		b.check()
		g.sample()
	})
	g.evaluate()
	c.finish()

	defer s.watch(routine{})()
	checkHistory()
	s.w.waitForExpiry()
	s.l.waitUntil("no node lists an instance of the churn", c.findLeftover)
	s.w.verify()
}

// watchStaleReads publishes a config at one ready node and reads it at the next nodes, until the clients stop.
// The returned function fails the test if too few reads were checked since its previous call.
func (s *site) watchStaleReads() (requireReads func()) {
	const minReads = 10
	w, checker := s.w, oneserver.NewIdle(&roundRobin{l: s.l})
	w.wg.Go(func() {
		for version := 1; w.ctx.Err() == nil && w.gate.enter(w.ctx); version++ { // a restore shuts the gate, because it undoes writes
			ctx, cancel := context.WithTimeout(w.ctx, probeTimeout)
			if checker.PublishAndRead(ctx, version) != nil { // watchRequests evaluates interruptions
				w.ledger.countEvent("publish and read failed")
			}
			cancel()
			w.gate.leave()
			for _, a := range checker.TakeAnomalies() {
				if a.Kind != oneserver.Error {
					w.violation("%s", a)
				}
			}
			pause(w.ctx, w.pace)
		}
	})
	var before int64
	return func() {
		reads := checker.Checks().Reads - before
		before += reads
		s.l.logf("%d reads were checked after a publish", reads)
		if reads < minReads {
			s.t.Errorf("only %d reads were checked after a publish, want at least %d", reads, minReads)
		}
	}
}

// soakSettings lowers the limits that an hour would not reach.
func soakSettings() map[string]string {
	return map[string]string{
		"pharos.audit.max-size":            "1MB",
		"pharos.audit.max-total":           "1MB",
		"pharos.config.cache":              "1MB",
		"pharos.config.history.versions":   historyVersions,
		"nacos.naming.client.expired.time": "1m",
	}
}

// soakRoutines returns the operations that a cluster on MySQL can repeat. An upgrade and a switchover
// use up their deployment. The steady operations hide no growth: they stop no node and purge no history.
func soakRoutines(t *testing.T) (all, steady []routine) {
	t.Helper()
	only, err := regexp.Compile(os.Getenv("PHAROS_ONLY"))
	noError(t, err)
	repeatable := func(d deployment) bool { return d.database == database.MySQL && !d.lastRelease && !d.standby }
	for _, r := range slices.Concat(routines(), databaseRoutines()) {
		if !slices.ContainsFunc(r.on, repeatable) || !only.MatchString(r.name) {
			continue
		}
		all = append(all, r)
		if !slices.Contains(r.warnings, "node_down") && r.name != historyPurge {
			steady = append(steady, r)
		}
	}
	if len(all) == 0 {
		t.Fatalf("no operation matches PHAROS_ONLY=%s", only)
	}
	return all, steady
}

// performFor performs shuffled rounds of all rows until length has passed, and calls measure after
// each row, while writes are paused.
func (s *site) performFor(length time.Duration, rows []routine, measure func()) {
	order := rand.New(rand.NewPCG(s.w.seed, 7000)) // the harness's generator also depends on timing
	var names []string
	defer func() { s.t.Logf("%d operations: %q", len(names), names) }()
	for began := time.Now(); len(rows) > 0 && time.Since(began) < length; {
		next := len(names) % len(rows)
		if next == 0 {
			order.Shuffle(len(rows), func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
		}
		names = append(names, rows[next].name)
		s.renewToken() // a soak can outlast a token
		s.perform(rows[next])
		s.w.gate.shut(s.t)
		measure()
		s.w.gate.open()
		if s.t.Failed() {
			s.t.FailNow()
		}
	}
}
