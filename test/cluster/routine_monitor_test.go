//go:build linux

package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/test/support/need"
)

const (
	probeConfig = "routine-probe"
	// probeTimeout is generous, so that a busy machine does not look like an interruption.
	probeTimeout   = 15 * time.Second
	doctorInterval = 2 * time.Second
)

var (
	// starved lists the warnings that a lack of CPU causes. They only have to clear in the short selection, which
	// shares its machine with compilers, and in the soak, whose churn can saturate the machine.
	starved = []string{"no_quorum", "no_reserve", "not_ready", "node_behind", "node_hangs", "node_silent", "link_broken", "grpc_port_closed"}
	// halfOpen lists the warnings about a node that has opened or closed only some of its ports.
	halfOpen = []string{"node_hangs", "node_silent", "link_broken", "grpc_port_closed", "peer_port_closed"}
)

// perform runs a routine, and fails the test on any effect that the routine does not permit.
func (s *site) perform(r routine) {
	operator := &monitor{l: s.l, token: s.l.token}
	s.l.waitUntil("there is no alarm or warning beforehand", func() string { return operator.findSymptom(s.w.ctx) })
	defer s.watch(r)()
	sleep(time.Until(s.restoreEnd)) // or a deletion would count as part of the previous restore
	if r.shortLists {
		s.w.ledger.unpin()
	}
	findLostWrite := s.writeMarker()
	s.l.logf("---- %s", r.name)
	r.run(s)
	for _, m := range s.models {
		m.close()
	}

	s.start(s.l.running()...)
	s.l.waitUntil("the last Raft write before the operation has survived", findLostWrite)
	s.writeMarker()
	if s.secretless { // the token key is lost with the last disk
		s.renewToken()
		operator.token = s.l.token
	}
	s.awaitMembers()
	s.w.verify()
	// Alarms are evaluated every 5 s. Leases, and the scan of the database, take 30 s.
	sleep(need.Size(6*time.Second, 40*time.Second))
	s.l.waitUntil("every alarm and warning has cleared", func() string { return operator.findSymptom(s.w.ctx) })
	s.w.verify()
}

func (s *site) renewToken() {
	operator := &monitor{l: s.l}
	s.l.waitUntil("the administrator can log in", func() string { return operator.logIn(s.w.ctx, s.nodes[0]) })
	s.l.token = operator.token
}

// writeMarker updates a persistent instance, which is stored in the Raft log. It returns a function
// that describes a node without that update, or returns "".
func (s *site) writeMarker() func() string {
	write := operation{kind: "publish", key: "instance -1 0", value: time.Now().Format(time.RFC3339Nano)}
	s.l.waitUntil("a Raft write succeeds", func() string { return s.w.pickNode().applyToInstance(s.w.ctx, write).text })
	return func() string {
		for _, n := range s.l.running() {
			if got := n.applyToInstance(s.w.ctx, operation{kind: "get", key: write.key}); got.value != write.value {
				return fmt.Sprintf("node %d: %s", n.number, got.text)
			}
		}
		return ""
	}
}

// watch checks interruptions, alarms and warnings until the returned function is called.
func (s *site) watch(r routine) (stop func()) {
	ctx, cancel := context.WithCancel(s.w.ctx)
	m := &monitor{l: s.l, token: s.l.token}
	var wg sync.WaitGroup
	wg.Go(func() { s.watchRequests(ctx, "discovery", r.interruption.discovery, (*node).probeDiscovery) })
	wg.Go(func() { s.watchRequests(ctx, "reading", r.interruption.reads, (*node).probeRead) })
	wg.Go(func() { s.watchRequests(ctx, "publishing", r.interruption.publishing, (*node).probePublish) })
	wg.Go(func() { s.watchSymptoms(ctx, m, r) })
	return func() {
		cancel()
		wg.Wait()
	}
}

func (n *node) probeDiscovery(ctx context.Context) reply {
	return n.callWithTimeout(ctx, probeTimeout, http.MethodGet, "/v1/ns/instance/list", values("serviceName", canaryService))
}

