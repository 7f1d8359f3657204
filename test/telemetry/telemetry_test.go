package telemetry_test

import (
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"google.golang.org/grpc/metadata"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/grpcclient"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const (
	traceID  = "4bf92f3577b34da6a3ce929d0e0e4736"
	callerID = "00f067aa0ba902b7"
	parent   = "00-" + traceID + "-" + callerID + "-01"
)

func send(t *testing.T, s *server.Server, method, target string) string {
	t.Helper()
	r, err := http.NewRequest(method, s.URL(target), http.NoBody)
	st.Must(t, err)
	r.Header.Set("Traceparent", parent)
	resp, err := http.DefaultClient.Do(r)
	st.Must(t, err)
	defer func() { _ = resp.Body.Close() }()
	b, err := io.ReadAll(resp.Body)
	st.Must(t, err)
	return string(b)
}

// awaitContains waits until the result of text contains all parts.
func awaitContains(t *testing.T, text func() string, parts ...string) {
	t.Helper()
	wait.Eventually(t, func() error {
		got := text()
		for _, part := range parts {
			if !strings.Contains(got, part) {
				return fmt.Errorf("%s is not in %.2000s", part, got)
			}
		}
		return nil
	})
}

func checkNotContains(t *testing.T, text, part string) {
	t.Helper()
	if i := strings.Index(text, part); i >= 0 {
		t.Errorf("found %s in %.400q", part, text[max(i-200, 0):])
	}
}

func TestTraceCrossesNodes(t *testing.T) {
	t.Parallel()
	c := newCollector(t)
	c.Start()
	nodes := server.StartCluster(t, 3, server.ClusterOptions{Env: c.env("OTEL_METRICS_EXPORTER=none", "OTEL_TRACES_SAMPLER=parentbased_always_off")}).Nodes
	awaitContains(t, func() string {
		for _, s := range nodes { // reach nodes that must forward to the owner or the leader
			send(t, s, "POST", "/v1/ns/instance?serviceName=orders&ip=127.0.0.1&port=80&metadata=k=canary")
			send(t, s, "POST", "/v1/cs/configs?dataId=app&group=G&content=canary")
		}
		return c.spanPaths()
	},
		"caller > POST /nacos/v1/ns/instance > POST /nacos/v1/ns/instance",
		"caller > POST /nacos/v1/cs/configs > write PublishConfig > raft.propose > raft.propose")
	for _, part := range []string{"canary", "readiness", "go_goroutines"} {
		checkNotContains(t, c.text(), part)
	}
}

func TestProtocols(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "stops the server")
	for _, protocol := range []string{"http/protobuf", "grpc"} {
		t.Run(protocol, func(t *testing.T) {
			c, ca := newCollector(t), filepath.Join(t.TempDir(), "ca.pem")
			c.StartTLS()
			st.Must(t, os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Certificate().Raw}), 0o600))
			s := server.Start(t, server.Options{Env: c.env("OTEL_EXPORTER_OTLP_PROTOCOL="+protocol, "OTEL_EXPORTER_OTLP_CERTIFICATE="+ca, "OTEL_SERVICE_NAME=registry-eu")})
			conn, _ := grpcclient.Connect(t, fmt.Sprint("127.0.0.1:", s.Port+1000), grpcclient.Options{}, grpcclient.Setup{Module: "config"})
			const body = `{"dataId":"app","group":"G","content":"canary"}`
			awaitContains(t, func() string {
				_, err := conn.Call(t.Context(), "ConfigPublishRequest", body, map[string]string{"traceparent": parent})
				st.Must(t, err)
				_, err = conn.Call(metadata.AppendToOutgoingContext(t.Context(), "traceparent", parent), "ConfigQueryRequest", body, nil)
				st.Must(t, err)
				return c.spanPaths()
			}, "caller > ConfigPublishRequest > write PublishConfig", "caller > ConfigQueryRequest")
			send(t, s, "GET", "/v1/cs/configs?dataId=bad%ff&group=G&accessToken=canary")
			awaitContains(t, c.text, "registry-eu", "G:config/app", "G:config/bad\uFFFD", "http_server_requests_seconds", "pharos_grpc_requests_seconds")
			s.Stop()
			checkNotContains(t, c.text()+s.Log(), "canary")
		})
	}
}

func TestServesWithoutCollector(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "stops the server")
	c := newCollector(t)
	c.Start()
	for logged, env := range map[string][]string{
		"must be http/protobuf or grpc": {"OTEL_EXPORTER_OTLP_PROTOCOL=http/json"},
		"must be a URL":                 {"OTEL_EXPORTER_OTLP_ENDPOINT=" + c.Listener.Addr().String()},
		"(pharos.outbound.deny)":        {"PHAROS_OUTBOUND_DENY=loopback"},
		"401 Unauthorized":              {"OTEL_EXPORTER_OTLP_HEADERS=Bearer canary", "OTEL_EXPORTER_OTLP_ENDPOINT=" + c.URL + "/canary"},
	} {
		s := server.Start(t, server.Options{Env: c.env(env...)})
		awaitContains(t, s.Log, logged)
		s.Stop()
		checkNotContains(t, s.Log(), "canary")
	}
	server.Start(t, server.Options{Env: c.env("OTEL_SDK_DISABLED=true")}).Stop()
	st.Equal(t, "received", c.text(), "")
}

func TestSlowLog(t *testing.T) {
	t.Parallel()
	c := newCollector(t)
	c.Start()
	s := server.Start(t, server.Options{Env: c.env("OTEL_METRICS_EXPORTER=none"), Settings: map[string]string{"pharos.log.slow": "1"}})
	const poll = "/v3/console/ext/changes?topics=cluster&wait=1&epoch="
	epoch := regexp.MustCompile(`"epoch":"([^"]+)"`).FindStringSubmatch(send(t, s, "GET", poll))
	send(t, s, "GET", poll+epoch[1])
	awaitContains(t, func() string {
		send(t, s, "POST", "/v1/auth/login?username=ann&password=canary") // bcrypt makes this request slow
		return s.Log()
	}, `"request":"POST /v1/auth/login"`, traceID)
	checkNotContains(t, s.Log(), "GET /v3/console/ext/changes")
	checkNotContains(t, s.Log(), "canary")
}

func TestTokensInURLsAreHidden(t *testing.T) {
	t.Parallel()
	host := fmt.Sprint("127.0.0.1:", server.FreePort(t))
	address := "http://hush-hush@" + host + "/hush-hush?key=hush-hush"
	s := server.Start(t, server.Options{Settings: map[string]string{"pharos.naming.cmdb.url": address, "pharos.naming.check.hook": address}})
	awaitContains(t, s.Log, "failed to load address labels")
	shown := send(t, s, "GET", "/v3/console/ext/settings")
	st.Equal(t, "hosts", strings.Count(shown, "http://"+host+"/******"), 2)
	_, errOutput := server.Run(t, nil, "settings", "--set", "pharos.naming.check.hook=x"+address)
	checkNotContains(t, shown+s.Log()+errOutput, "hush-hush")
}
