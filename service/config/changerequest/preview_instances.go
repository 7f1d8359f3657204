package changerequest

import (
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/internal/instanceplan"
)

// actionInstance is the action of the endpoints that change only instances. Their previews do not
// wait for the config database, so that an instance can be taken out of traffic during its outage.
const actionInstance = "instance"

// withInstanceEffects adds the effects and warnings of a dry run's instance writes to its effects.
func (s *Service) withInstanceEffects(viewer auth.Viewer, effects []service.Effect, plan instanceplan.Plan) []service.Effect {
	if s.o.InstanceEffects == nil {
		return effects
	}
	return s.o.InstanceEffects(viewer, effects, plan)
}
