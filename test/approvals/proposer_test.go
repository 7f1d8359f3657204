package approvals

import (
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// startWithProposer adds the user pat, whose team can propose config changes in prod.
func startWithProposer(t *testing.T) (admin, bob, pat caller) {
	t.Helper()
	admin, bob = createUsers(t, server.Start(t, server.Options{Settings: map[string]string{"nacos.core.auth.enabled": "true"}}))
	admin.expect("POST /v3/auth/user?username=pat&password="+password, "^200")
	setLevel(admin, "rp")
	return admin, bob, admin.logIn("pat")
}

func setLevel(admin caller, level string) {
	admin.expect("PUT "+ext+"/team?"+url.Values{
		"name": {"juniors"}, "join": {`["pat"]`}, "rights": {`[{"namespaceId":"prod","config":"` + level + `"},{"namespaceId":"public","config":"r"}]`},
	}.Encode(), "^200")
}

// The namespace has no approval policy, so only the permission stops a direct write.
func TestProposerWritesOnlyThroughChangeRequests(t *testing.T) {
	t.Parallel()
	admin, _, pat := startWithProposer(t)
	routes := readRepoFile(t, "cmd/node/testdata/routes.txt")
	admin.expect("POST /v1/cs/configs?group=G&dataId=a&content=copy", "^200")
	for _, write := range slices.Concat(ways(), abortRequests()) {
		request := prepareRequest(admin, write)
		if _, plan, ok := strings.Cut(write, ":id/apply"); ok { // a plan belongs to its author
			request = strings.Replace(write, ":id", pat.expect("POST "+ext+"/bulk/plan"+plan+"&query=true&groupName=G", `"planId":"([^"]+)`), 1)
		}
		before := configState(admin)
		route, _, _ := strings.Cut(write, "?")
		method, path, _ := strings.Cut(route, " ")
		switch propose := strings.Replace(request, "?", "/propose?", 1); {
		case strings.Contains(path, "/intention"), strings.Contains(path, "/timemachine"): // these change more than configs
			pat.expect(propose, "^403")
		case regexp.MustCompile(`(?m)^` + path + `/propose +` + method).MatchString(routes):
			pat.expect(strings.Replace(request, "?", "/dry-run?", 1), `"requiresApproval":true`)
			pat.expect(propose, changeRequestID)
		}
		pat.expect(request, `^403|"outcome":"denied"`)
		if now := configState(admin); now != before {
			t.Errorf("%s left %s", write, now)
		}
	}
	pat.expect(prepareRequest(admin, "POST "+ext+"/config/import/preview?namespaceId=prod ZIP"), `"may":true.*"requiresApproval":true`)
	admin.expect("PUT "+policy+"&approvers=&exempt=G/a", "^200")
	pat.expect("POST "+ext+"/config/publish?content=new&expect=any&"+v3, "^403.*submit a change request instead")
	send := connectGRPC(pat)
	for _, kind := range []string{"ConfigPublishRequest", "ConfigRemoveRequest"} {
		wait.Equal(t, kind, true, func() bool {
			return strings.Contains(send(kind, `{"tenant":"prod","group":"G","dataId":"a","content":"new"}`), "authorization failed")
		})
	}
	pat.expect("GET /v1/cs/configs?"+v1, "^200 old$")
}

func TestProposerLifecycle(t *testing.T) {
	t.Parallel()
	admin, bob, pat := startWithProposer(t)
	const propose = "POST " + ext + "/config/publish/propose?expect=any&" + v3
	approve := func(id string) {
		bob.expect("POST "+changeRequests+"/approve?draftId="+id, "^200")
		bob.await("GET "+changeRequests+"?draftId="+id, `"state":"applied"`)
	}
	// Servers that do not know the kind propose find only read permissions in the tables.
	if stored := admin.expect("GET /v3/auth/permission/list?role=juniors&pageNo=1&pageSize=9", "^200.*"); strings.Count(stored, `"action"`) != 3 || strings.Count(stored, `"action":"r"`) != 3 {
		t.Errorf("stored permissions: %s", stored)
	}
	admin.expect("PUT "+policy+"&approvers=bob,pat", "^200")
	approve(pat.expect(propose+"&content=1", changeRequestID))

	other := admin.expect(propose+"&content=2", changeRequestID)
	pat.expect("POST "+changeRequests+"/approve?draftId="+other, "^403.*requires write permission")
	pat.expect("POST "+changeRequests+"/reject?draftId="+other, "^403.*requires write permission")

	id := pat.expect(propose+"&content=3", changeRequestID)
	pat.expect("POST "+changeRequests+"/withdraw?draftId="+id, "^200")
	approve(pat.expect("POST "+changeRequests+"/resubmit?draftId="+id, changeRequestID))

	undo := "?ids=" + pat.expect("GET "+ext+"/timeline?kinds=config&namespaceId=prod", `"id":"(config-\d+)`)
	admin.expect("DELETE "+policy, "^200")
	pat.expect("POST "+ext+"/timeline/undo"+undo, "^403")
	pat.expect("POST "+ext+"/timeline/undo/dry-run"+undo, `"requiresApproval":true`)
	approve(pat.expect("POST "+ext+"/timeline/undo/propose"+undo, changeRequestID))
	pat.await("GET /v1/cs/configs?"+v1, "^200 1$")

	approve(pat.expect(propose+"&content=4&betaIps=share:50&guard=back", changeRequestID))
	pat.await("GET "+ext+"/config/rollout?"+v3, `"may":"rp".*"guard":{[^}]*"back"`)

	setLevel(admin, "r")
	admin.expect("POST /v3/auth/permission?role=juniors&resource=*:*:*&action=r", "^200")
	pat.expect(propose+"&content=5", "^403")
	pat.expect("POST "+changeRequests+"/resubmit?draftId="+id, "^403")
}

func TestWhoCanSubmitAndApprove(t *testing.T) {
	t.Parallel()
	admin, bob, _ := startWithProposer(t)
	const get = "GET " + ext + "/teams/approval?namespaceId=prod&"
	for _, c := range []struct{ approvers, levels, want string }{
		{"", "", `\["bob","nacos","pat"\].*\["bob","nacos"\],"hidden":0}}`},
		{"pat, dev", "", `"approvers":{"names":\["bob"\].*one_approver`},
		{"team:juniors,typo", "", `"approvers":{"names":\[\].*no_approver`},
		{"team:juniors", `{"juniors":"rw"}`, `"approvers":{"names":\["pat"\]`},
		{"", `{"dev":"r","juniors":""}`, `\["nacos"\].*\["nacos"\].*only_author`},
		{"", `{"dev":"x"}`, "^400"},
		{"", `[]`, "^400"},
	} {
		admin.expect(get+url.Values{"approvers": {c.approvers}, "levels": {c.levels}}.Encode(), c.want)
	}
	admin.expect("POST /v3/auth/permission?role=dev&resource=:*:owner/*&action=rw", "^200")
	bob.expect(get, "^403")
	admin.expect("POST /v3/auth/permission?role=dev&resource=prod:*:owner/*&action=rw", "^200")
	bob.expect(get, `"approvers":{"names":\["bob"\],"hidden":1}`)
}

func TestChangingApproversAndRoles(t *testing.T) {
	t.Parallel()
	d := newWorkspace(t)
	createUsers(t, d.s)
	d.runTranscript(readRepoFile(t, "test/approvals/testdata/approvers.txt"))
}
