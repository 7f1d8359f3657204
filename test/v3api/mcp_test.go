package v3api

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/console/changes"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/grpcclient"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const mcpPath = " /v3/admin/ai/mcp"

// mcpServer returns the specification of a remote server. more holds JSON members, each after a comma.
func mcpServer(name, version, more string) string {
	return fmt.Sprintf(`{"name":%q,"protocol":"mcp-sse","versionDetail":{"version":%q},"remoteServerConfig":{"exportPath":"/sse"}%s}`, name, version, more)
}

func direct(port int) string {
	return fmt.Sprintf(`{"type":"DIRECT","data":{"address":"127.0.0.1","port":%d}}`, port)
}

const refToOrders = `{"type":"REF","data":{"groupName":"DEFAULT_GROUP","serviceName":"orders"}}`

func expectParts(t *testing.T, got string, parts ...string) {
	t.Helper()
	if slices.ContainsFunc(parts, func(p string) bool { return !strings.Contains(got, p) }) {
		t.Errorf("got %s\nwant %q", got, parts)
	}
}

// saveMCP writes a server over HTTP, and checks that the status and body contain all parts.
func (c caller) saveMCP(method, spec, tools, endpoint string, parts ...string) {
	c.t.Helper()
	form := url.Values{"serverSpecification": {spec}, "toolSpecification": {tools}, "endpointSpecification": {endpoint}}
	status, body := c.send(method+mcpPath, map[string]string{"accessToken": c.token, "Content-Type": "application/x-www-form-urlencoded"}, form.Encode())
	expectParts(c.t, fmt.Sprintf("status %d: %s", status, body), parts...)
}

// connectAI opens an AI connection. The returned function sends a request and checks its response.
func (c caller) connectAI() func(kind, body string, parts ...string) string {
	c.t.Helper()
	client, stream := grpcclient.Connect(c.t, c.grpcAddress(), grpcclient.Options{}, grpcclient.Setup{Module: "ai"})
	expectParts(c.t, string(stream.Abilities.Body), `"mcp":true`, `"agent":false`, `"radV1":false`, `"radWatchV1":false`)
	return func(kind, body string, parts ...string) string {
		c.t.Helper()
		p, err := client.Call(c.t.Context(), kind, body, map[string]string{"accessToken": c.token})
		if err != nil {
			c.t.Error(err)
		}
		expectParts(c.t, string(p.Body), parts...)
		return string(p.Body)
	}
}

const (
	queryMCP    = "QueryMcpServerRequest"
	releaseMCP  = "ReleaseMcpServerRequest"
	endpointMCP = "McpServerEndpointRequest"
	succeeded   = `"success":true`
	denied      = `"errorCode":403`
	saved       = "status 200"
)

func releaseBody(name, version string) string {
	return fmt.Sprintf(`{"mcpName":%q,"serverSpecification":%s,"toolSpecification":{"tools":[{"name":"t"}]}}`, name, mcpServer(name, version, ""))
}

func endpointBody(name, operation string) string {
	return fmt.Sprintf(`{"mcpName":%q,"type":"%sEndpoint","address":"127.0.0.1","port":9001}`, name, operation)
}

// withScope returns a caller with a new token that may read and write resource.
func (c caller) withScope(name, resource string) caller {
	c.t.Helper()
	var created struct{ Data struct{ Secret string } }
	scope := url.QueryEscape(fmt.Sprintf(`[{"resource":%q,"action":"rw"}]`, resource))
	st.Must(c.t, json.Unmarshal([]byte(c.expectOK("POST /v3/console/ext/token?name="+name+"&scope="+scope)), &created))
	c.token = created.Data.Secret
	return c
}

