package node

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	"github.com/pharos-registry/pharos/service/console/changes"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// configStep returns the request for a step such as "publish CONTENT" or "start TARGET CONTENT".
// Semicolons in the content stand for newlines.
func configStep(name, step string) request {
	const ext = " /v3/console/ext/config"
	words := append(strings.Fields(strings.ReplaceAll(step, ";", "|")), "", "")
	text := func(i int) string { return strings.ReplaceAll(words[i], "|", "\n") }
	query := "?namespaceId=shop&groupName=G&expect=any&name=beta&dataId=" + name
	return map[string]request{
		"publish":  formRequest("POST"+ext+"/publish"+query, "content", text(1), "desc", words[2]),
		"start":    formRequest("POST"+ext+"/publish"+query, "betaIps", words[1], "content", text(2)),
		"describe": formRequest("PUT /v3/admin/cs/config/metadata"+query, "desc", words[1]),
		"widen":    formRequest("POST"+ext+"/gray/widen"+query, "betaIps", words[1]),
		"promote":  {line: "POST" + ext + "/gray/promote" + query},
		"abort":    {line: "DELETE" + ext + "/gray" + query},
		"delete":   {line: "DELETE" + ext + query},
	}[words[0]]
}

// configState returns a config's content and description, and its rollout's target and content.
func configState(f *shopNode, name string) string {
	var parts []string
	r, err := f.config.service.Detail(f.t.Context(), st.Config("shop", name))
	st.Must(f.t, err)
	if r != nil {
		parts = append(parts, r.Content)
		if r.Desc != nil && *r.Desc != "" {
			parts = append(parts, *r.Desc)
		}
	}
	g, err := f.config.service.Gray(f.t.Context(), st.Config("shop", name), "beta")
	st.Must(f.t, err)
	if g != nil {
		parts = append(parts, config.BetaIPs(g), g.Content)
	}
	return strings.ReplaceAll(strings.Join(parts, " "), "\n", ";")
}

