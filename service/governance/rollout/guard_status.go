package rollout

import "github.com/pharos-registry/pharos/service/naming"

// StoppedByGuard yields the rollouts that their guards have paused or rolled back, and that no user
// has resumed, rolled back or ended since. The values must not be modified.
func (s *Service) StoppedByGuard(yield func(naming.Key, *ServiceRollout) bool) {
	for k, r := range s.rollouts.Records {
		if x := r.Value; x.Stopped != nil && x.Stopped.Reason != "" && !yield(naming.KeyOf(k), x) {
			return
		}
	}
}
