package naming

import (
	"context"

	"github.com/pharos-registry/pharos/service"
)

// ForceHealth sets the health of a persistent instance manually, on behalf of user. The instance's
// cluster must have health checks disabled. A missing or ephemeral instance is ignored.
func (s *Service) ForceHealth(ctx context.Context, k Key, ip string, port uint16, cluster string, healthy bool, user string) error {
	v := s.View(k)
	set, given := v.Meta.Cluster(cluster)
	if !given || set.Checker.Type != CheckNone {
		return service.Errorf(service.HealthChecked, "health check is still working, service: %s, cluster: %s", v.Grouped, cluster)
	}
	return s.setHealth(ctx, k, ip, port, healthy, user)
}
