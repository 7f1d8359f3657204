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

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/controller/rpc"
	"github.com/pharos-registry/pharos/service/doctor"
	st "github.com/pharos-registry/pharos/service/servicetest"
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
	if got := checksOf(found); got != checks || checks != "" && !strings.Contains(found[0].Cure, fix) {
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

type codec struct{}

func (codec) Name() string                  { return "proto" }
func (codec) Marshal(v any) ([]byte, error) { return v.(*rpc.Payload).Append(nil), nil }

func (codec) Unmarshal(b []byte, v any) (err error) {
	*v.(*rpc.Payload), err = rpc.ParsePayload(b)
	return err
}

// sdkClient is a gRPC client with the address sdkIP and the label zone=east.
type sdkClient struct {
	*grpc.ClientConn

	t      *testing.T
	stream grpc.ClientStream
}

const sdkIP = "10.1.0.1"

// connect connects an SDK client to m. It returns nil if the node rejects the connection.
func connect(t *testing.T, l *nodetest.Lab, m *nodetest.Member, module string) *sdkClient {
	t.Helper()
	return connectWithDialer(t, l.Net.Host(sdkIP+":5000").Dial, strings.Replace(m.Addr(), "8848", "9848", 1), module)
}

func connectWithDialer(t *testing.T, dial func(context.Context, string) (net.Conn, error), address, module string) *sdkClient {
	t.Helper()
	conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.ForceCodec(codec{})), grpc.WithContextDialer(dial))
	st.Must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	s := &sdkClient{ClientConn: conn, t: t}
	if s.stream, err = conn.NewStream(t.Context(), &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, "/BiRequestStream/requestBiStream"); err != nil {
		return nil
	}
	setup := `{"clientVersion":"Nacos-Java-Client:v2.5.1","abilityTable":{},"labels":{"source":"sdk","AppName":"shop","app_zone":"east","module":"` + module + `"}}`
	st.Must(t, s.stream.SendMsg(&rpc.Payload{Type: "ConnectionSetupRequest", ClientIP: sdkIP, Body: []byte(setup)}))
	s.await("SetupAckRequest")
	return s
}

func (s *sdkClient) await(kind string) {
	s.t.Helper()
	for p := new(rpc.Payload); p.Type != kind; {
		st.Must(s.t, s.stream.RecvMsg(p))
	}
}

func (s *sdkClient) request(kind, body string) string {
	s.t.Helper()
	var p rpc.Payload
	st.Must(s.t, s.Invoke(s.t.Context(), "/Request/request", &rpc.Payload{Type: kind, ClientIP: sdkIP, Body: []byte(body)}, &p))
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
