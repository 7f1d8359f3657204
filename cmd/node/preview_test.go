package node

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

const previewedConfig = "?namespaceId=shop&groupName=G&dataId=a&expect=any"

func publishRequest(content string, more ...string) request {
	return formRequest("POST /v3/console/ext/config/publish"+previewedConfig, append(more, "content", content)...)
}

// summarize describes a preview in one line.
func summarize(p *service.Preview) string {
	return st.Join(p.Effects, func(e service.Effect) string {
		return strings.TrimSpace(fmt.Sprintf("%s %q to %q %s", e.Action, contentOf(e.Before), contentOf(e.After),
			st.Join(e.Warnings, func(w service.Warning) string { return w.Key })))
	})
}

func (s *shopNode) preview(user string, r request) *service.Preview {
	s.t.Helper()
	var p service.Preview
	s.mustSucceed(user, r.dryRun(), &p)
	return &p
}

func TestPreviewNamesEachRolloutStep(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	const ext = " /v3/console/ext/config"
	for _, step := range []struct {
		request request
		want    string
	}{
		{publishRequest("1"), `create "" to "1"`},
		{publishRequest("1"), ``},
		{publishRequest("1", "desc", "new"), `metadata "1" to "1"`},
		{publishRequest("2", "betaIps", "share:10"), `rollout-start "1" to "2"`},
		{request{line: "POST" + ext + "/gray/widen" + previewedConfig + "&betaIps=share:50"}, `rollout-update "1" to "2"`},
		{publishRequest("3", "betaIps", "share:50"), `rollout-update "2" to "3"`},
		{request{line: "POST" + ext + "/gray/promote" + previewedConfig + "&name=beta"}, `rollout-promote "1" to "3"`},
		{publishRequest("4", "betaIps", "share:10"), `rollout-start "3" to "4"`},
		{publishRequest("5"), `update "3" to "5" rollout_excluded`},
		{request{line: "DELETE" + ext + "/gray" + previewedConfig + "&name=beta"}, `rollout-abort "4" to "5"`},
		{request{line: "DELETE" + ext + previewedConfig}, `delete "5" to ""`},
	} {
		if p := f.preview("ann", step.request); summarize(p) != step.want || p.Namespace != "shop" {
			t.Errorf("%s %s: got %s in %s, want %s", step.request.line, step.request.body, summarize(p), p.Namespace, step.want)
		}
		f.mustSucceed("ann", step.request, nil)
	}
}

func TestPreviewOfPromotionIncludesClientOfAnotherRollout(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.mustSucceed("ann", publishRequest("stable"), nil)
	f.mustSucceed("ann", publishRequest("tagged", "tag", "t"), nil)
	f.mustSucceed("ann", publishRequest("canary", "betaIps", "127.0.1.1"), nil)
	var w config.Waiter
	f.config.service.Cache().WatchAny(&w, st.Config("shop", "a"), new(scheduleClient(0))) // matches both rollouts
	defer w.Cancel()
	p := f.preview("ann", request{line: "POST /v3/console/ext/config/gray/promote" + previewedConfig + "&name=beta"})
	st.Equal(t, "effects", summarize(p), `rollout-promote "stable" to "canary" rollout_excluded, rollout-promote "canary" to "tagged"`)
}

func TestPreviewWarnsOfInvalidSyntaxUntilThePromotion(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.mustSucceed("ann", publishRequest("a: 1", "type", "yaml"), nil)
	for i := range 2 {
		var w config.Waiter
		f.config.service.Cache().WatchAny(&w, st.Config("shop", "a"), new(scheduleClient(i)))
		defer w.Cancel()
	}
	start := publishRequest("a: b: 1", "betaIps", "127.0.1.1")
	st.Equal(t, "start", summarize(f.preview("ann", start)), `rollout-start "a: 1" to "a: b: 1" invalid_syntax`)
	f.mustSucceed("ann", start, nil)
	p := f.preview("ann", request{line: "POST /v3/console/ext/config/gray/promote" + previewedConfig + "&name=beta"})
	st.Equal(t, "promotion", summarize(p), `rollout-promote "a: 1" to "a: b: 1" invalid_syntax`)
	st.Equal(t, "traffic", fmt.Sprint(p.Effects[0].Traffic), "[{stable false 50 0} {beta true 50 100}]")
}

