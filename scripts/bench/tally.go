package main

import "math"

// metric identifies a value measured in each round.
type quantity int

const (
	perSecond   quantity = iota // requests per second
	serverCPU                   // µs per request
	databaseCPU                 // µs per request
	residentMB
	latency // milliseconds
	quantities
)

// samples holds one deployment's values for each metric, one per round.
type figures [quantities][]float64

func (f *figures) add(q quantity, x float64) { f[q] = append(f[q], x) }

// results holds the samples of all deployments for one table row.
type tally [places]figures

// median returns the median over the rounds, or NaN if the metric was not measured. Tables show NaN
// as a dash.
func (t *tally) of(p place, q quantity) float64 {
	if len(t[p][q]) == 0 {
		return math.NaN()
	}
	return quantile(t[p][q], 0.5)
}

// pair formats the medians of Pharos and another deployment.
func (t *tally) pair(other place, q quantity) string {
	return figure(t.of(ofPharos, q)) + "; " + figure(t.of(other, q))
}

// cpuRatio returns Pharos's CPU time divided by another deployment's.
func (t *tally) cpuTo(other place) float64 { return t.of(ofPharos, serverCPU) / t.of(other, serverCPU) }

// Goals for CPU time per request.
const (
	grpcGoal = 0.7 // relative to r-nacos
	httpGoal = 0.6 // relative to r-nacos
	bareGoal = 1.1 // relative to the baseline; replaces httpGoal if it allows more
)

// cpuVerdict formats the CPU ratio of Pharos to r-nacos with its goal.
func (t *tally) cpuVerdict(grpc bool) string {
	share, goal := t.cpuTo(ofRnacos), httpGoal
	if math.IsNaN(share) {
		return ""
	}
	if floor := bareGoal * t.of(ofBare, serverCPU) / t.of(ofRnacos, serverCPU); floor > goal {
		goal = floor
	}
	if grpc {
		goal = grpcGoal
	}
	return atMost(share, goal)
}

// latencyVerdict formats Pharos's latency, with the latency of r-nacos as the goal.
func (t *tally) latencyVerdict() string {
	own, goal := t.of(ofPharos, latency), t.of(ofRnacos, latency)
	if math.IsNaN(goal) {
		return figure(own)
	}
	return atMost(own, goal)
}
