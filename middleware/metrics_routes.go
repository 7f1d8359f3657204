package middleware

import (
	"bytes"
	"compress/gzip"
	"net/http"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/prometheus/common/expfmt"
)

const requestsMetric = "http_server_requests_seconds"

// routeHistograms holds the latency histograms of all routes. Until its first success, a route exports
// only a count and a sum of zero, which let rate() include the first requests.
type routeHistograms struct {
	*prometheus.HistogramVec

	desc *prometheus.Desc

	mu   sync.Mutex         // guards used, and keeps a scrape from seeing a route in both forms
	used map[[2]string]bool // by method and URI
}

func newRouteHistograms() *routeHistograms {
	const help = "HTTP request duration in seconds, by method, endpoint and status. An unused endpoint has a count and a sum, but no buckets."
	labels := []string{"method", "uri", "status"}
	return &routeHistograms{
		HistogramVec: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: requestsMetric, Help: help, Buckets: []float64{.0001, .0005, .001, .005, .01, .05, .1, .5, 1, 5, 30},
		}, labels),
		desc: prometheus.NewDesc(requestsMetric, help, labels, nil), used: map[[2]string]bool{},
	}
}

// addRoute returns a function that yields the route's histogram for status 200, creating it on first use.
func (h *routeHistograms) addRoute(method, uri string) func() prometheus.Observer {
	route := [2]string{method, uri}
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, known := h.used[route]; !known {
		h.used[route] = false
	}
	return sync.OnceValue(func() prometheus.Observer {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.used[route] = true
		return h.WithLabelValues(method, uri, "200")
	})
}

// Collect implements prometheus.Collector.
func (h *routeHistograms) Collect(out chan<- prometheus.Metric) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.HistogramVec.Collect(out)
	for route, used := range h.used {
		if !used {
			out <- prometheus.MustNewConstHistogram(h.desc, 0, 0, nil, route[0], route[1], "200")
		}
	}
}

// MetricsHandler serves the metrics of g. It removes the +Inf bucket that the text encoder adds to
// unused routes. Only that bucket would have a rate for a route's first requests, so that
// histogram_quantile would count them as slower than 30 seconds.
func MetricsHandler(g prometheus.Gatherer) http.Handler {
	otherFormats := promhttp.HandlerFor(g, promhttp.HandlerOpts{})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		format := expfmt.NegotiateAccept(r.Header, expfmt.DefaultAcceptedFormats()...)
		if format.FormatType() != expfmt.TypeTextPlain {
			otherFormats.ServeHTTP(w, r)
			return
		}
		text, err := metricsText(g, format)
		if err != nil {
			http.Error(w, "failed to gather metrics: "+err.Error(), http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", string(format))
		if !AcceptsGzip(r.Header.Get("Accept-Encoding")) {
			_, _ = w.Write(text) //nolint:gosec // plain text; writes fail only if the scraper has disconnected
			return
		}
		w.Header().Set("Content-Encoding", "gzip")
		z := gzip.NewWriter(w)
		_, _ = z.Write(text)
		_ = z.Close()
	})
}

func metricsText(g prometheus.Gatherer, format expfmt.Format) ([]byte, error) {
	families, err := g.Gather()
	if err != nil {
		return nil, err
	}
	var all bytes.Buffer
	encoder := expfmt.NewEncoder(&all, format)
	for _, f := range families {
		if err := encoder.Encode(f); err != nil {
			return nil, err
		}
	}
	text := all.Bytes()[:0] // filter in place
	for line := range bytes.Lines(all.Bytes()) {
		if !bytes.HasPrefix(line, []byte(requestsMetric+"_bucket")) || !bytes.HasSuffix(line, []byte(`le="+Inf"} 0`+"\n")) {
			text = append(text, line...)
		}
	}
	return text, nil
}
