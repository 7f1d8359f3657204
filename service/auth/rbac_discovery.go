package auth

import "strings"

// Discovers reports whether the user has an explicit Discovery permission to look up some service
// in the namespace.
func (s *Service) Discovers(user, namespace string) bool {
	u := s.snapshots.Load().account(user)
	return u != nil && u.findRule(func(p *rule) bool {
		return p.grantsDiscovery && strings.IndexByte(p.action, byte(Read)) >= 0 && p.namespace.Match(canonicalNamespace(namespace))
	}) != nil
}

// Registers records that user has registered an instance of the service r, if the user also has
// write access to manage r. It keeps one service per user. [Service.Governing] lists these users.
func (s *Service) Registers(user string, r Resource) {
	r.Kind = Naming
	if known, _ := s.registrants.Load(user); s.canManage(user, known) || !s.canChange(user, r) {
		return
	}
	// Copy the strings, which could otherwise keep a whole request body in memory.
	r.Namespace, r.Group, r.Name = strings.Clone(r.Namespace), strings.Clone(r.Group), strings.Clone(r.Name)
	s.registrants.Store(strings.Clone(user), r)
}

// canManage reports whether user may still change known, a value from s.registrants.
func (s *Service) canManage(user string, known any) bool {
	r, ok := known.(Resource)
	return ok && s.canChange(user, r)
}

// canChange ignores read permission, which tools such as the Kubernetes sync need to list instances.
func (s *Service) canChange(user string, r Resource) bool {
	return s.snapshots.Load().account(user).decide(r, Write).Allowed
}

// Governing returns the overprivileged providers: users who have registered an instance on this
// node since startup, and who may also write through the management endpoints of that service.
func (s *Service) Governing() (users []string) {
	for key, known := range s.registrants.Range {
		if user, ok := key.(string); ok && s.canManage(user, known) {
			users = append(users, user)
		}
	}
	return users
}
