package doctor_test

import (
	"net/http"
	"testing"

	"github.com/pharos-registry/pharos/test/support/server"
)

func TestMetricsCanBeDisabled(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "requests the metrics of one node")
	s := server.Start(t, server.Options{Settings: map[string]string{"pharos.metrics.enabled": "false"}})
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL("/actuator/prometheus"), http.NoBody)
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	_ = res.Body.Close()
	if res.StatusCode != http.StatusNotFound {
		t.Errorf("status %d, want 404", res.StatusCode)
	}
}