func TestMCP(t *testing.T) {
	t.Parallel()
	admin := start(t, map[string]string{"pharos.console.mask": "true"})
	for _, step := range []struct {
		name  string
		check func(caller)
	}{
		{"invalid input", checkMCPInput}, // requires an empty server
		{"versions", checkMCPVersions},
		{"newer fields and secrets", checkMCPContent},
		{"permissions", checkMCPPermissions},
		{"edited configs", checkMCPEditedConfigs},
		{"duplicate names", checkMCPDuplicateNames},
		{"undo", checkMCPUndo},
		{"current version", checkMCPCurrentVersion},
		{"copies and restores", checkMCPCopies},
		{"a copy with an existing name", checkMCPCopyWithExistingName},
		{"deleted namespace", checkMCPDeletedNamespace},
		{"approval", checkMCPApproval},
	} {
		t.Run(step.name, func(t *testing.T) { step.check(caller{t, admin.base, admin.token}) })
	}
}

func checkMCPInput(c caller) {
	good := mcpServer("a", "1", "")
	for _, x := range []struct{ spec, tools, endpoint, want string }{
		{mcpServer("", "1", ""), "{}", direct(1), "serverSpecification.name"},
		{mcpServer("a,b", "1", ""), "{}", direct(1), "invalid MCP server name"},
		{mcpServer("a", "1+b", ""), "{}", direct(1), "invalid version"},
		{mcpServer("a", "1", `,"enabled":"no"`), "{}", direct(1), "enabled: expected true or false"},
		{mcpServer("a", "1", `,"description":"___MASKED___"`), "{}", direct(1), "real secret"},
		{mcpServer("a", "1", strings.Repeat(" ", 128<<10)), "{}", direct(1), "128 KiB"},
		{`{"name":"a","version":"1"}`, "{}", direct(1), "remoteServerConfig is required"},
		{`{"name":"a","version":"1","remoteServerConfig":{"frontEndpointConfigList":[{"endpointType":"REF"}]}}`, "{}", direct(1), "serviceName"},
		{strings.Replace(good, "mcp-sse", "mcp-see", 1), "{}", direct(1), "unknown protocol"},
		{good, `{"tools":[null]}`, direct(1), "tools: expected a JSON object"},
		{good, `{"tools":[{}]}`, direct(1), "needs a name"},
		{good, strings.Repeat(" ", 1<<20) + "{}", direct(1), "1024 KiB"},
		{good, "{}", direct(70000), "65535"},
		{good, "{}", "{}", "DIRECT or REF"},
	} {
		c.saveMCP("POST", x.spec, x.tools, x.endpoint, "status 4", x.want)
	}
	c.expectOK("GET /v3/admin/cs/config/list?search=blur&dataId=*&groupName=", `"totalCount":0`)
	c.expectOK("GET /v3/admin/ns/service/list", `"totalCount":0`)
}

func checkMCPVersions(c caller) {
	name := strings.Repeat("v", 128)
	selected := mcpPath + "?mcpName=" + name
	c.saveMCP("POST", mcpServer(name, "1", `,"description":"one"`), "{}", direct(1), saved)
	c.saveMCP("PUT", mcpServer(name, "2", ""), "{}", direct(2), saved)
	c.saveMCP("PUT", mcpServer(name, "2", ""), "", direct(3), saved)
	got := c.expectOK("GET"+selected, `"port":3`, `"toolSpec":null`)
	st.Equal(c.t, "endpoints", strings.Count(got, `"port"`), 1)
	c.expectOK("DELETE" + selected + "&version=2")
	c.expectOK("GET"+selected, `"port":1`, `"is_latest":true`)
	c.expectOK("GET"+mcpPath+"/list", `"description":"one"`, `"latestPublishedVersion":"1"`)
	c.expectOK("DELETE" + selected)
	c.expectOK("GET /v3/admin/cs/config/list?search=blur&dataId=*&groupName=", `"totalCount":0`)
	c.expectOK("GET /v3/admin/ns/service/list", `"totalCount":0`)

	sdk := c.connectAI() // the Java SDK deregisters without a version
	first := sdk(releaseMCP, releaseBody("rolling", "1"), succeeded)
	sdk(releaseMCP, releaseBody("rolling", "1"), first)
	sdk(releaseMCP, strings.Replace(releaseBody("rolling", "1"), `"t"`, `"u"`, 1), `"errorCode":409`)
	sdk(endpointMCP, endpointBody("rolling", "register"), succeeded)
	c.awaitEndpoint("rolling")
	c.saveMCP("PUT", mcpServer("rolling", "1", ""), "", direct(1), "status 400", "new version")
	sdk(releaseMCP, releaseBody("rolling", "2"), succeeded)
	sdk(endpointMCP, endpointBody("rolling", "deregister"), succeeded)
	sdk(queryMCP, `{"mcpName":"rolling","version":"1"}`, `"backendEndpoints":[]`)
	sdk(queryMCP, `{"mcpName":"rolling","version":"3"}`, `"errorCode":404`)
}

