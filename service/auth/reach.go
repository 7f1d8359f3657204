package auth

import "strings"

// Reach is what a user may do in a namespace.
type Reach struct {
	Config string // "", "r", "w" or "rw": on all of its configs
	Naming string // the same, on all of its services
	Part   bool   // there are permissions on some groups or names of it
	Reads  bool   // one of those lets the user read
	Owner  bool   // the user owns it
}

// Reach returns what a user may do in a namespace.
func (s *Service) Reach(user, namespace string) Reach {
	u := s.dir.Load().account(user)
	r := Reach{
		Config: u.actions(Resource{Namespace: namespace, Kind: Config}),
		Naming: u.actions(Resource{Namespace: namespace, Kind: Naming}),
		Owner:  u.owns(namespace),
	}
	// The part that a token reaches may be cut out by its scope, or by the rights of its maker.
	in := func(p *rule) bool { return p.parts && p.namespace.Match(namespaceOf(namespace)) }
	reads := func(p *rule) bool { return strings.IndexByte(p.action, byte(Read)) >= 0 }
	for by := u; by != nil && !by.admin; by = by.maker {
		r.Part = r.Part || by.find(func(p *rule) bool { return p.partial() && in(p) }) != nil
		r.Reads = r.Reads || by.find(func(p *rule) bool { return p.partial() && in(p) && reads(p) }) != nil
	}
	r.Part = r.Part && u.has(func(p *rule) bool { return !p.parts || in(p) })
	r.Reads = r.Reads && u.has(func(p *rule) bool { return (!p.parts || in(p)) && reads(p) })
	return r
}

// Actions returns what a user may do to r: "", "r", "w" or "rw".
func (s *Service) Actions(user string, r Resource) string {
	return s.dir.Load().account(user).actions(r)
}

func (u *account) actions(r Resource) string {
	read, write := u.decide(r, Read).Allowed, u.decide(r, Write).Allowed
	switch {
	case read && write:
		return "rw"
	case read:
		return "r"
	case write:
		return "w"
	default:
		return ""
	}
}

// RolesOf lists the roles of a user with those of their groups, sorted.
func (s *Service) RolesOf(user string) []string {
	u := s.dir.Load().account(user)
	if u == nil {
		return nil
	}
	return append([]string(nil), u.roles...)
}
