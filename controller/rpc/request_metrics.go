package rpc

import (
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/controller/rpc/internal/nacosmetrics"
	"github.com/pharos-registry/pharos/service"
)

// Metrics records request counts and durations by request type.
type Metrics struct{ seconds *prometheus.HistogramVec }

// NewMetrics registers the gRPC metrics with reg.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	m := &Metrics{seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "pharos_grpc_requests_seconds",
		Help:    "gRPC request duration in seconds, by request type and error code (0 is success).",
		Buckets: []float64{.0001, .0005, .001, .005, .01, .05, .1, .5, 1, 5, 30},
	}, []string{"type", "code"})}
	reg.MustRegister(m.seconds, nacosmetrics.Requests(m.seconds))
	return m
}

// successLatency returns a function that yields the latency histogram for successful requests of a
// type. The label lookup happens once, on first use.
func (m *Metrics) successLatency(kind string) func() prometheus.Observer {
	return sync.OnceValue(func() prometheus.Observer { return m.seconds.WithLabelValues(kind, "0") })
}

func (m *Metrics) observe(t *Type, err error, elapsed time.Duration) {
	if err == nil {
		t.successLatency().Observe(elapsed.Seconds())
		return
	}
	m.seconds.WithLabelValues(t.Name, strconv.Itoa(errorCode(err))).Observe(elapsed.Seconds())
}

// errorCode returns the errorCode that the client receives for err.
func errorCode(err error) int {
	if r, ok := errors.AsType[*RefusalError](err); ok {
		return r.Code
	}
	if t, ok := errors.AsType[*ThrownError](err); ok {
		return t.Code
	}
	return nacosCode(service.CodeOf(err))
}
