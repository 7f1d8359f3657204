package node

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/consistency/readiness"
	"github.com/pharos-registry/pharos/persistence"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/schedule"
)

// overlap simulates standalone servers, clusters and twins that share a database. After each step:
//
//   - Exactly one server writes the recovery copy, and the copy has exactly that server's records.
//   - Every running node has the holder's tokens and approval policies.
//   - A server keeps the records that it has acknowledged.
type overlap struct {
	t      *testing.T
	r      *rand.Rand
	db     *sharedDatabase
	ledger *writeLedger

	running, stopped []*deployment
	holder           *deployment
	hasTwin          bool
	rotations        int
	written          map[*deployment][]string
}

func testOverlapSchedules(t *testing.T) {
	t.Parallel()
	db := startSharedDatabase(t)
	schedule.Each(t, need.Size(2, 4), func(t *testing.T, seed uint64) {
		t.Helper()
		db.simulateOverlap(t, seed, func(o *overlap) {
			o.holder = o.add()
			o.rotate()
			o.verify(o.holder)
			o.add()
			o.verify(o.holder)
			for range 2 + o.r.IntN(4) {
				o.verify(o.step())
				if o.r.IntN(2) == 0 {
					o.rotate()
					o.verify(o.holder)
				}
			}
		})
	})
}

// add starts an empty server of a random kind.
func (o *overlap) add() *deployment {
	number := len(o.running) + len(o.stopped)
	size, subnet := []int{0, 0, 0, 1, 1, 3}[o.r.IntN(6)], number
	if h := o.holder; h != nil && !h.standalone && o.r.IntN(3) == 0 {
		size, subnet, o.hasTwin = len(h.pods), h.subnet, true
	}
	return o.addWith(deploymentPlan{size: max(size, 1), standalone: size == 0, subnet: subnet})
}

func (o *overlap) start(d *deployment) {
	o.running = append(o.running, d)
	for _, p := range d.pods {
		p.done = make(chan struct{})
		p.link.remaining.Store(noOutage)
		d.moveTo(0, p)
		d.start(p)
	}
	o.awaitReady()
}

func (o *overlap) stop(d *deployment) { o.stopAs(podFate(o.r.IntN(2)), d) }

func (o *overlap) awaitReady() {
	began := time.Now()
	for _, d := range o.running {
		for _, p := range d.pods {
			for n := p.running.Load(); n == nil || n.cluster.readiness.Check(readiness.FailsProbe|readiness.NoConfigWrites) != nil; n = p.running.Load() {
				time.Sleep(500 * time.Millisecond)
				if time.Since(began) > time.Minute {
					o.t.Fatalf("node %s is not ready", p.ip)
				}
			}
		}
	}
}

// step performs a random operation, and returns the server that must then hold the copy, if it is known.
func (o *overlap) step() *deployment {
	d := o.running[o.r.IntN(len(o.running))]
	switch n := o.r.IntN(8); {
	case n == 0:
		o.add()
	case n <= 2:
		length := time.Duration([]int{3, 12, 20, 70}[o.r.IntN(4)]) * time.Second
		o.holder.cutDatabase(o.r.Int64N(20), o.r.Perm(len(o.holder.pods))...)
		time.Sleep(length)
		o.holder.healDatabase()
		time.Sleep(12 * time.Second)
		if o.hasTwin && length > time.Minute {
			return nil
		}
	case n == 3: // a stray server starts while the holder is stopped
		holder := o.holder
		o.stop(holder)
		o.holder, o.stopped = nil, append(o.stopped, holder)
		o.add()
		time.Sleep(3 * time.Second)
		o.holder, o.stopped = holder, o.stopped[:len(o.stopped)-1]
		o.start(holder)
		if holder.standalone && slices.ContainsFunc(o.running, func(d *deployment) bool { return d != holder && len(o.written[d]) > 0 }) {
			return nil // an independent server may have succeeded it
		}
	case n == 4 && len(o.running) > 1:
		o.stop(o.holder)
		o.stopped = append(o.stopped, o.holder)
		return nil
	case n <= 6 && len(o.stopped) > 0:
		d, o.stopped = o.stopped[0], o.stopped[1:]
		d.log.Info("STEP: return")
		o.start(d)
		return nil
	case d.standalone || o.nodeOf(d).cluster.raft.HasLeader():
		d.log.Info("STEP: write")
		key := o.ledger.newKey()
		o.put(d, ledgerKind, key, "{}")
		o.written[d] = append(o.written[d], key)
	}
	return o.holder
}

