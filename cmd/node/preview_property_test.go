package node

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	"github.com/pharos-registry/pharos/service/console/changes"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/schedule"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// testChangeSchedules runs random sequences of every kind of change, directly and through change requests.
// Each dry run must write nothing, each preview must equal what clients then receive, and each undo
// that the change history offers must succeed or report a real conflict.
func testChangeSchedules(t *testing.T) {
	t.Parallel()
	succeeded := map[string]int{}
	var regressions []uint64
	if !need.Quick() {
		regressions = []uint64{31} // promotes a canary whose content equals the stable version
	}
	schedule.Each(t, need.Size(2, 4), func(t *testing.T, seed uint64) {
		t.Helper()
		s := newChangeSchedule(t, seed)
		for range 150 {
			kind, r := s.randomChange()
			if s.run(kind, r) {
				succeeded[kind]++
			}
		}
	}, regressions...)
	t.Log(succeeded)
	for _, kind := range []string{"publish", "canary", "undo"} {
		if succeeded[kind] == 0 {
			t.Errorf("no change of kind %s succeeded: %v", kind, succeeded)
		}
	}
}

var scheduleConfigs = []string{"a.yaml", "b.yaml"}

const scheduleClients = 10

// changeSchedule is a server with listening clients and a service of two versions.
type changeSchedule struct {
	*shopNode

	rand    *rand.Rand
	writes  atomic.Int64
	waiters []*config.Waiter
	backup  string
	changes map[string]storedChange // keyed by the IDs of the resulting events
	bases   rolloutBases
}

// storedCopy is the stable version of a config, or one of its rollouts.
type storedCopy struct{ content, rule string }

// storedState maps a config name and a rollout name, empty for the stable version, to the stored
// copy.
type storedState map[[2]string]storedCopy

// rolloutBases maps each rollout to the stable content before and after the change that started it.
type rolloutBases map[[2]string][2]string

type storedChange struct {
	before, after storedState
	bases         rolloutBases
}

// scheduleClient is a config listener. Client 0 has a tag.
type scheduleClient int

func (*scheduleClient) Changed(*config.Key) {}

func (c *scheduleClient) Viewer() config.Viewer {
	v := config.Viewer{IP: fmt.Sprint("127.0.1.", int(*c)+1)}
	if *c == 0 {
		v.Tag = "t"
	}
	return v
}

func newChangeSchedule(t *testing.T, seed uint64) *changeSchedule {
	t.Helper()
	s := &changeSchedule{shopNode: newShopNode(t), rand: rand.New(rand.NewPCG(seed, 37)), changes: map[string]storedChange{}, bases: rolloutBases{}}
	s.observeWrites(func(ctx context.Context, op persistence.Op, next store.Next) (persistence.Result, error) {
		s.writes.Add(1)
		return next.Write(ctx, op)
	})
	s.shopNode.run(s.governance.changeRequests.Run)
	for _, name := range scheduleConfigs {
		s.seedConfig("", name, s.randomContent(""))
		s.seedConfig("shop", name, s.randomContent(""))
	}
	for i := range 4 {
		s.mustSucceed("ann", formRequest("POST /v1/ns/instance", "namespaceId", "shop", "serviceName", "pay", "ip", fmt.Sprint("127.0.2.", i+1), "port", "80",
			"metadata", fmt.Sprintf(`{"version":"%d"}`, 1+i/3)), nil)
	}
	file, err := s.operations.backups.Create(t.Context())
	st.Must(t, err)
	s.backup = file.Name
	s.listen()
	t.Cleanup(s.stopListening)
	return s
}

func (s *changeSchedule) stopListening() {
	for _, w := range s.waiters {
		w.Cancel()
	}
	s.waiters = nil
}

