//go:build linux

package cluster

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
)

// faultsPerCluster is how many random faults are injected into one cluster.
const faultsPerCluster = 20

// TestExtendedFaults is TestFaults with the full workload, longer and silent faults, and each
// storage type. The long form injects each fault once.
//
//	PHAROS_FAULTS=n      n random faults on each storage type instead
//	PHAROS_STORAGE=type  only embedded, mariadb or postgresql
//	PHAROS_ONLY=text     only faults whose name contains text
//	PHAROS_LOAD=heavy    faster clients
//	PHAROS_SEED=n        the same faults again
func TestExtendedFaults(t *testing.T) {
	count, _ := strconv.Atoi(os.Getenv("PHAROS_FAULTS"))
	if count <= 0 {
		need.Long(t)
	}
	t.Parallel()
	kinds := storageTypes
	if only := os.Getenv("PHAROS_STORAGE"); slices.Contains(kinds, only) {
		kinds = []string{only}
	} else if only != "" {
		t.Fatalf("unknown PHAROS_STORAGE %q; use one of %v", only, kinds)
	}
	first := randomSeed(t)
	for _, kind := range kinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			if count <= 0 {
				injectEach(t, kind, first)
			}
			for remaining, seed := count, first; remaining > 0; remaining, seed = remaining-faultsPerCluster, seed+1 {
				n := min(remaining, faultsPerCluster)
				if !t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) { injectRandom(t, kind, seed, n) }) {
					t.Fatalf("run it again with PHAROS_SEED=%d make stress NAME=faults STORAGE=%s FAULTS=%d", seed, kind, n)
				}
			}
		})
	}
}

func injectEach(t *testing.T, kind string, seed uint64) {
	t.Helper()
	s := newScenario(t, kind, seed)
	for _, f := range s.faults {
		if s.applies(f) {
			s.inject(f)
		}
	}
	s.finish()
}

func injectRandom(t *testing.T, kind string, seed uint64, count int) {
	t.Helper()
	s := newScenario(t, kind, seed)
	for range count {
		var pool []fault
		for _, f := range s.faults {
			if s.applies(f) {
				pool = append(pool, slices.Repeat([]fault{f}, max(1, f.weight))...)
			}
		}
		if len(pool) == 0 {
			t.Fatal("no fault applies; check PHAROS_ONLY")
		}
		s.inject(pool[s.rand.IntN(len(pool))])
	}
	s.finish()
}

// scenario is one cluster under the full workload.
type scenario struct {
	*workload

	storage     string
	faults      []fault
	rand        *rand.Rand // draws faults and their durations
	sets        *changeSets
	revocations *revocations
}

// The services with a rollout to version 2, and its percentages.
const (
	canaryService, canaryShare = "canary", "10"
	darkService, darkShare     = "dark", "0"
)

func newScenario(t *testing.T, kind string, seed uint64) *scenario {
	t.Helper()
	f := newFirewall(t)
	db := startStorage(t, kind)
	l := newHarnessWithFirewall(t, f, 3, seed, server.ClusterOptions{Settings: db.settings})
	l.login(t.Context())

	options := workloadOptions{services: 2, stable: 2, moving: 2, writers: 2, rivals: 2, pace: 500 * time.Millisecond, rivalPace: 5, extended: true}
	if os.Getenv("PHAROS_LOAD") == "heavy" {
		options = workloadOptions{services: 6, stable: 3, moving: 4, writers: 4, rivals: 4, pace: 50 * time.Millisecond, extended: true}
	}
	l.pollPause = options.pace / 2
	w := newWorkload(l, seed, options)
	s := &scenario{
		workload: w, storage: kind, faults: selectFaults(slices.Concat(db.faults(), silentFaults(), faults())), rand: rand.New(rand.NewPCG(seed, 2)),
		sets: &changeSets{w: w, now: make(chan struct{})}, revocations: &revocations{w: w},
	}
	s.startProviders()
	w.wg.Go(s.sets.write)
	w.checks = []check{
		{"every change set is whole", s.sets.findIncomplete},
		{"every node denies the revoked credentials", s.revocations.findAccepted},
		{"the rollouts are unchanged", s.changedRollout},
	}
	w.verify()
	return s
}