// awaitEndpoint waits until every node lists the endpoint that an SDK has registered for an MCP server,
// because a gRPC write does not wait for the other nodes.
func (c caller) awaitEndpoint(name string) {
	c.t.Helper()
	wait.True(c.t, "every node lists the endpoint", func() bool {
		for range server.ProxyNodes {
			if !strings.Contains(c.expectOK("GET"+mcpPath+"?mcpName="+name), `"port":9001`) {
				return false
			}
		}
		return true
	})
}

func checkMCPContent(admin caller) {
	const schema = `"outputSchema":{"properties":{"password":{"maximum":9007199254740993},"a":{"default":null}}}`
	const front = `{"endpointType":"DIRECT","endpointData":"localhost","headers":[{"name":"X-Token","value":"hunter2"}]}`
	c := admin.withScope("content", ":*:ai/new")
	sdk := c.connectAI()
	sdk(releaseMCP, `{"mcpName":"new","resourceSpecification":{"resources":[{"uri":"a:b"}]},
		"serverSpecification":{"name":"new","protocol":"http","status":"active","versionDetail":{"version":"1"},"remoteServerConfig":{"frontEndpointConfigList":[`+front+`]}},
		"toolSpecification":{"tools":[{"name":"reset_password",`+schema+`}],"toolsMeta":{"reset_password":{"enabled":false}},"securitySchemes":[{"defaultCredential":"hunter2"}]}}`, succeeded)
	kept := []string{schema, `"status":"active"`, `"uri":"a:b"`, `["TOOL","RESOURCE"]`, `"reset_password":{"enabled":false`, `"port":443`}
	st.Equal(c.t, "secrets over gRPC", strings.Count(sdk(queryMCP, `{"mcpName":"new"}`, kept...), "hunter2"), 3)
	st.Equal(c.t, "secrets in the admin API", strings.Count(c.expectOK("GET"+mcpPath+"?mcpName=new", kept...), "hunter2"), 3)
	st.Equal(c.t, "secrets in the console API", strings.Count(c.expectOK("GET /v3/console/ai/mcp?mcpName=new", kept...), "hunter2"), 0)
	_, body := c.send("GET"+mcpPath+"?mcpName=new", map[string]string{"accessToken": c.token, "X-Console": "1"}, "")
	st.Equal(c.t, "masks for the console", strings.Count(body, "___MASKED___"), 3)
}

