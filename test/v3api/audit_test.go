package v3api

import (
	"encoding/json"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/grpcclient"
)

// expectAudit checks that the newest audit record that matches filter contains all parts.
func (c caller) expectAudit(filter string, parts ...string) {
	c.t.Helper()
	expectParts(c.t, c.expectOK("GET /v3/console/ext/audit?limit=1&"+filter), parts...)
}

func (c caller) grpcAddress() string {
	c.t.Helper()
	u, err := url.Parse(c.base)
	st.Must(c.t, err)
	port, err := strconv.Atoi(u.Port())
	st.Must(c.t, err)
	return net.JoinHostPort(u.Hostname(), strconv.Itoa(port+1000))
}

func TestAuditRecordsReasonOfFailure(t *testing.T) {
	t.Parallel()
	c := start(t, nil)
	for request, reason := range map[string]string{
		"DELETE" + mcpPath + "?mcpName=none":          "not found",
		"DELETE /v1/cs/configs?group=G":               "is not present",
		"DELETE /v1/cs/configs?delType=ids&ids=first": "is not a valid",
		"DELETE /v1/cs/configs?group=G&dataId=a%20b":  "illegal",
	} {
		c.send(request, map[string]string{"accessToken": c.token}, "")
		c.expectAudit("outcome=failed", reason)
	}
}

func TestAuditRecordsWhatChanged(t *testing.T) {
	t.Parallel()
	c := start(t, nil)
	c.saveMCP("POST", mcpServer("orders", "1", ""), "", direct(9001), saved)
	c.expectAudit("contains=/ai/mcp", `"after":"orders::1"`)
	c.saveMCP("PUT", mcpServer("orders", "2", ""), "", direct(9001), saved)
	c.expectAudit("contains=/ai/mcp", `"after":"orders::2"`)
	c.connectAI()(releaseMCP, releaseBody("orders", "3"), succeeded)
	c.expectAudit("", `"after":"orders::3"`)

	c.expectOK("PUT /v3/console/ext/login-policy?minLength=9&people=" + url.QueryEscape(`["nacos"]`))
	c.expectAudit("", `"before":"{\"minLength\":0,`, `"after":"{\"minLength\":9,`)
}

func TestSecretsInMetadataAreMasked(t *testing.T) {
	t.Parallel()
	c := start(t, nil)
	const secret, instance = "Lamp17", "?serviceName=orders&ip=127.0.0.31&port=7001&ephemeral=false"
	metadata := "&metadata=" + url.QueryEscape(`{"zone":"east","user.password":"`+secret+`"}`)
	c.expectOK("POST /v3/admin/ns/service?serviceName=orders&ephemeral=false" + metadata)
	c.expectOK("PUT /v3/admin/ns/cluster?serviceName=orders&clusterName=DEFAULT&checkPort=7001&useInstancePort4Check=true&healthChecker=" +
		url.QueryEscape(`{"type":"NONE"}`) + metadata)
	c.expectOK("POST /v3/admin/ns/instance" + instance + metadata)
	c.expectOK("PUT /v3/admin/ns/instance/partial" + instance + "&weight=2")
	c.expect(http.StatusInternalServerError, "PUT /v3/admin/ns/service?serviceName=orders&protectThreshold=0&metadata="+url.QueryEscape("password="+secret+"=x"))

	history := c.expectOK("GET /v3/console/ext/timeline?name=orders")
	var page struct {
		Data struct{ Items []struct{ ID string } }
	}
	st.Must(t, json.Unmarshal([]byte(history), &page))
	undo := "?ids=" + page.Data.Items[0].ID
	for place, text := range map[string]string{
		"change history": history,
		"audit log":      c.expectOK("GET /v3/console/ext/audit"),
		"preview":        c.expectOK("POST /v3/console/ext/timeline/undo/dry-run" + undo),
	} {
		if strings.Contains(text, secret) || !strings.Contains(text, "east") {
			t.Errorf("the %s must have the metadata without its secret: %s", place, text)
		}
	}
	c.expectOK("POST /v3/console/ext/timeline/undo" + undo)
	c.expectOK("GET /v3/admin/ns/instance"+instance, `"weight":1`, secret)
}

func TestAuditRecordsNameInHeaders(t *testing.T) {
	t.Parallel()
	c := start(t, nil)
	c.send("GET /v1/cs/configs?group=G&dataId=a", map[string]string{"username": "web", "password": "wrong"}, "")
	c.expectAudit("user=web", `"outcome":"denied"`, `"username":"web"`)

	client, _ := grpcclient.Connect(t, c.grpcAddress(), grpcclient.Options{}, grpcclient.Setup{Module: "config"})
	_, err := client.Call(t.Context(), "ConfigQueryRequest", `{"group":"G","dataId":"a"}`, map[string]string{"username": "sdk", "password": "wrong"})
	st.Must(t, err)
	c.expectAudit("user=sdk", `"outcome":"denied"`, `"username":"sdk"`)
}
