package nodetest_test

import (
	"encoding/json"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

func publishYAML(name, content string) string {
	return "POST /v3/console/ext/config/publish?groupName=G&expect=any&type=yaml&dataId=" + name + "&content=" + content
}

// startConfiguredWeb starts the service web, which reads the configs a to d and calls the service stock.
func startConfiguredWeb(t *testing.T, m *nodetest.Member, token string) {
	t.Helper()
	for _, name := range []string{"a", "b", "c", "d"} {
		sendAs(t, m, token, publishYAML(name, "pool: 1"))
		m.Get("/v1/cs/configs", url.Values{"group": {"G"}, "dataId": {name}, "accessToken": {token}}, "X-Forwarded-For", leavingIP)
	}
	registerHTTP(t, m, token, "stock", stayingIP)
	registerHTTP(t, m, token, "web", leavingIP)
	sendAs(t, m, token, "GET /v1/ns/instance/list?serviceName=stock&app=web")
	faketime.Pass(4 * time.Second)
}

// candidatesOfWeb returns the possible cause of web's problem, and a description of all candidates.
func candidatesOfWeb(t *testing.T, m *nodetest.Member, token string) (first alarm.PossibleCause, all string) {
	t.Helper()
	var found struct {
		Data struct{ PossibleCause *alarm.PossibleCause }
	}
	st.Must(t, json.Unmarshal([]byte(sendAs(t, m, token, causeOfWeb)), &found))
	if found.Data.PossibleCause == nil {
		return first, ""
	}
	first = *found.Data.PossibleCause
	return first, st.Join(append([]alarm.PossibleCause{first}, first.Others...), func(c alarm.PossibleCause) string { return c.Action + " " + c.Subjects[0].Name })
}

func TestCandidatesForACause(t *testing.T) {
	const canary, intention = "&betaIps=" + leavingIP, "PUT /v3/admin/governance/intention?serviceName="
	bad := func(name string) string { return publishYAML(name, "pool: 0") }
	for _, tt := range []struct {
		name    string
		changes []string
		want    string
	}{
		{"newest three", []string{bad("a"), bad("b"), bad("c"), bad("d")}, "publish d, publish c, publish b"},
		{"no values", []string{bad("a"), publishYAML("b", "pool: 1 # why"), publishYAML("c", "pool: 1&desc=new"), publishYAML("d", "pool:  1") + canary}, "publish a"},
		{"syntax errors", []string{publishYAML("a", "pool: 1\npool: 1"), publishYAML("b", "pool: [")}, "publish b, publish a"},
		{"wider rollout", []string{bad("a") + "&betaIps=share:1", bad("a") + canary}, "rollout-update a, rollout-start a"},
		{"repaired earlier", []string{bad("a"), publishYAML("a", "pool: 1"), bad("a")}, "publish a"},
		{"unrelated intentions", []string{bad("a"), intention + "web&mode=enforce", intention + "stock&mode=observe", intention + "stock&mode=enforce&allow=app:web"}, "publish a"},
		{"denying intention", []string{bad("a"), intention + "stock&mode=enforce&allow=app:cart", intention + "stock&allow=app:pay"}, "create stock, publish a"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				_, m, _, _ := startNodes(t, 1)
				startConfiguredWeb(t, m, "")
				for _, request := range append(tt.changes, "DELETE /v1/ns/instance"+leavingInstance) {
					sendAs(t, m, "", request)
					faketime.Pass(4 * time.Second)
				}
				_, got := candidatesOfWeb(t, m, "")
				st.Equal(t, "candidates", got, tt.want)
			})
		})
	}
}

