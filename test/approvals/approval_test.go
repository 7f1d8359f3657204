package approvals

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/grpcclient"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const (
	v1              = "tenant=prod&group=G&dataId=a"
	v2              = "namespaceId=prod&group=G&dataId=a"
	v3              = "namespaceId=prod&groupName=G&dataId=a"
	rule            = "/v3/admin/governance/rule?namespaceId=prod&groupName=SENTINEL_GROUP&dataId=web-flow-rules&expect=any"
	policy          = changeRequests + "/policy?namespaceId=prod"
	record          = "/v3/admin/core/transfer/record?kind=config&name=a&"
	needsApproval   = "require approval"
	changeRequestID = `"draftId":"(\w+)`
)

// ways returns a request for each way to change a config. prepareRequest fills in the
// placeholders.
func ways() []string {
	return []string{
		"POST /v1/cs/configs?content=new&" + v1,
		"POST /v1/cs/configs?content=new&tag=u&" + v1,
		"DELETE /v1/cs/configs?" + v1,
		"DELETE /v1/cs/configs?delType=ids&ids=999999,{row}",
		"POST /v1/cs/configs?clone=true&tenant=prod&policy=OVERWRITE CLONE",
		"POST /v1/cs/configs?import=true&namespace=prod&policy=OVERWRITE ZIP",
		"POST /v2/cs/config?content=new&" + v2,
		"DELETE /v2/cs/config?" + v2,
		"POST /v3/admin/cs/config?content=new&desc=d&" + v3,
		"DELETE /v3/admin/cs/config?" + v3,
		"DELETE /v3/admin/cs/config/batch?namespaceId=prod&ids={row}",
		"POST /v3/admin/cs/config/gray?content=new&grayName=eu&grayRuleExp=zone=eu&grayVersion=1.0.0&" + v3,
		"PUT /v3/admin/cs/config/metadata?desc=new&" + v3,
		"POST /v3/admin/cs/config/clone?namespaceId=prod&policy=OVERWRITE CLONE",
		"POST /v3/admin/cs/config/import?namespaceId=prod&policy=OVERWRITE ZIP",
		"POST /v3/console/cs/config?content=new&" + v3,
		"DELETE /v3/console/cs/config?" + v3,
		"DELETE /v3/console/cs/config/batchDelete?namespaceId=prod&ids={row}",
		"POST /v3/console/cs/config/clone?targetNamespaceId=prod&policy=OVERWRITE CLONE",
		"POST /v3/console/cs/config/import?namespaceId=prod&policy=OVERWRITE ZIP",
		"POST " + ext + "/config/import?namespaceId=prod&policy=OVERWRITE ZIP",
		"POST " + ext + "/config/publish?content=new&expect=any&type=yaml&tags=x,y&" + v3,
		"POST " + ext + "/config/publish?content=new&expect=any&betaIps=127.0.0.9&" + v3,
		"DELETE " + ext + "/config?expect=any&" + v3,
		"POST " + ext + "/config/restore?nid=NID&expect=any&" + v3,
		"POST " + ext + "/config/gray/promote?name=tag_t&expect=any&" + v3,
		"POST " + ext + "/config/gray/widen?betaIps=share:50&" + v3,
		"POST " + ext + "/config/apply?namespaceId=prod&content=" + url.QueryEscape(`[{"groupName":"G","dataId":"a","expect":"MD5","content":"new"}]`),
		"POST " + ext + "/bulk/:id/apply?action=config.delete&namespaceId=prod",
		"POST " + ext + "/bulk/:id/apply?action=config.label&namespaceId=prod&addTags=x",
		"POST " + ext + "/bulk/:id/apply?action=config.clone&targetNamespaceId=prod&policy=OVERWRITE",
		"POST " + rule + "&content=" + url.QueryEscape(`[{"resource":"r","count":1}]`),
		"DELETE " + rule,
		"PUT " + intention + "&allow=app:y",
		"DELETE " + intention,
		"POST " + record + v3 + "&content=" + url.QueryEscape(`{"expect":"MD5","origin":"east","record":{"content":"new"}}`),
		"POST " + record + v3 + "&content=" + url.QueryEscape(`{"expect":"MD5","origin":"east"}`),
		"POST " + ext + "/timemachine/restore?namespaceId=prod&prune=true&at=" + strconv.FormatInt(time.Now().Add(-time.Hour).UnixMilli(), 10),
		"POST " + ext + "/timemachine/restore/chosen?namespaceId=prod&prune=true&at=" + strconv.FormatInt(time.Now().Add(-time.Hour).UnixMilli(), 10) +
			"&items=" + url.QueryEscape(`[{"kind":"config","groupName":"G","name":"a"}]`),
		"POST " + ext + "/keys/replace?namespaceId=prod&secretValue=old&secretReplacement=new&selection=" +
			url.QueryEscape(`[{"namespaceId":"prod","groupName":"G","dataId":"a","md5":"MD5","hits":[0]}]`),
		"POST " + ext + "/keys/secret?key=password&secretValue=new&" + v3,
		"POST " + ext + "/keys/copy?sourceNamespaceId=public&sourceMd5={source}&targetMd5={target}&keys=" + url.QueryEscape(`["k"]`) + "&" + v3,
	}
}

