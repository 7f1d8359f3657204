package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/internal/repair"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer/peertest"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/sleep"
	"github.com/pharos-registry/pharos/service/base/store"
)

// deployment simulates the pods of a StatefulSet on an external database. To keep a seed cheap, a pod
// runs only the storage, cluster and security parts of a node.
type deployment struct {
	deploymentPlan

	t      *testing.T
	db     *sharedDatabase
	ledger *writeLedger
	net    *peertest.Network
	log    *slog.Logger
	source cluster.Source

	pods      []*simulatedPod // the current pod of each name
	lingering []*simulatedPod // replaced pods that still run
	all       []*simulatedPod
	lostDisks int
	listed    sync.Map // the addresses in DNS

	sides       map[string]int // by peer address; only the hosts on one side reach each other
	lastSide    int
	wasDivided  atomic.Bool // a partition or a restart may have hidden a survivor
	databaseCut bool        // the outage also affects new pods
}

type deploymentPlan struct {
	size, subnet int
	useDNS       bool // each pod has a new address; otherwise the member list is fixed
	standalone   bool
	idle         bool // the pods do not write to the ledger
}

// deploy creates pods in a network of their own, but does not start them.
func (db *sharedDatabase) deploy(t *testing.T, ledger *writeLedger, plan deploymentPlan) *deployment {
	t.Helper()
	d := &deployment{
		deploymentPlan: plan, t: t, db: db, ledger: ledger, net: peertest.NewNetwork(), log: slog.New(slog.NewTextHandler(t.Output(), nil)),
		pods: make([]*simulatedPod, plan.size), sides: map[string]int{},
	}
	var list cluster.Static
	for i := range plan.size {
		list = append(list, d.create(i, t.TempDir()).ip+":8848")
	}
	d.source = list
	if plan.useDNS {
		d.source = cluster.DNS{Host: "pods", Port: 8848, Resolver: d}
	}
	return d
}

type simulatedPod struct {
	index    int
	ip, dir  string
	link     *databaseLink
	running  atomic.Pointer[Node]
	replaced atomic.Bool
	cancel   context.CancelFunc
	done     chan struct{}
}

func (p *simulatedPod) peerAddr() string { return p.ip + ":7848" }

// podFate is what happens to a pod that is replaced.
type podFate int

const (
	podStopped     podFate = iota
	podCrashed             // stops without reaching its peers or the database
	podLingering           // keeps running
	podPartitioned         // keeps running, and reaches only the database and the pods replaced with it
	podIsolated            // like podPartitioned, but without the database
	podFates
)

// simulate starts a cluster, calls faults, ends all faults, and checks the invariants. It returns the
// number of clusters that have written to the database.
func (db *sharedDatabase) simulate(t *testing.T, size int, useDNS bool, faults func(*deployment)) (clusters int) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		d := db.deploy(t, db.reset(t), deploymentPlan{size: size, useDNS: useDNS})
		defer func() {
			d.stop(podStopped, d.all...)
			time.Sleep(time.Minute) // Raft does not wait for its dials
		}()
		for _, p := range d.pods {
			d.start(p)
		}
		d.settle()
		faults(d)
		d.heal()
		d.stop(podCrashed, d.lingering...)
		d.settle()
		for _, p := range d.pods {
			d.ledger.verify(p.running.Load())
		}
		clusters = d.ledger.clusterCount()
		if clusters > 1 && d.lostDisks <= size/2 {
			t.Errorf("the cluster was rebuilt after the loss of only %d of %d disks", d.lostDisks, size)
		}
	})
	return clusters
}

// LookupHost implements cluster.Resolver.
func (d *deployment) LookupHost(context.Context, string) (ips []string, _ error) {
	for ip := range d.listed.Range {
		ips = append(ips, fmt.Sprint(ip))
	}
	return ips, nil
}

func (d *deployment) create(index int, dir string) *simulatedPod {
	number := index
	if d.useDNS {
		number = len(d.all) * 37 % 89 // a new address may be the lowest, which makes its node the candidate
	}
	p := &simulatedPod{index: index, ip: fmt.Sprint("10.0.", d.subnet, ".", 99-number), dir: dir, link: &d.db.links[d.db.used], done: make(chan struct{})}
	d.db.used++
	p.link.remaining.Store(noOutage)
	if d.databaseCut {
		p.link.remaining.Store(0)
	}
	for other := range d.sides {
		d.net.Reset(p.peerAddr(), other)
	}
	d.pods[index], d.all = p, append(d.all, p)
	d.moveTo(0, p)
	d.listed.Store(p.ip, true)
	return p
}

