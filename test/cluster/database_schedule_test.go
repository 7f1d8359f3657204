//go:build linux

package cluster

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/schedule"
)

// TestDatabaseSchedules mixes the work of users, a DBA and an SRE on three nodes, and compares the
// result with a model. Seeds share a cluster, but each has its own namespace and random choices.
func TestDatabaseSchedules(t *testing.T) {
	t.Parallel()
	need.Full(t)
	const seedsPerCluster = 10
	slots := make(chan struct{}, need.Size(2, 4)) // the clusters mostly wait
	var wg sync.WaitGroup
	for seeds := range slices.Chunk(schedule.Seeds(need.Size(2, 200)), seedsPerCluster) {
		for _, d := range []deployment{mariaDB, postgreSQL} {
			slots <- struct{}{}
			wg.Go(func() {
				defer func() { <-slots }()
				t.Run(fmt.Sprint(d, " from seed ", seeds[0]), func(t *testing.T) {
					if d == postgreSQL && os.Getenv("PHAROS_SCHEDULES") == "" {
						need.Long(t)
					}
					s := newIdleSite(t, d, seeds[0])
					s.l.pollPause = 0
					for _, seed := range seeds {
						s.runSchedule(seeds[0], seed)
					}
				})
			})
		}
	}
	wg.Wait()
}

// Until a restore is complete on every node, a deletion may count as part of it, and start no lasting
// hold. No API reports that moment, so these are the documented times plus a margin.
const (
	quietTime   = 25 * time.Second           // from a node's start or the history's last change
	restoreTime = 15*time.Second + quietTime // from a load, because the lost changes are added after 15 seconds
)

// extendRestore notes that a restore may take d longer to complete.
func (s *site) extendRestore(d time.Duration) {
	if end := time.Now().Add(d); end.After(s.restoreEnd) {
		s.restoreEnd = end
	}
}

// databaseSchedule makes random changes to a model. Its choices depend only on the seed.
type databaseSchedule struct {
	*model

	rand   *rand.Rand
	loaded bool // a dump was loaded since the last call of settle
}

func (s *site) runSchedule(first, seed uint64) {
	defer func() {
		if s.t.Failed() {
			s.t.Fatalf("run it again with PHAROS_SEED=%d PHAROS_SCHEDULES=1, or after the earlier seeds of its cluster with PHAROS_SEED=%d PHAROS_SCHEDULES=%d",
				seed, first, seed-first+1)
		}
		s.t.Logf("seed %d passed", seed)
	}()
	s.l.logf("---- seed %d", seed)
	d := &databaseSchedule{model: s.newModel(fmt.Sprint("seed-", seed)), rand: rand.New(rand.NewPCG(seed, 0))}
	defer d.close()
	d.create(6)
	for _, name := range d.names[:3] {
		d.publish(d.anyNode(), version{name, true})
	}
	d.awaitClients()
	for range 4 {
		d.oneOf(d.burst, d.burst, d.burst, d.burst, d.burstAroundNode, d.burstAroundNode, d.race, d.bulkChange, d.hold, d.hold, d.restore)
	}
	d.verify()
	d.verifyBackups(s.l.running()...)
}

func (d *databaseSchedule) oneOf(steps ...func()) { steps[d.rand.IntN(len(steps))]() }

func (d *databaseSchedule) coin() bool { return d.rand.IntN(2) == 0 }

func (d *databaseSchedule) anyNode() *node {
	running := slices.DeleteFunc([]*node{d.s.nodes[0], d.s.nodes[1], d.s.nodes[2]}, func(n *node) bool { return n.pid.Load() == 0 })
	return running[d.rand.IntN(len(running))]
}

// pick chooses up to count names. It prefers the oldest, so that changes often hit the same config.
func (d *databaseSchedule) pick(names []string, count int) []string {
	if d.coin() {
		names = names[:min(count+1, len(names))]
	}
	d.rand.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	return names[:min(count, len(names))]
}

// pickVersions chooses an existing version of up to count configs.
func (d *databaseSchedule) pickVersions(names []string, count int) (all []version) {
	for _, name := range d.pick(names, count) {
		all = append(all, version{name, d.served[version{name, true}] != "" && d.coin()})
	}
	return all
}

