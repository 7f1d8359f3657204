//go:build linux

package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/server"
	"github.com/pharos-registry/pharos/test/wait"
)

// fault is a way to break a cluster. Its inject function repairs the cluster before it returns.
type fault struct {
	name      string
	do        func(*world)
	smallDisk bool // requires the node with the small disk
	weight    int  // relative frequency in random runs; 0 counts as 1
}

// faultDuration is long enough for the other nodes to notice a fault. They mark a member as down
// after four missed pings.
const down = 8 * time.Second

func faults() []fault {
	return []fault{
		{name: "kill -9", do: killOne},
		{name: "kill -9 the leader of the log", do: killLeader},
		{name: "kill -9 and start at once", do: killBriefly},
		{name: "kill -9 all", do: killAll},
		{name: "SIGSTOP", do: freeze, weight: 3},
		{name: "partition, packets lost", do: isolate(weather{hold: true})},
		{name: "partition, connections refused", do: isolate(weather{reset: true})},
		{name: "partition, one way", do: oneWay},
		{name: "partition between two", do: between},
		{name: "delays and losses", do: badWeather},
		{name: "full disk", do: fill, smallDisk: true},
		{name: "wiped data directory", do: wipe},
		{name: "changed address", do: move},
		{name: "replaced member", do: replace},
		{name: "rolling restart", do: roll},
	}
}

// pickNode returns a random running node.
func (w *world) one() *node {
	up := w.l.running()
	return up[w.l.rand.IntN(len(up))]
}

// pickRestartable returns a random running node other than w.neverRestarted.
func (w *world) mortal() *node {
	for {
		if n := w.one(); n != w.spared {
			return n
		}
	}
}

func killOne(w *world) {
	n := w.mortal()
	w.l.kill(n)
	rest(w.lasts)
	w.l.start(n)
}

func stopOne(w *world) {
	n := w.mortal()
	w.l.stop(n)
	rest(w.lasts)
	w.l.start(n)
}

func killLeader(w *world) {
	n := w.l.leader()
	w.l.kill(n)
	rest(w.lasts)
	w.l.start(n)
}

func killBriefly(w *world) {
	for range 3 {
		n := w.mortal()
		w.l.kill(n)
		w.l.start(n)
	}
}

// killAll kills and restarts all nodes together. The clients' next heartbeats restore the ephemeral
// instances.
func killAll(w *world) {
	all := w.l.running()
	w.lost.Store(true)
	defer w.lost.Store(false)
	for _, n := range all {
		w.unlook(n)
	}
	for _, n := range all {
		w.l.kill(n)
	}
	for _, n := range all {
		w.l.launch(n)
	}
	for _, n := range all {
		n.WaitReady(wait.Limit)
		w.l.say("node %d is ready after %v", n.number, n.Ready.Round(time.Millisecond))
	}
	w.settle()
	for _, n := range all {
		w.look(n)
	}
}

func freeze(w *world) {
	n := w.one()
	w.l.say("SIGSTOP node %d", n.number)
	n.unresponsive.Store(true)
	defer n.unresponsive.Store(false)
	n.Signal(syscall.SIGSTOP)
	rest(w.lasts)
	w.l.say("SIGCONT node %d", n.number)
	n.Signal(syscall.SIGCONT)
}

func isolate(bad weather) func(*world) {
	return func(w *world) {
		n := w.one()
		w.l.say("isolate node %d: %+v", n.number, bad)
		for _, o := range w.l.running() {
			w.l.mesh.set(n.number, o.number, bad)
			w.l.mesh.set(o.number, n.number, bad)
		}
		rest(w.lasts)
		w.l.say("heal")
		w.l.mesh.heal()
	}
}

// partitionOneWay blocks the traffic from one node to its peers, but not the traffic to that node.
func oneWay(w *world) {
	n := w.one()
	w.l.say("nobody hears node %d", n.number)
	for _, o := range w.l.running() {
		w.l.mesh.set(n.number, o.number, weather{hold: true})
	}
	rest(w.lasts)
	w.l.say("heal")
	w.l.mesh.heal()
}

// partitionPair blocks the link between two nodes. Both can still reach the third node.
func between(w *world) {
	up := w.l.running()
	i := w.l.rand.IntN(len(up))
	a, b := up[i], up[(i+1)%len(up)]
	w.l.say("cut nodes %d and %d apart", a.number, b.number)
	w.l.mesh.set(a.number, b.number, weather{hold: true})
	w.l.mesh.set(b.number, a.number, weather{hold: true})
	rest(w.lasts)
	w.l.say("heal")
	w.l.mesh.heal()
}

func badWeather(w *world) {
	bad := weather{delay: 20*time.Millisecond + time.Duration(w.l.rand.IntN(80))*time.Millisecond, loss: 0.1}
	w.l.say("all links: %+v", bad)
	for _, a := range w.l.running() {
		for _, b := range w.l.running() {
			if a != b {
				w.l.mesh.set(a.number, b.number, bad)
			}
		}
	}
	rest(w.lasts)
	w.l.say("heal")
	w.l.mesh.heal()
}

