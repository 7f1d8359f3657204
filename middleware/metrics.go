package middleware

import (
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Metrics counts and times the requests to each route, under the metric names that Nacos dashboards
// use.
type Metrics struct {
	latency *routeHistograms

	requests, failed, totalNanos atomic.Uint64 // totals across all routes
}

// Totals returns the number of responses since startup, the number of server errors among them, and
// their total duration in nanoseconds.
func (m *Metrics) Totals() (requests, failed, nano uint64) {
	return m.requests.Load(), m.failed.Load(), m.totalNanos.Load()
}

// NewMetrics registers the request metrics.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	m := &Metrics{latency: newRouteHistograms()}
	reg.MustRegister(m.latency)
	return m
}

// Observer returns a function that records the responses of one route. Call it once per route; the
// function caches the histogram for each status.
func (m *Metrics) Observer(method, uri string) func(status int, since time.Time) {
	var byStatus sync.Map // map[int]prometheus.Observer
	successLatency := m.latency.addRoute(method, uri)
	return func(status int, since time.Time) {
		var o prometheus.Observer
		if status == http.StatusOK {
			o = successLatency()
		} else {
			v, found := byStatus.Load(status)
			if !found {
				v, _ = byStatus.LoadOrStore(status, m.latency.WithLabelValues(method, uri, strconv.Itoa(status)))
			}
			o, _ = v.(prometheus.Observer)
		}
		took := time.Since(since)
		o.Observe(took.Seconds())
		m.requests.Add(1)
		m.totalNanos.Add(uint64(max(took, 0)))
		if status >= http.StatusInternalServerError {
			m.failed.Add(1)
		}
	}
}

// Count adds a non-HTTP response to the totals. status is the equivalent HTTP status.
func (m *Metrics) Count(status int, took time.Duration) {
	m.requests.Add(1)
	m.totalNanos.Add(uint64(max(took, 0)))
	if status >= http.StatusInternalServerError {
		m.failed.Add(1)
	}
}
