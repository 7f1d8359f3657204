package changes

import (
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service/auth"
)

// isAccessChange reports whether an event changes a permission or the members of a role.
func isAccessChange(e *Event) bool {
	return e.Subject.Kind == kindPermission || e.Subject.Kind == kindRole
}

// affectedNamespaces returns the namespaces to which an event granted or revoked access.
// The owners of these namespaces can see the event.
func affectedNamespaces(e *Event) []string {
	if e.Subject.Kind != kindPermission {
		return e.RoleNamespaces
	}
	if id, ok := (auth.Permission{Resource: e.Subject.Name}).Namespace(); ok {
		return []string{id}
	}
	return nil
}

// namespacesOfRole returns the namespaces in which a role currently has permissions. It
// includes the namespace that a role such as shop/readers is named after, because a new team
// gets its members before its permissions.
func (s *Service) namespacesOfRole(role string) (ids []string) {
	if role == "" { // Permissions would return the grants of all roles
		return nil
	}
	if id, _, named := strings.Cut(role, "/"); named && id != "" {
		ids = append(ids, strings.Clone(id))
	}
	for _, g := range s.o.Auth.Permissions(role, false) {
		if id, ok := (auth.Permission{Resource: g.Resource}).Namespace(); ok {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// probesRole reports whether e is a role's event and q filters by a namespace that the viewer does
// not own. Listing e for such a query would reveal that the role has access to that namespace.
func (q *Query) probesRole(e *Event, viewer auth.Viewer) bool {
	return e.Subject.Kind == kindRole && q.Namespace != "" && !viewer.Owns(q.Namespace)
}
