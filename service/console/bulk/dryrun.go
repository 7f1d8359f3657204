package bulk

import (
	"context"

	"github.com/pharos-registry/pharos/service"
)

// DryRun executes config actions in the context of a dry run, and stops at the first error. It
// fails if any action does not change a config. The plan that the actions belong to is not
// modified.
//
// A preview omits the actions that are denied, as applying the plan does, unless all are denied.
func (a *Acts) DryRun(ctx context.Context, actor *Actor, acts []Act) error {
	if len(configsOf(acts)) != len(acts) {
		return service.Errorf(service.BadParam, "a change request or dry run of a bulk plan can contain only config changes").Because("only_config_changes")
	}
	denied := 0
	ctx = a.readAhead(ctx, acts)
	for _, act := range acts {
		err := a.execute(ctx, actor, act).err
		if service.PlanOf(ctx).IsPreview() && outcomeOf(err) == Denied && denied < len(acts)-1 {
			denied++
		} else if err != nil {
			return err
		}
	}
	return nil
}