// startProviders starts the rollouts and the gRPC providers, and waits until the providers have
// registered.
func (s *scenario) startProviders() {
	for service, share := range map[string]string{canaryService: canaryShare, darkService: darkShare} {
		s.l.must(s.l.all()[0], http.MethodPut, "/v3/admin/governance/split",
			values("serviceName", service, "instances", "version=2", "share", share, "guard", "none", "force", "true"))
	}
	dark := s.provide(0, darkService, "2", 1, false)
	s.ledger.hide(dark[0])
	all := slices.Concat(dark,
		s.provide(1, darkService, "1", 2, false),
		s.provide(2, canaryService, "2", 1, false),
		s.provide(3, canaryService, "1", 2, false),
		s.provide(4, s.service(0), "1", 8, true),
		s.provide(5, s.service(1), "1", 3, true))
	s.l.waitUntil("the gRPC providers have registered", func() string {
		s.ledger.mu.Lock()
		defer s.ledger.mu.Unlock()
		if i := slices.IndexFunc(all, func(i instance) bool { return s.ledger.liveSince[i.String()].IsZero() }); i >= 0 {
			return all[i].String()
		}
		return ""
	})
	s.l.must(s.l.all()[0], http.MethodPut, "/v3/admin/governance/split", values("serviceName", canaryService, "guard", "back"))
}

// changedRollout describes a rollout that differs from how it was started, or returns "".
func (s *scenario) changedRollout() string {
	for _, n := range s.l.running() {
		for service, want := range map[string]string{canaryService: canaryShare + " back", darkService: darkShare + " "} {
			r := n.call(s.ctx, http.MethodGet, "/v3/admin/governance/split", values("serviceName", service), s.l.bearer()...)
			var status struct {
				Data struct {
					Split *struct {
						Share float64
						Guard string
					}
				}
			}
			if json.Unmarshal([]byte(r.body), &status) != nil || status.Data.Split == nil ||
				fmt.Sprint(status.Data.Split.Share, " ", status.Data.Split.Guard) != want {
				return fmt.Sprintf("node %d, %s: %d %s", n.number, service, r.status, r.body)
			}
		}
	}
	return ""
}

// applies reports whether a fault can be injected. The node with the small disk may have been replaced.
func (s *scenario) applies(f fault) bool {
	return !f.smallDisk || (s.l.smallDiskNode != nil && s.l.smallDiskNode.pid.Load() != 0)
}

// inject injects one fault, and waits until the cluster has recovered.
func (s *scenario) inject(f fault) {
	s.l.t.Helper()
	between := func(minDelay, maxDelay time.Duration) time.Duration {
		return minDelay + time.Duration(s.rand.Int64N(int64(maxDelay-minDelay))).Round(time.Millisecond)
	}
	s.faultDuration = between(2*time.Second, 10*time.Second)
	if s.rand.IntN(6) == 0 {
		s.faultDuration = between(20*time.Second, 40*time.Second) // longer than the timeouts of members and heartbeats
	}
	s.revocations.prepare(between(0, s.faultDuration))
	s.l.logf("---- %s, %v", f.name, s.faultDuration)
	s.sets.writeNow()
	sleep(between(0, 20*time.Millisecond))
	f.inject(s.workload)
	s.verify()
	s.l.logf("survived on %s: %s", s.storage, f.name)
}

// finish runs the checks that are too slow to run after each fault.
func (s *scenario) finish() {
	s.l.t.Helper()
	s.sets.recheck()
	s.waitForExpiry()
	s.verify()
}

// selectFaults returns the faults that match PHAROS_ONLY.
func selectFaults(all []fault) []fault {
	return slices.DeleteFunc(all, func(f fault) bool { return !strings.Contains(f.name, os.Getenv("PHAROS_ONLY")) })
}