// listen renews all listeners, as clients do after a change.
func (s *changeSchedule) listen() {
	s.stopListening()
	for _, name := range scheduleConfigs {
		for i := range scheduleClients {
			w := &config.Waiter{}
			s.config.service.Cache().WatchAny(w, st.Config("shop", name), new(scheduleClient(i)))
			s.waiters = append(s.waiters, w)
		}
	}
}

// randomContent returns base with one changed value, or new content if base is empty. A fixed line
// follows each value, so changes to different values are never adjacent.
func (s *changeSchedule) randomContent(base string) string {
	const values = 4
	lines := strings.SplitAfter(base, "\n")
	if base == "" {
		lines = make([]string, 2*values)
	}
	changed := s.rand.IntN(values)
	for i := range values {
		if base == "" || i == changed {
			lines[2*i], lines[2*i+1] = fmt.Sprintf("key%d: v%d\n", i, s.rand.IntN(5)), fmt.Sprintf("fixed%d: x\n", i)
		}
	}
	return strings.Join(lines, "")
}

func (s *changeSchedule) pick(choices ...string) string { return choices[s.rand.IntN(len(choices))] }

func (s *changeSchedule) stored() storedState {
	all := storedState{}
	for _, name := range scheduleConfigs {
		k := st.Config("shop", name)
		row, err := s.config.service.Detail(s.t.Context(), k)
		st.Must(s.t, err)
		if row != nil {
			all[[2]string{name, ""}] = storedCopy{content: row.Content}
		}
		for _, g := range s.config.service.Cache().Get(k).Grays() {
			row, err := s.config.service.Gray(s.t.Context(), k, g.Name)
			st.Must(s.t, err)
			all[[2]string{name, g.Name}] = storedCopy{row.Content, row.Rule}
		}
	}
	return all
}

// received returns the content that each client gets for each config over HTTP, "" if it gets none.
func (s *changeSchedule) received() map[string][]string {
	all := map[string][]string{}
	for _, name := range scheduleConfigs {
		for i := range scheduleClients {
			v := new(scheduleClient(i)).Viewer()
			q := httptest.NewRequestWithContext(s.t.Context(), http.MethodGet, "/nacos/v1/cs/configs?tenant=shop&group=G&dataId="+name, nil)
			q.Header = http.Header{"Accesstoken": {s.tokens["ann"]}, "X-Forwarded-For": {v.IP}, "Vipserver-Tag": {v.Tag}}
			w := httptest.NewRecorder()
			s.Handler().ServeHTTP(w, q)
			if w.Code == http.StatusNotFound {
				w.Body.Reset()
			}
			all[name] = append(all[name], w.Body.String())
		}
	}
	return all
}

// canaryTraffic returns the percentage of calls that a weighted balancer sends to version 2 of the service.
func (s *changeSchedule) canaryTraffic() float64 {
	_, body := s.sendAs("ann", request{line: "GET /v1/ns/instance/list?namespaceId=shop&serviceName=pay"})
	var list struct {
		Hosts []struct {
			Weight   float64
			Metadata map[string]string
		}
	}
	st.Must(s.t, json.Unmarshal([]byte(body), &list))
	canary, total := 0.0, 0.0
	for _, h := range list.Hosts {
		total += h.Weight
		if h.Metadata["version"] == "2" {
			canary += h.Weight
		}
	}
	return 100 * canary / total
}

// dryRun returns the request that previews r.
func (r request) dryRun() request {
	path, query, _ := strings.Cut(r.line, "?")
	r.line = path + "/dry-run?" + query
	return r
}