func TestUndoOfConfigChanges(t *testing.T) {
	t.Parallel()
	set := shopSettings(t.TempDir())
	set.Console.Mask = true
	f := openShopNode(t, set)
	const rollout = "publish a=1;b=1, start share:10 a=2;b=1, "
	for name, c := range map[string]struct {
		steps string
		undo  []int // history rows, oldest first
		want  string
	}{
		"start":             {rollout + "widen share:50", []int{1}, "a=1;b=1"},
		"target":            {rollout + "widen share:50", []int{2}, "a=1;b=1 share:10 a=2;b=1"},
		"older-target":      {rollout + "widen share:50, start share:50 a=3;b=1", []int{2}, "a=1;b=1 share:10 a=3;b=1"},
		"older-content":     {rollout + "start share:10 a=3;b=1, widen share:50", []int{2}, "a=1;b=1 share:50 a=2;b=1"},
		"target-conflict":   {rollout + "widen share:50, widen share:90", []int{2}, "undo_conflict"},
		"abort":             {rollout + "abort", []int{2}, "a=1;b=1 share:10 a=2;b=1"},
		"abort-outdated":    {rollout + "publish a=1;b=2, abort", []int{3}, "a=1;b=2 share:10 a=2;b=2"},
		"abort-conflict":    {rollout + "publish a=3;b=1, abort", []int{3}, "undo_conflict"},
		"abort-and-publish": {rollout + "publish a=1;b=2, abort", []int{2, 3}, "a=1;b=1 share:10 a=2;b=1"},
		"abort-and-steps":   {rollout + "publish a=1;b=2, abort", []int{1, 2, 3}, "a=1;b=1"},
		"start-and-abort":   {rollout + "publish a=1;b=2, abort", []int{1, 3}, "a=1;b=2"},
		"steps-and-abort":   {rollout + "start share:10 a=4;b=1, widen share:50, publish a=3;b=1, abort", []int{1, 2, 3, 5}, "a=3;b=1"},
		"other-start":       {rollout + "abort, start share:10 a=3;b=1, abort", []int{1, 4}, "undo_conflict"},
		"second-of-two":     {rollout + "abort, start share:10 a=3;b=1, abort", []int{2, 3, 4}, "a=1;b=1 share:10 a=2;b=1"},
		"abort-and-update":  {rollout + "publish a=1;b=2, start share:10 a=3;b=2, abort", []int{3, 4}, "a=1;b=2 share:10 a=2;b=2"},
		"promote":           {rollout + "promote", []int{2, 3}, "a=1;b=1"},
		"promote-main":      {rollout + "promote", []int{2}, "a=1;b=1"},
		"promote-rollout":   {rollout + "promote", []int{3}, "a=1;b=1"},
		"promote-and-steps": {rollout + "widen share:50, promote", []int{2, 3, 4}, "a=1;b=1"},
		"abort-unchanged":   {"publish a=1, publish a=2, start share:10 a=2, abort", []int{3}, "a=2 share:10 a=2"},
		"delete":            {rollout + "delete", []int{2, 3}, "a=1;b=1 share:10 a=2;b=1"},
		"everything":        {rollout + "widen share:50, promote, delete", []int{0, 1, 2, 3, 4, 5}, ""},
		"older-line":        {"publish a=1;b=1, publish a=2;b=1, publish a=2;b=2", []int{1}, "a=1;b=2"},
		"two-of-three":      {"publish a=1;b=1;c=1, publish a=2;b=1;c=1, publish a=2;b=2;c=1, publish a=2;b=2;c=2", []int{1, 3}, "a=1;b=2;c=1"},
		"same-line":         {"publish a=1, publish a=2, publish a=3", []int{1}, "undo_conflict"},
		"edited-creation":   {"publish a=1, publish a=1;b=1", []int{0}, "undo_conflict"},
		"recreated":         {"publish a=1, delete, publish a=2", []int{1}, "undo_conflict"},
		"later-description": {"publish a=1 one, publish a=2 two, publish a=2 three", []int{1}, "a=1 three"},
		"later-metadata":    {"publish a=1 one, publish a=2 one, describe two", []int{1}, "a=1 two"},
		"cipher-a":          {"publish a=1;b=1, publish a=2;b=1, publish a=2;b=2", []int{1}, "undo_conflict"},
	} {
		for step := range strings.SplitSeq(c.steps, ", ") {
			f.mustSucceed("ann", configStep(name, step), nil)
		}
		events, before := f.events("ann", "kinds=config&name="+name), configState(f, name)
		var selected []*changes.Event
		for _, i := range c.undo {
			selected = append(selected, events[len(events)-1-i])
		}
		if c.want == "undo_conflict" {
			f.wantError("ann", undoRequest(selected...), c.want)
			st.Equal(t, name, configState(f, name), before)
			continue
		}
		f.mustSucceed("ann", undoRequest(selected...), nil)
		st.Equal(t, name, configState(f, name), c.want)
		if len(selected) == 1 {
			var again config.Applied
			f.mustSucceed("ann", undoRequest(selected...), &again)
			st.Equal(t, name+": writes of a second undo", again.Done, 0)
		}
	}

	for _, content := range []string{"a=1;password=hush1", "a=1;password=hush2", "a=1;password=hush3"} {
		f.mustSucceed("ann", configStep("secret", "publish "+content), nil)
	}
	status, body := f.sendAs("ann", undoRequest(f.events("ann", "name=secret")[1]))
	if status != http.StatusConflict || strings.Contains(body, "hush") || !strings.Contains(body, `"current":"password=___MASKED___"`) || !strings.Contains(body, `"line":"2"`) {
		t.Errorf("a conflict in a secret: %d %s", status, body)
	}
}

