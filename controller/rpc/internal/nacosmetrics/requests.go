// Package nacosmetrics exports gRPC metrics under their Nacos names.
package nacosmetrics

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// nacosRequests exports the request histogram again as the summary that Nacos dashboards query. It
// converts the series on each scrape, so requests are recorded only once.
type nacosRequests struct {
	desc    *prometheus.Desc
	seconds *prometheus.HistogramVec
}

// Requests returns a collector for a histogram that has the labels "type" and "code".
func Requests(seconds *prometheus.HistogramVec) prometheus.Collector {
	return &nacosRequests{seconds: seconds, desc: prometheus.NewDesc("grpc_server_requests_seconds",
		"Count and total duration of gRPC requests in seconds, by request type and outcome.", []string{"requestClass", "success", "errorCode"}, nil)}
}

// Describe implements prometheus.Collector.
func (n *nacosRequests) Describe(ch chan<- *prometheus.Desc) { ch <- n.desc }

// Collect implements prometheus.Collector.
func (n *nacosRequests) Collect(ch chan<- prometheus.Metric) {
	series := make(chan prometheus.Metric)
	go func() {
		defer close(series)
		n.seconds.Collect(series)
	}()
	for s := range series {
		var m dto.Metric
		if err := s.Write(&m); err != nil {
			ch <- prometheus.NewInvalidMetric(n.desc, err)
			continue
		}
		labels := map[string]string{}
		for _, pair := range m.GetLabel() {
			labels[pair.GetName()] = pair.GetValue()
		}
		h := m.GetHistogram()
		ch <- prometheus.MustNewConstSummary(n.desc, h.GetSampleCount(), h.GetSampleSum(), nil,
			labels["type"], strconv.FormatBool(labels["code"] == "0"), labels["code"])
	}
}
