package rollout

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	maxSteps         = 20
	maxSeconds       = 86_400
	maxSelectorBytes = 4096 // the maximum length of a selector
	minWeight        = 0.01 // the lowest positive weight, as in Nacos
)

// Request specifies a rollout plan.
type Request struct {
	Kind      string  `json:"kind" enum:"drain,ramp,swap,zone"`
	Instances string  `json:"instances"`        // selector: comma-separated ip:port, cluster=NAME or metadata KEY=VALUE terms
	Weight    float64 `json:"weight,omitempty"` // the target weight; 0 uses each instance's own weight
	Seconds   int     `json:"seconds"`          // the duration of the weight change, in seconds
	Timeout   int     `json:"timeout"`          // seconds to wait for subscribers to acknowledge; 0 means no limit
	Grace     int     `json:"grace"`            // seconds from the end of the wait for acknowledgments until the instances are disabled
	Force     bool    `json:"force,omitempty"`  // continue even if targets are unhealthy or none would serve

	// AutoGrace raises Grace to at least cacheGraceSeconds if a subscriber may cache the instance
	// list.
	AutoGrace bool `json:"autoGrace,omitempty"`
}

// Defaults returns the default request for a kind of plan.
func Defaults(kind string) Request {
	r := Request{Kind: kind, Timeout: 60, Grace: 10}
	if kind == Ramp {
		r.Seconds = 300
	}
	return r
}

func (r *Request) validate() error {
	switch {
	case !slices.Contains([]string{Ramp, Drain, Swap, Zone}, r.Kind):
		return service.Errorf(service.BadParam, "kind must be ramp, drain, swap or zone").Because("one_of", "values", "ramp, drain, swap, zone").At("kind")
	case min(r.Seconds, r.Timeout, r.Grace) < 0 || max(r.Seconds, r.Timeout, r.Grace) > maxSeconds:
		return service.Errorf(service.BadParam, "seconds, timeout and grace must be between 0 and %d", maxSeconds).Because("durations", "max", maxSeconds)
	case len(r.Instances) > maxSelectorBytes || len(service.Items(r.Instances)) == 0:
		return service.Errorf(service.BadParam, "instances must be a selector of at most %d bytes, such as 10.0.0.7:80, cluster=east or version=2", maxSelectorBytes).
			Because("format", "example", "10.0.0.7:80, cluster=east, version=2").At("instances")
	case r.Weight != 0 && (r.Weight < minWeight || naming.CheckWeight(r.Weight) != nil):
		return service.Errorf(service.BadParam, "weight must be between %v and %v", minWeight, naming.MaxWeight).
			Because("out_of_range", "min", minWeight, "max", naming.MaxWeight).At("weight")
	}
	return nil
}

func matchesTerm(term string, in *naming.Instance) bool {
	key, want, labeled := strings.Cut(term, "=")
	if !labeled {
		return term == naming.Address(in.IP, in.Port)
	}
	if key == "cluster" {
		return in.Cluster == want
	}
	value, ok := in.Metadata.Get(key)
	return ok && value == want
}

// selectInstances reports for each instance whether the request selects it. It fails if a selector
// term matches no instance, because in a swap a typo would drain instances that were meant to keep
// serving.
func (r *Request) selectInstances(v *naming.View) (map[naming.At]bool, error) {
	selected := map[naming.At]bool{}
	for _, term := range service.Items(r.Instances) {
		found := false
		for _, in := range v.Instances {
			at := addressOf(in)
			match := matchesTerm(strings.TrimSpace(term), in)
			selected[at] = selected[at] || match
			found = found || match
		}
		if !found {
			return nil, service.Errorf(service.BadParam, "no instance of %s matches %q; select instances by ip:port, cluster=NAME or a metadata KEY=VALUE", v.Grouped, term).
				Because("no_instance_matches", "name", term).At("instances")
		}
	}
	return selected, nil
}

// buildTargets returns the instances in v that the request ramps up or drains.
func (r *Request) buildTargets(n *naming.Service, v *naming.View) (all []Target, err error) {
	selected, err := r.selectInstances(v)
	for i, in := range v.Instances {
		// Two connections may register the same address. Deleting the entry makes only the first one count.
		isSelected, first := selected[addressOf(in)]
		delete(selected, addressOf(in))
		up := isSelected && (r.Kind == Ramp || r.Kind == Swap)
		// A drain reduces the selected instances. A swap or a zone change reduces all the others.
		down := in.Enabled && r.Kind != Ramp && isSelected == (r.Kind == Drain)
		// Skip mirrored instances. They follow their originals, which are controlled by plans in
		// their own data center.
		if _, mirror := in.Metadata.Get(naming.MetaOrigin); mirror || !first || (!up && !down) {
			continue
		}
		if d, ok := n.DetailOf(v.Key, addressOf(in)); ok {
			all = append(all, r.newTarget(d, up, v.Served().Instances[i].Enabled))
		}
	}
	return all, err
}

// newTarget returns the Target that ramps an instance up, or drains it if up is false. listed reports whether
// the instance is enabled in the list that callers receive.
func (r *Request) newTarget(d naming.Detail, up, listed bool) Target {
	in := d.Shown
	t := Target{IP: in.IP, Port: in.Port, Cluster: in.Cluster, Up: up}
	if d.Set != nil {
		t.Before = Setting{d.Set.Weight, d.Set.Enabled}
	}
	if listed {
		t.Was = in.Weight
	}
	if r.Kind != Ramp {
		t.From = t.Was
	}
	if !up { // restore the weight once disabled, so that re-enabling the instance works
		t.After = Setting{t.Before.Weight, new(false)}
		return t
	}
	// The final weight is the first that is positive: the requested, the current or the registered weight, or 1.
	// After the plan, an override remains only for the values that differ from the registration.
	t.To = cmp.Or(r.Weight, max(in.Weight, 0), d.Sent.Weight, 1)
	if t.To != d.Sent.Weight {
		t.After.Weight = new(t.To)
	}
	if !d.Sent.Enabled {
		t.After.Enabled = new(true)
	}
	return t
}
