package node

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/middleware"
)

// staleWindow is how long a stale response counts toward the alarm. It spans the 10 seconds between two polls
// of a 1.x SDK, and is shorter than the alarm's delay, so that a single response fires no alarm.
const staleWindow = 15 * time.Second

// Values of the protocol label.
const (
	protocolHTTP = "http"
	protocolGRPC = "grpc"
	protocolDNS  = "dns"
)

// staleResponses counts the requests that a node has handled while its backlog was overdue.
type staleResponses struct {
	cluster *clusterPart
	total   *prometheus.CounterVec
	last    atomic.Pointer[time.Time] // nil before the first such request
}

func newStaleResponses(p *clusterPart) *staleResponses {
	s := &staleResponses{cluster: p, total: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "pharos_stale_responses_total",
		Help: "Total requests that this node served from its own data after it had been behind for 2 seconds, " +
			"because no healthier node was available, by protocol: http, grpc or dns.",
	}, []string{"protocol"})}
	for _, protocol := range []string{protocolHTTP, protocolGRPC, protocolDNS} {
		s.total.WithLabelValues(protocol) // a series that starts at 0 shows its first increase
	}
	p.env.metrics.MustRegister(s.total)
	return s
}

// isRecent reports whether a request was counted within staleWindow.
func (s *staleResponses) isRecent() bool {
	last := s.last.Load()
	return last != nil && time.Since(*last) < staleWindow
}

// countIfStale counts a request that this node handles itself, if its backlog is overdue. An unready node
// counts nothing, because it rejects requests for the data that it lacks.
func (s *staleResponses) countIfStale(protocol string) {
	if s.cluster.backlog.IsOverdue() && (relayReadiness{s.cluster}).Fitness() != middleware.Unready {
		s.total.WithLabelValues(protocol).Inc()
		s.last.Store(new(time.Now()))
	}
}
