package v3api

import (
	"cmp"
	"encoding/json"
	"math"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/server"
)

// recordedRequest is a request that the Nacos 3.1 console sent while a browser visited all its
// pages.
type recordedRequest struct {
	Method, Path, Body string
	Query, Headers     map[string]string
}

// replayOrder returns a sort key that prevents a request from removing data that a later request
// needs.
func (s recordedRequest) replayOrder() int {
	if s.Method == http.MethodPut && s.Path == "v3/auth/user" { // a password change revokes the token
		return math.MaxInt
	}
	return slices.Index([]string{"GET", "POST", "PUT", "DELETE"}, s.Method)
}

// expected returns a substring of the expected response.
func (s recordedRequest) expected() string {
	if s.Path == "v3/console/ai/mcp" { // the recorded IDs do not exist
		return "MCP server not found"
	}
	if strings.HasPrefix(s.Path, "v3/console/ai/") && s.Path != "v3/console/ai/mcp/list" {
		return "not supported"
	}
	return cmp.Or(map[string]string{
		"GET v3/console/server/state":               `"ai_enabled":"false"`,
		"POST v3/auth/user/login":                   `"accessToken"`,
		"POST v3/auth/user/admin":                   "have admin user",
		"GET v3/console/cs/config/export2":          "DEFAULT_GROUP/app.yaml",
		"POST v3/console/cs/config/import":          `"code":100005`, // the archive is empty
		"POST v3/console/core/cluster/server/leave": "not supported", // Nacos has no such endpoint
		"DELETE v3/console/ns/service":              "is not empty",
		"DELETE v3/console/core/namespace":          "2 configs", // created by the clone request
	}[s.Method+" "+s.Path], `{"code":0,`)
}

func TestNacosConsoleRequests(t *testing.T) {
	t.Parallel()
	port := strconv.Itoa(server.FreePort(t))
	c := start(t, map[string]string{"nacos.console.port": port})
	c.base = "http://127.0.0.1:" + port
	for i, id := range strings.Fields("app.yaml b.json app.yaml app.yaml app.yaml app.yaml app.yaml") { // the recording refers to history ID 7
		c.expectOK("POST /v3/admin/cs/config?groupName=DEFAULT_GROUP&dataId=" + id + "&content=" + strconv.Itoa(i))
	}
	c.expectOK("POST /v3/admin/core/namespace?namespaceId=dev&namespaceName=dev")
	c.expectOK("POST /v3/auth/user?username=bob&password=bob")
	c.expectOK("POST /v3/auth/role?role=dev&username=bob")
	for _, s := range loadRecording(t, c.token) {
		c.expectOK("POST /v3/client/ns/instance?serviceName=order&ip=10.0.0.1&port=8080")
		if s.Headers["casmd5"] != "" {
			c.expectOK("POST /v3/admin/cs/config?groupName=DEFAULT_GROUP&dataId=app.yaml&content=x")
			s.Headers["casmd5"] = "9dd4e461268c8034f5c8564e155c67a6"
		}
		query := url.Values{}
		for k, v := range s.Query {
			query.Set(k, v)
		}
		request := s.Method + " /" + s.Path + "?" + query.Encode()
		if status, body := c.send(request, s.Headers, s.Body); !strings.Contains(body, s.expected()) {
			t.Errorf("%s %s: %d %s\nwant %s", request, s.Body, status, body, s.expected())
		}
	}
}

func loadRecording(t *testing.T, token string) (all []recordedRequest) {
	t.Helper()
	b, err := os.ReadFile("testdata/console-requests-3.1.jsonl")
	if err != nil || len(b) == 0 {
		t.Fatal("no requests:", err)
	}
	for line := range strings.Lines(strings.NewReplacer("<JWT>", token, "password=nacos", "password="+adminPassword).Replace(string(b))) {
		var s recordedRequest
		if err := json.Unmarshal([]byte(line), &s); err != nil {
			t.Fatal(err)
		}
		all = append(all, s)
	}
	slices.SortStableFunc(all, func(a, b recordedRequest) int { return cmp.Compare(a.replayOrder(), b.replayOrder()) })
	return all
}