func TestUndoDryRunOfOtherSubjects(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.mustDo("POST /v1/ns/instance"+payInstanceQuery, "PUT /v1/ns/instance"+payInstanceQuery+"&weight=2", "PUT /v1/ns/instance"+payInstanceQuery+"&weight=3", "PUT /v3/admin/governance/card"+payQuery+"&owner=ann",
		"POST /v3/admin/core/namespace?namespaceId=full&namespaceName=full", "POST /v1/cs/configs?tenant=full&group=G&dataId=a&content=1")
	dryRun := func(query string) request {
		return request{line: strings.Replace(undoRequest(f.events("ann", query)...).line, "?", "/dry-run?", 1)}
	}
	events := len(f.events("ann", ""))
	for kind, want := range map[string]string{"instance": `update {"weight":3,"enabled":true} {"weight":1,"enabled":true}`, "card": "delete"} {
		var p service.Preview
		f.mustSucceed("ann", dryRun("kinds="+kind), &p)
		st.Equal(t, kind, st.Join(p.Effects, func(e service.Effect) string {
			if e.After == nil {
				return e.Action
			}
			return e.Action + " " + strings.Join(strings.Fields(*e.Before), "") + " " + strings.Join(strings.Fields(*e.After), "")
		}), want)
	}
	f.wantError("ann", dryRun("kinds=namespace&namespaceId=full"), "still contains")
	st.Equal(t, "events after the dry runs", len(f.events("ann", "")), events)
}

func TestResubmitMergesOntoCurrentContent(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	const base = " /v3/admin/cs/draft"
	var old, next changerequest.Request
	f.mustSucceed("ann", configStep("app", "publish a=1;b=1"), nil)
	f.mustSucceed("ann", configStep("app", "publish a=2;b=1").proposed(), &old)
	resubmit := func(pairs ...string) request { return formRequest("POST"+base+"/resubmit?draftId="+old.ID, pairs...) }
	f.wantError("ann", resubmit(), "only a rejected")
	f.mustSucceed("bob", request{line: "POST" + base + "/reject?draftId=" + old.ID}, nil)
	f.mustSucceed("ann", configStep("app", "publish a=1;b=2"), nil)

	var view changerequest.View
	f.mustSucceed("ann", request{line: "GET" + base + "?draftId=" + old.ID}, &view)
	st.Equal(t, "canResubmit", view.CanResubmit, true)
	var rebased changerequest.Rebased
	f.mustSucceed("ann", request{line: "GET" + base + "/rebase?draftId=" + old.ID}, &rebased)
	st.Equal(t, "merged", *rebased.Changes[0].Merged, "a=2\nb=2")
	f.mustSucceed("bob", resubmit(), &next)
	f.wantError("bob", request{line: "POST" + base + "/approve?draftId=" + next.ID}, "review_own")
	f.mustSucceed("ann", request{line: "GET" + base + "?draftId=" + next.ID}, &view)
	st.Equal(t, "the new request", view.Changes[0].After.Content, "a=2\nb=2")

	edited := func(name, content string) request {
		b, err := json.Marshal(map[string]string{name: content})
		st.Must(t, err)
		return resubmit("contents", string(b))
	}
	f.mustSucceed("ann", configStep("app", "publish a=3;b=2"), nil)
	f.addMember("dora", "hall")
	f.wantError("dora", resubmit(), "not found")
	f.wantError("ann", resubmit(), "resubmit_conflict")
	f.wantError("ann", edited("G/other", "a=4"), "not in the change request")
	f.wantError("ann", edited("G/app", "password=___MASKED___"), "placeholder")
	f.mustSucceed("ann", edited("G/app", "a=4"), &next)
	f.mustSucceed("ann", request{line: "GET" + base + "?draftId=" + next.ID}, &view)
	st.Equal(t, "the edited request", view.Changes[0].After.Content, "a=4")
	st.Equal(t, "the config", configState(f, "app"), "a=3;b=2")
}
