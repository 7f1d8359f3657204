package v3api

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/server"
)

const app = "?groupName=G&dataId=app"

func TestChangeMessage(t *testing.T) {
	t.Parallel()
	c := start(t, nil)
	longest := strings.Repeat("🚀", 512)
	c.expectOK("POST /v3/admin/cs/config" + app + "&content=1&schema=s&changeMessage=why")
	c.expectOK("POST /v3/admin/cs/config" + app + "&content=2")
	c.expect(400, "POST /v3/admin/cs/config"+app+"&content=3&changeMessage=x"+url.QueryEscape(longest), "changeMessage", "limited to 512 characters")
	c.expectOK("POST /v3/console/cs/config" + app + "&content=3&changeMessage=" + url.QueryEscape(longest))

	c.expectOK("GET /v3/admin/cs/history"+app+"&nid=1", `"changeMessage":"why"`, `\"change_message\":\"why\"`, `"schema":"s"`)
	if got := c.expectOK("GET /v3/admin/cs/history" + app + "&nid=2"); strings.Contains(got, "why") {
		t.Error("the next publish has inherited the message:", got)
	}
	c.expectOK("GET /v3/console/cs/history"+app+"&nid=3", `"changeMessage":"`+longest+`"`)
	c.expectOK("GET /v3/console/ext/config/versions"+app, `"note":"why"`)
}

func TestMetadataUpdateCreatesNoVersion(t *testing.T) {
	t.Parallel()
	c := start(t, nil)
	c.expect(404, "PUT /v3/admin/cs/config/metadata"+app+"&desc=d", "publish it first")
	c.expectOK("POST /v3/admin/cs/config" + app + "&content=1&desc=old&configTags=a")
	c.expectOK("PUT /v3/admin/cs/config/metadata" + app + "&configTags=b")
	c.expectOK("GET /v3/admin/cs/config"+app, `"content":"1"`, `"desc":"old"`, `"configTags":"b"`)
	c.expectOK("GET /v3/admin/cs/config/list?configTags=b", `"totalCount":1`)
	c.expectOK("GET /v3/admin/cs/history/list"+app, `"totalCount":1`)
}

func TestGrayByRule(t *testing.T) {
	t.Parallel()
	c := start(t, nil)
	const gray = " /v3/admin/cs/config/gray" + app
	c.expectOK("POST /v3/admin/cs/config" + app + "&content=formal")
	for query, wantErr := range map[string]string{
		"&grayVersion=1.0.0&grayRuleExp=a%3Db":                           "'grayName'",
		"&grayVersion=1.0.0&grayName=n":                                  "'grayRuleExp'",
		"&grayVersion=1.0.0&grayName=a+b&grayRuleExp=a%3Db":              "invalid grayName",
		"&grayVersion=1.0.0&grayName=beta&grayRuleExp=a%3Db":             "invalid grayName",
		"&grayVersion=1.0.0&grayName=n&grayRuleExp=a":                    "invalid gray rule",
		"&grayVersion=1.0.0&grayName=n&grayRuleExp=a%3Db&grayType=other": "invalid gray rule",
	} {
		c.expect(400, "POST"+gray+"&content=x"+query, wantErr)
	}
	for i, ip := range []string{"127.0.0.1", "127.0.0.1", "192.0.2.1"} {
		c.expectOK(fmt.Sprintf("POST%s&grayVersion=1.0.0&grayName=g%d&content=g%[2]d&grayPriority=%[2]d&grayMatchRuleExp=ClientIp%%3D%s", gray, i, ip))
	}
	c.expectOK("GET /v3/console/ext/config"+app, `"kind":"labels"`)
	for _, name := range []string{"g1", "g0"} { // the matching rule with the highest priority wins
		c.expectOK("GET /v3/client/cs/config"+app, `"content":"`+name+`"`)
		c.expectOK("GET"+gray+"&grayName="+name, `\"type\":\"tagv2\"`)
		c.expectOK("DELETE" + gray + "&grayName=" + name)
		c.expect(404, "GET"+gray+"&grayName="+name)
	}
	c.expectOK("GET /v3/client/cs/config"+app, `"content":"formal"`)
}

func TestInstances(t *testing.T) {
	t.Parallel()
	c := start(t, nil)
	const one = "?serviceName=s&ip=127.0.0.1&port=1&clusterName=east"
	c.expectOK("POST /v3/client/ns/instance" + one + "&weight=3&healthy=false&metadata=preserved.heart.beat.timeout=3600000,preserved.ip.delete.timeout=3600000")
	c.expectOK("POST /v3/client/ns/instance" + one + "&heartBeat=true")
	c.expectOK("GET /v3/client/ns/instance/list?serviceName=s", `"data":[]`)
	c.expectOK("GET /v3/client/ns/instance/list?serviceName=s&clusterName=", `"healthy":true`, `"weight":3.0`)
	c.expectOK("PUT /v3/admin/ns/instance/partial" + one + "&enabled=false")
	c.expectOK("PUT /v3/admin/ns/instance/partial" + one + "&metadata=a%3Db")
	c.expectOK("GET /v3/admin/ns/instance"+one, `"enabled":false`, `"weight":3.0`, `"a":"b"`)
}

// A user with permission for one group must not see the services of another group.
func TestServiceListRespectsGroupPermission(t *testing.T) {
	t.Parallel()
	c := start(t, nil)
	c.expectOK("POST /v3/admin/ns/service?groupName=mine&serviceName=a")
	c.expectOK("POST /v3/admin/ns/service?groupName=other&serviceName=b")
	c.expectOK("POST /v3/auth/user?username=bob&password=bob")
	c.expectOK("POST /v3/auth/role?role=dev&username=bob")
	c.expectOK("POST /v3/auth/permission?role=dev&action=r&resource=:mine:*")
	bob := c.logInAs("bob", "bob")
	bob.expectOK("GET /v3/admin/ns/service/list?groupName=mine", `"totalCount":1`)
	bob.expect(200, "GET /v1/ns/catalog/services?groupName=mine&pageNo=1&pageSize=9", `"count":1`)
}

func TestUnauthenticatedEndpoints(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "sets and reads the address of one node")
	c := start(t, map[string]string{"nacos.inetutils.ip-address": "127.0.0.1"})
	c.token = ""
	c.expectOK("GET /v3/client/ai/capabilities", `"schemaVersion":1`, `{"agentSpec":false,"mcp":false,"prompt":false,"radV1":false,"skill":false}`)
	c.expectOK("GET /v3/console/plugin/list", `"data":[]`)
	for _, request := range []string{"GET /v3/client/ai/prompt", "POST /v3/admin/ai/a2a", "POST /v3/console/ai/mcp/import/execute", "PUT /v3/admin/core/plugin/status"} {
		c.expect(501, request, `"code":40001`, "not supported")
	}
	if got := c.expect(200, "GET /serverlist"); got != "127.0.0.1\n" {
		t.Errorf("the list of servers is %q", got)
	}
	c.expect(200, "GET /serverlist?ports=true", "127.0.0.1:")
	c.expect(200, "GET /v1/ns/operator/servers", `{"servers":[{"ip":"127.0.0.1"`, `"naming_persistent_service":{"leader":"127.0.0.1:`)

	v3 := c.expect(200, "GET /v3/console/server/state", `"ai_enabled":"false"`, `"copilot_enabled":"false"`)
	c.expectOK("GET /v3/admin/core/state", v3)
	c.expect(200, "GET /v1/console/server/state", strings.NewReplacer(`"ai_enabled":"false",`, "", `"copilot_enabled":"false",`, "").Replace(v3))
}