// start runs p until it is stopped. Like a container, it restarts if it cannot open the database.
func (d *deployment) start(p *simulatedPod) {
	ctx, cancel := context.WithCancel(d.t.Context())
	p.cancel = cancel
	go func() {
		defer close(p.done)
		for ctx.Err() == nil {
			n, err := d.build(ctx, p)
			if err == nil {
				d.run(ctx, p, n)
			} else {
				n.env.log.Info("failed to start", "error", err)
				sleep.For(ctx, 3*time.Second)
			}
			_ = n.Close()
		}
	}()
}

// build follows New, but provides the pod's host name and DNS.
func (d *deployment) build(ctx context.Context, p *simulatedPod) (*Node, error) {
	set := settings.Default()
	set.Data.Dir, set.Server.Bind, set.Outbound.Allow = p.dir, p.ip, []string{"loopback"}
	set.Cluster.Standalone, set.Cluster.SelfIP, set.Cluster.MemberList, set.Cluster.Secret = d.standalone, p.ip, []string{p.ip}, "the secret of a test"
	set.Storage.Platform, set.Storage.Sources = "mysql", []settings.DataSource{p.link.source}
	set.Auth.Mode = string(settings.AuthObserve)
	n := &Node{env: newEnv(&set, &Options{Log: d.log.With("pod", p.index, "ip", p.ip), Version: "test", Network: d.net.Host(p.peerAddr())})}
	s := startup{env: n.env}
	s.add(repair.Complete(p.dir))
	if file := filepath.Join(p.dir, datadir.NodeID); !datadir.Exists(file) {
		s.add(os.WriteFile(file, []byte(cluster.NewID(fmt.Sprint("pod-", p.index))), 0o600))
	}
	s.buildClusterInputs(ctx)
	s.buildAuthInputs()
	if len(s.problems) > 0 {
		return n, s.err()
	}
	n.env.inputs.memberSource = d.source
	err := n.buildStorage(ctx)
	if err == nil {
		n.cluster.readiness.WatchInstances(func() bool { return true })
		n.auth, err = newAuth(ctx, n.env, n.store, n.cluster)
	}
	return n, err
}

// run follows Node.Run, with the ledger instead of the client ports.
func (d *deployment) run(ctx context.Context, p *simulatedPod, n *Node) {
	g, gctx := errgroup.WithContext(ctx)
	stack := &loopStack{failed: make(chan error, 1)}
	if err := openPeerPort(gctx, n.cluster); err != nil {
		d.t.Error(err)
		p.cancel()
		return
	}
	n.startCluster(gctx, g, stack)
	for _, loop := range n.env.loops {
		g.Go(func() error { return loop(store.InBackground(gctx)) })
	}
	if !d.idle {
		g.Go(func() error { return keepWriting(n, d.ledger.writeConfig)(gctx) })
		g.Go(func() error { return keepWriting(n, d.ledger.writeRecord)(gctx) })
	}
	p.running.Store(n)
	err := g.Wait()
	p.running.Store(nil)
	switch err = n.env.scheduleRepair(ctx, errors.Join(err, n.cluster.stop(stack))); {
	case err == nil:
	case errors.Is(err, persistence.ErrUnavailable):
		n.env.log.Info("exited", "error", err)
	case !errors.Is(err, ErrRepair):
		d.t.Errorf("node %s exited: %v", p.ip, err)
	case !p.replaced.Load() && !d.wasDivided.Load():
		d.ledger.require(n) //nolint:contextcheck // the read must outlive the stopped node
	}
}

func (d *deployment) stop(fate podFate, pods ...*simulatedPod) {
	for _, p := range pods {
		if fate == podCrashed {
			d.separate(p)
			p.link.remaining.Store(0)
		}
		p.cancel()
	}
	for _, p := range pods {
		<-p.done
	}
}

func (d *deployment) podsAt(indexes []int) (pods []*simulatedPod) {
	for _, i := range indexes {
		pods = append(pods, d.pods[i])
	}
	return pods
}

