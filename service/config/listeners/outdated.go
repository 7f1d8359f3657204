package listeners

import (
	"cmp"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service/base/inventory"
	"github.com/pharos-registry/pharos/service/config"
)

// settleTime is how long the nodes may need to agree on which of them lists an outdated client; see
// config.Service.ReconcileLags.
const settleTime = 3 * time.Second

// withoutStalePolls removes the outdated listeners whose client has since polled another node. A node
// removes such listeners itself, but only after a short delay.
func withoutStalePolls(it *config.Item, lines []Line) []Line {
	if !slices.ContainsFunc(lines, func(l Line) bool { return l.State == Behind && l.Polls() }) {
		return lines
	}
	type poller struct {
		inventory.Identity
		agent, tag string
	}
	clientOf := func(l *Line) poller { return poller{l.Identity(), l.Agent, l.Tag} }
	settledBefore := time.Now().Add(-settleTime).UnixMilli()
	currentOn := map[poller][]string{}  // by client, the nodes on which it polls with the current content
	latestOutdated := map[poller]Line{} // by client, its latest poll that became outdated within settleTime
	for i := range lines {
		l := &lines[i]
		client := clientOf(l)
		switch {
		case !l.Polls(): // only long polls move between nodes
		case l.State != Behind && l.MD5 == it.MD5(l.Viewer()):
			currentOn[client] = append(currentOn[client], l.Node)
		case l.State == Behind && l.Since > max(settledBefore, latestOutdated[client].Since):
			latestOutdated[client] = *l
		}
	}
	return slices.DeleteFunc(lines, func(l Line) bool {
		if l.State != Behind || !l.Polls() {
			return false
		}
		// An outdated poll is stale if another node has a later outdated poll, or a current poll, of the
		// client.
		if latest, ok := latestOutdated[clientOf(&l)]; ok && latest.Node != l.Node {
			return true
		}
		return slices.ContainsFunc(currentOn[clientOf(&l)], func(node string) bool { return node != l.Node })
	})
}

// compareOutdatedFirst orders outdated listeners first, longest outdated first, and otherwise like
// Compare.
func compareOutdatedFirst(x, y Line) int {
	switch {
	case x.State == Behind && y.State == Behind:
		return cmp.Or(cmp.Compare(x.Since, y.Since), Compare(x, y))
	case x.State == Behind:
		return -1
	case y.State == Behind:
		return 1
	default:
		return Compare(x, y)
	}
}
