package nodetest_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	st "github.com/pharos-registry/pharos/service/servicetest"
)

const productionID = "7c1e5b0a-3f52-4d8e-9a61-0b2d4c6e8f10"

// expectPhrases checks that text contains each phrase, or lacks it if the phrase starts with "!".
func expectPhrases(t *testing.T, text string, phrases ...string) {
	t.Helper()
	for _, p := range phrases {
		if phrase, absent := strings.CutPrefix(p, "!"); strings.Contains(text, phrase) == absent {
			t.Errorf("want %q in: %s", p, text)
		}
	}
}

func textOf(all []notification) string {
	return st.Join(all, func(n notification) string { return n.Text })
}

// Two services share a host and a config, and die before any usage sample is taken.
func TestOutageNamesItsPossibleCause(t *testing.T) {
	t.Parallel()
	hooks := newWebhooks(t)
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		a, b, c := l.Nodes[0], l.Nodes[1], l.Nodes[2]
		const (
			config   = " /v1/cs/configs?group=G&tenant=" + productionID + "&dataId="
			instance = " /v1/ns/instance?ip=127.0.0.7&port=80&namespaceId=" + productionID + "&serviceName="
			cause    = "GET /v3/admin/governance/alarm/cause?serviceName=orders&namespaceId=" + productionID
			canary   = "POST /v3/console/ext/config/publish?groupName=G&expect=any&content=2&namespaceId=" + productionID + "&dataId="
			summary  = "nacos started a rollout of config G/application-dev.yml (beta) (link to the service inferred from an address)"
		)
		sendAs(t, a, admin, "POST /v1/console/namespaces?namespaceName=Production&namespaceDesc=x&customNamespaceId="+productionID,
			"POST /v1/auth/users?username=bob&password=the-one-of-bob", "POST /v1/auth/roles?role=team&username=bob",
			"POST /v1/auth/permissions?role=team&action=rw&resource="+productionID+":*:naming/*",
			hooks.receiver("ops", "timeZone=Asia/Shanghai"), saveReceiver+"ops", hooks.receiver("team", "teams=team"))
		bob := login(t, a, "bob", "the-one-of-bob")
		for _, name := range []string{"application-dev.yml", "same.yml", "stock-dev.yml"} {
			sendAs(t, b, admin, "POST"+config+name+"&content=1")
			status, _ := b.Get("/v1/cs/configs", map[string][]string{"group": {"G"}, "tenant": {productionID}, "dataId": {name}, "accessToken": {admin}}, "X-Forwarded-For", "127.0.0.7")
			st.Equal(t, "status of the read", status, 200)
		}
		sendAs(t, a, admin, "POST"+instance+"orders", "POST"+instance+"pay", "POST"+instance+"stock")
		time.Sleep(5 * time.Second)
		expectPhrases(t, sendAs(t, c, admin, cause), "!possibleCause")
		sendAs(t, a, admin, canary+"application-dev.yml&betaIps=127.0.0.7")
		time.Sleep(time.Second)
		sendAs(t, a, admin, "POST"+config+"same.yml&content=1", canary+"same.yml&betaIps=127.0.0.9", "POST"+config+"stock-dev.yml&content=2",
			"POST"+config+"unused.yml&content=2", "DELETE"+instance+"orders", "DELETE"+instance+"pay")
		time.Sleep(4 * time.Second)
		sendAs(t, a, admin, "POST"+config+"same.yml&content=after-the-outage")
		time.Sleep(50 * time.Second)
		for _, request := range []string{cause, "GET /v3/console/ext/overview", "GET /v3/admin/governance/alarm/list"} {
			expectPhrases(t, sendAs(t, c, admin, request), summary, `"relation":"listened"`, "undo=1")
			expectPhrases(t, sendAs(t, c, bob, request), "!application-dev")
		}
		expectPhrases(t, sendAs(t, c, admin, "GET /v3/admin/core/doctor"), "Production/orders has")
		sent := hooks.take("ops")
		expectPhrases(t, textOf(sent), "Production/orders has", "UTC+08:00", "Possible cause: "+summary, "&undo=1\n", "/#/alarms\n")
		expectPhrases(t, textOf(sent), "!-n NAMESPACE", "service delete`.\nPreview undoing the possible cause (")
		expectPhrases(t, st.Join(sent, func(n notification) string { return n.body }), `"summary":"`+productionID+"/orders has")
		expectPhrases(t, st.Join(hooks.take("team"), func(n notification) string { return n.body }), "orders has", "!application-dev")
	})
}

