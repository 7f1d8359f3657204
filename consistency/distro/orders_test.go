package distro_test

import (
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/peer/peertest"
	"github.com/pharos-registry/pharos/service/naming" //nolint:depguard // the test needs the real store
)

// relocation is a client's move from node 0 to another connection. The close of its old connection
// and its new registration can happen in either order.
type relocation struct {
	name   string
	to     int  // the node of the new connection
	drain  bool // the client was redirected
	paused bool // node 0 was just paused
	ips    []string
}

// TestEveryOrder visits every state that three real registries can reach while a client moves. Any
// state that any node has had of a record is a message, which covers pushes, replies and repairs.
// Each message can arrive at any node, at any later time, any number of times or never. Every node
// must list the instances throughout, and from every state the queued changes must lead to agreement.
func TestEveryOrder(t *testing.T) {
	one, two := []string{"10.1.0.1"}, []string{"10.1.0.1", "10.1.0.2"}
	for _, move := range []relocation{
		{name: "reconnect", to: 1, ips: one},
		{name: "reconnect to the same node", ips: one},
		{name: "reconnect of a batch", to: 1, ips: two},
		{name: "reconnect after a pause", to: 1, paused: true, ips: one},
		{name: "reconnect of a batch after a pause", to: 1, paused: true, ips: two},
		{name: "drain", to: 1, drain: true, ips: one},
		{name: "drain of a batch", to: 1, drain: true, ips: two},
	} {
		t.Run(move.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := &explorer{relocation: move, t: t}
				for i := range x.registries {
					x.addNode(i)
				}
				x.explore()
			})
		})
	}
}

// orderEvent is a client's action or the name of a message, and the node that receives it.
type orderEvent struct {
	what string
	node int
}

const closeOld, registerNew = "close", "register"

type explorer struct {
	relocation
	orderRun

	t          *testing.T
	registries [3]*naming.Service
	syncers    [3]distro.Manual
	runs       int
}

// orderRun is one sequence of events. Each has its own service and connections on the same nodes.
type orderRun struct {
	key          naming.Key
	oldID, newID string // connection IDs
	path         []orderEvent
	ids          []string            // record IDs; the old connection's IDs come first
	revisions    map[string][]uint64 // by record ID
	queued       [3][]string
	states       [3]string
	messages     map[string][]distro.Record
}

func (x *explorer) must(err error) {
	if err != nil {
		x.t.Fatal(err)
	}
}

func (x *explorer) addNode(i int) {
	all, log := cluster.Static{"10.0.0.0:8848", "10.0.0.1:8848", "10.0.0.2:8848"}, slog.New(slog.DiscardHandler)
	id, listen := fmt.Sprint("id", i), fmt.Sprintf("10.0.0.%d:7848", i)
	secret, err := peer.SharedSecret("every order")
	x.must(err)
	p, err := peer.New(peer.Options{
		Self: peer.Ident{ID: id, Member: all[i]}, Listen: listen, Credentials: secret, Transport: peertest.NewNetwork().Host(listen), Logger: log,
	})
	x.must(err)
	x.t.Cleanup(func() { _ = p.Close() })
	members, err := cluster.New(cluster.Options{ID: id, Self: all[i], Peer: p, Source: all, Logger: log, Meta: func() cluster.Meta { return cluster.Meta{} }})
	x.must(err)
	x.must(members.Load(x.t.Context()))
	s, err := naming.New(naming.Options{Log: log, Paused: func() bool { return x.paused && i == 0 }})
	x.must(err)
	syncer, err := distro.New(s.DistroOptions(distro.Options{Peer: p, Members: members, Logger: log}))
	x.must(err)
	s.Remember(filepath.Join(x.t.TempDir(), id), false) // its observer removes replaced instances
	s.Replicate(naming.Spread{Syncer: syncer, Ring: distro.NewRing(members), Members: members, Peer: p})
	s.Observe(func(string, []naming.Key) { x.checkListed(i) }) // also sees the states within a merge
	x.registries[i], x.syncers[i] = s, distro.NewManual(x.t.Context(), syncer)
}

// explore searches breadth first, so a failure shows a shortest sequence.
func (x *explorer) explore() {
	seen := map[string]bool{}
	for paths := [][]orderEvent{nil}; len(paths) > 0; paths = paths[1:] {
		x.replay(paths[0])
		before := x.state()
		for _, e := range x.possibleEvents() {
			x.apply(e)
			after := x.state()
			if after == before {
				continue
			}
			if !seen[after] {
				seen[after], paths = true, append(paths, append(slices.Clone(paths[0]), e))
			}
			x.replay(paths[0])
		}
		x.checkConvergence()
	}
	x.t.Logf("visited %d states", len(seen))
}

func (x *explorer) replay(path []orderEvent) {
	x.runs++
	n := strconv.Itoa(x.runs)
	x.orderRun = orderRun{
		key: naming.Key{Namespace: "public", Group: "G", Service: n}, oldID: "old" + n, newID: "new" + n,
		revisions: map[string][]uint64{}, messages: map[string][]distro.Record{},
	}
	x.publish(0, x.oldID, x.ips)
	x.collect(0)
	x.flush()
	for _, e := range path {
		x.apply(e)
	}
}

