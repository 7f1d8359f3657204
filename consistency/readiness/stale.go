package readiness

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// staleWindow is how long a stale response counts toward the alarm. It spans the 10 seconds between two polls
// of a 1.x SDK, and is shorter than the alarm's delay, so that a single response fires no alarm.
const staleWindow = 15 * time.Second

// Protocol is a value of the protocol label.
type Protocol string

// The protocols of clients.
const (
	HTTP Protocol = "http"
	GRPC Protocol = "grpc"
	DNS  Protocol = "dns"
)

// staleResponses counts the requests that a node has handled while its backlog was overdue.
type staleResponses struct {
	total *prometheus.CounterVec
	last  atomic.Pointer[time.Time] // nil before the first such request
}

func (s *staleResponses) register(metrics prometheus.Registerer) {
	s.total = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "pharos_stale_responses_total",
		Help: "Total requests that this node served from its own data after it had been behind for 2 seconds, " +
			"because no healthier node was available, by protocol: http, grpc or dns.",
	}, []string{"protocol"})
	for _, protocol := range []Protocol{HTTP, GRPC, DNS} {
		s.total.WithLabelValues(string(protocol)) // a series that starts at 0 shows its first increase
	}
	metrics.MustRegister(s.total)
}

// HasJustServedStale reports whether CountIfStale has counted a request within staleWindow.
func (t *Tracker) HasJustServedStale() bool {
	last := t.stale.last.Load()
	return last != nil && time.Since(*last) < staleWindow
}

// CountIfStale counts a request that this node handles itself, if its backlog is overdue. An unready node
// counts nothing, because it rejects requests for the data that it lacks.
func (t *Tracker) CountIfStale(protocol Protocol) {
	if t.c.Backlog.IsOverdue() && t.Fitness() != Unready {
		t.stale.total.WithLabelValues(string(protocol)).Inc()
		t.stale.last.Store(new(time.Now()))
	}
}
