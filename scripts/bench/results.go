package main

import "math"

// metric identifies a value measured in each round.
type metric int

const (
	perSecond   metric = iota // requests per second
	serverCPU                 // µs per request
	databaseCPU               // µs per request
	residentMB
	latency // milliseconds
	numMetrics
)

// samples holds one deployment's values for each metric, one per round.
type samples [numMetrics][]float64

func (f *samples) add(q metric, x float64) { f[q] = append(f[q], x) }

// results holds the samples of all deployments for one table row.
type results [numKinds]samples

// median returns the median over the rounds, or NaN if the metric was not measured. Tables show NaN
// as a dash.
func (t *results) median(p serverKind, q metric) float64 {
	if len(t[p][q]) == 0 {
		return math.NaN()
	}
	return quantile(t[p][q], 0.5)
}

// pair formats the medians of Pharos and another deployment.
func (t *results) pair(other serverKind, q metric) string {
	return formatNumber(t.median(kindPharos, q)) + "; " + formatNumber(t.median(other, q))
}

// cpuRatio returns Pharos's CPU time divided by another deployment's.
func (t *results) cpuRatio(other serverKind) float64 {
	return t.median(kindPharos, serverCPU) / t.median(other, serverCPU)
}

// Goals for CPU time per request.
const (
	grpcGoal     = 0.7 // relative to r-nacos
	httpGoal     = 0.6 // relative to r-nacos
	baselineGoal = 1.1 // relative to the baseline; replaces httpGoal if it allows more
)

// cpuVerdict formats the CPU ratio of Pharos to r-nacos with its goal.
func (t *results) cpuVerdict(grpc bool) string {
	share, goal := t.cpuRatio(kindRnacos), httpGoal
	if math.IsNaN(share) {
		return ""
	}
	if floor := baselineGoal * t.median(kindBaseline, serverCPU) / t.median(kindRnacos, serverCPU); floor > goal {
		goal = floor
	}
	if grpc {
		goal = grpcGoal
	}
	return atMost(share, goal)
}

// latencyVerdict formats Pharos's latency, with the latency of r-nacos as the goal.
func (t *results) latencyVerdict() string {
	own, goal := t.median(kindPharos, latency), t.median(kindRnacos, latency)
	if math.IsNaN(goal) {
		return formatNumber(own)
	}
	return atMost(own, goal)
}