// replace deletes pods together, and creates successors with empty disks at the given interval.
func (d *deployment) replace(fate podFate, interval time.Duration, indexes ...int) {
	if !d.useDNS { // the successor needs the address
		fate %= podLingering
	}
	d.log.Info("FAULT: replace", "pods", indexes, "fate", fate)
	old := d.podsAt(indexes)
	d.lostDisks += len(old)
	for _, p := range old {
		p.replaced.Store(true)
		d.listed.Delete(p.ip)
		if fate == podIsolated {
			p.link.remaining.Store(0)
		}
	}
	if fate < podLingering {
		d.stop(fate, old...)
	} else {
		d.lingering = append(d.lingering, old...)
		if fate > podLingering {
			d.separate(old...)
		}
	}
	d.ledger.requireCopy()
	for _, i := range indexes {
		time.Sleep(interval)
		d.start(d.create(i, d.t.TempDir()))
	}
}

// restart crashes pods, and starts successors on their disks.
func (d *deployment) restart(indexes ...int) {
	d.log.Info("FAULT: restart", "pods", indexes)
	d.wasDivided.Store(true)
	old := d.podsAt(indexes)
	d.stop(podCrashed, old...)
	for _, p := range old {
		d.listed.Delete(p.ip)
		d.start(d.create(p.index, p.dir))
	}
}

func (d *deployment) partition(indexes ...int) {
	d.log.Info("FAULT: partition", "pods", indexes)
	d.wasDivided.Store(true)
	d.separate(d.podsAt(indexes)...)
}

func (d *deployment) separate(pods ...*simulatedPod) {
	d.lastSide++
	d.moveTo(d.lastSide, pods...)
}

func (d *deployment) moveTo(side int, pods ...*simulatedPod) {
	for _, p := range pods {
		d.sides[p.peerAddr()] = side
		for other, otherSide := range d.sides {
			if otherSide == side {
				d.net.Join(p.peerAddr(), other)
			} else {
				d.net.Part(p.peerAddr(), other)
			}
		}
	}
}

// cutDatabase begins an outage for pods after a number of statements, and so within any transaction.
func (d *deployment) cutDatabase(after int64, indexes ...int) {
	d.log.Info("FAULT: database outage", "pods", indexes)
	pods := d.podsAt(indexes)
	if len(pods) == len(d.pods) {
		pods, d.databaseCut = d.all, true
	}
	for _, p := range pods {
		p.link.remaining.Store(after)
	}
}

func (d *deployment) healDatabase() {
	d.log.Info("FAULT: database outages end")
	d.ledger.requireCopy()
	d.databaseCut = false
	for _, p := range d.all {
		p.link.remaining.Store(noOutage)
	}
}

// heal ends all outages and partitions. The address of a crashed pod stays unresponsive.
func (d *deployment) heal() {
	d.healDatabase()
	d.log.Info("FAULT: partitions end")
	if len(d.lingering) > 0 { // a survivor may now receive records that they accepted after the rebuild
		d.wasDivided.Store(true)
	}
	d.moveTo(0, slices.Concat(d.pods, d.lingering)...)
}

// settle waits until every pod accepts writes, and has exactly the current pods as voters and members.
func (d *deployment) settle() {
	began := time.Now()
	for err := d.checkSettled(); err != nil; err = d.checkSettled() {
		time.Sleep(500 * time.Millisecond)
		if time.Since(began) > 90*time.Second {
			d.t.Fatalf("the cluster does not serve: %v", err)
		}
	}
	d.log.Info("settled", "after", time.Since(began), "clusters", d.ledger.clusterCount())
}

func (d *deployment) checkSettled() error {
	var nodes []*Node
	var voters []raftlog.Server
	for _, p := range d.pods {
		n := p.running.Load()
		if n == nil || n.cluster.readiness.IsStarting() {
			return fmt.Errorf("node %s is not ready", p.ip)
		}
		nodes, voters = append(nodes, n), append(voters, raftlog.Server{ID: n.cluster.id, Addr: p.peerAddr(), Voter: true})
	}
	for _, n := range nodes {
		servers, v := n.cluster.raft.Stats().Servers, n.cluster.members.View()
		if len(servers) != len(voters) || slices.ContainsFunc(servers, func(s raftlog.Server) bool { return !slices.Contains(voters, s) }) {
			return fmt.Errorf("node %s has the Raft group %v, want %v", v.Self, servers, voters)
		}
		if v.Removed || len(v.Members) != len(nodes) || len(v.Alive()) != len(nodes) {
			return fmt.Errorf("node %s has the members %v", v.Self, n.cluster.memberStates())
		}
	}
	for _, n := range nodes {
		if err := errors.Join(d.ledger.writeConfig(d.t.Context(), n), d.ledger.writeRecord(d.t.Context(), n)); err != nil {
			return fmt.Errorf("node %s: %w", n.cluster.self, err)
		}
	}
	return nil
}
