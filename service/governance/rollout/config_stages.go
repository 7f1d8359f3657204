package rollout

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
)

// describeStages adds to the preview of an automatic rollout how many of the current listeners each
// remaining stage reaches. It adds nothing while the rollout has no canary to start from.
func (o *observation) describeStages(e *service.Effect, x *guardChange, viewer auth.Viewer) {
	if x.Auto.Seconds == 0 || x.Target == noCanaryTarget {
		return
	}
	stages := []string{o.formatReach(0)}
	for share := x.Auto.Share; share < fullShare; {
		share = x.Auto.next(share)
		stages = append(stages, o.formatReach(share))
	}
	e.Attributes = append(e.Attributes, service.AttributeChange{Name: "stages", After: strings.Join(stages, ", ")})
	if x.Auto.Share == 0 || o.o.Configs.MD5(o.key, persistence.BetaName) != x.Auto.MD5 { // otherwise the first stage is over
		e.Warnings = append(e.Warnings, nonNilWarnings(o.wholeServiceWarning(viewer))...)
	}
}

// formatReach returns how many listeners the canaries and a percentage select together, as in "2/3".
func (o *observation) formatReach(share float64) string {
	selects := func(config.Viewer) bool { return false }
	if share > 0 {
		selects = o.trial(o.key, shareTerm+formatShare(share))
	}
	reached, total := 0, 0
	for _, c := range o.clients {
		total += c.listeners
		if c.canary || selects(config.Viewer{IP: c.IP}) {
			reached += c.listeners
		}
	}
	return fmt.Sprintf("%d/%d", reached, total)
}

// wholeServiceWarning names the services whose instances are all canaries.
func (o *observation) wholeServiceWarning(viewer auth.Viewer) *service.Warning {
	canaries := map[naming.Key][]string{}
	for i := range o.members {
		if m := &o.members[i]; m.Canary && m.Left == 0 {
			canaries[m.Service] = append(canaries[m.Service], m.IP)
		}
	}
	var names []string
	shared := false
	for k, addresses := range canaries {
		switch {
		case len(addresses) < len(o.s.o.Naming.View(k).Instances):
			continue
		case viewer.Sees(k.Resource()):
			names = append(names, k.Service)
		default:
			names = append(names, addresses[0])
		}
		slices.Sort(addresses)
		shared = shared || len(slices.Compact(addresses)) < len(addresses)
	}
	if len(names) == 0 {
		return nil
	}
	w := &service.Warning{
		Key: "first_stage_whole_service", Params: map[string]string{"services": formatNames(names)},
		Message: "the first stage reaches every instance of " + formatNames(names) + ", so a bad version affects the whole service until it is rolled back",
	}
	if shared {
		w.Params["shared"] = "true"
		w.Message += "; instances that share an address are selected together, so keep an instance at an address that is not selected"
	}
	return w
}
