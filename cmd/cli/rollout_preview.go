package cli

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
)

// describeAndWrite prints what a step of a config rollout will change to standard error, and then
// applies the step.
func describeAndWrite(ctx context.Context, c *Call, write writeFunc) error {
	p, err := optionalPreview(ctx, c, write)
	if err != nil {
		return err
	}
	noteChange(c, p)
	noteWarnings(c, p)
	return write(writeOptions(c))
}

// noteChange prints the changed values and the reach of a preview, which may be nil.
func noteChange(c *Call, p *service.Preview) {
	effects := cmp.Or(p, &service.Preview{}).Effects
	for i := range effects {
		e := &effects[i]
		if e.Values == nil && (e.Clients == nil || e.Clients.Total == 0) {
			continue
		}
		for _, line := range slices.Concat(valueLines(e.Values), clientLines(e.Clients)) {
			c.Notef("%s", line)
		}
	}
	noteStages(c, effects)
}

// noteStages prints how many instances each stage of an automatic rollout reaches to standard error.
func noteStages(c *Call, effects []service.Effect) {
	for i := range effects {
		for _, a := range effects[i].Attributes {
			if isStages(&effects[i], a) {
				c.Notef("Instances in each stage: %s", strings.NewReplacer("/", " of ", ",", ", then").Replace(a.After))
			}
		}
	}
}

func isStages(e *service.Effect, a service.AttributeChange) bool {
	return e.Kind == configKind && a.Name == "stages"
}
