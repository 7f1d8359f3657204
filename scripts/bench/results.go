package main

import (
	"context"
	"math"
)

// metric identifies a value measured in each round.
type metric int

const (
	perSecond   metric = iota // requests per second
	serverCPU                 // µs per request
	databaseCPU               // µs per request
	residentMB
	privateMB
	latency   // milliseconds
	syncFloor // p99 milliseconds of a bare loop, directly after the latency of Pharos
	startupMS
	pacedCPU     // µs per request of a mostly idle server
	pacedWakeups // per request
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

// memory formats the RSS and the private memory of a deployment.
func (t *results) memory(p serverKind) string {
	if len(t[p][residentMB]) == 0 {
		return "–"
	}
	return formatNumber(t.median(p, residentMB)) + " (" + formatNumber(t.median(p, privateMB)) + ")"
}

// cpuRatio returns Pharos's CPU time divided by another deployment's.
func (t *results) cpuRatio(other serverKind) float64 {
	return t.median(kindPharos, serverCPU) / t.median(other, serverCPU)
}

// Goals for Pharos's CPU time per request.
const (
	grpcGoal           = 0.7  // each gRPC operation, relative to r-nacos
	httpGoal           = 1.25 // each HTTP operation except publish, relative to the baseline
	pacedGoal          = 0.6  // a paced HTTP request, relative to r-nacos
	clusterPublishGoal = 0.9  // a publish on three nodes, relative to r-nacos
)

// cpuVerdict formats the CPU ratio of Pharos to another deployment with its goal. It returns an
// empty string if the other deployment was not measured.
func (t *results) cpuVerdict(other serverKind, goal float64) string {
	if ratio := t.cpuRatio(other); !math.IsNaN(ratio) {
		return atMost(ratio, goal)
	}
	return ""
}

// rnacosVerdict formats the CPU ratio of Pharos to r-nacos on one node. Only gRPC operations have a
// goal.
func (t *results) rnacosVerdict(op *operation) string {
	if op.isGRPC() {
		return t.cpuVerdict(kindRnacos, grpcGoal)
	}
	return formatNumber(t.cpuRatio(kindRnacos))
}

// p99Verdict is like latencyVerdict, but a durable write has no goal, because r-nacos does not sync
// to disk.
func (t *results) p99Verdict(op *operation) string {
	if op.durable {
		return formatNumber(t.median(kindPharos, latency))
	}
	return t.latencyVerdict()
}

// latencyVerdict formats Pharos's latency, with the latency of r-nacos as the goal.
func (t *results) latencyVerdict() string {
	own, goal := t.median(kindPharos, latency), t.median(kindRnacos, latency)
	if math.IsNaN(goal) {
		return formatNumber(own)
	}
	return atMost(own, goal)
}

// resultRow is a table row that may include Nacos.
type resultRow struct {
	results

	title string
	nacos nacosOutcome
}

// takeTurn measures one round on deployment c. A Nacos failure discards the row's Nacos samples and
// is recorded instead of returned, so that the other servers are still measured.
func (r *resultRow) takeTurn(ctx context.Context, p serverKind, c *deployment, measure func(*samples) error) error {
	if p == kindNacos && r.nacos.err != nil {
		return nil //nolint:nilerr // explainNacos reports the failure after the other rows
	}
	err := measure(&r.results[p])
	c.jvm.awaitIdle(ctx)
	switch {
	case err == nil:
		return nil
	case p == kindNacos && ctx.Err() == nil:
		r.results[p], r.nacos.err = samples{}, err
		return nil
	default:
		return deploymentError{p, err}
	}
}

// nacosCell formats the median of a metric for Nacos.
func (r *resultRow) nacosCell(q metric) string { return r.nacos.format(r.median(kindNacos, q)) }
