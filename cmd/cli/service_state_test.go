package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// The mock behaves like Pharos 0.4.0, which has no dry runs of instance writes.
func TestCommandsReportOutagesOnAnOlderServer(t *testing.T) {
	t.Parallel()
	var disabled atomic.Int32
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var data string
		switch _, path, _ := strings.Cut(r.URL.Path, "/v3/console/"); path {
		case "ns/instance":
			disabled.Store(1)
			data = `"ok"`
		case "ns/instance/list":
			data = `{"pageItems":[{"ip":"127.0.0.7","port":80,"clusterName":"C"}]}`
		case "ns/service/list":
			data = `{"pageItems":[]}`
		case "ext/services":
			data = fmt.Sprintf(`{"pageItems":[{"serviceName":"pay","groupName":"DEFAULT_GROUP","serving":%d,"expected":4,"level":"bad"}]}`, 1-disabled.Load())
		default:
			http.NotFound(w, r)
			return
		}
		_, _ = fmt.Fprintf(w, `{"code":0,"data":%s}`, data)
	}))
	defer srv.Close()
	run := func(line string) (stdout, stderr string) {
		var out, notes strings.Builder
		if err := Execute(t.Context(), strings.Fields(line+" --server "+srv.URL), Process{Stdout: &out, Stderr: &notes}); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		return out.String(), notes.String()
	}
	if _, stderr := run("instance disable pay 127.0.0.7:80 --cluster C"); !strings.Contains(stderr, "no serving instance") {
		t.Errorf("instance disable did not warn: %s", stderr)
	}
	if stdout, _ := run("service list"); !strings.HasSuffix(strings.Join(strings.Fields(stdout), " "), "pay DEFAULT_GROUP 0 0 0 0/4 down") {
		t.Errorf("service list omits a service that was removed as empty: %s", stdout)
	}
}
