// Package telemetry_test checks the traces and metrics that servers export over OTLP, and their
// logs.
package telemetry_test

import (
	"context"
	"encoding/hex"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	metrics "go.opentelemetry.io/proto/otlp/collector/metrics/v1"
	traces "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	otlp "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
)

// collector receives OTLP over both HTTP and gRPC. It requires the header "Key: canary".
type collector struct {
	*httptest.Server

	mu    sync.Mutex // guards the following fields
	spans []*otlp.Span
	all   []byte // all messages as protobuf, in which strings are searchable
}

func newCollector(t *testing.T) *collector {
	t.Helper()
	c, calls := &collector{}, grpc.NewServer()
	traces.RegisterTraceServiceServer(calls, traceService{c: c})
	metrics.RegisterMetricsServiceServer(calls, metricService{c: c})
	c.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		m := map[string]proto.Message{"/v1/traces": &traces.ExportTraceServiceRequest{}, "/v1/metrics": &metrics.ExportMetricsServiceRequest{}}[r.URL.Path]
		switch {
		case r.Header.Get("Key") != "canary":
			w.WriteHeader(http.StatusUnauthorized)
		case m == nil:
			calls.ServeHTTP(w, r)
		default:
			if b, err := io.ReadAll(r.Body); err == nil && proto.Unmarshal(b, m) == nil {
				c.add(m)
			}
		}
	}))
	c.EnableHTTP2 = true
	t.Cleanup(c.Close)
	return c
}

type traceService struct {
	traces.UnimplementedTraceServiceServer
	c *collector
}

func (s traceService) Export(_ context.Context, r *traces.ExportTraceServiceRequest) (*traces.ExportTraceServiceResponse, error) {
	s.c.add(r)
	return &traces.ExportTraceServiceResponse{}, nil
}

type metricService struct {
	metrics.UnimplementedMetricsServiceServer
	c *collector
}

func (s metricService) Export(_ context.Context, r *metrics.ExportMetricsServiceRequest) (*metrics.ExportMetricsServiceResponse, error) {
	s.c.add(r)
	return &metrics.ExportMetricsServiceResponse{}, nil
}

func (c *collector) env(more ...string) []string {
	return append([]string{
		"OTEL_EXPORTER_OTLP_ENDPOINT=" + c.URL, "OTEL_EXPORTER_OTLP_HEADERS=key=canary", "OTEL_BSP_SCHEDULE_DELAY=50", "OTEL_METRIC_EXPORT_INTERVAL=500",
	}, more...)
}

func (c *collector) add(m proto.Message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all, _ = proto.MarshalOptions{}.MarshalAppend(c.all, m)
	r, _ := m.(*traces.ExportTraceServiceRequest)
	for _, resource := range r.GetResourceSpans() {
		for _, scope := range resource.GetScopeSpans() {
			c.spans = append(c.spans, scope.GetSpans()...)
		}
	}
}

func (c *collector) text() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return string(c.all)
}

// spanPaths returns a line for each descendant of the caller's span, with the names of the span and
// its ancestors.
func (c *collector) spanPaths() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var (
		lines []string
		walk  func(parent, chain string)
	)
	walk = func(parent, chain string) {
		lines = append(lines, chain)
		for _, s := range c.spans {
			if hex.EncodeToString(s.GetTraceId()) == traceID && hex.EncodeToString(s.GetParentSpanId()) == parent {
				walk(hex.EncodeToString(s.GetSpanId()), chain+" > "+s.GetName())
			}
		}
	}
	walk(callerID, "caller")
	slices.Sort(lines)
	return strings.Join(slices.Compact(lines), "\n")
}
