package doctor_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// send sends a request and ignores the error in its response.
func (s *sdkClient) send(kind string) {
	s.t.Helper()
	_, err := s.Call(s.t.Context(), kind, "{}", nil)
	st.Must(s.t, err)
}

func examine(t *testing.T, m *nodetest.Member) doctor.Findings {
	t.Helper()
	return getData[doctor.Report](t, m, "GET /v3/admin/core/doctor").Findings
}

func TestUnsupportedRequestsOfAllNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := start(t, 3, skipBaselineChecks)
		a, b, c := leaderFirst(l)

		// MCP clients, feature detection and requests outside the API are not findings.
		ai := connect(t, l, b, "ai")
		ai.send("QueryMcpServerRequest")
		do(t, b, "GET /v3/client/ai/capabilities")
		do(t, b, "GET /v3/admin/core/plugin/list")
		try(b, "GET /wp-login.php")
		try(b, "GET /v2/probe", "User-Agent", "Go-http-client/1.1")
		l.Eventually(time.Minute, func() bool { return len(examine(t, a)) == 0 })

		ai.send("QueryAgentCardRequest")
		status, _ := try(c, "GET /v3/admin/ai/a2a/list", "User-Agent", "router/1.0", "X-Real-Ip", "10.1.0.2")
		st.Equal(t, "status", status, http.StatusNotImplemented)
		found := examine(t, a)
		checkFindings(t, found, "ai_clients", "Nacos 3")
		st.Equal(t, "clients", found[0].Params["clients"], sdkIP+" (shop Nacos-Java-Client:v2.5.1), 10.1.0.2 (router/1.0)")

		connect(t, l, c, "config").send("FutureRequest")
		try(b, "PUT /v3/admin/core/plugin/status", "User-Agent", "curl/8")
		try(a, "GET /v1/ns/future?password=secret", "User-Agent", "curl/8")
		found = examine(t, a)
		checkFindings(t, found, "ai_clients unsupported_requests", "")
		checkContains(t, found[1].Text, "v2.5.1): gRPC FutureRequest", "PUT /nacos/v3/admin/core/plugin/status", "(curl/8): GET /nacos/v1/ns/future,")
	})
}

func TestUnsupportedRequestsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := start(t, 1, func(s *settings.Settings) { skipBaselineChecks(s); s.Server.Function = "naming" })
		m := l.Nodes[0]
		sdk := connect(t, l, m, "naming")
		sdk.send("ConfigQueryRequest") // Pharos has the config module, although it is disabled
		try(m, "GET /v1/cs/configs")
		checkFindings(t, examine(t, m), "", "")

		sdk.send("ReleaseMcpServerRequest")
		st.Must(t, sdk.Close())
		for i := range 300 {
			try(m, fmt.Sprintf("GET /v1/%d%s", i, strings.Repeat("x", 1000)), "X-Real-Ip", "10.1.0.2")
		}
		found := examine(t, m)
		checkFindings(t, found, "ai_clients unsupported_requests", "")
		checkContains(t, found[1].Text, "/v1/200x", "+95.")
	})
}