func TestChangeTextNamesPurposeAndOmitsNoise(t *testing.T) {
	t.Parallel()
	hooks := newWebhooks(t)
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		m := l.Nodes[(waitForLeader(t, l)+1)%3]
		const publish, instance = "POST /v1/cs/configs?group=G&dataId=", "POST /v1/ns/instance?serviceName=pay&port=80&ephemeral=false&ip=127.0.0."
		sendAs(t, m, admin, "PUT /v1/ns/operator/switches?entry=check&value=false", instance+"7", instance+"8",
			publish+"same&content=1", publish+"typed&content=1", publish+"app&content=1", hooks.receiver("ops", "changes=configs,instances,traffic&alarms=false"))
		after := func(requests ...string) []notification {
			sendAs(t, m, admin, requests...)
			time.Sleep(15 * time.Second)
			return hooks.take("ops")
		}
		sent := after(publish+"same&content=1", publish+"same&content=1", publish+"typed&content=1&type=json",
			publish+"A:::provider:pay&content=1", publish+"B:::provider:pay&content=1", publish+"app&content=2")
		expectPhrases(t, textOf(sent), "!G/same", "G/typed", "G/app", "2 changes to Dubbo metadata", "!provider")
		expectPhrases(t, strings.Join(summaries(sent), ""), "A:::provider:pay")

		sent = after("POST /v3/console/ext/timeline/undo?ids=" + historyOf(t, l, admin, "config")[0].ID)
		expectPhrases(t, textOf(sent), "nacos undid changes to config G/app", "!Note")
		expectPhrases(t, sent[0].body, `"action":"publish"`, `"summary":"nacos published config G/app in namespace public. Note: undo"`, "open=config-")
		st.Equal(t, "listed change sets", len(historyOf(t, l, admin, "change set")), 0)

		expectPhrases(t, textOf(after("POST /v3/admin/governance/plan?serviceName=pay&kind=drain&instances=127.0.0.8:80")), "nacos drained instances of service pay")
	})
}

func TestDoctorReportsBrokenReferences(t *testing.T) {
	t.Parallel()
	hooks := newWebhooks(t)
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		const silence = "POST /v3/admin/governance/alarm/silence?duration=1h&namespaceId="
		report := sendAs(t, l.Nodes[0], admin, "POST /v1/console/namespaces?namespaceName=Production&namespaceDesc=x&customNamespaceId="+productionID,
			"POST /v1/cs/configs?tenant=good-ns&group=G&dataId=good-config&content=1", "POST /v1/auth/roles?role=good-role&username=nacos",
			"PUT /v3/admin/governance/card?serviceName=old&team=good-team&lifecycle=deprecated&successor=no-service",
			hooks.receiver("ops", "namespaces=Production,public,good-ns&teams=good-role,good-team,no-team"),
			silence+"no-ns", silence+"good-ns&name=good-*", silence+"public&name=no-name",
			"PUT /v3/admin/cs/draft/policy?approvers=nacos,no-user,team:good-role,team:no-role&namespaceId="+productionID,
			"POST /v1/auth/roles?role=dev&username=nacos", "POST /v1/auth/permissions?role=dev&action=r&resource=no-grant:*:*", "GET /v3/admin/core/doctor")
		expectPhrases(t, report, "the ID is "+productionID, "no-service", "no-team", "no-ns", "no-name", "no-user", "no-role", "no-grant", "!good-")
		status, _ := callAs(t, l.Nodes[0], admin, hooks.receiver("ops", "timeZone=Mars/Olympus"))
		st.Equal(t, "status for an unknown zone", status, 400)
	})
}
