package preview

import (
	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config/mask"
)

// actionInstance is the action of the endpoints that change only instances. Their previews do not
// wait for the config database, so that an instance can be taken out of traffic during its outage.
const actionInstance = "instance"

// withInstanceEffects adds the effects and warnings of a dry run's instance writes to its effects.
func (s *Service) withInstanceEffects(viewer auth.Viewer, effects []service.Effect, plan *service.Plan) []service.Effect {
	if s.o.InstanceEffects == nil {
		return effects
	}
	return s.o.InstanceEffects(viewer, effects, plan)
}

// maskMetadata masks the secrets in the metadata of effects on instances, services and clusters.
func maskMetadata(secrets mask.Viewer, effects []service.Effect) []service.Effect {
	for i := range effects {
		e := &effects[i]
		if e.Kind == "config" {
			continue
		}
		before, after := secrets.HideMetadataChange(textutil.Deref(e.Before), textutil.Deref(e.After))
		if e.Before != nil {
			e.Before = &before
		}
		if e.After != nil {
			e.After = &after
		}
	}
	return effects
}