// abortRequests returns a request for each way to abort a rollout, which requires no approval.
func abortRequests() []string {
	return []string{
		"DELETE /v1/cs/configs?tag=t&" + v1,
		"DELETE /v1/cs/configs?beta=true&" + v1,
		"DELETE /v3/admin/cs/config/beta?" + v3,
		"DELETE /v3/admin/cs/config/gray?grayName=tag_t&" + v3,
		"DELETE /v3/console/cs/config/beta?" + v3,
		"DELETE " + ext + "/config/gray?name=tag_t&" + v3,
	}
}

const intention = "/v3/admin/governance/intention?namespaceId=prod&serviceName=web"

// prepareRequest resets the configs in the namespace prod, and returns the request with its
// placeholders filled in.
func prepareRequest(c caller, write string) string {
	c.t.Helper()
	c.call("DELETE " + policy)
	c.expect("DELETE /v1/cs/configs?"+v1, "^200")
	c.expect("POST /v1/cs/configs?content=first&"+v1, "^200")
	nid := c.expect("GET "+ext+"/config/versions?"+v3, `"nid":"(\d+)`)
	c.expect("POST /v1/cs/configs?content=old&desc=old&"+v1, "^200")
	c.expect("POST /v1/cs/configs?content=gray&tag=t&"+v1, "^200")
	c.expect("PUT "+intention+"&mode=enforce&default=deny&allow=app:x&dubbo=web", "^200")
	c.call("DELETE " + rule)
	c.expect("POST "+rule+"&content=[]", "^200")
	if strings.Contains(write, "/widen") || strings.Contains(write, "beta=true") || strings.Contains(write, "/beta?") {
		c.expect("POST "+ext+"/config/publish?content=some&expect=any&betaIps=share:10&"+v3, "^200")
	}
	if strings.Contains(write, "/keys/copy") || strings.Contains(write, "/keys/secret") {
		c.expect("POST /v1/cs/configs?type=properties&content=k%3Dcopy&group=G&dataId=a", "^200")
		c.expect("POST /v1/cs/configs?type=properties&content=k%3Dold&"+v1, "^200")
	}
	if _, plan, ok := strings.Cut(write, ":id/apply"); ok {
		write = strings.Replace(write, ":id", c.expect("POST "+ext+"/bulk/plan"+plan+"&query=true&groupName=G", `"planId":"([^"]+)`), 1)
	}
	source := c.expect("GET /v3/admin/cs/config?groupName=G&dataId=a", `"id":"?(\d+)`)
	md5 := c.expect("GET /v3/admin/cs/config?"+v3, `"md5":"(\w+)`)
	return strings.NewReplacer(
		"=NID", "="+nid, "MD5%22", md5+"%22", "{target}", md5,
		"{source}", c.expect("GET /v3/admin/cs/config?groupName=G&dataId=a", `"md5":"(\w+)`),
		"{row}", c.expect("GET /v3/admin/cs/config?"+v3, `"id":"?(\d+)`),
		" CLONE", fmt.Sprintf(` [{"cfgId":%s,"configId":%[1]s}]`, source),
		" ZIP", " --BOUNDARY\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a.zip\"\r\n\r\n"+
			strings.TrimPrefix(c.call("GET /v3/console/cs/config/export2?groupName=G"), "200 ")+"\r\n--BOUNDARY--\r\n",
	).Replace(write)
}

// configState describes the configs in the namespace prod, without IDs and timestamps.
func configState(c caller) string {
	all := c.call("GET "+ext+"/config?"+v3) + c.call("GET "+ext+"/configs?namespaceId=prod&sort=dataId")
	return strings.Join(regexp.MustCompile(`"(content|md5|type|desc|tags|name|rule|expr|addresses)":("[^"]+"|\[[^]]+)`).FindAllString(all, -1), " ")
}

