package middleware_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/middleware"
)

func TestUnusedRouteExportsNoBuckets(t *testing.T) {
	t.Parallel()
	reg := prometheus.NewRegistry()
	observe := middleware.NewMetrics(reg).Observer("GET", "/a")
	server := httptest.NewServer(middleware.MetricsHandler(reg))
	defer server.Close()
	for requests, buckets := range []int{0, 12, 12} {
		response, err := server.Client().Get(server.URL)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(response.Body)
		if err = errors.Join(err, response.Body.Close()); err != nil || !response.Uncompressed {
			t.Fatalf("compressed: %v, error: %v", response.Uncompressed, err)
		}
		text, count := string(body), fmt.Sprintf(`_count{method="GET",status="200",uri="/a"} %d`, requests)
		if strings.Count(text, "_bucket{") != buckets || strings.Count(text, "_sum{") != 1 || !strings.Contains(text, count) {
			t.Errorf("after %d requests:\n%s", requests, text)
		}
		observe(http.StatusOK, time.Now())
	}
}
