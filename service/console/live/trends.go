package live

import (
	"time"

	"github.com/pharos-registry/pharos/service/naming"
)

const (
	trendStep   = time.Minute
	trendPoints = int(time.Hour / trendStep)
)

// Trends holds key metrics of the last hour, oldest first. A value is nil if the sample is missing.
type Trends struct {
	Step             int        `json:"step"` // interval between values, in seconds
	Services         []*float64 `json:"services,omitempty"`
	HealthyInstances []*float64 `json:"healthyInstances,omitempty"`
	Clients          []*float64 `json:"clients,omitempty"`
	Listeners        []*float64 `json:"listeners,omitempty"`
	Requests         []*float64 `json:"requests,omitempty"` // per second
}

// localTrends returns this node's contribution to the series that are summed over all nodes.
func (m *Monitor) localTrends() Trends {
	t := Trends{Requests: m.series.trend("http.rate", true)}
	if m.o.Naming != nil {
		t.Clients = m.series.trend("clients.owned", false)
	}
	if m.o.Config != nil {
		t.Listeners = m.series.trend("listeners", false)
	}
	return t
}

// clusterTrends returns the trends of the cluster. The service and healthy instance trends come
// from this node alone, because every node has all services. They are not recorded by namespace, so
// they are included only if the scope covers every service.
func (m *Monitor) clusterTrends(in naming.Scope, e *clusterActivity) Trends {
	t := e.Trends
	t.Step = int(trendStep / time.Second)
	if n := m.o.Naming; n != nil && n.Sum(in).Services == n.Sum(naming.Scope{}).Services {
		t.Services, t.HealthyInstances = m.series.trend("services", false), m.series.trend("instances.healthy", false)
	}
	return t
}

// add adds one node's contribution to t.
func (t *Trends) add(node *Trends) {
	t.Clients = addTrend(t.Clients, node.Clients)
	t.Listeners = addTrend(t.Listeners, node.Listeners)
	t.Requests = addTrend(t.Requests, node.Requests)
}

// addTrend adds values to sum point by point, and returns the result, which shares memory with its arguments.
func addTrend(sum, values []*float64) []*float64 {
	if sum == nil {
		return values
	}
	for i, v := range values[:min(len(values), len(sum))] {
		if sum[i] == nil {
			sum[i] = v
		} else if v != nil {
			*sum[i] += *v
		}
	}
	return sum
}

// trend returns one value of a series for each trendStep of the last hour: the mean of the step's
// samples if useMean is set, and otherwise the last sample. Steps count back from now, so nodes
// agree even if their clocks differ.
func (s *Series) trend(name string, useMean bool) []*float64 {
	out := make([]*float64, trendPoints)
	samples := make([]float64, trendPoints)
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	known := s.fine.present[name]
	for i, v := range s.fine.values[name] {
		point := trendPoints - 1 - int(now.Sub(time.UnixMilli(s.fine.times[i]))/trendStep)
		if !known[i] || point < 0 || point >= trendPoints {
			continue
		}
		if out[point] == nil {
			out[point] = new(float64)
		}
		samples[point]++
		if useMean {
			*out[point] += (v - *out[point]) / samples[point] // running mean
		} else {
			*out[point] = v
		}
	}
	return out
}