// Every direct write except a rollout abort must be rejected. If a write can be proposed, the
// approved change request must have the same effect as the direct write.
func TestApprovalCannotBeBypassed(t *testing.T) {
	t.Parallel()
	admin, bob := createUsers(t, server.Start(t, server.Options{}))
	routes := readRepoFile(t, "cmd/node/testdata/routes.txt")
	admin.expect("POST /v1/cs/configs?group=G&dataId=a&content=copy", "^200")
	proposed := map[string]bool{}
	for _, write := range slices.Concat(ways(), abortRequests()) {
		request := prepareRequest(admin, write)
		before := configState(admin)
		admin.expect("PUT "+policy+"&approvers=", "^200")
		abort := slices.Contains(abortRequests(), write)
		if abort {
			admin.expect(request, "^200")
			admin.expect("GET /v1/cs/configs?"+v1, "^200 old$")
		} else {
			admin.expect(request, needsApproval)
		}
		route, _, _ := strings.Cut(write, "?")
		method, path, _ := strings.Cut(route, " ")
		if now := configState(admin); (now != before) != abort {
			t.Errorf("%s left %s", write, now)
		}
		if regexp.MustCompile(`(?m)^` + path + `/propose +` + method).MatchString(routes) {
			proposed[route] = true
			compareWithChangeRequest(admin, bob, write, before)
		}
	}
	for _, row := range regexp.MustCompile(`(?m)^(\S+)/propose +(\S+)`).FindAllStringSubmatch(routes, -1) {
		if route := row[2] + " " + row[1]; !proposed[route] && row[1] != ext+"/timeline/undo" { // the cmd/node tests cover proposing an undo
			t.Errorf("%s can be proposed: add it to ways", route)
		}
	}
	prepareRequest(admin, "")
	admin.expect("PUT "+policy+"&approvers=", "^200")
	send := connectGRPC(admin)
	for _, kind := range []string{"ConfigPublishRequest", "ConfigRemoveRequest"} {
		wait.Equal(t, kind, true, func() bool {
			return strings.Contains(send(kind, `{"tenant":"prod","group":"G","dataId":"a","content":"new"}`), needsApproval)
		})
	}
	admin.expect("GET /v1/cs/configs?"+v1, "^200 old$")
	admin.expect("GET "+ext+"/audit?user=bob", `change request \w+ by nacos is applied`)

	admin.expect("POST /v3/admin/core/namespace?namespaceId=empty&namespaceName=empty", "^200")
	admin.expect("PUT "+changeRequests+"/policy?namespaceId=empty", "^200")
	for _, path := range []string{"/v1/console/namespaces", "/v2/console/namespace", "/v3/admin/core/namespace", "/v3/console/core/namespace"} {
		admin.expect("DELETE "+path+"?namespaceId=empty", needsApproval)
	}
	bob.expect("DELETE "+policy, "^403")
	bob.expect("POST /v3/admin/cs/config/propose?groupName=G&dataId=a&content=x", "^403")
	id := bob.expect("POST /v3/admin/cs/config/propose?srcUser=nacos&content=x&"+v3, changeRequestID)
	bob.expect("POST "+changeRequests+"/approve?srcUser=nacos&draftId="+id, "^403.*your own change request")
}

func compareWithChangeRequest(admin, bob caller, write, before string) {
	admin.expect(prepareRequest(admin, write), "^200")
	direct := configState(admin)
	request := strings.Replace(prepareRequest(admin, write), "?", "/propose?", 1)
	admin.expect("PUT "+policy+"&approvers=", "^200")
	id := admin.expect(request, changeRequestID)
	if now := configState(admin); now != before {
		admin.t.Errorf("%s was proposed, but left %s", write, now)
	}
	bob.expect("POST "+changeRequests+"/approve?draftId="+id, "^200")
	bob.await("GET "+changeRequests+"?draftId="+id, `"state":"applied"`)
	if now := configState(admin); now != direct || now == before {
		admin.t.Errorf("%s\nbefore   %s\ndirectly %s\nby draft %s", write, before, direct, now)
	}
}

