//go:build linux

package nodetest_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// change is a write that an operator attempts during a fault.
type change struct {
	name    string
	attempt func(node int) (acknowledged bool)
	observe func(node int) string // returns the state that the change affects
	before  string                // the state if it has no effect
	after   string                // the state if it takes effect
}

// newChange returns c with c.before set to the current state.
func newChange(c change) change {
	c.before = c.observe(0)
	return c
}

// checkChange checks that a change took effect on all nodes, or on none if it was not acknowledged.
func (s *simulation) checkChange(c change, acknowledged bool) {
	var seen []string
	for node := range s.up {
		seen = append(seen, c.observe(node))
	}
	if states := slices.Compact(slices.Clone(seen)); len(states) > 1 || (states[0] != c.after && (acknowledged || states[0] != c.before)) {
		s.failf("after %s from %q to %q (acknowledged: %t), the nodes have %q", c.name, c.before, c.after, acknowledged, seen)
	}
}

// changeSet writes version to several configs at once.
func (s *simulation) changeSet(version int) change {
	const size = 5
	return newChange(change{
		name: "a change set", after: strings.Repeat(strconv.Itoa(version), size),
		attempt: func(node int) bool {
			var changes []string
			for i := range size {
				changes = append(changes, fmt.Sprintf(`{"groupName":"G","dataId":"c%d","expect":"any","type":"text","content":"%d"}`, i, version))
			}
			status, _ := s.call(node, http.MethodPost, "/v3/console/ext/config/apply", "namespaceId", "public", "content", "["+strings.Join(changes, ",")+"]")
			return status == http.StatusOK
		},
		observe: func(node int) string {
			var contents strings.Builder
			for i := range size {
				if status, content := s.call(node, http.MethodGet, "/v1/cs/configs", "group", "G", "dataId", fmt.Sprint("c", i)); status != http.StatusNotFound {
					contents.WriteString(content)
				}
			}
			return contents.String()
		},
	})
}

const rolloutPath = "/v3/admin/governance/split"

// startRollout sends a part of the traffic to the canary, with a guard that rolls it back.
func (s *simulation) startRollout() {
	if status, body := s.call(0, http.MethodPut, rolloutPath, "serviceName", "x", "instances", "version=2", "share", "5", "guard", "back", "force", "true"); status != http.StatusOK {
		s.failf("start the rollout: %d %s", status, body)
	}
}

// rolloutStep increases the canary's percentage. The canary is always healthy, so the guard must
// not act unless a partition outlasts the hold time.
func (s *simulation) rolloutStep(round int, st *step) change {
	share := strconv.Itoa(10 * round)
	return newChange(change{
		name: "a rollout step", after: share,
		attempt: func(node int) bool {
			status, _ := s.call(node, http.MethodPut, rolloutPath, "serviceName", "x", "share", share, "force", "true")
			return status == http.StatusOK
		},
		observe: func(node int) string {
			_, body := s.call(node, http.MethodGet, rolloutPath, "serviceName", "x")
			var response struct {
				Data struct {
					Split *struct {
						Share   float64
						Stopped *struct{ Reason string }
					}
				}
			}
			switch err := json.Unmarshal([]byte(body), &response); {
			case err != nil || response.Data.Split == nil:
				return body
			case response.Data.Split.Stopped == nil:
				return fmt.Sprint(response.Data.Split.Share)
			case st.outlastsHold():
				return share
			default:
				return "rolled back: " + response.Data.Split.Stopped.Reason
			}
		},
	})
}

// revocation creates a token, and returns the change that revokes it.
func (s *simulation) revocation(round int) change {
	name := fmt.Sprint("token", round)
	secret := createToken(s.t, s.lab.Nodes[0], s.admin, name, "1h")
	return newChange(change{
		name: "a revocation", after: strconv.Itoa(http.StatusForbidden),
		attempt: func(node int) bool {
			status, _ := s.call(node, http.MethodDelete, tokenRoute, "name", name)
			return status == http.StatusOK
		},
		observe: func(node int) string {
			status, _ := s.callAs(secret, node, http.MethodGet, "/v1/ns/instance/list", "serviceName", "x")
			return strconv.Itoa(status)
		},
	})
}