// settle lets one node find the changes, or all nodes compete to record them.
func (d *databaseSchedule) settle() {
	d.oneOf(func() { d.rescan(d.anyNode()) }, func() { d.rescan(d.s.l.running()...) })
	d.verifyAt(d.anyNode())
	if d.loaded {
		d.s.extendRestore(restoreTime)
		d.loaded = false
	}
}

// change makes one small change. The nodes may not have noticed the previous change yet.
func (d *databaseSchedule) change() {
	edit := func() { d.editRows(d.coin(), d.pickVersions(d.storedNames(), 2)...) }
	d.oneOf(d.changeByAPI, d.changeByAPI, d.changeByAPI, edit, edit, d.insertRow,
		func() { d.moveRows(d.pick(d.storedNames(), 1)...) },
		func() { d.deleteRows(d.pick(d.storedNames(), 2)...) })
}

func (d *databaseSchedule) changeByAPI() {
	v, n := d.pickVersions(slices.Clone(d.names), 1)[0], d.anyNode()
	if d.served[v] == "" {
		d.publish(n, v)
	} else {
		d.oneOf(func() { d.publish(n, v) }, func() { d.publish(n, version{v.name, true}) }, func() { d.remove(n, v) })
	}
}

// changeSeveral makes too few changes to start a hold.
func (d *databaseSchedule) changeSeveral() {
	for range 2 + d.rand.IntN(3) {
		d.change()
	}
}

func (d *databaseSchedule) burst() {
	d.changeSeveral()
	d.settle()
}

func (d *databaseSchedule) burstAroundNode() {
	d.withoutNode(func() { d.oneOf(d.changeSeveral, d.burst) })
	d.settle()
}

// withoutNode stops or kills a node, runs work, and restarts or replaces the node.
func (d *databaseSchedule) withoutNode(work func()) {
	ordinal := d.rand.IntN(siteSize)
	n, restoring := d.s.nodes[ordinal], time.Now().Before(d.s.restoreEnd)
	d.oneOf(func() { d.s.stop(n) }, func() { d.s.l.kill(n) })
	work()
	d.oneOf(func() { d.s.start(n) }, func() { d.s.replace(ordinal) })
	d.s.awaitMembers()
	if restoring {
		d.s.extendRestore(quietTime)
	}
}

// race changes a row right after its publish, while the other nodes are reading it.
func (d *databaseSchedule) race() {
	for _, v := range d.pickVersions(d.storedNames(), 3) {
		d.publish(d.anyNode(), v)
		d.oneOf(func() { d.editRows(d.coin(), v) }, func() { d.moveRows(v.name) }, func() { d.deleteRows(v.name) })
	}
	d.settle()
}

// pickMany chooses enough configs for a hold, and creates them if necessary.
func (d *databaseSchedule) pickMany() []string {
	d.create(max(0, manyConfigs+2-len(d.storedNames())))
	return d.pick(d.storedNames(), manyConfigs)
}

func (d *databaseSchedule) bulkChange() {
	names := d.pickMany()
	d.oneOf(func() { d.editRows(d.coin(), mainVersions(names)...) }, func() { d.moveRows(names...) })
	d.settle()
}

// hold deletes many rows, continues to work, and ends the hold in one of three ways.
func (d *databaseSchedule) hold() {
	names := d.pickMany()
	end := func() { d.oneOf(func() { d.accept(d.anyNode()) }, func() { d.writeBack(d.anyNode()) }) }
	if d.rand.IntN(5) == 0 {
		before := d.takeDump()
		end = func() { d.load(before) }
	}
	sleep(time.Until(d.s.restoreEnd))
	d.deleteRows(names...)
	d.settle()
	for range d.rand.IntN(4) {
		d.oneOf(d.change, d.change, func() { d.withoutNode(func() {}) })
		d.settle()
	}
	d.verify()
	d.verifyBackups(d.anyNode())
	d.oneOf(end, end, end, func() { d.withoutNode(end) })
	d.settle()
}

// restore undoes some changes with a dump. Sometimes, that removes enough configs for a hold.
func (d *databaseSchedule) restore() {
	before := d.takeDump()
	d.burst()
	d.create(d.rand.IntN(2) * manyConfigs)
	load := func() { d.load(before) }
	d.oneOf(load, load, func() { d.withoutNode(load) })
	d.settle()
}

func (d *databaseSchedule) load(before modelDump) {
	d.s.load(before.dump)
	d.revertTo(before)
	d.loaded = true
}
