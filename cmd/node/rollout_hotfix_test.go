package node

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	"github.com/pharos-registry/pharos/service/console/changes"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/schedule"
)

func approvalRequest(action string, d changerequest.Request) request {
	return request{line: "POST /v3/admin/cs/draft/" + action + "?draftId=" + d.ID}
}

func TestProposedRolloutDependsOnCurrentVersion(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.run(f.governance.changeRequests.Run)
	for name, c := range map[string]struct{ hotfix, merged string }{
		"other-line": {"a=1;b=2", "a=2;b=2"},
		"same-line":  {"a=3;b=1", ""},
	} {
		var proposed, next changerequest.Request
		f.mustSucceed("ann", configStep(name, "publish a=1;b=1"), nil)
		f.mustSucceed("ann", configStep(name, "start share:10 a=2;b=1").proposed(), &proposed)
		f.mustSucceed("ann", configStep(name, "publish "+c.hotfix), nil)
		var view changerequest.View
		get := request{line: "GET /v3/admin/cs/draft?draftId=" + proposed.ID}
		f.mustSucceed("bob", get, &view)
		st.Equal(t, name+": stale", view.Stale, []string{"G/" + name})
		f.sendAs("bob", approvalRequest("approve", proposed))
		f.mustSucceed("bob", get, &view)
		st.Equal(t, name+": state and config", []any{view.State, configState(f, name)}, []any{changerequest.Outdated, c.hotfix})

		if c.merged == "" {
			var rebased changerequest.Rebased
			f.mustSucceed("ann", request{line: "GET /v3/admin/cs/draft/rebase?draftId=" + proposed.ID}, &rebased)
			st.Equal(t, name+": the content to edit", strings.ReplaceAll(*rebased.Changes[0].Current, "\n", ";"), c.hotfix)
			f.wantError("ann", approvalRequest("resubmit", proposed), "resubmit_conflict")
			continue
		}
		f.mustSucceed("ann", approvalRequest("resubmit", proposed), &next)
		f.mustSucceed("bob", approvalRequest("approve", next), nil)
		st.Equal(t, name, configState(f, name), c.hotfix+" share:10 "+c.merged)
	}
}

func TestResubmittedRolloutStaysAutomatic(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.run(f.governance.changeRequests.Run)
	var proposed, next changerequest.Request
	f.mustSucceed("ann", configStep("app", "publish a=1;b=1"), nil)
	start := configStep("app", "start share:10 a=2;b=1")
	start.line += "&guard=back&seconds=600"
	f.mustSucceed("ann", start.proposed(), &proposed)
	f.mustSucceed("ann", configStep("app", "publish a=1;b=2"), nil)
	f.wantError("bob", approvalRequest("approve", proposed), "resubmit")
	f.mustSucceed("ann", approvalRequest("resubmit", proposed), &next)
	f.mustSucceed("bob", approvalRequest("approve", next), nil)
	st.Equal(t, "the config", configState(f, "app"), "a=1;b=2 share:10 a=2;b=2")
	progress := f.governance.configGuards.Status(t.Context(), st.Config("shop", "app"), auth.Viewer{}).Progress
	st.Equal(t, "the content that may advance", progress.MD5, config.Digest("a=2\nb=2"))
}

func TestIncreasingOutdatedRolloutWarns(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	warns := func() bool {
		warnings := f.preview("ann", configStep("app", "widen share:100")).Effects[0].Warnings
		return slices.ContainsFunc(warnings, func(w service.Warning) bool { return w.Key == "rollout_lacks_change" })
	}
	for _, c := range []struct {
		steps string
		want  bool
	}{{"publish a=1;b=1, start share:10 a=2;b=1", false}, {"publish a=1;b=2", true}, {"start share:10 a=2;b=2", false}} {
		for step := range strings.SplitSeq(c.steps, ", ") {
			f.mustSucceed("ann", configStep("app", step), nil)
		}
		st.Equal(t, "the warning after "+c.steps, warns(), c.want)
		status := f.governance.configGuards.Status(t.Context(), st.Config("shop", "app"), auth.Viewer{})
		st.Equal(t, "the status warns after "+c.steps, len(status.Warnings) == 1, c.want)
	}
}

func TestProposedPromotionOfEqualContentIsNoRollback(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	for _, step := range []string{"publish a=1", "start share:10 a=2", "publish a=2"} {
		f.mustSucceed("ann", configStep("app", step), nil)
	}
	for step, want := range map[string]string{"promote": "rollout-promote", "abort": "rollout-abort"} {
		var proposed changerequest.Request
		var view changerequest.View
		f.mustSucceed("ann", configStep("app", step).proposed(), &proposed)
		f.mustSucceed("bob", request{line: "GET /v3/admin/cs/draft?draftId=" + proposed.ID}, &view)
		author := f.preview("ann", configStep("app", step))
		st.Equal(t, step, []string{author.Effects[0].Action, view.Preview.Effects[0].Action, view.Preview.Action}, []string{want, want, "approve"})
	}
}

