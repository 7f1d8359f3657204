//go:build linux

package cluster

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// setSize is the number of configs in a change set.
const setSize = 12

// changeSets writes increasing versions to all configs of a group, one change set per version. If
// the outcome of a set is unknown, the leader may complete it later, so the writer continues with
// a new group.
type changeSets struct {
	w   *workload
	now chan struct{} // makes the writer skip its pause

	mu     sync.Mutex // guards the following field and the groups
	groups []*setGroup
}

type setGroup struct {
	name     string
	acked    int  // the last version that was acknowledged, or seen on all nodes
	sent     int  // the last version that may have been accepted
	verified bool // not written since it was last found complete
}

func (s *changeSets) write() {
	ctx, r := s.w.ctx, rand.New(rand.NewPCG(s.w.seed, 7000))
	for g := (*setGroup)(nil); s.w.gate.enter(ctx); {
		if g == nil {
			s.mu.Lock()
			g = &setGroup{name: fmt.Sprint("SET-", len(s.groups))}
			s.groups = append(s.groups, g)
			s.mu.Unlock()
		}
		if !s.apply(s.w.randomNode(r), g) {
			g = nil
		}
		s.w.gate.leave()
		select {
		case <-ctx.Done():
			return
		case <-s.now:
		case <-time.After(10 * s.w.pace):
		}
	}
}

// apply writes the next version to a group, and reports whether the outcome is known.
func (s *changeSets) apply(n *node, g *setGroup) bool {
	s.mu.Lock()
	version := g.sent + 1
	s.mu.Unlock()
	var changes []string
	for i := range setSize {
		changes = append(changes, fmt.Sprintf(`{"groupName":%q,"dataId":"c%d","expect":"any","type":"text","content":"%d"}`, g.name, i, version))
	}
	r := n.call(s.w.ctx, http.MethodPost, "/v3/console/ext/config/apply", values("namespaceId", "public", "content", "["+strings.Join(changes, ",")+"]"), s.w.l.console()...)
	if !r.sent || isRejected(r) {
		s.w.ledger.countEvent("change set rejected")
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	g.sent, g.verified = version, false
	if !r.ok() {
		s.w.ledger.countEvent("change set unknown")
		s.w.l.logf("change set %d of %s at node %d: %v", version, g.name, n.number, r)
		return false
	}
	s.w.ledger.countEvent("change set")
	g.acked = version
	var applied struct{ Data struct{ Done int } }
	if json.Unmarshal([]byte(r.body), &applied) != nil || applied.Data.Done != setSize {
		s.w.violation("node %d applied only a part of change set %d of %s: %v", n.number, version, g.name, r)
	}
	return true
}

// writeNow starts a change set immediately, so that the next fault may interrupt it.
func (s *changeSets) writeNow() {
	select {
	case s.now <- struct{}{}:
	default:
	}
}

// recheck makes findIncomplete read all groups again.
func (s *changeSets) recheck() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, g := range s.groups {
		g.verified = false
	}
}

// findIncomplete describes a group whose configs differ from each other or from the acknowledged
// version on some node, or returns "". The gate must be closed.
func (s *changeSets) findIncomplete() string {
	s.mu.Lock()
	groups := slices.Clone(s.groups)
	s.mu.Unlock()
	for _, g := range groups {
		if g.verified {
			continue
		}
		seen, version := map[int][]string{}, 0
		for _, n := range s.w.l.running() {
			for i := range setSize {
				r := n.call(s.w.ctx, http.MethodGet, "/v1/cs/configs", values("group", g.name, "dataId", fmt.Sprint("c", i)))
				if !r.ok() && r.status != http.StatusNotFound {
					return fmt.Sprintf("node %d: %v", n.number, r)
				}
				version, _ = strconv.Atoi(r.body) // 0 if there is no such config
				seen[version] = append(seen[version], fmt.Sprintf("%d/c%d", n.number, i))
			}
		}
		if len(seen) != 1 || version < g.acked || version > g.sent {
			return fmt.Sprintf("%s has the versions %v (node/config), want all %d or all %d", g.name, seen, g.acked, g.sent)
		}
		s.mu.Lock()
		g.acked, g.verified = version, true
		s.mu.Unlock()
	}
	return ""
}