// run previews and then makes a change, checks both, and reports whether the change succeeded.
func (s *changeSchedule) run(kind string, r request) bool {
	t := s.t
	stored, received, traffic := s.stored(), s.received(), s.canaryTraffic()
	writes, newest := s.writes.Load(), s.events("ann", "limit=1")[0].ID
	status, body := s.sendAs("ann", r.dryRun())
	if s.writes.Load() != writes || !maps.Equal(s.stored(), stored) || s.canaryTraffic() != traffic || s.events("ann", "limit=1")[0].ID != newest {
		t.Fatalf("the dry run of %s %s wrote something", r.line, r.body)
	}
	if status != http.StatusOK {
		if realStatus, realBody := s.sendAs("ann", r); realStatus != status {
			t.Fatalf("%s %s: the dry run returned %d %s, but the write returned %d %s", r.line, r.body, status, body, realStatus, realBody)
		}
		if kind == "undo" {
			s.checkFailedUndo(r, stored, status, body)
		}
		return false
	}
	var preview service.Preview
	st.Must(t, json.Unmarshal([]byte(body), &struct{ Data any }{&preview}))
	if onlyConfigs := !slices.ContainsFunc(preview.Effects, func(e service.Effect) bool { return e.Kind != "config" }); onlyConfigs && len(preview.Effects) > 0 && s.rand.IntN(5) == 0 {
		s.approve(r, &preview)
	} else {
		s.mustSucceed("ann", r, nil)
	}
	after := s.stored()
	for id := range after {
		if stable := [2]string{id[0], ""}; id != stable && stored[id].content == "" {
			s.bases[id] = [2]string{stored[stable].content, after[stable].content}
		}
	}
	for _, e := range s.events("ann", "limit=20") {
		if e.ID == newest {
			break
		}
		if _, known := s.changes[e.ID]; !known {
			s.changes[e.ID] = storedChange{stored, after, maps.Clone(s.bases)}
		}
	}
	if problem := s.comparePreview(&preview, received, traffic); problem != "" {
		t.Fatalf("%s %s: %s\npreview: %s\nstored before: %q\nstored after: %q", r.line, r.body, problem, body, stored, after)
	}
	s.listen()
	return true
}

// approve makes a change through a change request, whose preview must equal the author's.
func (s *changeSchedule) approve(r request, authors *service.Preview) {
	var d changerequest.View
	s.mustSucceed("ann", r.proposed(), &d)
	s.mustSucceed("bob", request{line: "GET /v3/admin/cs/draft?draftId=" + d.ID}, &d)
	describe := func(p *service.Preview) string {
		return st.Join(p.Effects, func(e service.Effect) string {
			b, _ := json.Marshal([]any{e.Subject, e.Before, e.After, e.Clients, e.Traffic, e.Attributes})
			return string(b)
		})
	}
	if got, want := describe(d.Preview), describe(authors); got != want {
		s.t.Fatalf("%s %s: the approver sees\n%s\nbut the author saw\n%s", r.line, r.body, got, want)
	}
	s.mustSucceed("bob", request{line: "POST /v3/admin/cs/draft/approve?draftId=" + d.ID}, nil)
	// The leader's last write, which records the change set, can follow the response.
	wait.Equal(s.t, "the change set is in the change history", true, func() bool {
		return slices.ContainsFunc(s.events("ann", "kinds=change+set&limit=5"), func(e *changes.Event) bool { return e.Subject.Part == d.ID })
	})
}

// comparePreview describes how a preview differs from what clients received after the change. It
// returns "" if they match.
func (s *changeSchedule) comparePreview(p *service.Preview, before map[string][]string, trafficBefore float64) string {
	promised, actual := map[[3]string]int{}, map[[3]string]int{}
	promisedBefore, promisedAfter := trafficBefore, trafficBefore
	for _, e := range p.Effects {
		if e.Kind == "config" && e.Clients.Total != scheduleClients {
			return fmt.Sprintf("the preview counts %d listeners", e.Clients.Total)
		}
		if e.Kind == "config" && e.Clients.Affected > 0 {
			promised[[3]string{e.Name, contentOf(e.Before), contentOf(e.After)}] += e.Clients.Affected
		}
		for _, x := range e.Traffic {
			if e.Kind != "config" && x.Canary {
				promisedBefore, promisedAfter = x.Before, x.After
			}
		}
	}
	for name, contents := range s.received() {
		for i, content := range contents {
			if content != before[name][i] {
				actual[[3]string{name, before[name][i], content}]++
			}
		}
	}
	if !maps.Equal(promised, actual) {
		return fmt.Sprintf("the preview promised %#v, but clients received %#v", promised, actual)
	}
	if after := s.canaryTraffic(); max(math.Abs(promisedBefore-trafficBefore), math.Abs(promisedAfter-after)) > 0.01 {
		return fmt.Sprintf("the canary's traffic went from %v%% to %v%%, but the preview promised %v%% to %v%%", trafficBefore, after, promisedBefore, promisedAfter)
	}
	return ""
}