func TestPreviewWarnsOfAByteOrderMarkInProperties(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.mustSucceed("ann", configStep("app.properties", "publish a=1;b=2"), nil)
	marked := configStep("app.properties", "publish \ufeffa=1;b=2")
	st.Equal(t, "warnings", f.warningKeys("ann", marked), "invalid_syntax")
	st.Equal(t, "changed values", f.preview("ann", marked).Effects[0].Values.Total, 2)
}

func TestApproverSeesRolloutAgainstStableVersion(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.run(f.governance.changeRequests.Run)
	f.seedConfig("shop", "a", "stable")
	f.mustDo("PUT /v3/admin/cs/draft/policy?namespaceId=shop&approvers=")
	start := publishRequest("canary", "betaIps", "share:10")
	if !f.preview("ann", start).RequiresApproval {
		t.Error("the preview of a new rollout does not require approval")
	}
	var d changerequest.View
	f.mustSucceed("ann", start.proposed(), &d)
	check := func(when string) {
		t.Helper()
		f.mustSucceed("bob", request{line: "GET /v3/admin/cs/draft?draftId=" + d.ID}, &d)
		if got, want := summarize(d.Preview), `rollout-start "stable" to "canary"`; got != want || d.Changes[0].Stable != nil {
			t.Errorf("%s: got %s and the stable version %v, want %s", when, got, d.Changes[0].Stable, want)
		}
	}
	check("before the approval")
	f.mustSucceed("bob", request{line: "POST /v3/admin/cs/draft/approve?draftId=" + d.ID}, nil)
	f.seedConfig("shop", "a", "later")
	check("after a later change")

	abort := request{line: "DELETE /v3/console/ext/config/gray" + previewedConfig + "&name=beta"}
	if f.preview("ann", abort).RequiresApproval {
		t.Error("the preview of an abort requires approval")
	}
	f.mustSucceed("ann", abort, nil)

	// Without a stable version, an abort would take the config away from its clients.
	k := st.Config("shop", "b")
	st.Must(t, f.config.service.Publish(config.Approved(t.Context()), config.Publish{Key: k, Content: "only", BetaIPs: "127.0.0.9"}))
	abort.line = strings.Replace(abort.line, "dataId=a", "dataId=b", 1)
	if !f.preview("ann", abort).RequiresApproval {
		t.Error("the preview of removing the only version does not require approval")
	}
	f.wantError("ann", abort, "require approval")
}

