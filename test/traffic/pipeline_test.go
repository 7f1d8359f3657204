//go:build linux

package traffic

import (
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/service/config"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/manual"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
)

// startSlowApp runs an application that follows app.yaml as a 1.x SDK does. Its health endpoint takes
// 0.7 seconds, as Spring's can, and fails while the limit is 0.
func startSlowApp(t *testing.T, s *server.Server, token, healthPath string) {
	t.Helper()
	var broken atomic.Bool
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(700 * time.Millisecond)
		if r.URL.Path != healthPath {
			w.WriteHeader(http.StatusNotFound)
		} else if broken.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	t.Cleanup(app.Close)
	_, port, _ := net.SplitHostPort(app.Listener.Addr().String())
	_, err := call(t.Context(), http.DefaultClient, http.MethodPost, s.URL("/v1/ns/instance"),
		url.Values{"serviceName": {"app"}, "ephemeral": {"false"}, "ip": {"127.0.0.1"}, "port": {port}, "accessToken": {token}})
	st.Must(t, err)
	var listening sync.WaitGroup
	t.Cleanup(listening.Wait)
	listening.Go(func() {
		for t.Context().Err() == nil { // a failed request is repeated
			content, _ := call(t.Context(), http.DefaultClient, http.MethodGet, s.URL("/v1/cs/configs"),
				url.Values{"dataId": {"app.yaml"}, "group": {"DEFAULT_GROUP"}, "accessToken": {token}})
			broken.Store(strings.Contains(content, "limit: 0"))
			_, _ = call(t.Context(), http.DefaultClient, http.MethodPost, s.URL("/v1/cs/configs/listener"),
				url.Values{"Listening-Configs": {"app.yaml\x02DEFAULT_GROUP\x02" + config.Digest(content) + "\x01"}, "accessToken": {token}})
		}
	})
}

// TestPipelineStep runs the manual's step with the shortest duration.
func TestPipelineStep(t *testing.T) {
	t.Parallel()
	step := strings.ReplaceAll(manual.Code(t, "traffic.md#Roll out a config change", "sh"), "--over 5m", "--over 30s")
	for name, tt := range map[string]struct {
		content, healthPath, exitCode, final string
		long                                 bool
	}{
		"rolled back": {"limit: 0", "/actuator/health", "4", "limit: 5", false},
		"promoted":    {"limit: 9", "/actuator/health", "0", "limit: 9", true},
		"paused":      {"limit: 9", "/health", "7", "limit: 5", true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if tt.long {
				need.Long(t)
			}
			sh := manual.AfterQuickStart(t, server.Start(t, server.Options{DefaultAuth: true}))
			sh.Run("$ echo 'limit: 5' | pharos config set app.yaml -\n… published\n$ echo '" + tt.content + "' >app.yaml")
			startSlowApp(t, sh.Server, sh.Getenv("TOKEN"), tt.healthPath)
			sh.Await("$ pharos config listeners app.yaml | grep -c '^127.0.0.1 '\n1")
			out := sh.Output(step + "echo exit code $?")
			t.Log(out)
			if !strings.HasSuffix(out, "exit code "+tt.exitCode) {
				t.Errorf("want the exit code %s", tt.exitCode)
			}
			sh.Run("$ pharos config get app.yaml\n" + tt.final)
		})
	}
}
