package node

import (
	"slices"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/consistency/readiness"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// isFreeOf reports whether the pod runs, and is subject to none of the effects.
func (p *simulatedPod) isFreeOf(effects readiness.Effect) bool {
	n := p.running.Load()
	return n != nil && n.cluster.readiness.Check(effects) == nil
}

// remove deletes pods without creating successors.
func (d *deployment) remove(indexes ...int) {
	for _, p := range d.podsAt(indexes) {
		d.stop(podStopped, p)
		d.listed.Delete(p.ip)
	}
}

// recreate starts removed pods on their disks.
func (d *deployment) recreate(indexes ...int) {
	for _, p := range d.podsAt(indexes) {
		d.start(d.create(p.index, p.dir))
	}
}

func (d *deployment) awaitProbe(index int) {
	for began := time.Now(); !d.pods[index].isFreeOf(readiness.FailsProbe); time.Sleep(100 * time.Millisecond) {
		if time.Since(began) > time.Minute {
			d.t.Fatalf("pod %d does not pass its probe", index)
		}
	}
}

// serveUntil fails the test unless a ready pod serves configs at all times until done reports true.
func (d *deployment) serveUntil(done func() bool) {
	for began := time.Now(); !done(); time.Sleep(50 * time.Millisecond) {
		if !slices.ContainsFunc(d.pods, func(p *simulatedPod) bool { return p.isFreeOf(readiness.FailsProbe | readiness.NoExternalConfigs) }) {
			d.t.Fatal("no ready pod serves configs")
		}
		if time.Since(began) > 2*time.Minute {
			d.t.Fatal("the cluster makes no progress")
		}
	}
}

func (d *deployment) updateInTurn() {
	for i := range slices.Backward(d.pods) {
		d.replace(podStopped, 0, i)
		d.serveUntil(func() bool { return d.pods[i].isFreeOf(readiness.FailsProbe) })
	}
}

func TestConfigsAreServedDuringRecovery(t *testing.T) {
	t.Parallel()
	db := startSharedDatabase(t)
	for _, tt := range []struct {
		name           string
		size, clusters int
		useDNS         bool
		operate        func(*deployment)
	}{
		{"two of three nodes replaced", 3, 2, false, func(d *deployment) { d.replace(podStopped, 0, 0, 1) }},
		{"two of three pods crashed", 3, 2, true, func(d *deployment) { d.replace(podCrashed, 0, 1, 2) }},
		{"rolling update of two pods", 2, 2, true, (*deployment).updateInTurn},
		{"rolling update of three pods", 3, 1, true, (*deployment).updateInTurn},
		{"rolling update after 5 to 3", 5, 2, true, func(d *deployment) {
			d.remove(4, 3)
			d.pods = d.pods[:3]
			time.Sleep(10 * time.Second)
			d.updateInTurn()
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			clusters := db.simulate(t, tt.size, tt.useDNS, func(d *deployment) {
				time.Sleep(time.Second) // the leader writes the copy
				tt.operate(d)
				d.serveUntil(func() bool {
					return !slices.ContainsFunc(d.pods, func(p *simulatedPod) bool { return !p.isFreeOf(readiness.NotReady) })
				})
			})
			st.Equal(t, "clusters", clusters, tt.clusters)
		})
	}
}

func TestOrderedPodsReturnFromZero(t *testing.T) {
	t.Parallel()
	startSharedDatabase(t).simulate(t, 3, true, func(d *deployment) {
		d.remove(2, 1, 0)
		for i := range d.pods {
			d.recreate(i)
			d.awaitProbe(i)
		}
	})
}

func TestPublishingWithoutQuorum(t *testing.T) {
	t.Parallel()
	db := startSharedDatabase(t)
	expect := func(d *deployment, when string, want bool) {
		time.Sleep(10 * time.Second)
		st.Equal(d.t, "the node publishes "+when, d.pods[0].isFreeOf(readiness.NoConfigWrites), want)
	}
	for name, faults := range map[string]func(*deployment){
		"with its disk": func(d *deployment) {
			d.remove(2, 1)
			d.restart(0)
			expect(d, "with current data", true)
			d.cutDatabase(0, 0)
			expect(d, "without the copy", false)
			d.healDatabase()
			time.Sleep(10 * time.Second)
			expect(d, "after the outage", true)
			d.ledger.query("UPDATE pharos_copy SET log_index = log_index + 1")
			expect(d, "after the copy has advanced", false)
			d.ledger.query("UPDATE pharos_copy SET log_index = log_index - 1")
			d.recreate(1, 2)
			d.settle()
			d.remove(0)
			time.Sleep(10 * time.Second) // the others keep writing
			d.remove(2, 1)
			d.recreate(0)
			expect(d, "with stale data", false)
			d.recreate(1, 2)
		},
		"with an empty disk": func(d *deployment) {
			d.remove(1)
			d.replace(podCrashed, 0, 0)
			expect(d, "with its cluster's copy", true)
			d.ledger.query(`UPDATE pharos_marks SET value = REPLACE(value, '"name":"', '"name":"other') WHERE name = 'epoch'`)
			expect(d, "with another cluster's copy", false)
			d.recreate(1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			db.simulate(t, 3, false, func(d *deployment) {
				time.Sleep(time.Second) // the leader writes the copy
				faults(d)
			})
		})
	}
}