func (n *node) probeRead(ctx context.Context) reply {
	return n.callWithTimeout(ctx, probeTimeout, http.MethodGet, "/v1/cs/configs", values("dataId", probeConfig, "group", group))
}

func (n *node) probePublish(ctx context.Context) reply {
	return n.callWithTimeout(ctx, probeTimeout, http.MethodPost, "/v1/cs/configs", values("dataId", probeConfig, "group", group, "content", time.Now().String()))
}

// watchRequests repeats a request until ctx is done, and checks its longest interruption.
func (s *site) watchRequests(ctx context.Context, what string, limit time.Duration, send func(*node, context.Context) reply) {
	var longest time.Duration
	var cause reply
	for lastSuccess := time.Now(); ctx.Err() == nil; pause(ctx, probeInterval) {
		r := reply{err: errors.New("no node is ready")}
		for _, n := range s.l.backends() { // an SDK retries on the other nodes
			r = send(n, ctx)
			if r.ok() {
				lastSuccess = time.Now()
				break
			}
		}
		if d := time.Since(lastSuccess); !r.ok() && d > longest && ctx.Err() == nil {
			longest, cause = d, r
		}
	}
	longest = longest.Round(time.Millisecond)
	if longest > limit {
		s.w.violation("%s was interrupted for %v, want at most %v: %s", what, longest, limit, cause)
	} else if longest > 0 {
		s.t.Logf("%s was interrupted for %v", what, longest)
	}
}

// watchSymptoms queries the ready nodes in turn until ctx is done, and fails the test on an alarm or
// a warning that the routine does not permit.
//
// A warning counts once it is repeated, because a node can stop or start between two of the doctor's
// probes. For the same reason, the count begins again when the affected node starts or stops.
func (s *site) watchSymptoms(ctx context.Context, m *monitor, r routine) {
	streaks, reported, phases := map[symptom]int{}, map[symptom]bool{}, map[*node]int32{}
	for turn := 0; ctx.Err() == nil; turn++ {
		pause(ctx, doctorInterval)
		ready := s.l.backends()
		if len(ready) == 0 {
			continue
		}
		found, err := m.examine(ctx, ready[turn%len(ready)])
		if err != nil {
			continue // perform requires a report from every node at the end
		}
		maps.DeleteFunc(streaks, func(x symptom, _ int) bool { return found[x] == "" })
		for _, n := range s.l.all() {
			if phase := n.phase.Load(); phase != phases[n] {
				phases[n] = phase
				maps.DeleteFunc(streaks, func(x symptom, _ int) bool { return x.subject == n.memberAddr() })
			}
		}
		for x, text := range found {
			streaks[x]++
			if streaks[x] == 1 {
				s.l.logf("%s", text)
			}
			if (x.isAlarm || streaks[x] > 1) && !s.permits(r, x) && !reported[x] {
				reported[x] = true
				s.w.violation("unexpected %s", text)
			}
		}
	}
}

// permits reports whether a symptom may appear now, during the routine.
func (s *site) permits(r routine, x symptom) bool {
	isSubject := func(n *node) bool { return n.memberAddr() == x.subject }
	switch {
	case x.isAlarm:
		return slices.Contains(r.alarms, x.id)
	case slices.Contains(r.warnings, x.id):
		return true
	case slices.Contains(halfOpen, x.id) && slices.Contains(r.warnings, "node_down") && !slices.ContainsFunc(s.l.backends(), isSubject):
		return true // the node is stopping or starting
	default:
		return slices.Contains(starved, x.id) && need.Size(true, s.soak)
	}
}

// awaitSymptom waits until an alarm fires. Unless mustFire is set, a doctor warning also counts.
func (s *site) awaitSymptom(id string, mustFire bool) {
	operator := &monitor{l: s.l, token: s.l.token}
	s.l.waitUntil(id+" is reported", func() string {
		found, err := operator.examine(s.t.Context(), s.nodes[0])
		for x := range found {
			if x.id == id && (x.isAlarm || !mustFire) {
				return ""
			}
		}
		sleep(doctorInterval)
		return fmt.Sprint(found, err)
	})
}