func (x *explorer) publish(node int, connection string, ips []string) {
	time.Sleep(time.Millisecond) // gives each registration its own timestamp
	batch := make([]naming.Registration, len(ips))
	for i, ip := range ips {
		batch[i].IP, batch[i].Port, batch[i].Cluster = ip, 80, "DEFAULT"
		batch[i].Weight, batch[i].Healthy, batch[i].Enabled = 1, true, true
	}
	x.registries[node].Connect(connection, ips[0])
	x.must(x.registries[node].Publish(connection, x.key, batch))
}

func (x *explorer) happened(what string) bool {
	return slices.ContainsFunc(x.path, func(e orderEvent) bool { return e.what == what })
}

func (x *explorer) state() string {
	return fmt.Sprint(x.happened(closeOld), x.happened(registerNew), x.states, slices.Sorted(maps.Keys(x.messages)))
}

func (x *explorer) possibleEvents() (all []orderEvent) {
	if !x.happened(registerNew) {
		all = append(all, orderEvent{registerNew, x.to})
	}
	// An ordinary close has no grace period, so it ends the lease unless the successor has arrived.
	if !x.happened(closeOld) && (x.drain || x.paused || strings.Count(x.states[0], "new") == len(x.ips)) {
		all = append(all, orderEvent{closeOld, 0})
	}
	for _, name := range slices.Sorted(maps.Keys(x.messages)) {
		for node := range x.registries {
			all = append(all, orderEvent{name, node})
		}
	}
	return all
}

func (x *explorer) apply(e orderEvent) {
	x.path = append(x.path, e)
	switch {
	case e.what == registerNew:
		x.publish(e.node, x.newID, slices.Concat(x.ips[1:], x.ips[:1])) // SDKs do not preserve the order
	case e.what == closeOld && x.drain:
		x.registries[0].Moving(x.oldID)
	case e.what == closeOld:
		x.registries[0].Lose(x.oldID, 0)
	case x.messages[e.what] == nil:
		x.t.Fatalf("%v is not reproducible", x.path)
	default:
		x.syncers[e.node].Deliver(x.messages[e.what])
	}
	x.checkListed(e.node)
	x.collect(e.node)
}

// collect records the state of a node, and the messages that it could send now.
func (x *explorer) collect(node int) {
	for _, id := range x.syncers[node].TakeQueued() {
		x.queued[node] = append(x.queued[node], id)
		if !slices.Contains(x.ids, id) {
			x.ids = append(x.ids, id)
		}
	}
	var names []string
	for _, id := range x.ids {
		message, err := x.syncers[node].Write(id)
		x.must(err)
		if len(message) > 0 {
			name := x.describe(message)
			x.messages[name], names = message, append(names, name)
		}
	}
	x.states[node] = strings.Join(names, ",")
}

// describe returns a name for a message that is the same in every run. For example, "+new1.0-old0.1"
// is the first revision of record 1, and a tombstone that is the second revision of record 0.
func (x *explorer) describe(message []distro.Record) string {
	var b strings.Builder
	for _, r := range message {
		if !slices.Contains(x.revisions[r.ID], r.Rev) {
			x.revisions[r.ID] = append(x.revisions[r.ID], r.Rev)
		}
		sign := "+"
		if r.Gone {
			sign = "-"
		}
		fmt.Fprintf(&b, "%s%.3s%d.%d", sign, r.ID, slices.Index(x.ids, r.ID), slices.Index(x.revisions[r.ID], r.Rev))
	}
	return b.String()
}

// flush delivers the queued changes, as the links do by retrying, until no new ones follow.
func (x *explorer) flush() {
	for range 10 {
		for from, ids := range x.queued {
			x.queued[from] = x.queued[from][len(ids):]
			for _, id := range ids {
				message, err := x.syncers[from].Write(id)
				x.must(err)
				for _, to := range []int{(from + 1) % 3, (from + 2) % 3} {
					x.syncers[to].Deliver(message)
					x.collect(to)
				}
			}
		}
	}
	if len(slices.Concat(x.queued[:]...)) > 0 {
		x.t.Fatalf("replication does not end after %v", x.path)
	}
}

func (x *explorer) checkListed(node int) {
	if len(x.path) == 0 { // the first registration is still replicating
		return
	}
	listed := map[string]bool{}
	for _, in := range x.registries[node].View(x.key).Instances {
		listed[in.IP] = true
	}
	if len(listed) != len(x.ips) {
		x.t.Fatalf("node %d lists %d of %d live instances after %v", node, len(listed), len(x.ips), x.path)
	}
}

// checkConvergence completes the move, and checks that all nodes have only the new records.
func (x *explorer) checkConvergence() {
	for _, e := range []orderEvent{{registerNew, x.to}, {closeOld, 0}} {
		if !x.happened(e.what) {
			x.apply(e)
		}
		x.flush()
	}
	for _, state := range x.states {
		if state != x.states[0] || strings.Contains(state, "+old") || !strings.Contains(state, "-old") {
			x.t.Fatalf("the nodes end with %q after %v", x.states, x.path)
		}
	}
}
