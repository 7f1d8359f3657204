package auth

import "strings"

// Discovers reports whether a permission that names Discovery lets a user look up some
// services of a namespace.
func (s *Service) Discovers(user, namespace string) bool {
	u := s.dir.Load().account(user)
	return u != nil && u.find(func(p *rule) bool {
		return p.discovers && strings.IndexByte(p.action, byte(Read)) >= 0 && p.namespace.Match(namespaceOf(namespace))
	}) != nil
}

// Registers notes for Governing that a user registers instances in a service.
func (s *Service) Registers(user string, r Resource) {
	r.Kind = Naming
	if known, _ := s.governing.Load(user); s.governs(user, known) || s.Actions(user, r) == "" {
		return
	}
	// The caller's texts share memory with a request's body.
	r.Namespace, r.Group, r.Name = strings.Clone(r.Namespace), strings.Clone(r.Group), strings.Clone(r.Name)
	s.governing.Store(strings.Clone(user), r)
}

// governs reports whether a user still has a permission on a value of s.governing.
func (s *Service) governs(user string, known any) bool {
	r, ok := known.(Resource)
	return ok && s.Actions(user, r) != ""
}

// Governing returns the users who have registered instances at this node since its start, and
// may also use the management routes of that service.
func (s *Service) Governing() (users []string) {
	for key, known := range s.governing.Range {
		if user, ok := key.(string); ok && s.governs(user, known) {
			users = append(users, user)
		}
	}
	return users
}
