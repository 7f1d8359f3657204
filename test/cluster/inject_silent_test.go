//go:build linux

package cluster

import (
	"net/http"
	"slices"
	"strings"
)

// silentFaults are the faults that only the extended suite injects on every storage type. Except
// for the drain, they close no socket.
func silentFaults() []fault {
	return []fault{
		{name: "dropped packets, one node", inject: dropAround, weight: 3},
		{name: "dropped packets, one way", inject: dropOneWay},
		{name: "dropped packets, one link", inject: dropBetween, weight: 2},
		{name: "power loss", inject: func(w *workload) { losePower(w, w.pickNode()) }, weight: 2},
		{name: "power loss of the leader", inject: func(w *workload) { losePower(w, w.l.leader()) }},
		{name: "stalled disk", inject: func(w *workload) { stallDisk(w, w.pickNode()) }},
		{name: "stalled disk of the leader", inject: func(w *workload) { stallDisk(w, w.l.leader()) }},
		{name: "drain", inject: drain},
	}
}

// dropFor drops the matching packets for the duration of the fault.
func (w *workload) dropFor(matches []string) {
	w.l.firewall.drop(matches...)
	sleep(w.faultDuration)
	w.l.logf("heal")
	w.l.firewall.heal()
}

// dropAround partitions a node from the other nodes. Clients and the database still reach it.
func dropAround(w *workload) {
	n, f := w.pickNode(), w.l.firewall
	w.l.logf("drop the packets between node %d and its peers", n.number)
	var matches []string
	for _, peer := range w.l.running() {
		if peer != n {
			matches = slices.Concat(matches, f.sent(n, peer), f.sent(peer, n))
		}
	}
	w.dropFor(matches)
}

func dropOneWay(w *workload) {
	n := w.pickNode()
	w.l.logf("drop the packets from node %d to its peers", n.number)
	var matches []string
	for _, peer := range w.l.running() {
		if peer != n {
			matches = append(matches, w.l.firewall.sent(n, peer)...)
		}
	}
	w.dropFor(matches)
}

func dropBetween(w *workload) {
	up, f := w.l.running(), w.l.firewall
	i := w.l.rand.IntN(len(up))
	a, b := up[i], up[(i+1)%len(up)]
	w.l.logf("drop the packets between nodes %d and %d", a.number, b.number)
	w.dropFor(append(f.sent(a, b), f.sent(b, a)...))
}

// losePower drops all packets of a node and then kills it, so that its peers, its clients and the
// database see their connections stay open.
func losePower(w *workload, n *node) {
	w.l.logf("node %d loses power", n.number)
	n.unresponsive.Store(true)
	defer n.unresponsive.Store(false)
	listens, _, _ := strings.Cut(n.Addr(), ":")
	w.l.firewall.drop(slices.Concat(host(listens), host(n.advertised), []string{w.l.firewall.openedBy(n)})...)
	w.l.kill(n)
	sleep(w.faultDuration)
	w.l.firewall.heal()
	w.l.start(n)
}

// drain drains a node. Clients can be served while a peer is still recovering from a stalled or full
// disk, but the node then refuses to drain. No other API reports both conditions.
func drain(w *workload) {
	n := w.pickNode()
	w.l.logf("drain node %d", n.number)
	w.l.waitUntil("the other nodes form a quorum", func() string {
		r := n.callPatiently(w.ctx, http.MethodPut, "/v3/admin/core/drain", nil, w.l.console()...)
		if r.status == http.StatusConflict || r.status == http.StatusServiceUnavailable {
			return r.String()
		}
		if !r.ok() {
			w.l.t.Fatalf("drain node %d: %s", n.number, r)
		}
		return ""
	})
	sleep(w.faultDuration)
	w.l.must(n, http.MethodDelete, "/v3/admin/core/drain", nil)
}
