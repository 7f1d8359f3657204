package dns

import (
	"time"

	"github.com/miekg/dns"
	"github.com/prometheus/client_golang/prometheus"
)

// Values of the "reason" label for rejected queries.
const (
	reasonMalformed   = "malformed"
	reasonNotAllowed  = "not_allowed"
	reasonRateLimited = "rate_limited"
	reasonOverloaded  = "overloaded"
)

// Metrics holds the DNS metrics: those of Nacos 3.3 under the same names, and some specific to
// Pharos.
type Metrics struct {
	All []prometheus.Collector // the collectors to register

	queries, answered, forwarded, failed, truncated prometheus.Counter
	forwards, forwardsOK, forwardsFailed            prometheus.Counter
	rejected                                        *prometheus.CounterVec
	queryDuration, upstreamDuration                 *prometheus.HistogramVec
}

func newMetrics() *Metrics {
	m := &Metrics{}
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
		m.All = append(m.All, c)
		return c
	}
	timer := func(name, help string, labels ...string) *prometheus.HistogramVec {
		return prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: name, Help: help, Buckets: []float64{.0001, .001, .01, .1, 1, 5}}, labels)
	}
	m.queries = counter("nacos_dns_queries_total", "DNS queries that received a response.")
	m.answered = counter("nacos_dns_queries_success_total", "DNS queries answered from services and managed zones.")
	m.forwarded = counter("nacos_dns_queries_forwarded_total", "DNS queries answered by an upstream server or from the cache.")
	m.failed = counter("nacos_dns_queries_failed_total", "DNS queries that failed or were refused.")
	m.forwards = counter("nacos_dns_forward_queries_total", "DNS queries that required forwarding.")
	m.forwardsOK = counter("nacos_dns_forward_queries_success_total", "Forwarded DNS queries that were answered.")
	m.forwardsFailed = counter("nacos_dns_forward_queries_failed_total", "Forwarded DNS queries that no upstream server answered.")
	m.truncated = counter("pharos_dns_truncated_total", "Truncated DNS responses, which tell the client to retry over TCP.")
	m.queryDuration = timer("nacos_dns_query_duration_seconds", "DNS query duration in seconds, by query type and response code.", "type", "rcode")
	m.upstreamDuration = timer("nacos_dns_forward_duration_seconds", "Duration of queries to upstream DNS servers in seconds, by server and result.", "server", "result")
	m.rejected = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "pharos_dns_rejected_total", Help: "Rejected DNS messages and connections, by reason: malformed, not_allowed, rate_limited or overloaded.",
	}, []string{"reason"})
	m.All = append(m.All, m.queryDuration, m.upstreamDuration, m.rejected)
	return m
}

func (m *Metrics) countRejected(reason string) { m.rejected.WithLabelValues(reason).Inc() }

func (m *Metrics) observeResponse(x *exchange, qtype uint16, took time.Duration) {
	m.queries.Inc()
	switch {
	case x.forwardName != "":
		m.forwarded.Inc()
	case x.response.Authoritative:
		m.answered.Inc()
	default:
		m.failed.Inc()
	}
	if x.response.Truncated {
		m.truncated.Inc()
	}
	kind := "OTHER"
	switch qtype {
	case dns.TypeA, dns.TypeAAAA, dns.TypeSRV:
		kind = dns.TypeToString[qtype]
	case dns.TypeNone:
		kind = "UNKNOWN"
	}
	m.queryDuration.WithLabelValues(kind, dns.RcodeToString[x.response.Rcode]).Observe(took.Seconds())
}

func (m *Metrics) countForward(err error) {
	m.forwards.Inc()
	if err != nil {
		m.forwardsFailed.Inc()
	} else {
		m.forwardsOK.Inc()
	}
}

func (m *Metrics) observeUpstream(server string, took time.Duration, err error) {
	result := "success"
	if err != nil {
		result = "failure"
	}
	m.upstreamDuration.WithLabelValues(server, result).Observe(took.Seconds())
}
