package naming

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

// CompleteEffects completes the effects of a dry run with its instance writes. A service's
// warnings consider all of its writes together, and go to its first instance effect. If the write
// did not describe its instance changes itself, they are added.
func (s *Service) CompleteEffects(viewer auth.Viewer, effects []service.Effect, plan *service.Plan) []service.Effect {
	writes := plan.InstanceWrites()
	for _, row := range slices.SortedFunc(maps.Keys(writes), func(a, b persistence.ServiceKey) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Group, b.Group), cmp.Compare(a.Name, b.Name))
	}) {
		k := keyOf(row)
		before, after := s.View(k), s.ViewAfter(k, writes[row])
		// An effect on an instance names that instance in Part.
		first := slices.IndexFunc(effects, func(e service.Effect) bool { return keyOfSubject(e.Subject) == k && e.Part != "" })
		if first < 0 {
			first = len(effects)
			effects = append(effects, instanceEffects(viewer, before, after)...)
		}
		if first < len(effects) { // false if the writes change no instance
			effects[first].Warnings = append(before.LossWarnings(after), effects[first].Warnings...)
		}
	}
	// Remove the capacity warnings about services that the viewer may not see, from all effects,
	// including the effects of service rollouts.
	for i := range effects {
		e := &effects[i]
		e.Warnings = slices.DeleteFunc(e.Warnings, func(w service.Warning) bool {
			return (w.Key == LastServing || w.Key == CapacityLoss) && !viewer.Sees(keyOfSubject(e.Subject).Resource())
		})
	}
	return effects
}

func keyOfSubject(x service.Subject) Key {
	return Key{Namespace: x.Namespace, Group: x.Group, Service: x.Name}
}

// instanceEffects returns an effect for each instance that changes or is removed. A viewer who may
// not read the service gets one effect without details, whether or not anything changes.
func instanceEffects(viewer auth.Viewer, before, after *View) (all []service.Effect) {
	k := before.Key
	subject := service.Subject{Kind: "instance", Namespace: k.Namespace, Group: k.Group, Name: k.Service}
	if !viewer.Sees(k.Resource()) {
		return []service.Effect{{Subject: subject, Action: "update", Truncated: true}}
	}
	old, next := instanceStates(before), instanceStates(after)
	for _, part := range slices.Sorted(maps.Keys(old)) {
		e := service.Effect{Subject: subject, Part: part, Action: "update", Type: "json", Before: old[part], After: next[part]}
		if e.After == nil {
			e.Action = "delete"
		}
		if e.After == nil || *e.Before != *e.After {
			all = append(all, e)
		}
	}
	return all
}

// instanceStates returns the state of each instance as indented JSON, by cluster and address.
func instanceStates(v *View) map[string]*string {
	type state struct {
		Weight   float64           `json:"weight"`
		Enabled  bool              `json:"enabled"`
		Metadata map[string]string `json:"metadata,omitempty"`
	}
	all := make(map[string]*string, len(v.Instances))
	for _, in := range v.Instances {
		if b, err := json.MarshalIndent(state{in.Weight, in.Enabled, in.Metadata.Map()}, "", "  "); err == nil {
			all[in.Cluster+"/"+Address(in.IP, in.Port)] = new(string(b))
		}
	}
	return all
}
