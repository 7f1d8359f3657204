// Package rollout moves traffic between the instances of a service, by standing splits and by plans
// that can be undone.
//
// A split is a record that each node turns into weights; the leader raises its share and guards it.
//
// A plan is a replicated document, and the leader carries it out. The overlays of a step are a
// function of the document alone, and are written before the step is recorded: so the next leader
// at worst repeats one.
package rollout

import (
	"math"
	"reflect"
	"slices"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

// The kinds of plans, by what happens to the chosen instances.
const (
	Ramp  = "ramp"  // their weights rise
	Drain = "drain" // their weights fall to 0, then they are disabled
	Swap  = "swap"  // they ramp while all others drain
	Zone  = "zone"  // all others drain
)

// The states of a plan, in their order.
const (
	Shifting   = "shifting"   // weights change step by step
	Confirming = "confirming" // subscribers have to acknowledge the weight 0
	Settling   = "settling"   // the grace period, for callers that poll or cache
	Done       = "done"
	Undoing    = "undoing"
	Undone     = "undone"
)

// Why a plan does not go on.
const (
	HeldUnhealthy = "unhealthy" // an instance that is to get traffic is not healthy, or all of them are gone
	HeldLast      = "last"      // no instance would serve
)

// Plan is a Request with its progress.
type Plan struct {
	ID    int64  `json:"id"`
	State string `json:"state"`
	Held  string `json:"held,omitempty"`
	Step  int    `json:"step"` // Steps+1 once drained instances are disabled
	Steps int    `json:"steps"`

	Request

	Targets  []Target `json:"targets"`
	Delivery Delivery `json:"delivery"`
	Author   string   `json:"author,omitempty"`
	UndoneBy string   `json:"undoneBy,omitempty"`
	Started  int64    `json:"started"`           // unix ms
	Due      int64    `json:"due,omitempty"`     // unix ms of the next step, or of the end of a wait
	Shifted  int64    `json:"shifted,omitempty"` // the revision of the document that recorded the last weights
	Keeps    string   `json:"keeps,omitempty"`   // the terms that it adds to the split, so that they outlive restarts
	Found    *Split   `json:"found,omitempty"`   // the split before a swap, for its undo

	Baseline string            `json:"baseline,omitempty"` // the Baseline of the split that a swap leaves
	Warnings []service.Warning `json:"warnings,omitempty"`
}

func (p Plan) running() bool { return p.State != Done && p.State != Undone }

func (p Plan) has(up bool) bool {
	return slices.ContainsFunc(p.Targets, func(t Target) bool { return t.Up == up })
}

// targets returns the instances that the plan still steers.
func (p Plan) targets() map[naming.At]*Target {
	all := make(map[naming.At]*Target, len(p.Targets))
	for i, t := range p.Targets {
		if !t.Released {
			all[t.at()] = &p.Targets[i]
		}
	}
	return all
}

func (p Plan) overlaps(other Plan) bool {
	own := p.targets()
	return slices.ContainsFunc(other.Targets, func(t Target) bool { return !t.Released && own[t.at()] != nil })
}

// Setting is what an operator has set for an instance; nil follows its client.
type Setting struct {
	Weight  *float64 `json:"weight,omitempty"`
	Enabled *bool    `json:"enabled,omitempty"`
}

func (s Setting) is(o *naming.Overlay) bool {
	return reflect.DeepEqual(s, Setting{o.Weight, o.Enabled})
}

// Target is an instance that a plan changes.
type Target struct {
	IP       string  `json:"ip"`
	Port     uint16  `json:"port"`
	Cluster  string  `json:"clusterName"`
	Up       bool    `json:"up"`
	Was      float64 `json:"was"`  // the weight before the plan, and after its undo; 0 if it got no traffic
	From     float64 `json:"from"` // the weights that the steps go between
	To       float64 `json:"to"`
	Before   Setting `json:"before"`
	After    Setting `json:"after"`
	Released bool    `json:"released,omitempty"` // changed by somebody else or registered anew, and left alone since
}

func (t *Target) at() naming.At { return naming.At{IP: t.IP, Port: t.Port, Cluster: t.Cluster} }

func addressOf(in *naming.Instance) naming.At {
	return naming.At{IP: in.IP, Port: in.Port, Cluster: in.Cluster}
}

// setting returns the overlay after a step.
func (t *Target) setting(step, steps int) Setting {
	const precision = 1e4
	weight := math.Round((t.From+(t.To-t.From)*float64(step)/float64(steps))*precision) / precision
	switch {
	case step == 0:
		return t.Before
	case step > steps, step == steps && t.Up:
		return t.After
	case step == steps:
		return Setting{new(0.0), t.Before.Enabled}
	case t.Up:
		return Setting{&weight, t.After.Enabled}
	default:
		return Setting{&weight, t.Before.Enabled}
	}
}

// owns reports whether an overlay is that of the recorded step, or of the next, which a leader
// may have written before it died.
func (p Plan) owns(t *Target, o *naming.Overlay) bool {
	return !t.Released && (t.setting(p.Step, p.Steps).is(o) || t.setting(p.Step+1, p.Steps).is(o))
}

func serves(in *naming.Instance) bool { return in.Healthy && in.Enabled && in.Weight > 0 }

// draining returns the instances that running plans take traffic from.
func draining(plans []Plan) map[naming.At]bool {
	all := map[naming.At]bool{}
	for _, p := range plans {
		for _, t := range p.Targets {
			if p.running() && p.State != Undoing && !t.Up && !t.Released {
				all[t.at()] = true
			}
		}
	}
	return all
}

// obstacle returns why the next step is not safe, or "". plans are those of the service, with p.
func (p Plan) obstacle(v *naming.View, plans []Plan) string {
	own, leaving, named := p.targets(), draining(plans), matcher(p.Instances)
	var healthy, unhealthy, serving bool
	for _, in := range v.Instances {
		t := own[addressOf(in)]
		rises := t != nil && t.Up && (p.Step == 0 || in.Enabled && in.Weight > 0)
		// It may have come back at another address.
		rises = rises || t == nil && p.Step > 0 && p.has(true) && named(in) && serves(in) && !leaving[addressOf(in)]
		healthy, unhealthy = healthy || rises && in.Healthy, unhealthy || rises && !in.Healthy
		serving = serving || serves(in) && !leaving[addressOf(in)]
	}
	switch {
	case p.Force:
	case unhealthy, !healthy && p.has(true) && p.has(false):
		return HeldUnhealthy
	case !healthy && !serving && p.has(false):
		return HeldLast
	}
	return ""
}
