package auth

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/service"
)

func (a *account) owns(namespace string) bool {
	return a.decide(Resource{Namespace: namespace, Kind: Owner}, Write).Allowed
}

// OwnsSome reports whether a user owns any namespace.
func (s *Service) OwnsSome(user string) bool {
	return s.snapshots.Load().account(user).hasRule(func(p *rule) bool { return p.grantsOwnership })
}

// Admin reports whether the viewer is an administrator, or login is disabled.
func (v Viewer) Admin() bool { return v.User == nil || v.auth.IsAdmin(*v.User) }

// Owns reports whether the user owns a namespace. Administrators own all namespaces.
func (v Viewer) Owns(namespace string) bool {
	return v.Allows(Resource{Namespace: namespace, Kind: Owner}, Write)
}

// MustOwn returns a service.Forbidden error unless the user owns the namespace.
func (v Viewer) MustOwn(namespace string) error {
	if v.Owns(namespace) {
		return nil
	}
	return service.Errorf(service.Forbidden, "this operation requires an administrator or an owner of namespace %s", service.NamespaceID(namespace)).
		Because("owner_only", "name", service.NamespaceID(namespace))
}

// MayGrant returns an error unless the user may grant and revoke permissions on resource.
func (v Viewer) MayGrant(resource string) error {
	// A Nacos server on the same database treats the resource as a regular expression, in which "|"
	// could escape the namespace.
	disallowed := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("_-.:*/@", r)
	}
	switch r := patternAsResource(resource); {
	case v.Admin():
		return nil
	case r.Fixed != "":
		return service.Errorf(service.Forbidden, "a namespace owner can grant permissions only within a namespace; write the resource as namespace:group:kind/name").
			Because("owner_resource").At("resource")
	case strings.ContainsFunc(resource, disallowed):
		return service.Errorf(service.Forbidden, "a namespace owner can use only letters, digits and the characters _ - . : * / @ in a resource").
			Because("characters", "allowed", "_ - . : * / @").At("resource")
	case !v.Owns(r.Namespace):
		return v.MustOwn(r.Namespace)
	}
	for _, rules := range v.auth.snapshots.Load().roles {
		if slices.ContainsFunc(rules, func(p rule) bool { return v.isConfusable(p.resource, resource, ":") }) {
			return service.Errorf(service.Forbidden, "the resource differs only in case from an existing permission on a namespace that you do not own; contact an administrator").
				Because("differs_by_case").At("resource")
		}
	}
	return nil
}

// Owned filters grants in place, keeping the permissions within namespaces that the user owns.
func (v Viewer) Owned(grants []Grant) []Grant {
	return slices.DeleteFunc(grants, func(g Grant) bool { return !v.ownsAll(g.Resource) })
}

// ownsAll reports whether pattern matches only resources in namespaces that the user owns.
func (v Viewer) ownsAll(pattern string) bool {
	r := patternAsResource(pattern)
	return v.Admin() || (r.Fixed == "" && v.Owns(r.Namespace))
}

// patternAsResource parses a permission pattern as a Resource, with each "*" as a literal
// character. A rule that matches the result also matches everything that the pattern matches.
func patternAsResource(pattern string) Resource {
	pattern = strings.ReplaceAll(pattern, ".*", "*")
	parts := strings.SplitN(pattern, ":", 3)
	if len(parts) < 3 {
		return Resource{Fixed: orWildcard(pattern)}
	}
	kind, name, _ := strings.Cut(parts[2], "/")
	return Resource{Namespace: parts[0], Group: parts[1], Kind: kind, Name: name}
}

// MayDismiss returns an error unless the user may remove members from a role. A namespace owner may
// do so only for roles named after the namespace, such as "shop/readers", because any other role
// may represent a team in alarms, or later gain permissions elsewhere.
func (v Viewer) MayDismiss(role string) error {
	if v.Admin() {
		return nil
	}
	if namespace, _, named := strings.Cut(role, "/"); !named || namespace == "" || !v.Owns(namespace) {
		return service.Errorf(service.Forbidden, "a namespace owner can manage a team's members only if the team name starts with the namespace ID and a slash, such as shop/readers").
			Because("owner_team_name")
	}
	for other := range v.auth.snapshots.Load().roles {
		if other != role && v.isConfusable(other, role, "/") {
			return service.Errorf(service.Forbidden, "team name %s is too similar to %s, so the database might treat them as the same team; choose another name", role, other).
				Because("too_similar", "name", other)
		}
	}
	return v.auth.CheckTeam(role)
}

// isConfusable reports whether MySQL could consider the existing name stored equal to the name
// requested, although stored starts with a namespace that the user does not own. The Nacos tables
// ignore case and accents.
func (v Viewer) isConfusable(stored, requested, separator string) bool {
	storedNamespace, _, _ := strings.Cut(stored, separator)
	ownNamespace, _, _ := strings.Cut(requested, separator)
	return strings.EqualFold(storedNamespace, ownNamespace) && !v.Owns(storedNamespace) && utf8.RuneCountInString(stored) == utf8.RuneCountInString(requested)
}

// MayStaff returns an error unless the user may add members to a role. An administrator always may.
// A namespace owner may only if the role is named after the namespace, such as "shop/readers", and
// has no permissions outside the owner's namespaces.
func (v Viewer) MayStaff(role string) error {
	if err := v.MayDismiss(role); err != nil || v.Admin() {
		return err
	}
	if slices.ContainsFunc(v.auth.snapshots.Load().roles[role], func(p rule) bool { return !v.ownsAll(p.resource) }) {
		return service.Errorf(service.Forbidden, "team %s has permissions outside the namespaces that you own; contact an administrator", role).
			Because("team_outside", "name", role)
	}
	return nil
}
