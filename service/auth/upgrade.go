package auth

import (
	"strings"

	"github.com/pharos-registry/pharos/service"
)

// isUpgraded reports whether all nodes accept the credentials that this release introduced.
// For 0.9.0: this file and every branch that calls it exist only for the nodes of that release.
func (s *Service) isUpgraded() bool { return s.o.OlderNodes == nil || len(s.o.OlderNodes()) == 0 }

// requireUpgraded rejects an operation whose result the nodes of the previous release would not enforce.
func (s *Service) requireUpgraded() error {
	if s.isUpgraded() {
		return nil
	}
	nodes := strings.Join(s.o.OlderNodes(), ", ")
	return service.Errorf(service.Unavailable, "these nodes run an older version that does not support this operation: %s; upgrade them first", nodes).
		Because("older_nodes", "nodes", nodes)
}
