package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestServiceListShowsRemovedServices(t *testing.T) {
	t.Parallel()
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var data string
		switch _, path, _ := strings.Cut(r.URL.Path, "/v3/console/"); path {
		case "ns/service/list":
			data = `{"pageItems":[]}`
		case "ext/services":
			data = `{"pageItems":[{"serviceName":"pay","groupName":"DEFAULT_GROUP","serving":0,"expected":4,"level":"bad"}]}`
		default:
			http.NotFound(w, r)
			return
		}
		_, _ = fmt.Fprintf(w, `{"code":0,"data":%s}`, data)
	}))
	defer srv.Close()
	var out, notes strings.Builder
	if err := Execute(t.Context(), []string{"service", "list", "--server", srv.URL}, Process{Stdout: &out, Stderr: &notes}); err != nil {
		t.Fatal(err)
	}
	if stdout := out.String(); !strings.HasSuffix(strings.Join(strings.Fields(stdout), " "), "pay DEFAULT_GROUP 0 0 0 0/4 down") {
		t.Errorf("service list omits a service that was removed as empty: %s", stdout)
	}
}
