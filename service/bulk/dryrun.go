package bulk

import (
	"context"

	"github.com/pharos-registry/pharos/service"
)

// DryRun does acts on configs in a context of config.DryRun, up to the first error. Their plan
// stays as it is.
func (s *Acts) DryRun(ctx context.Context, who *Actor, acts []Act) error {
	if len(configsOf(acts)) != len(acts) {
		return service.Errorf(service.BadParam, "a change request or dry run of a bulk plan can contain only config changes")
	}
	for _, act := range acts {
		if err := s.do(ctx, who, act).err; err != nil {
			return err
		}
	}
	return nil
}
