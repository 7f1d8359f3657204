package node

import (
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/monitoring/clients"
)

// newLimiter builds the rate limiter that HTTP and gRPC share. Without a limit, it still counts
// requests for the list of the loudest clients.
func newLimiter(e *env) (*clients.Limiter, error) {
	set := e.settings.RateLimit
	proxies, err := egress.Parse(set.Proxies)
	if err != nil {
		return nil, fmt.Errorf("pharos.rate-limit.trusted-proxies: %w", err)
	}
	l := clients.NewLimiter(clients.LimiterOptions{Rate: set.Rate, Burst: set.Burst, ByAccount: set.By == "account", Proxies: proxies})
	e.metrics.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "pharos_rate_limited_total", Help: "HTTP and gRPC requests that were rejected because their client exceeded the rate limit.",
	}, func() float64 { return float64(l.Rejected()) }))
	return l, nil
}
