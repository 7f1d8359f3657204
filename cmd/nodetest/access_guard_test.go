package nodetest_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
)

// requireRefusal sends a change of access, which must fail with a conflict that contains text.
func requireRefusal(t *testing.T, m *nodetest.Member, admin, line, text string) {
	t.Helper()
	if status, body := callAs(t, m, admin, line); status != http.StatusConflict || !strings.Contains(body, text) {
		t.Errorf("%s: %d %s; want a conflict with %q", line, status, body, text)
	}
}

// lastEvent returns the ID of the latest event of a kind in the change history.
func lastEvent(t *testing.T, m *nodetest.Member, admin, kind string) string {
	t.Helper()
	body := sendAs(t, m, admin, "GET "+consolePath+"/timeline?kinds="+kind)
	var response struct {
		Data struct{ Items []struct{ ID string } }
	}
	if err := json.Unmarshal([]byte(body), &response); err != nil || len(response.Data.Items) == 0 {
		t.Fatalf("no event of the kind %s: %s", kind, body)
	}
	return response.Data.Items[0].ID
}

func TestEveryChangeOfAccessProtectsAJobThatRanBeforeARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		const team = "PUT " + consolePath + "/team?name=jobs&"
		sendAs(t, l.Nodes[0], admin, team+`join=["nightly","ann"]&passwords={"nightly":"a-long-password","ann":"a-long-password"}`,
			team+`rights=[{"namespaceId":"public","config":"r","naming":""}]`, "POST /v1/cs/configs?dataId=job.yml&group=G&content=a")
		runJob := func(m *nodetest.Member) int {
			status, _ := m.Get("/v1/cs/configs", url.Values{"dataId": {"job.yml"}, "group": {"G"}, "accessToken": {login(t, m, "nightly", "a-long-password")}})
			return status
		}
		if status := runJob(l.Nodes[1]); status != http.StatusOK {
			t.Fatalf("the job gets %d", status)
		}
		sendAs(t, l.Nodes[1], login(t, l.Nodes[1], "ann", "a-long-password"), "GET /v1/cs/configs?dataId=job.yml&group=G") // in the console
		for _, m := range l.Nodes {
			m.Stop()
			m.Start()
			l.Ready()
		}

		const needs = "would cut off user nightly (needs :G:config/job.yml=r;"
		for line, text := range map[string]string{
			"PUT " + consolePath + "/user/password?username=nightly&newPassword=another-password":         "would cut off user nightly (last used",
			"DELETE " + consolePath + "/user?username=nightly":                                            "would cut off user nightly (last used",
			"PUT " + consolePath + `/user/roles?username=nightly&remove=["jobs"]`:                         needs,
			"DELETE " + consolePath + "/permission?role=jobs&resource=:*:config/*&action=r":               needs,
			"DELETE " + consolePath + "/team?name=jobs":                                                   needs,
			team + `leave=["nightly"]`:                                                                    needs,
			team + `rights=[{"namespaceId":"public","config":"","naming":"r"}]`:                           needs,
			"POST " + consolePath + "/timeline/undo?ids=" + lastEvent(t, l.Nodes[2], admin, "permission"): needs,
		} {
			requireRefusal(t, l.Nodes[2], admin, line, text)
		}
		// These changes affect only a person, or keep what the job uses.
		sendAs(t, l.Nodes[0], admin, "PUT "+consolePath+"/user/password?username=ann&newPassword=another-password", team+`leave=["ann"]`,
			team+`rights=[{"namespaceId":"public","config":"rw","naming":"rw"}]`, team+`rights=[{"namespaceId":"public","config":"r","naming":""}]`)
		if status := runJob(l.Nodes[0]); status != http.StatusOK {
			t.Fatalf("after the refused changes, the job gets %d", status)
		}
		sendAs(t, l.Nodes[2], admin, "DELETE "+consolePath+"/team?name=jobs&force=true")
		if status := runJob(l.Nodes[0]); status != http.StatusForbidden {
			t.Errorf("after the forced change, the job gets %d", status)
		}
	})
}

func TestAccessIsNotReducedWhileANodeIsMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		generatedPassword(t, l.Nodes[0], admin, applicationRoute)
		l.Nodes[2].Crash()
		time.Sleep(time.Minute)
		const set = "PUT " + applicationRoute + "?name=orders&permissions="
		sendAs(t, l.Nodes[0], admin, set+`[{"resource":"*:*:*","action":"rw"}]`)
		requireRefusal(t, l.Nodes[1], admin, set+"[]", "nodes that did not respond ("+l.Nodes[2].Addr()+")")
		sendAs(t, l.Nodes[1], admin, set+"[]&force=true")
	})
}

func TestLastApproverKeepsAccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		const team = "PUT " + consolePath + "/team?name=leads&"
		sendAs(t, l.Nodes[0], admin,
			team+`join=["ann","bo"]&passwords={"ann":"a-long-password","bo":"a-long-password"}&rights=[{"namespaceId":"public","config":"rw","naming":""}]`,
			"PUT /v3/admin/cs/draft/policy?namespaceId=public&approvers=team:leads", team+`leave=["bo"]`)
		for _, line := range []string{
			"DELETE " + consolePath + "/user?username=ann",
			"PUT " + consolePath + `/user/roles?username=ann&remove=["leads"]`,
			team + `rights=[{"namespaceId":"public","config":"rp","naming":""}]`,
			"DELETE " + consolePath + "/team?name=leads",
		} {
			requireRefusal(t, l.Nodes[1], admin, line, "would leave nobody to approve change requests in namespace public")
		}
		sendAs(t, l.Nodes[2], admin, team+`join=["bo"]&leave=["ann"]`)
	})
}

func TestApplicationShowsWhatItUsesAndLacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		token := login(t, l.Nodes[0], "orders", generatedPassword(t, l.Nodes[0], admin, applicationRoute))
		sendAs(t, l.Nodes[0], admin, "PUT "+applicationRoute+`?name=orders&permissions=[{"resource":":*:discovery/*","action":"rw"},{"resource":"old:*:*","action":"r"}]`)
		provider := dial(t, l, l.Nodes[1], "naming")
		defer provider.close()
		provider.header = map[string]string{"accessToken": token}
		provider.register("orders", "10.2.0.1")
		l.Nodes[2].Get("/v1/cs/configs", url.Values{"dataId": {"db.yml"}, "group": {"G"}, "accessToken": {token}})

		var response struct {
			Data struct {
				Needs []struct {
					Resource, Action string
					Granted, Denied  bool
				}
				Unused []struct{ Resource string }
			}
		}
		body := sendAs(t, l.Nodes[0], admin, "GET "+applicationRoute+"/use?name=orders")
		if err := json.Unmarshal([]byte(body), &response); err != nil {
			t.Fatal(err)
		}
		const want = "{[{:DEFAULT_GROUP:discovery/orders w true false} {:G:config/db.yml r false true}] [{old:*:*}]}"
		if got := fmt.Sprint(response.Data); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}