func checkMCPPermissions(admin caller) {
	const id = "00000000-0000-4000-8000-000000000001"
	admin.saveMCP("POST", mcpServer("theirs", "1", `,"id":"`+id+`"`), "{}", direct(1), saved)
	admin.expectOK("GET /v3/admin/cs/config?groupName=mcp-server-versions&dataId="+id+"-mcp-versions.json", "nacos.internal.config=mcp", "mcpServerName=theirs", `"createUser":"nacos"`)
	c := admin.withScope("mine", ":*:ai/mine")
	c.saveMCP("POST", mcpServer("mine", "1", `,"toolsDescriptionRef":"`+id+`-1-mcp-tools.json"`), "", direct(1), saved)
	c.expectOK("GET"+mcpPath+"?mcpName=mine", `"toolSpec":null`)
	c.expectOK("GET"+mcpPath+"/list", `"totalCount":1`, `"mine"`)
	for _, query := range []string{"?mcpName=theirs", "?mcpName=absent", "?mcpName=mine&mcpId=" + id, "?mcpName=mine&namespaceId=other"} {
		c.expect(403, "GET"+mcpPath+query)
		c.expect(403, "DELETE"+mcpPath+query)
	}
	c.saveMCP("PUT", mcpServer("mine", "1", `,"id":"`+id+`"`), "", direct(2), "status 403")
	c.saveMCP("PUT", mcpServer("mine", "2", ""), "", refToOrders, "status 403")

	sdk := c.connectAI()
	sdk(queryMCP, `{"mcpName":"theirs"}`, denied)
	sdk(releaseMCP, `{"mcpName":"mine","serverSpecification":`+mcpServer("theirs", "2", "")+`}`, denied)
	sdk(releaseMCP, releaseBody("mine", "2"), succeeded)
	sdk(endpointMCP, endpointBody("mine", "register"), succeeded)
	admin.saveMCP("PUT", mcpServer("mine", "3", ""), "", refToOrders, saved)
	sdk(endpointMCP, endpointBody("mine", "register"), denied, "discovery/orders")

	admin.setReplica("POST", "orders")
	sdk(queryMCP, `{"mcpName":"mine"}`, succeeded)
	admin.expectOK("PUT /v3/admin/governance/intention?serviceName=orders&mode=enforce&allow=app:shop")
	sdk(queryMCP, `{"mcpName":"mine"}`, denied)
	c.expect(403, "GET"+mcpPath+"?mcpName=mine")
	admin.expectOK("GET" + mcpPath + "?mcpName=mine")
}

func checkMCPEditedConfigs(c caller) {
	publish := func(group, dataID, content string) {
		c.expectOK("POST /v3/admin/cs/config?" + url.Values{"groupName": {group}, "dataId": {dataID}, "content": {content}}.Encode())
	}
	publish("mcp-server-versions", "broken-mcp-versions.json", "{")
	publish("mcp-server-versions", "e-mcp-versions.json", `{"name":"edited","versionDetails":[{"version":"1"}]}`)
	c.expectOK("GET"+mcpPath+"/list", `"edited"`)
	c.expect(404, "GET"+mcpPath+"?mcpName=edited", "50001")
	publish("mcp-server", "e-1-mcp-server.json", "{}")
	c.expectOK("GET"+mcpPath+"?mcpName=edited", `"id":"e"`)
	publish("mcp-server", "e-1-mcp-server.json", "[]")
	c.expect(500, "GET"+mcpPath+"?mcpName=edited", "e-1-mcp-server.json is invalid")
	c.expectOK("DELETE" + mcpPath + "?mcpName=edited")
}

// undoLast undoes all events of the latest request, as the console does.
func (c caller) undoLast() {
	c.t.Helper()
	var page struct{ Data changes.Page }
	st.Must(c.t, json.Unmarshal([]byte(c.expectOK("GET /v3/console/ext/timeline?namespaceId=public")), &page))
	var ids []string
	events := slices.DeleteFunc(page.Data.Items, func(e *changes.Event) bool { return e.Subject.Kind == "config" })
	for _, e := range events {
		if e.Act == events[0].Act && e.Undoable {
			ids = append(ids, e.ID)
		}
	}
	c.expectOK("POST /v3/console/ext/timeline/undo?ids="+strings.Join(ids, ","), `"skipped":[]`)
}