func contentOf(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// checkFailedUndo requires that a later change overlaps the change that could not be undone.
func (s *changeSchedule) checkFailedUndo(r request, now storedState, status int, body string) {
	_, id, _ := strings.Cut(r.line, "ids=")
	events := s.events("ann", "limit=500")
	i := slices.IndexFunc(events, func(e *changes.Event) bool { return e.ID == id })
	e, change := events[i], s.changes[id]
	var conflict bool
	switch e.Subject.Kind {
	case "config":
		conflict = change.overlaps(now, [2]string{e.Subject.Name, e.Subject.Part}) ||
			(e.Promoted && !maps.Equal(now, change.after)) // the undo reverts the preceding publish
	case "change set":
		conflict = slices.ContainsFunc(e.Configs, func(m config.Made) bool { return change.overlaps(now, [2]string{m.DataID, m.Gray}) })
	default:
		conflict = slices.ContainsFunc(events[:i], func(later *changes.Event) bool { return later.Subject == e.Subject })
	}
	if status != http.StatusConflict || !conflict {
		s.t.Fatalf("the undo of %s failed: %d %s\nbefore: %q\nafter:  %q\nnow:    %q", e.Subject, status, body, change.before, change.after, now)
	}
}

// overlaps reports whether the part of a copy that c changed has changed again.
func (c storedChange) overlaps(now storedState, id [2]string) bool {
	before, after, current := c.before[id], c.after[id], now[id]
	_, hasStable := now[[2]string{id[0], ""}]
	switch {
	case id[1] == "" && before.content == "": // deleting the config would also delete its rollouts
		return current != after || slices.ContainsFunc(slices.Collect(maps.Keys(now)), func(k [2]string) bool { return k[0] == id[0] && k != id })
	case id[1] != "" && after.content == "" && !hasStable:
		return true
	case id[1] != "" && after.content == "" && c.overlapsStable(now, id):
		return true
	case before.content == "" || after.content == "" || current.content == "":
		return current != after
	case before.rule != after.rule && current.rule != after.rule:
		return true
	}
	b, a, n := strings.Split(before.content, "\n"), strings.Split(after.content, "\n"), strings.Split(current.content, "\n")
	for i := range a {
		if b[i] != a[i] && n[i] != a[i] && n[i] != b[i] {
			return true
		}
	}
	return false
}

// overlapsStable reports whether a rollout that c removed and the stable version have changed the same
// line differently since the rollout started.
func (c storedChange) overlapsStable(now storedState, id [2]string) bool {
	stable := [2]string{id[0], ""}
	line := func(content string, i int) string {
		if content == "" {
			return ""
		}
		return strings.Split(content, "\n")[i]
	}
	for i, canary := range strings.Split(c.before[id].content, "\n") {
		current := []string{line(now[stable].content, i)}
		if before := line(c.before[stable].content, i); before != line(c.after[stable].content, i) {
			current = append(current, before) // undoing the whole change set reverts this line first
		}
		for _, base := range c.bases[id] {
			old := line(base, i)
			if canary != old && slices.ContainsFunc(current, func(s string) bool { return s != old && s != canary }) {
				return true
			}
		}
	}
	return false
}
