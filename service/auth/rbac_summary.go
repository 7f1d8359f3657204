package auth

import "strings"

// Reach is an access summary: the permissions of one user in one namespace.
type Reach struct {
	Config string // the actions allowed on all configs: "", "r", "rp", "w" or "rw"
	Naming string // the actions allowed on all services
	Part   bool   // partial access: the user has permissions on only some groups or names
	Reads  bool   // one of those partial permissions allows reading
	Owner  bool   // the user owns the namespace
}

// Reach returns the user's access summary for a namespace.
func (s *Service) Reach(user, namespace string) Reach {
	u := s.snapshots.Load().account(user)
	r := Reach{
		Config: u.actions(Resource{Namespace: namespace, Kind: Config}),
		Naming: u.actions(Resource{Namespace: namespace, Kind: Naming}),
		Owner:  u.owns(namespace),
	}
	inNamespace := func(p *rule) bool { return p.hasParts && p.namespace.Match(canonicalNamespace(namespace)) }
	reads := func(p *rule) bool { return strings.IndexByte(p.action, byte(Read)) >= 0 }
	// A token's access can be partial because of its scope or because of its creator's permissions.
	for principal := u; principal != nil && !principal.admin; principal = principal.creator {
		r.Part = r.Part || principal.findRule(func(p *rule) bool { return p.isPartial() && inNamespace(p) }) != nil
		r.Reads = r.Reads || principal.findRule(func(p *rule) bool { return p.isPartial() && inNamespace(p) && reads(p) }) != nil
	}
	// For a token, both its scope and its creator must have a rule that can apply to the namespace.
	r.Part = r.Part && u.hasRule(func(p *rule) bool { return !p.hasParts || inNamespace(p) })
	r.Reads = r.Reads && u.hasRule(func(p *rule) bool { return (!p.hasParts || inNamespace(p)) && reads(p) })
	return r
}

// Actions returns the actions that the user may perform on r: "", "r", "rp", "w" or "rw".
func (s *Service) Actions(user string, r Resource) string {
	return s.snapshots.Load().account(user).actions(r)
}

func (a *account) actions(r Resource) string {
	read, write := a.decide(r, Read).Allowed, a.decide(r, Write).Allowed
	switch {
	case read && write:
		return "rw"
	case read && a.decide(r, Propose).Allowed:
		return ReadPropose
	case read:
		return "r"
	case write:
		return "w"
	default:
		return ""
	}
}

// RolesOf returns the user's sorted roles, including roles inherited from groups.
func (s *Service) RolesOf(user string) []string {
	u := s.snapshots.Load().account(user)
	if u == nil {
		return nil
	}
	return append([]string(nil), u.roles...)
}