func checkMCPUndo(c caller) {
	const selected = mcpPath + "?mcpName=undone"
	c.saveMCP("POST", mcpServer("undone", "1", ""), "{}", direct(1), saved)
	c.expectOK("GET /v3/console/ext/timeline?namespaceId=public", "release of MCP server undone 1")
	c.undoLast()
	c.expect(404, "GET"+selected)
	c.saveMCP("POST", mcpServer("undone", "1", `,"description":"one"`), "{}", direct(1), saved)
	c.saveMCP("PUT", mcpServer("undone", "1", `,"description":"two"`), "{}", direct(2), saved)
	c.undoLast()
	st.Equal(c.t, "endpoints", strings.Count(c.expectOK("GET"+selected, `"one"`, `"port":1`), `"port"`), 1)
	c.expectOK("DELETE" + selected)
	c.undoLast()
	c.expectOK("GET"+selected, `"one"`, `"port":1`)
	c.expectOK("GET /v3/admin/ns/service?groupName=mcp-endpoints&serviceName=undone::1", `"type":"NONE"`)
}

func checkMCPApproval(c caller) {
	const policy = "PUT /v3/admin/cs/draft/policy?namespaceId=public"
	sdk := c.connectAI()
	sdk(releaseMCP, releaseBody("gated", "1"), succeeded)
	c.expectOK(policy)
	sdk(releaseMCP, releaseBody("gated", "2"), denied, "exemption mcp")
	c.saveMCP("PUT", mcpServer("gated", "1", ""), "", direct(1), "status 403", "exemption mcp")
	c.expect(403, "DELETE"+mcpPath+"?mcpName=gated", "exemption mcp")
	sdk(endpointMCP, endpointBody("gated", "register"), succeeded)
	c.expectOK(policy + "&exempt=mcp")
	sdk(releaseMCP, releaseBody("gated", "2"), succeeded)
	c.expect(403, "POST /v3/admin/cs/config?groupName=mcp-server&dataId=app.yaml&content=a")
}

// Applications use the admin API without a login, even if the console requires one.
func TestMCPWithOpenAdminAPI(t *testing.T) {
	t.Parallel()
	port := strconv.Itoa(server.FreePort(t))
	admin := start(t, map[string]string{"nacos.core.auth.admin.enabled": "false", "nacos.core.auth.console.enabled": "true", "nacos.console.port": port})
	c := caller{t: t, base: admin.base}
	c.saveMCP("POST", mcpServer("a", "1", ""), "", direct(1), saved)
	c.expectOK("GET" + mcpPath + "?mcpName=a")
	c.base, admin.base = "http://127.0.0.1:"+port, "http://127.0.0.1:"+port
	for _, request := range []string{"GET" + mcpPath + "?mcpName=a", "GET /v3/console/ai/mcp?mcpName=a"} {
		c.expect(403, request)
		admin.expectOK(request)
	}
}

// A migration or a restore can add a server whose name is already in use.
func checkMCPDuplicateNames(c caller) {
	c.saveMCP("POST", mcpServer("twin", "2", ""), "", refTo("twin::2"), saved)
	for config, content := range map[string]string{
		"groupName=mcp-server-versions&dataId=migrated-mcp-versions.json": `{"name":"twin","versionDetails":[{"version":"1"}]}`,
		"groupName=mcp-server&dataId=migrated-1-mcp-server.json":          `{"protocol":"http","remoteServerConfig":{"serviceRef":{"groupName":"DEFAULT_GROUP","serviceName":"twin::1"}}}`,
	} {
		c.expectOK("POST /v3/admin/cs/config?" + config + "&content=" + url.QueryEscape(content))
	}
	for version, protocol := range map[string]string{"1": "http", "2": "mcp-sse", "": "mcp-sse"} {
		expectParts(c.t, c.expectOK("GET"+mcpPath+"?mcpName=twin&version="+version), protocol)
	}
	c.setReplica("POST", "twin::1")
	c.expectCurrent("only the second server runs", "twin", "1")
	c.expectOK("DELETE" + mcpPath + "?mcpName=twin")
	c.expect(404, "GET"+mcpPath+"?mcpName=twin")
}
