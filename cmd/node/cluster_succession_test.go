package node

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/base/store"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// rollingUpdate is a Deployment update in which a write makes the new server independent.
type rollingUpdate struct {
	downtime  time.Duration // of the new server, while the old server stops; it costs less than a long overlap
	fate      podFate       // of the old server
	meanwhile func(o *overlap, next *deployment)
	toCluster bool
	succeeds  bool
}

func testSuccession(t *testing.T) {
	t.Parallel()
	db := startSharedDatabase(t)
	writeInBackground := func(o *overlap, _ *deployment) {
		n := o.nodeOf(o.holder)
		op := persistence.PutDocument{Rows: 100, Kind: "job", Key: "position", Body: "{}"}
		_, err := n.store.Embedded.Write(store.InBackground(o.t.Context()), op)
		st.Must(o.t, err)
	}
	restartNext := func(o *overlap, next *deployment) {
		o.stopAs(podStopped, next)
		o.start(next)
	}
	rotate := func(o *overlap, _ *deployment) { o.rotate() }
	for name, updates := range map[string][]rollingUpdate{
		"successive updates": {
			{meanwhile: writeInBackground, succeeds: true}, {meanwhile: restartNext, succeeds: true}, {toCluster: true, succeeds: true},
		},
		"ten minutes":                    {{downtime: 590 * time.Second, succeeds: true}, {downtime: 601 * time.Second}},
		"a request has changed the copy": {{meanwhile: rotate}, {succeeds: true}},
		"the holder crashes":             {{fate: podCrashed}},
	} {
		t.Run(name, func(t *testing.T) {
			db.simulateOverlap(t, 0, func(o *overlap) {
				o.holder = o.addWith(deploymentPlan{size: 1, standalone: true})
				o.rotate()
				for i, u := range updates {
					o.update(u, deploymentPlan{size: 1, standalone: !u.toCluster, subnet: i + 1})
				}
			})
		})
	}
}

// update replaces the holder. If the new server does not succeed it, an operator makes it the holder.
func (o *overlap) update(u rollingUpdate, plan deploymentPlan) {
	old := o.holder
	o.verify(old)
	next, key := o.addWith(plan), o.ledger.newKey()
	o.put(next, ledgerKind, key, "{}")
	o.written[next] = []string{key}
	if u.meanwhile != nil {
		u.meanwhile(o, next)
		o.verify(old)
	}
	if u.downtime > 0 {
		o.stopAs(podStopped, next)
	}
	o.stopAs(u.fate, old)
	if u.downtime > 0 {
		time.Sleep(u.downtime)
		o.start(next)
	}
	time.Sleep(10 * time.Second)

	n := o.nodeOf(next)
	kept, err := filepath.Glob(filepath.Join(next.pods[0].dir, "former-copy-*", datadir.Database))
	st.Must(o.t, err)
	warns := strings.Contains(n.store.embeddedDB.Standing().LocalChangeWarning(), "pharos database take-over")
	want := "0 true true"
	if u.succeeds {
		want = "1 false false"
	}
	st.Equal(o.t, "former copies, alarm, warning", fmt.Sprint(len(kept), n.copier.Unheld(), warns), want)
	if !u.succeeds {
		_, _, err := n.copier.TakeOver(o.t.Context())
		st.Must(o.t, err)
	}
	o.verify(next)
	o.rotate()
}

// A twin waits for the heartbeats of the holder to end, although the database works.
func testTwinLog(t *testing.T) {
	t.Parallel()
	startSharedDatabase(t).simulateOverlap(t, 0, func(o *overlap) {
		o.holder = o.addWith(deploymentPlan{size: 1})
		file, err := os.Create(filepath.Join(o.t.TempDir(), "log"))
		st.Must(o.t, err)
		o.t.Cleanup(func() { _ = file.Close() })
		twin := o.db.deploy(o.t, o.ledger, deploymentPlan{size: 1, idle: true})
		twin.log = slog.New(slog.NewTextHandler(file, nil))
		o.start(twin)
		log, err := os.ReadFile(file.Name())
		st.Must(o.t, err)
		if !bytes.Contains(log, []byte("resolve and reach its members")) || bytes.Contains(log, []byte("database is unavailable")) {
			o.t.Errorf("the twin's log is\n%s", log)
		}
	})
}

// simulateOverlap calls steps in fake time, and then stops all servers.
func (db *sharedDatabase) simulateOverlap(t *testing.T, seed uint64, steps func(*overlap)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		o := &overlap{t: t, r: rand.New(rand.NewPCG(seed, 0)), db: db, ledger: db.reset(t), written: map[*deployment][]string{}}
		defer func() {
			for _, d := range o.running {
				d.stop(podStopped, d.pods...)
			}
			time.Sleep(time.Minute) // Raft does not wait for its dials
		}()
		steps(o)
	})
}

// addWith starts an empty server.
func (o *overlap) addWith(plan deploymentPlan) *deployment {
	plan.idle = true
	d := o.db.deploy(o.t, o.ledger, plan)
	d.log = d.log.With("server", len(o.running)+len(o.stopped))
	d.log.Info("STEP: add", "size", plan.size, "standalone", plan.standalone, "subnet", plan.subnet)
	o.start(d)
	return d
}

func (o *overlap) stopAs(fate podFate, d *deployment) {
	d.log.Info("STEP: stop", "fate", fate)
	d.stop(fate, d.pods...)
	o.running = slices.DeleteFunc(o.running, func(x *deployment) bool { return x == d })
}
