package start

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/server"
)

// An empty server stays within its heap budget. A change that raises the limit must say why.
func TestEmptyHeapBudget(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "measures the memory of the process")
	const limit, password = 6 << 20, "first-Lamp-17"
	s := server.Start(t, server.Options{Settings: map[string]string{"pharos.auth.admin.password": password}, Env: []string{"GOMAXPROCS=2"}})
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, s.URL("/v1/auth/login?username=nacos&password="+password), http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	var login struct {
		Token string `json:"accessToken"`
	}
	if err := json.NewDecoder(res.Body).Decode(&login); err != nil {
		t.Fatal(err)
	}
	for range 2 { // each profile collects garbage, and pooled buffers survive one collection
		if got := httpGet(t, s.URL("/v3/admin/core/profile?kind=heap&accessToken="+login.Token)); !strings.HasPrefix(got, "200 ") {
			t.Fatalf("heap profile: %s", got)
		}
	}
	var live float64
	_, value, _ := strings.Cut(httpGet(t, s.URL("/actuator/prometheus?accessToken="+login.Token)), "\ngo_gc_heap_live_bytes ")
	if _, err := fmt.Sscan(value, &live); err != nil || live == 0 || live > limit {
		t.Errorf("live heap: %.0f bytes (%v), want at most %d", live, err, limit)
	}
	t.Logf("live heap: %.0f bytes", live)
}