// hotfixSchedule operates on the rollout of one config, and publishes hotfixes in between. A rollout
// changes only the first line, and a hotfix changes only one of the others.
type hotfixSchedule struct {
	*shopNode

	rand     *rand.Rand
	hotfixes []string
	pending  []changerequest.Request
	steps    []string
}

// No sequence of operations on a rollout removes a hotfix from the current version.
func TestRolloutsKeepHotfixes(t *testing.T) {
	t.Parallel()
	schedule.Each(t, need.Size(2, 12), func(t *testing.T, seed uint64) {
		t.Helper()
		s := &hotfixSchedule{shopNode: newShopNode(t), rand: rand.New(rand.NewPCG(seed, 0))}
		s.run(s.governance.changeRequests.Run)
		promotions := 0
		for round := range 25 {
			name := fmt.Sprint("app", round)
			s.hotfixes, s.pending, s.steps = []string{"a=0", "b=0", "c=0"}, nil, nil
			s.mustSucceed("ann", configStep(name, "publish "+s.content("v=0")), nil)
			for i := range 16 {
				s.step(name, i+1)
			}
			if status, _ := s.sendAs("ann", configStep(name, "promote")); status == http.StatusOK {
				promotions++
			}
			s.check(name)
		}
		if promotions == 0 {
			t.Error("no rollout could be promoted")
		}
	})
}

func (s *hotfixSchedule) content(firstLine string) string {
	return firstLine + ";" + strings.Join(s.hotfixes, ";")
}

// check verifies that the current version has all hotfixes, and returns its first line.
func (s *hotfixSchedule) check(name string) string {
	current, _, _ := strings.Cut(configState(s.shopNode, name), " ")
	first, _, _ := strings.Cut(current, ";")
	if current != s.content(first) {
		s.t.Fatalf("the current version is %s, want %s, after:\n%s", current, s.content(first), strings.Join(s.steps, "\n"))
	}
	return first
}

// step performs one random operation, which the server may reject. n is unique for each step.
func (s *hotfixSchedule) step(name string, n int) {
	first := s.check(name)
	switch s.rand.IntN(12) {
	case 0, 1:
		i := s.rand.IntN(len(s.hotfixes))
		s.hotfixes[i] = fmt.Sprint(s.hotfixes[i][:2], n)
		s.steps = append(s.steps, "hotfix "+s.hotfixes[i])
		s.mustSucceed("ann", configStep(name, "publish "+s.content(first)), nil)
	case 2, 3, 4:
		s.submit(name, configStep(name, "start share:10 "+s.content(fmt.Sprint("v=", n))))
	case 5, 6:
		s.submit(name, configStep(name, "abort"))
	case 7:
		s.submit(name, configStep(name, []string{"promote", fmt.Sprint("widen share:", 10+n)}[s.rand.IntN(2)]))
	case 8, 9:
		events := slices.DeleteFunc(s.events("ann", "kinds=config&name="+name), func(e *changes.Event) bool { return e.Subject.Part == "" })
		if len(events) > 0 {
			from := s.rand.IntN(min(2, len(events)))
			s.submit(name, undoRequest(events[from:min(from+1+s.rand.IntN(2), len(events))]...))
		}
	default:
		s.decide(name)
	}
}

// submit sends r, or proposes it as a change request.
func (s *hotfixSchedule) submit(name string, r request) {
	if s.rand.IntN(3) > 0 {
		s.send(name, "ann", r)
	} else {
		s.propose(name, r.proposed())
	}
}

func (s *hotfixSchedule) propose(name string, r request) {
	if body := s.send(name, "ann", r); body != "" {
		var d changerequest.Request
		st.Must(s.t, json.Unmarshal([]byte(body), &struct{ Data any }{&d}))
		s.pending = append(s.pending, d)
	}
}

// decide approves a pending change request, or withdraws and resubmits it.
func (s *hotfixSchedule) decide(name string) {
	if len(s.pending) == 0 {
		return
	}
	d := s.pending[0]
	s.pending = s.pending[1:]
	if s.rand.IntN(3) > 0 {
		s.send(name, "bob", approvalRequest("approve", d))
		return
	}
	s.send(name, "ann", approvalRequest("withdraw", d))
	s.propose(name, approvalRequest("resubmit", d))
}

// send returns the response, or "" if the request was rejected.
func (s *hotfixSchedule) send(name, user string, r request) string {
	status, body := s.sendAs(user, r)
	s.steps = append(s.steps, fmt.Sprintf("%s %s: %d, then %s", r.line, r.body, status, configState(s.shopNode, name)))
	if status >= http.StatusInternalServerError {
		s.t.Fatalf("%s: %s", s.steps[len(s.steps)-1], body)
	}
	if status != http.StatusOK {
		return ""
	}
	return body
}