func TestPreviewHidesWhatTheCallerMayNotRead(t *testing.T) {
	t.Parallel()
	set := shopSettings(t.TempDir())
	set.Console.Mask = true
	f := openShopNode(t, set)
	f.seedConfig("shop", "a", "password: oldHunter\ntoken: sameToken\n")
	f.addMember("carl", "shop")
	f.addMember("dora", "hall")
	f.insertUser(t, "writer", "")
	st.Must(t, f.auth.service.AddRole(t.Context(), "writers", "writer"))
	st.Must(t, f.auth.service.AddPermission(t.Context(), "writers", "shop:*:*", "w"))
	f.login(t, "writer", "writer")
	change := publishRequest("password: newHunter\ntoken: sameToken\n", "masked", "true")

	e := f.preview("carl", change).Effects[0]
	if *e.Before != "password: ___MASKED___\ntoken: ___MASKED___\n" || *e.After != "password: ___MASKED___(new)\ntoken: ___MASKED___\n" || !e.SecretsDiffer {
		t.Errorf("masked preview: %q to %q, secrets differ: %v", *e.Before, *e.After, e.SecretsDiffer)
	}
	typed := f.preview("carl", publishRequest("password: newHunter\ntoken: sameToken\n", "type", "yaml")).Effects[0]
	st.Equal(t, "values", fmt.Sprint(typed.Values.Keys), fmt.Sprint([]service.ValueChange{{Key: "password", Action: "update", Secret: true}}))
	if e := f.preview("writer", publishRequest("a: 1", "type", "yaml")).Effects[0]; e.Values != nil {
		t.Errorf("a user who cannot read the config got the values %v", e.Values)
	}
	if status, body := f.sendAs("carl", publishRequest(*e.After)); status == 200 {
		t.Errorf("the content of a masked preview was published: %s", body)
	}
	e = f.preview("writer", change).Effects[0]
	if e.Before != nil || e.After != nil || !e.Truncated {
		b, _ := json.Marshal(e)
		t.Errorf("a user who cannot read the config got %s", b)
	}
	if status, body := f.sendAs("dora", change.dryRun()); status != 403 {
		t.Errorf("a user of another namespace got %d %s", status, body)
	}
}

func TestDryRunsAndApprovalsFailClosed(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	dry, _ := service.WithPlan(t.Context(), service.ForPreview, nil)
	if err := f.operations.namespaces.Create(dry, "new", "new", nil); !service.Is(err, service.Unsupported) {
		t.Errorf("creating a namespace in a dry run: %v", err)
	}
	if err := f.config.service.Publish(dry, config.Publish{Key: st.Config("shop", "a"), Content: "x"}); err == nil || f.config.service.MD5(st.Config("shop", "a"), "") != "" {
		t.Errorf("publishing in a dry run that records no configs: %v", err)
	}
	if _, err := config.WriteGated(t.Context(), f.config.service, persistence.RemoveTenant{ID: "shop"}); err == nil {
		t.Error("the approval gate passed an operation that it does not know")
	}
	for _, r := range f.api.Routes() {
		if r.Proposes && r.Action == "" {
			t.Errorf("%s %s can be submitted as a change request, but has no preview", r.Method, r.Path)
		}
	}
}

func TestPromotedRolloutThatKeepsInstancesIdleIsReported(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	register := func(host int) {
		f.mustDo(fmt.Sprintf("POST /v1/ns/instance?namespaceId=shop&serviceName=pay&ip=127.0.2.%d&port=80", host))
	}
	problems := func() string {
		return st.Join(f.alarms.deps.workflows.RolloutProblems(), func(x alarm.Finding) string { return x.Condition })
	}
	register(1)
	register(2)
	f.mustDo("PUT /v3/admin/governance/split?namespaceId=shop&serviceName=pay&instances=127.0.2.2:80&share=100")
	st.Equal(t, "with one standby instance", problems(), "")
	register(3) // no label distinguishes the new version from the old one
	st.Equal(t, "with two idle instances", problems(), alarm.RolloutWithholds)
}

func TestSentinelRuleWithCommentIsPublishedWithWarning(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	apply := func(content string) request {
		steps, err := json.Marshal([]map[string]string{{"groupName": "SENTINEL_GROUP", "dataId": "pay-flow-rules", "expect": "any", "content": content}})
		st.Must(t, err)
		return formRequest("POST /v3/console/ext/config/apply", "namespaceId", "shop", "content", string(steps))
	}
	commented := apply(`[/* checkout */ {"resource":"/pay","count":5}]`)
	if w := f.preview("ann", commented).Effects[0].Warnings; len(w) != 1 || !strings.Contains(w[0].Message, "Spring Cloud Alibaba loads none") {
		t.Errorf("warnings: %v", w)
	}
	f.mustSucceed("ann", commented, nil)
	f.wantError("ann", apply(`[/* checkout */ {"resource":"/pay","count":-5}]`), "invalid rules")
}