func (o *overlap) nodeOf(d *deployment) *Node { return d.pods[o.r.IntN(len(d.pods))].running.Load() }

// put creates a document, or deletes it if body is empty.
func (o *overlap) put(d *deployment, kind, key, body string) {
	n := o.nodeOf(d)
	op := persistence.PutDocument{Rows: 100, Kind: kind, Key: key, Body: body, Modified: time.Now().UnixMilli()}
	if body == "" {
		op.Revision = 1
	}
	_, err := n.store.Embedded.Write(o.t.Context(), op)
	st.Must(o.t, err)
}

var accessKinds = []string{"token", "reviewed namespace"}

// rotate replaces the holder's only token and its only approval policy.
func (o *overlap) rotate() {
	o.holder.log.Info("STEP: rotate")
	for _, kind := range accessKinds {
		o.put(o.holder, kind, fmt.Sprint("r", o.rotations+1), "{}")
		if o.rotations > 0 {
			o.put(o.holder, kind, fmt.Sprint("r", o.rotations), "")
		}
	}
	o.rotations++
}

// writers returns the servers that update the copy's header within two heartbeats.
func (o *overlap) writers() []*deployment {
	for i := range o.db.links {
		o.db.links[i].wroteCopy.Store(false)
	}
	time.Sleep(2 * time.Second)
	return slices.DeleteFunc(slices.Clone(o.running), func(d *deployment) bool {
		return !slices.ContainsFunc(d.pods, func(p *simulatedPod) bool { return p.link.wroteCopy.Load() })
	})
}

// awaitHolder waits for a follower to take over. Without followers, it acts on the alarm.
func (o *overlap) awaitHolder() {
	for began := time.Now(); len(o.writers()) == 0; {
		follows := slices.ContainsFunc(o.running, func(d *deployment) bool {
			n := d.pods[0].running.Load()
			return n == nil || n.store.embeddedDB.Standing().Follows()
		})
		if d := o.running[0]; !follows && slices.ContainsFunc(d.pods, func(p *simulatedPod) bool { return p.running.Load().copier.Unheld() }) {
			d.log.Info("STEP: take over")
			_, _, err := o.nodeOf(d).copier.TakeOver(o.t.Context())
			st.Must(o.t, err)
		}
		if time.Since(began) > 90*time.Second {
			o.t.Fatal("the copy has no holder")
		}
	}
}

func (o *overlap) verify(want *deployment) {
	if want == nil {
		o.awaitHolder()
		time.Sleep(10 * time.Second) // a fenced cluster restarts
	}
	o.awaitReady()
	time.Sleep(3 * time.Second)
	writers := o.writers()
	if len(writers) != 1 || (want != nil && writers[0] != want) {
		o.t.Fatalf("%d servers write the copy; the expected holder is among them: %t", len(writers), slices.Contains(writers, want))
	}
	o.holder = writers[0]
	copied := ledgerKey.FindAllString(strings.Join(o.ledger.query("SELECT body FROM pharos_copy_rows"), " "), -1)
	slices.Sort(copied)
	st.Equal(o.t, "the records in the copy", fmt.Sprint(copied), fmt.Sprint(o.ledger.recordsOf(o.nodeOf(o.holder))))
	for _, d := range o.running {
		for _, p := range d.pods {
			n := p.running.Load()
			for _, kind := range accessKinds {
				docs, err := n.store.embeddedDB.Documents(o.t.Context(), kind)
				st.Must(o.t, err)
				st.Equal(o.t, kind+" on "+p.ip, st.Join(docs, func(d persistence.Document) string { return d.Key }), fmt.Sprint("r", o.rotations))
			}
			for _, key := range o.written[d] {
				st.Equal(o.t, p.ip+" has its record "+key, slices.Contains(o.ledger.recordsOf(n), key), true)
			}
		}
	}
}