func TestUndoOfAnApprovedPromotionEndsTheRollout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		m := l.Nodes[1]
		startConfiguredWeb(t, m, admin)
		var proposed struct {
			Data struct{ DraftID string }
		}
		st.Must(t, json.Unmarshal([]byte(sendAs(t, m, admin, "POST /v1/auth/users?username=bob&password=the-one-of-bob", "POST /v1/auth/roles?role=team&username=bob",
			"POST /v1/auth/permissions?role=team&action=rw&resource=:*:*", publishYAML("a", "pool: 0&betaIps="+leavingIP),
			"POST /v3/console/ext/config/gray/promote/propose?groupName=G&expect=any&dataId=a&name=beta")), &proposed))
		faketime.Pass(4 * time.Second)
		sendAs(t, m, login(t, m, "bob", "the-one-of-bob"), "POST /v3/admin/cs/draft/approve?draftId="+proposed.Data.DraftID)
		sendAs(t, m, admin, "DELETE /v1/ns/instance"+leavingInstance)
		faketime.Pass(4 * time.Second)
		cause, got := candidatesOfWeb(t, m, admin)
		st.Equal(t, "candidates", got, "rollout-promote a")

		sendAs(t, m, admin, "POST /v3/console/ext/timeline/undo?ids="+strings.Fields(cause.UndoCommand)[3])
		faketime.Pass(4 * time.Second)
		_, content := m.Get("/v1/cs/configs", url.Values{"group": {"G"}, "dataId": {"a"}, "accessToken": {admin}}, "X-Forwarded-For", leavingIP)
		st.Equal(t, "content of the canary", content, "pool: 1")
		expectPhrases(t, sendAs(t, m, admin, "GET /v3/console/ext/overview"), `"id":"`+cause.ID+`"`, `"undone":true`, `!"others"`)
	})
}

func TestRollbackByAConfigGuardIsNoCause(t *testing.T) {
	t.Parallel()
	hooks := newWebhooks(t)
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		m := l.Nodes[1]
		startConfiguredWeb(t, m, admin)
		registerHTTP(t, m, admin, "web", stayingIP)
		m.Get("/v1/cs/configs", url.Values{"group": {"G"}, "dataId": {"a"}, "accessToken": {admin}}, "X-Forwarded-For", stayingIP)
		sendAs(t, m, admin, hooks.receiver("ops", "changes=configs"), publishYAML("b", "pool: 2"), publishYAML("a", "pool: 0&guard=back&betaIps="+leavingIP))
		faketime.Pass(4 * time.Second)
		sendAs(t, m, admin, "POST /v1/ns/instance"+leavingInstance+"&healthy=false"+longLived)
		faketime.Pass(30 * time.Second)
		st.Equal(t, "job of the rollback", historyOf(t, l, admin, "config")[0].Job, "config guard")
		sendAs(t, m, admin, "DELETE /v1/ns/instance"+stayingInstance)
		faketime.Pass(50 * time.Second)
		_, got := candidatesOfWeb(t, m, admin)
		expectPhrases(t, got, "rollout-start a, publish b", "!abort")
		expectPhrases(t, textOf(hooks.take("ops")), "Pharos rolled back the rollout of config G/a", "the new version failed on "+leavingIP, "Also possible: nacos published config G/b")
	})
}

func TestUndoneCauseIsTheOnlyCandidateDuringRecovery(t *testing.T) {
	for undone, later := range map[string]string{"a": "publish b", "b": "publish b, publish a"} {
		synctest.Test(t, func(t *testing.T) {
			_, m, _, _ := startNodes(t, 1)
			startConfiguredWeb(t, m, "")
			for _, request := range []string{publishYAML("a", "pool: 0"), publishYAML("b", "pool: 0"), "DELETE /v1/ns/instance" + leavingInstance, publishYAML(undone, "pool: 1")} {
				sendAs(t, m, "", request)
				faketime.Pass(4 * time.Second)
			}
			cause, got := candidatesOfWeb(t, m, "")
			st.Equal(t, "after the undo", []any{got, cause.Undone, cause.UndoCommand}, []any{"publish " + undone, true, ""})
			faketime.Pass(time.Minute)
			_, got = candidatesOfWeb(t, m, "")
			st.Equal(t, "if the undo did not help", got, later)
		})
	}
}

func TestRolloutThatEndedJustBeforeTheCauseDoesNotHideIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, m, _, _ := startNodes(t, 1)
		startConfiguredWeb(t, m, "")
		const split = " /v3/admin/governance/split" + leavingInstance
		sendAs(t, m, "", "PUT"+split+"&instances=version=2&share=10&force=true")
		faketime.Pass(5 * time.Second)
		for _, request := range []string{"DELETE" + split, publishYAML("a", "pool: 0"), "DELETE /v1/ns/instance" + leavingInstance} {
			sendAs(t, m, "", request)
			faketime.Pass(10 * time.Millisecond)
		}
		faketime.Pass(4 * time.Second)
		_, got := candidatesOfWeb(t, m, "")
		first, _, _ := strings.Cut(got, ",")
		st.Equal(t, "cause", first, "publish a")
	})
}