// symptom is a firing alarm, or a warning or error of the doctor.
type symptom struct {
	isAlarm     bool
	id, subject string
}

// isCausedByWorkload reports whether an alarm is about a service that the competing writers or the
// churn really take down.
func (x symptom) isCausedByWorkload() bool {
	return strings.HasPrefix(x.id, "service_") && (strings.HasPrefix(x.subject, "persistent-") || strings.HasPrefix(x.subject, "churn-"))
}

// monitor reads the alarms and the doctor's report as the administrator. It is not safe for
// concurrent use.
type monitor struct {
	l     *harness
	token string
}

// findSymptom describes the symptoms that any running node reports, or returns "".
func (m *monitor) findSymptom(ctx context.Context) string {
	for _, n := range m.l.running() {
		found, err := m.examine(ctx, n)
		if err != nil {
			return err.Error()
		}
		if len(found) > 0 {
			return formatProblems(fmt.Sprint("node ", n.number), slices.Collect(maps.Values(found)))
		}
	}
	return ""
}

// examine returns the symptoms that a node reports, with their descriptions.
func (m *monitor) examine(ctx context.Context, n *node) (map[symptom]string, error) {
	var doctor struct {
		Findings []struct{ Check, Severity, Node, Text, Alarm string }
	}
	found := map[symptom]string{}
	err := cmp.Or(m.get(ctx, n, "/v3/admin/core/doctor", nil, &doctor), m.addAlarms(ctx, n, found))
	for _, f := range doctor.Findings {
		if f.Severity != "note" && f.Alarm == "" {
			found[symptom{id: f.Check, subject: f.Node}] = fmt.Sprintf("doctor warning %s: %s", f.Check, f.Text)
		}
	}
	return found, err
}

// addAlarms adds the firing alarms to found, except those that the workload causes.
func (m *monitor) addAlarms(ctx context.Context, n *node, found map[symptom]string) error {
	const pageSize = 500
	for page := 1; ; page++ {
		var alarms struct {
			PageItems []struct {
				Condition, Summary string
				Subject            struct{ Name string }
			}
		}
		err := m.get(ctx, n, "/v3/admin/governance/alarm/list", values("pageNo", strconv.Itoa(page), "pageSize", strconv.Itoa(pageSize)), &alarms)
		for _, a := range alarms.PageItems {
			if x := (symptom{isAlarm: true, id: a.Condition, subject: a.Subject.Name}); !x.isCausedByWorkload() {
				found[x] = fmt.Sprintf("alarm %s: %s", a.Condition, a.Summary)
			}
		}
		if err != nil || len(alarms.PageItems) < pageSize {
			return err
		}
	}
}

// get decodes the data of a response. If the token is rejected, it logs in for the next request.
func (m *monitor) get(ctx context.Context, n *node, path string, form url.Values, data any) error {
	r := n.callPatiently(ctx, http.MethodGet, path, form, "Authorization", "Bearer "+m.token)
	if r.status == http.StatusUnauthorized || r.status == http.StatusForbidden {
		m.logIn(ctx, n)
	}
	if !r.ok() {
		return fmt.Errorf("node %d, %s: %s", n.number, path, r)
	}
	return json.Unmarshal([]byte(r.body), &struct{ Data any }{data})
}

// logIn replaces the token. It describes a failure, or returns "".
func (m *monitor) logIn(ctx context.Context, n *node) string {
	r := n.callPatiently(ctx, http.MethodPost, "/v1/auth/login", values("username", "nacos", "password", "first"))
	var session struct{ AccessToken string }
	if !r.ok() || json.Unmarshal([]byte(r.body), &session) != nil {
		return r.String()
	}
	m.token = session.AccessToken
	return ""
}