func TestAllWriteEndpointsAreCovered(t *testing.T) {
	harmless := regexp.MustCompile(`/(propose|dry-run|preview|repush|repair|halt|unchanged)$|/draft/`)
	for _, row := range regexp.MustCompile(`(?m)^(\S+) +(\S+) .*: write config`).FindAllStringSubmatch(readRepoFile(t, "cmd/node/testdata/routes.txt"), -1) {
		tried := regexp.MustCompile("^" + regexp.QuoteMeta(row[2]+" "+row[1]) + "[?&]")
		if !harmless.MatchString(row[1]) && !slices.ContainsFunc(slices.Concat(ways(), abortRequests()), tried.MatchString) {
			t.Errorf("%s %s writes configs: add it to ways", row[2], row[1])
		}
	}
}

// Approval policies and change requests are replicated, so they survive the failure of the node
// that accepted them.
func TestClusterOnADatabase(t *testing.T) {
	t.Parallel()
	database.EachLong(t, testClusterOnADatabase)
}

func testClusterOnADatabase(t *testing.T, db database.Server) {
	t.Helper()
	nodes := server.StartCluster(t, 3, server.ClusterOptions{Settings: db.Settings(db.Create("nacos"))}).Nodes
	admin, bob := createUsers(t, nodes[0])
	admin.await("POST /v1/cs/configs?content=old&config_tags=y,x&"+v1, "^200")
	admin.await("POST "+ext+"/config/publish?content=canary&expect=any&betaIps=share:100&"+v3+"-new", "^200")
	admin.await("PUT "+policy+"&approvers=", "^200")
	id := admin.await("POST /v3/admin/cs/config/propose?content=new&"+v3, changeRequestID)
	nodes[0].Kill()
	for _, s := range nodes[1:] {
		bob.s = s
		bob.await("POST "+changeRequests+"/approve?draftId="+id, "applied")
		bob.await("POST /v1/cs/configs?content=direct&"+v1, needsApproval)
		bob.await("POST /v1/cs/configs?content=direct&tenant=PROD&group=G&dataId=a", needsApproval)
		bob.await("GET /v1/cs/configs?"+v1, "^200 new$")
	}
	if history := bob.await("GET "+ext+"/config/versions?"+v3, "^200.*"); strings.Count(history, `"approver":"bob"`) != 1 {
		t.Errorf("history: %s", history)
	}

	// With a node down, a rollout is approved by its diff, rolled back without approval, and restored by an undo.
	admin.s = nodes[1]
	id = admin.expect("POST "+ext+"/config/publish/propose?content=canary&expect=any&betaIps=share:100&"+v3, changeRequestID)
	bob.await("GET "+changeRequests+"?draftId="+id, `"action":"rollout-start".*"before":"new","after":"canary".*"incomplete":true`)
	bob.await("POST "+changeRequests+"/approve?draftId="+id, "applied")
	admin.await("GET /v1/cs/configs?"+v1, "^200 canary$")
	admin.expect("DELETE "+ext+"/config/gray?name=beta&"+v3, "^200")
	bob.await("GET /v1/cs/configs?"+v1, "^200 new$")
	undo := "?ids=" + admin.expect("GET "+ext+"/timeline?kinds=config&namespaceId=prod", `"id":"(config-\d+)`)
	admin.expect("POST "+ext+"/timeline/undo/dry-run"+undo, `"requiresApproval":true.*"action":"rollout-start"`)
	admin.expect("POST "+ext+"/timeline/undo"+undo, needsApproval)
	id = admin.expect("POST "+ext+"/timeline/undo/propose"+undo, changeRequestID)
	bob.await("POST "+changeRequests+"/approve?draftId="+id, "applied")
	bob.await("GET /v1/cs/configs?"+v1, "^200 canary$")

	// Deleting a config that has only a rollout needs approval, and removes the rollout.
	admin.expect("DELETE /v1/cs/configs?"+v1+"-new", needsApproval)
	id = admin.expect("DELETE "+ext+"/config/propose?expect=any&"+v3+"-new", changeRequestID)
	bob.await("GET /v1/cs/configs?"+v1+"-new", "^200 canary$")
	bob.await("POST "+changeRequests+"/approve?draftId="+id, "applied")
	admin.await("GET /v1/cs/configs?"+v1+"-new", "^404")
}

// connectGRPC connects as a 2.x SDK. The returned function sends a request and returns the response
// body.
func connectGRPC(c caller) func(kind, body string) string {
	conn, _ := grpcclient.Connect(c.t, fmt.Sprint("127.0.0.1:", c.s.Port+1000), grpcclient.Options{}, grpcclient.Setup{Module: "config"})
	return func(kind, body string) string {
		response, err := conn.Call(c.t.Context(), kind, body, map[string]string{"accessToken": c.token})
		must(c.t, err)
		return string(response.Body)
	}
}
