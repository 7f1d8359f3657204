// Package doctor_test injects faults and checks the doctor's findings. It also tests
// docs/monitoring.md and docs/troubleshooting.md. Cluster faults run in fake time, so machine load
// does not affect them.
package doctor_test

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	grpcstatus "google.golang.org/grpc/status"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/grpcclient"
)

// skipBaselineChecks disables the doctor checks that any test node would trigger: authentication,
// free disk space and production readiness.
func skipBaselineChecks(s *settings.Settings) {
	s.Doctor = settings.Doctor{Skip: strings.Split("auth_open,management_open,"+productionChecks, ",")}
}

func start(t *testing.T, size int, tune func(*settings.Settings)) *nodetest.Lab {
	t.Helper()
	l := nodetest.New(t, size)
	for _, m := range l.Nodes {
		m.Tune(tune)
		m.Start()
	}
	l.Ready()
	return l
}

// try sends a request such as "GET /path?query" and returns the status and body.
func try(m *nodetest.Member, request string, header ...string) (status int, body string) {
	method, target, _ := strings.Cut(request, " ")
	path, query, _ := strings.Cut(target, "?")
	params, _ := url.ParseQuery(query)
	return m.Call(method, path, params, header...)
}

func do(t *testing.T, m *nodetest.Member, request string, header ...string) string {
	t.Helper()
	status, body := try(m, request, header...)
	if status != http.StatusOK {
		t.Fatalf("%s: %d %s", request, status, body)
	}
	return body
}

func getData[T any](t *testing.T, m *nodetest.Member, request string, header ...string) T {
	t.Helper()
	var response struct{ Data T }
	st.Must(t, json.Unmarshal([]byte(do(t, m, request, header...)), &response))
	return response.Data
}

// checkFindings checks that exactly the given checks have findings, and that the fix of the first
// finding contains the expected text.
func checkFindings(t *testing.T, found doctor.Findings, checks, fix string) {
	t.Helper()
	if got := checksOf(found); got != checks || (checks != "" && !strings.Contains(found[0].Cure, fix)) {
		t.Errorf("found %q, want %q with the cure %q:\n%+v", got, checks, fix, found)
	}
	for _, f := range found {
		if strings.Contains(f.Text+f.Cure, "{") {
			t.Errorf("a parameter is missing: %+v", f)
		}
	}
}

func checksOf(found doctor.Findings) string {
	var ids []string
	for _, f := range found {
		ids = append(ids, f.Check)
	}
	return strings.Join(slices.Compact(ids), " ")
}

// sdkClient is a gRPC client with the address sdkIP and the label zone=east.
type sdkClient struct {
	*grpcclient.Client

	t      *testing.T
	stream *grpcclient.Stream
}

const sdkIP = "10.1.0.1"

// connect connects an SDK client to m. It returns nil if the node rejects the connection.
func connect(t *testing.T, l *nodetest.Lab, m *nodetest.Member, module string) *sdkClient {
	t.Helper()
	return connectWithDialer(t, l.Net.Host(sdkIP+":5000").Dial, strings.Replace(m.Addr(), "8848", "9848", 1), module)
}

func connectWithDialer(t *testing.T, dial func(context.Context, string) (net.Conn, error), address, module string) *sdkClient {
	t.Helper()
	conn, err := grpcclient.New(address, grpcclient.Options{Dial: dial, IP: sdkIP})
	st.Must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	stream, err := conn.SetUp(t.Context(), grpcclient.Setup{Module: module, Labels: map[string]string{"AppName": "shop", "app_zone": "east"}})
	if grpcstatus.Code(err) == codes.Unavailable {
		return nil
	}
	st.Must(t, err)
	return &sdkClient{Client: conn, t: t, stream: stream}
}

func (s *sdkClient) await(kind string) {
	s.t.Helper()
	for p := range s.stream.Pushes {
		if p.Type == kind {
			return
		}
	}
	s.t.Fatalf("the stream ended, want %s", kind)
}

func (s *sdkClient) request(kind, body string) string {
	s.t.Helper()
	p, err := s.Call(s.t.Context(), kind, body, nil)
	st.Must(s.t, err)
	checkContains(s.t, string(p.Body), `"resultCode":200`)
	return string(p.Body)
}

func checkContains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in:\n%.3000s", part, text)
		}
	}
}
