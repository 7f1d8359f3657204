package review

import (
	"bytes"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/pharos-registry/pharos/controller/rpc/message"
	"github.com/pharos-registry/pharos/test/database"
	"github.com/pharos-registry/pharos/test/server"
	"github.com/pharos-registry/pharos/test/wait"
)

const (
	v1      = "tenant=prod&group=G&dataId=a"
	v2      = "namespaceId=prod&group=G&dataId=a"
	v3      = "namespaceId=prod&groupName=G&dataId=a"
	rule    = "/v3/admin/governance/rule?namespaceId=prod&groupName=SENTINEL_GROUP&dataId=web-flow-rules&expect=any"
	policy  = drafts + "/policy?namespaceId=prod"
	record  = "/v3/admin/core/transfer/record?kind=config&name=a&"
	refused = "require approval"
	draftID = `"draftId":"(\w+)`
)

// writeRequests returns a request for each way to change a config. prepareRequest fills in the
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
		"POST " + ext + "/keys/copy?sourceNamespaceId=public&sourceMd5={source}&targetMd5={target}&keys=" + url.QueryEscape(`["k"]`) + "&" + v3,
	}
}

// abortRequests returns a request for each way to abort a rollout, which requires no approval.
func aborts() []string {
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
func prepare(c caller, way string) string {
	c.t.Helper()
	c.call("DELETE " + policy)
	c.want("DELETE /v1/cs/configs?"+v1, "^200")
	c.want("POST /v1/cs/configs?content=first&"+v1, "^200")
	nid := c.want("GET "+ext+"/config/versions?"+v3, `"nid":"(\d+)`)
	c.want("POST /v1/cs/configs?content=old&desc=old&"+v1, "^200")
	c.want("POST /v1/cs/configs?content=gray&tag=t&"+v1, "^200")
	c.want("PUT "+intention+"&mode=enforce&default=deny&allow=app:x&dubbo=web", "^200")
	c.call("DELETE " + rule)
	c.want("POST "+rule+"&content=[]", "^200")
	if strings.Contains(way, "/widen") || strings.Contains(way, "beta=true") || strings.Contains(way, "/beta?") {
		c.want("POST "+ext+"/config/publish?content=some&expect=any&betaIps=share:10&"+v3, "^200")
	}
	if strings.Contains(way, "/keys/copy") {
		c.want("POST /v1/cs/configs?type=properties&content=k%3Dcopy&group=G&dataId=a", "^200")
		c.want("POST /v1/cs/configs?type=properties&content=k%3Dold&"+v1, "^200")
	}
	if _, plan, ok := strings.Cut(way, ":id/apply"); ok {
		way = strings.Replace(way, ":id", c.want("POST "+ext+"/bulk/plan"+plan+"&query=true&groupName=G", `"planId":"([^"]+)`), 1)
	}
	source := c.want("GET /v3/admin/cs/config?groupName=G&dataId=a", `"id":"?(\d+)`)
	md5 := c.want("GET /v3/admin/cs/config?"+v3, `"md5":"(\w+)`)
	return strings.NewReplacer(
		"=NID", "="+nid, "MD5%22", md5+"%22", "{target}", md5,
		"{source}", c.want("GET /v3/admin/cs/config?groupName=G&dataId=a", `"md5":"(\w+)`),
		"{row}", c.want("GET /v3/admin/cs/config?"+v3, `"id":"?(\d+)`),
		" CLONE", fmt.Sprintf(` [{"cfgId":%s,"configId":%[1]s}]`, source),
		" ZIP", " --BOUNDARY\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a.zip\"\r\n\r\n"+
			strings.TrimPrefix(c.call("GET /v3/console/cs/config/export2?groupName=G"), "200 ")+"\r\n--BOUNDARY--\r\n",
	).Replace(way)
}

// configState describes the configs in the namespace prod, without IDs and timestamps.
func state(c caller) string {
	all := c.call("GET "+ext+"/config?"+v3) + c.call("GET "+ext+"/configs?namespaceId=prod&sort=dataId")
	return strings.Join(regexp.MustCompile(`"(content|md5|type|desc|tags|name|rule|expr|addresses)":("[^"]+"|\[[^]]+)`).FindAllString(all, -1), " ")
}

// Every direct write except a rollout abort must be rejected. If a write can be proposed, the
// approved change request must have the same effect as the direct write.
func TestNoWayAround(t *testing.T) {
	t.Parallel()
	admin, bob := team(t, server.Start(t, server.Options{}))
	routes := read(t, "cmd/node/testdata/routes.txt")
	admin.want("POST /v1/cs/configs?group=G&dataId=a&content=copy", "^200")
	proposed := map[string]bool{}
	for _, way := range slices.Concat(ways(), aborts()) {
		request := prepare(admin, way)
		before := state(admin)
		admin.want("PUT "+policy, "^200")
		abort := slices.Contains(aborts(), way)
		if abort {
			admin.want(request, "^200")
			admin.want("GET /v1/cs/configs?"+v1, "^200 old$")
		} else {
			admin.want(request, refused)
		}
		route, _, _ := strings.Cut(way, "?")
		method, path, _ := strings.Cut(route, " ")
		if now := state(admin); (now != before) != abort {
			t.Errorf("%s left %s", way, now)
		}
		if regexp.MustCompile(`(?m)^` + path + `/propose +` + method).MatchString(routes) {
			proposed[route] = true
			compareWithDraft(admin, bob, way, before)
		}
	}
	for _, row := range regexp.MustCompile(`(?m)^(\S+)/propose +(\S+)`).FindAllStringSubmatch(routes, -1) {
		if route := row[2] + " " + row[1]; !proposed[route] && row[1] != ext+"/timeline/undo" { // the cmd/node tests cover proposing an undo
			t.Errorf("%s can be proposed: add it to ways", route)
		}
	}
	prepare(admin, "")
	admin.want("PUT "+policy, "^200")
	ask := overGRPC(admin)
	for _, kind := range []string{"ConfigPublishRequest", "ConfigRemoveRequest"} {
		wait.Equal(t, kind, true, func() bool { // the connection is set up in the background
			return strings.Contains(ask(kind, `{"tenant":"prod","group":"G","dataId":"a","content":"new"}`), refused)
		})
	}
	admin.want("GET /v1/cs/configs?"+v1, "^200 old$")
	admin.want("GET "+ext+"/audit?user=bob", `draft \w+ by nacos is applied`)

	admin.want("POST /v3/admin/core/namespace?namespaceId=empty&namespaceName=empty", "^200")
	admin.want("PUT "+drafts+"/policy?namespaceId=empty", "^200")
	for _, path := range []string{"/v1/console/namespaces", "/v2/console/namespace", "/v3/admin/core/namespace", "/v3/console/core/namespace"} {
		admin.want("DELETE "+path+"?namespaceId=empty", refused)
	}
	bob.want("DELETE "+policy, "^403")
	bob.want("POST /v3/admin/cs/config/propose?groupName=G&dataId=a&content=x", "^403")
	id := bob.want("POST /v3/admin/cs/config/propose?srcUser=nacos&content=x&"+v3, draftID)
	bob.want("POST "+drafts+"/approve?srcUser=nacos&draftId="+id, "^403.*your own change request")
}

func compareWithDraft(admin, bob caller, way, before string) {
	admin.want(prepare(admin, way), "^200")
	direct := state(admin)
	request := strings.Replace(prepare(admin, way), "?", "/propose?", 1)
	admin.want("PUT "+policy, "^200")
	id := admin.want(request, draftID)
	if now := state(admin); now != before {
		admin.t.Errorf("%s was proposed, but left %s", way, now)
	}
	bob.want("POST "+drafts+"/approve?draftId="+id, "^200")
	bob.until("GET "+drafts+"?draftId="+id, `"state":"applied"`)
	if now := state(admin); now != direct || now == before {
		admin.t.Errorf("%s\nbefore   %s\ndirectly %s\nby draft %s", way, before, direct, now)
	}
}

func TestWaysAreComplete(t *testing.T) {
	harmless := regexp.MustCompile(`/(propose|dry-run|preview|repush)$|/draft/`)
	for _, row := range regexp.MustCompile(`(?m)^(\S+) +(\S+) .*: write config`).FindAllStringSubmatch(read(t, "cmd/node/testdata/routes.txt"), -1) {
		tried := regexp.MustCompile("^" + regexp.QuoteMeta(row[2]+" "+row[1]) + "[?&]")
		if !harmless.MatchString(row[1]) && !slices.ContainsFunc(slices.Concat(ways(), aborts()), tried.MatchString) {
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
	admin, bob := team(t, nodes[0])
	admin.until("POST /v1/cs/configs?content=old&config_tags=y,x&"+v1, "^200")
	admin.until("PUT "+policy, "^200")
	id := admin.until("POST /v3/admin/cs/config/propose?content=new&"+v3, draftID)
	nodes[0].Kill()
	for _, s := range nodes[1:] {
		bob.s = s
		bob.until("POST "+drafts+"/approve?draftId="+id, "applied")
		bob.until("POST /v1/cs/configs?content=direct&"+v1, refused)
		bob.until("POST /v1/cs/configs?content=direct&tenant=PROD&group=G&dataId=a", refused)
		bob.until("GET /v1/cs/configs?"+v1, "^200 new$")
	}
	if history := bob.until("GET "+ext+"/config/versions?"+v3, "^200.*"); strings.Count(history, `"approver":"bob"`) != 1 {
		t.Errorf("history: %s", history)
	}

	// With a node down, a rollout is approved by its diff, rolled back without approval, and restored by an undo.
	admin.s = nodes[1]
	id = admin.want("POST "+ext+"/config/publish/propose?content=canary&expect=any&betaIps=share:100&"+v3, draftID)
	bob.until("GET "+drafts+"?draftId="+id, `"action":"rollout-start".*"before":"new","after":"canary".*"incomplete":true`)
	bob.until("POST "+drafts+"/approve?draftId="+id, "applied")
	admin.until("GET /v1/cs/configs?"+v1, "^200 canary$")
	admin.want("DELETE "+ext+"/config/gray?name=beta&"+v3, "^200")
	bob.until("GET /v1/cs/configs?"+v1, "^200 new$")
	undo := "?ids=" + admin.want("GET "+ext+"/timeline?kinds=config&namespaceId=prod", `"id":"(config-\d+)`)
	admin.want("POST "+ext+"/timeline/undo/dry-run"+undo, `"requiresApproval":true.*"action":"rollout-start"`)
	admin.want("POST "+ext+"/timeline/undo"+undo, refused)
	id = admin.want("POST "+ext+"/timeline/undo/propose"+undo, draftID)
	bob.until("POST "+drafts+"/approve?draftId="+id, "applied")
	bob.until("GET /v1/cs/configs?"+v1, "^200 canary$")
}

type codec struct{}

func (codec) Name() string                  { return "proto" }
func (codec) Marshal(v any) ([]byte, error) { return v.(*message.Payload).Append(nil), nil }

func (codec) Unmarshal(b []byte, v any) (err error) {
	*v.(*message.Payload), err = message.ParsePayload(bytes.Clone(b))
	return err
}

// connectGRPC connects as a 2.x SDK. The returned function sends a request and returns the response
// body.
func overGRPC(c caller) func(kind, body string) string {
	conn, err := grpc.NewClient(fmt.Sprint("passthrough:///127.0.0.1:", c.s.Port+1000),
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy(), grpc.WithDefaultCallOptions(grpc.ForceCodec(codec{})))
	must(c.t, err)
	c.t.Cleanup(func() { _ = conn.Close() })
	stream, err := conn.NewStream(c.t.Context(), &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, "/BiRequestStream/requestBiStream")
	must(c.t, err)
	must(c.t, stream.SendMsg(&message.Payload{Type: "ConnectionSetupRequest", Body: []byte(`{"labels":{"source":"sdk","module":"config"}}`)}))
	return func(kind, body string) string {
		var answer message.Payload
		must(c.t, conn.Invoke(c.t.Context(), "/Request/request", &message.Payload{Type: kind, Body: []byte(body)}, &answer))
		return string(answer.Body)
	}
}
