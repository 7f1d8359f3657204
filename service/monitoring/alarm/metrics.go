package alarm

import (
	"maps"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
)

// RegisterMetrics exports the firing alarms and the failing receivers.
func (s *Service) RegisterMetrics(r prometheus.Registerer) {
	r.MustRegister(prometheus.NewGaugeFunc(
		prometheus.GaugeOpts{
			Name: "pharos_alarm_receivers_failing",
			Help: "Number of alarm receivers whose last notification failed for at least one recipient.",
		},
		func() float64 { return float64(len(s.FailingReceivers())) }))
	r.MustRegister(firingCollector{s, prometheus.NewDesc("pharos_alarms_firing",
		"Number of firing alarms, including silenced alarms. The node label is set for alarms about a single node. "+
			"All nodes report the same values, so aggregate with max, not sum.", []string{"condition", "severity", "node"}, nil)})
}

// FailingReceivers returns the receivers whose last notification failed.
func (s *Service) FailingReceivers() []ReceiverView {
	return slices.DeleteFunc(s.Receivers(), func(r ReceiverView) bool { return r.Last.Error == "" })
}

// firingCollector exports the number of firing alarms per condition. All nodes report the same
// values.
type firingCollector struct {
	alarms *Service
	desc   *prometheus.Desc
}

// Describe implements prometheus.Collector.
func (c firingCollector) Describe(ch chan<- *prometheus.Desc) { ch <- c.desc }

// Collect implements prometheus.Collector.
func (c firingCollector) Collect(ch chan<- prometheus.Metric) {
	counts := c.alarms.Counts()
	for _, condition := range Table() {
		nodes := map[string]int{"": 0}
		maps.Copy(nodes, counts[condition.ID])
		for node, n := range nodes {
			ch <- prometheus.MustNewConstMetric(c.desc, prometheus.GaugeValue, float64(n), condition.ID, condition.Severity, node)
		}
	}
}
