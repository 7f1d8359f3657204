//go:build linux

package cluster

import (
	"net/http"
	"os"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/need"
	"github.com/pharos-registry/pharos/test/server"
)

// soakFaults returns the faults that preserve a node's data and address.
func soakFaults() []fault {
	return []fault{
		{name: "kill -9", inject: killOne},
		{name: "partition, packets lost", inject: isolate(impairment{hold: true})},
		{name: "SIGSTOP", inject: pauseNode},
		{name: "stop", inject: stopOne},
		{name: "partition, connections refused", inject: isolate(impairment{reset: true})},
		{name: "kill -9 and start at once", inject: killBriefly},
		{name: "partition, one way", inject: partitionOneWay},
		{name: "partition between two", inject: partitionPair},
	}
}

// TestSoak runs three nodes under churn, with a fault every minute, for the duration in
// PHAROS_SOAK. Their resource usage must not grow in the second half, and they must agree at the
// end.
func TestSoak(t *testing.T) {
	if os.Getenv("PHAROS_SOAK") == "" {
		need.Target(t, "soak")
	}
	length, err := time.ParseDuration(os.Getenv("PHAROS_SOAK"))
	if err != nil {
		t.Fatal(err)
	}
	w := newSoakWorkload(t, length)
	c := newChurn(w)
	g := &gauges{w: w, churn: c, dir: t.TempDir()}
	defer g.evaluate() // also if a check ends the test early

	all, began := soakFaults(), time.Now()
	for round := 0; round < minSamples || time.Since(began) < length; round++ {
		next := time.Now().Add(min(time.Minute, length/10))
		f := all[round%len(all)]
		w.l.logf("---- %v of %v: %s", time.Since(began).Round(time.Second), length, f.name)
		f.inject(w)
		w.verify()
		sleep(time.Until(next))
		g.sample()
	}
	c.finish()
	w.waitForExpiry()
	w.l.waitUntil("no node lists an instance of the churn", c.findLeftover)
	w.verify()
	w.l.logf("the nodes are equal")
}

// newSoakWorkload starts three nodes with an administrator and a light workload.
func newSoakWorkload(t *testing.T, length time.Duration) *workload {
	t.Helper()
	seed := randomSeed(t)
	env := []string{"GODEBUG=memprofilerate=65536"} // so that the heap profiles show a leak of a megabyte
	l := newHarness(t, 3, seed, server.ClusterOptions{Env: env, Settings: map[string]string{
		"pharos.audit.max-size":                             "1MB",
		"pharos.audit.max-total":                            "1MB",
		"pharos.config.cache":                               "1MB",
		"nacos.naming.client.expired.time":                  "1m",
		"nacos.core.auth.plugin.nacos.token.expire.seconds": strconv.Itoa(int((length + time.Hour).Seconds())),
	}})
	if l.smallDiskNode != nil {
		if err := syscall.Mount("", l.smallDiskNode.Dir, "", syscall.MS_REMOUNT, "size=1g"); err != nil {
			t.Fatalf("make the small disk large: %v", err)
		}
	}
	l.login(t.Context())
	fillLog(l)
	w := newWorkload(l, seed, workloadOptions{services: 3, stable: 2, moving: 3, writers: 2, rivals: 1, pace: 400 * time.Millisecond})
	w.neverRestarted = l.all()[0] // a restart would hide its leaks
	return w
}

// fillLog fills the 8 MB of Raft log that a node caches in memory, so that this growth does not
// look like a leak.
func fillLog(l *harness) {
	l.t.Helper()
	const each, all = 64 << 10, 9 << 20
	for range all / each {
		if r := l.all()[0].padLog(l.t.Context(), each); r.status == http.StatusOK {
			l.t.Fatalf("a publish over a version that never was: %s", r)
		}
	}
	l.logf("%d MB of the log are written", all>>20)
}