// fillDisk fills a node's disk. The node may continue or exit, but must not lose or invent data. It
// must start again once there is space.
func fill(w *world) {
	n := w.l.small
	var st syscall.Statfs_t
	if err := syscall.Statfs(n.Dir, &st); err != nil {
		w.l.t.Fatal(err)
	}
	filler := filepath.Join(n.Dir, "filler")
	w.l.say("fill the disk of node %d, %d KB were free", n.number, int64(st.Bavail)*st.Bsize>>10)
	f, err := os.Create(filler)
	if err != nil {
		w.l.t.Fatal(err)
	}
	chunk := make([]byte, 4<<10)
	for err == nil {
		_, err = f.Write(chunk)
	}
	_ = f.Close()
	if !errors.Is(err, syscall.ENOSPC) {
		w.l.t.Fatalf("fill the disk: %v", err)
	}
	rest(w.lasts)
	if err := os.Remove(filler); err != nil {
		w.l.t.Fatal(err)
	}
	if !n.Running() {
		w.l.say("node %d has stopped, its last words: %s", n.number, lastLine(n.Log()))
		w.l.kill(n)
		w.l.start(n)
		return
	}
	w.l.say("node %d runs; it has space again", n.number)
	if w.extended {
		n.WaitReady(wait.Limit)
		return
	}
	if ok, _ := n.ready(w); !ok { // restart the unready node, as an operator would
		w.l.say("node %d is not ready, start it again", n.number)
		w.l.kill(n)
		w.l.start(n)
	}
}

func lastLine(log string) string {
	lines := strings.Split(strings.TrimSpace(log), "\n")
	return lines[len(lines)-1]
}

func (n *node) ready(w *world) (ok bool, why string) {
	r := n.call(w.ctx, http.MethodGet, "/v1/console/health/readiness", nil)
	return r.ok(), r.String()
}

// wipeNode restarts a node with an empty data directory.
func wipe(w *world) {
	n := w.one()
	w.l.kill(n)
	w.l.say("wipe the data directory of node %d", n.number)
	if err := empty(n.Dir); err != nil {
		w.l.t.Fatal(err)
	}
	w.l.start(n)
}

func empty(dir string) error {
	names, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range names {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
	}
	return err
}

// changeAddress restarts a node with a new address. The other nodes are not reconfigured.
func move(w *world) {
	n := w.one()
	w.l.kill(n)
	known, host := w.l.address()
	was := fmt.Sprintf("%s:%d", n.known, n.Port)
	w.l.say("node %d moves from %s to %s", n.number, n.known, known)
	n.known = known
	n.Change(func(o *server.Options) {
		o.Host = host
		o.Settings["nacos.inetutils.ip-address"] = known
		o.Settings["nacos.member.list"] = strings.Replace(o.Settings["nacos.member.list"], was, fmt.Sprintf("%s:%d", known, n.Port), 1)
	})
	w.l.front(n, known, host)
	w.l.start(n)
}

// replaceNode kills a node, removes it from the cluster, and adds an empty node that is configured
// only with the other nodes' addresses.
func replace(w *world) {
	old := w.one()
	w.unlook(old)
	w.l.kill(old)
	rest(time.Second)
	w.l.remove(old)
	rest(time.Second)
	n := w.l.join()
	w.look(n)
}

// rollingRestart restarts the nodes one at a time. TestUpgrade does the same across two versions.
func roll(w *world) {
	for _, n := range w.l.running() {
		w.l.stop(n)
		w.l.start(n)
	}
}

// mountSmallDisk mounts a 64 MB tmpfs on dir until the test ends. It reports whether the mount
// succeeded.
func mountSmall(t *testing.T, dir string) bool {
	t.Helper()
	if os.Geteuid() != 0 {
		return false
	}
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=64m,mode=0700"); err != nil {
		t.Logf("mount a small disk: %v", err)
		return false
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Errorf("unmount: %v", err)
		}
	})
	return true
}

// removeMember permanently removes a node from the cluster, as an operator would.
func (l *lab) remove(old *node) {
	l.t.Helper()
	peer := net.JoinHostPort(old.known, strconv.Itoa(old.Port-1000))
	ask := fmt.Sprintf(`{"command":"removePeer","value":%q}`, peer)
	header := append(l.bearer(), "Content-Type", "application/json")
	l.until("a dead node is removed", func() string {
		for _, n := range l.running() {
			if r := n.send(context.Background(), wait.Limit, http.MethodPost, "/v1/core/ops/raft", strings.NewReader(ask), header...); r.ok() && strings.Contains(r.body, `"code":200`) {
				return ""
			} else if why := r.String(); n == l.running()[0] {
				l.say("remove node %d by node %d: %s", old.number, n.number, why)
			}
		}
		return "no node does it"
	})
}

// joinNewNode starts an empty node that joins through the running nodes.
func (l *lab) join() *node {
	l.t.Helper()
	known, host := l.address()
	var others []string
	for _, n := range l.running() {
		others = append(others, n.member())
	}
	set := maps.Clone(l.cluster.Settings)
	delete(set, "nacos.member.list")
	set["nacos.inetutils.ip-address"] = known
	set["pharos.cluster.join"] = strings.Join(others, ",")
	n := l.add(server.New(l.t, server.Options{Host: host, Settings: set}), known, host)
	l.say("node %d joins as %s", n.number, n.member())
	l.start(n)
	return n
}
