// Package rollout shifts traffic between the instances of a service. It has three mechanisms.
//
// A ServiceRollout is a record that gives a percentage of the traffic to selected
// instances, the canary. Each node converts it to instance weights. The leader increases the
// percentage over time, and pauses or rolls back the rollout when its guard triggers.
//
// A Plan is a timed ramp, drain, swap or zone change that can be undone. It is a replicated record
// that the leader executes by writing instance overrides (naming.Overlay). The overrides of a step
// depend only on the record, and are written before the step is recorded, so a new leader at worst
// repeats one step.
//
// An address drain ([Service.DrainAddress]) takes a process that is about to stop out of all its
// services. It waits for acknowledgments as a plan does, but it runs within one request and marks
// the registrations themselves, because an override would outlast the process.
//
// [Configs] applies the guard and the gradual increase of a ServiceRollout to config rollouts.
package rollout

import (
	"math"
	"reflect"
	"slices"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

// The kinds of plans.
const (
	Ramp  = "ramp"  // increases the weights of the selected instances
	Drain = "drain" // reduces the selected instances' weights to 0, then disables them
	Swap  = "swap"  // ramps up the selected instances while draining all others
	Zone  = "zone"  // drains all instances except the selected ones
)

// The states of a plan, in the order in which they occur.
const (
	Shifting   = "shifting"   // weights change step by step
	Confirming = "confirming" // waiting for subscribers to acknowledge the weight of 0
	Settling   = "settling"   // waiting out the grace period for callers that poll or cache
	Done       = "done"
	Undoing    = "undoing"
	Undone     = "undone"
)

// The reasons why a plan is paused, as reported in Plan.Held.
const (
	HeldUnhealthy = "unhealthy" // an instance that should receive traffic is unhealthy, or none is left
	HeldLast      = "last"      // the next step would leave the service or a subscriber without a serving instance
)

// Plan is a rollout plan: a Request together with its progress. It is unrelated to a bulk plan.
type Plan struct {
	ID    int64  `json:"id"`
	State string `json:"state" enum:"confirming,done,settling,shifting,undoing,undone"`
	Held  string `json:"held,omitempty" enum:"last,unhealthy"` // why the plan is paused: HeldUnhealthy or HeldLast; empty if it is not
	Step  int    `json:"step"`                                 // the number of completed steps; Steps+1 once drained instances are disabled
	Steps int    `json:"steps"`                                // the number of weight changes

	Request

	Targets  []Target        `json:"targets"`
	Delivery Delivery        `json:"delivery"`
	Author   string          `json:"author,omitempty"`
	UndoneBy string          `json:"undoneBy,omitempty"`
	Started  int64           `json:"started"`           // Unix milliseconds
	Due      int64           `json:"due,omitempty"`     // when the next step is due or the current wait ends, in Unix milliseconds
	Shifted  int64           `json:"shifted,omitempty"` // the record revision that recorded the final weights
	Keeps    string          `json:"keeps,omitempty"`   // the selector terms that the plan adds to the rollout, so that its effect survives instance restarts
	Found    *ServiceRollout `json:"found,omitempty"`   // the previous rollout, which undoing a swap restores

	Baseline string            `json:"baseline,omitempty"` // the Baseline of the rollout that a swap creates
	Warnings []service.Warning `json:"warnings,omitempty"`
}

func (p Plan) isRunning() bool { return p.State != Done && p.State != Undone }

// hasTarget reports whether the plan ramps up an instance (if up is true), or drains one (if up is false).
func (p Plan) hasTarget(up bool) bool {
	return slices.ContainsFunc(p.Targets, func(t Target) bool { return t.Up == up })
}

// activeTargets returns the instances that the plan still controls.
func (p Plan) activeTargets() map[naming.At]*Target {
	all := make(map[naming.At]*Target, len(p.Targets))
	for i, t := range p.Targets {
		if !t.Released {
			all[t.address()] = &p.Targets[i]
		}
	}
	return all
}

func (p Plan) overlaps(other Plan) bool {
	own := p.activeTargets()
	return slices.ContainsFunc(other.Targets, func(t Target) bool { return !t.Released && own[t.address()] != nil })
}

// Setting is an operator's override of an instance. A nil field uses the value that the client
// registered.
type Setting struct {
	Weight  *float64 `json:"weight,omitempty"`
	Enabled *bool    `json:"enabled,omitempty"`
}

func (s Setting) matches(o *naming.Overlay) bool {
	return reflect.DeepEqual(s, Setting{o.Weight, o.Enabled})
}

// Target is an instance that a plan changes.
type Target struct {
	IP       string  `json:"ip"`
	Port     uint16  `json:"port"`
	Cluster  string  `json:"clusterName"`
	Up       bool    `json:"up"`   // true if the instance is ramped up, false if it is drained
	Was      float64 `json:"was"`  // the original weight, which an undo restores; 0 if the instance got no traffic
	From     float64 `json:"from"` // the steps interpolate the weight from From to To
	To       float64 `json:"to"`
	Before   Setting `json:"before"`             // the override before the plan
	After    Setting `json:"after"`              // the override once the plan is done
	Released bool    `json:"released,omitempty"` // no longer controlled, because it was re-registered or changed outside the plan
}

func (t *Target) address() naming.At { return naming.At{IP: t.IP, Port: t.Port, Cluster: t.Cluster} }

func addressOf(in *naming.Instance) naming.At {
	return naming.At{IP: in.IP, Port: in.Port, Cluster: in.Cluster}
}

// overrideAfterStep returns the target's override after a step. Step 0 is the state before the
// plan.
func (t *Target) overrideAfterStep(step, steps int) Setting {
	const precision = 1e4
	weight := math.Round((t.From+(t.To-t.From)*float64(step)/float64(steps))*precision) / precision
	switch {
	case step == 0:
		return t.Before
	case step > steps, step == steps && t.Up:
		return t.After
	case step == steps: // a drained instance has weight 0, but is disabled only in the extra step
		return Setting{new(0.0), t.Before.Enabled}
	case t.Up:
		return Setting{&weight, t.After.Enabled}
	default:
		return Setting{&weight, t.Before.Enabled}
	}
}

// ownsOverride reports whether o is the override of the recorded step or of the next step, which a
// leader may have written just before it crashed.
func (p Plan) ownsOverride(t *Target, o *naming.Overlay) bool {
	return !t.Released && (t.overrideAfterStep(p.Step, p.Steps).matches(o) || t.overrideAfterStep(p.Step+1, p.Steps).matches(o))
}

// drainingInstances returns the instances that running plans are moving traffic away from.
func drainingInstances(plans []Plan) map[naming.At]bool {
	all := map[naming.At]bool{}
	for _, p := range plans {
		for _, t := range p.Targets {
			if p.isRunning() && p.State != Undoing && !t.Up && !t.Released {
				all[t.address()] = true
			}
		}
	}
	return all
}

// pauseReason returns the reason why the next step is unsafe, or "" if the step is safe or p.Force
// is set. The plans argument lists all plans of the service, including p.
func (p Plan) pauseReason(v *naming.View, plans []Plan) string {
	own := p.activeTargets()
	draining := drainingInstances(plans)
	selected := selectorMatcher(p.Instances)
	rampsUp, drains := p.hasTarget(true), p.hasTarget(false)
	var healthyRises, unhealthyRises bool // whether a healthy, or an unhealthy, instance is being ramped up
	var otherServes bool                  // whether an instance that no plan drains is serving
	for _, in := range v.Instances {
		keepsServing := in.Serving() && !draining[addressOf(in)]
		var rises bool
		if t := own[addressOf(in)]; t != nil {
			// After the first step, a target counts only if it can get traffic.
			rises = t.Up && (p.Step == 0 || (in.Enabled && in.Weight > 0))
		} else {
			// A target may have restarted at another address.
			rises = p.Step > 0 && rampsUp && selected(in) && keepsServing
		}
		healthyRises = healthyRises || (rises && in.Healthy)
		unhealthyRises = unhealthyRises || (rises && !in.Healthy)
		otherServes = otherServes || keepsServing
	}
	switch {
	case p.Force: // never pause
	case unhealthyRises, !healthyRises && rampsUp && drains:
		return HeldUnhealthy
	case !healthyRises && !otherServes && drains:
		return HeldLast
	}
	return ""
}
