package appfile

import (
	"maps"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service/auth"
)

// patternSyntax lists the characters that are not literal in a permission. Nacos reads a permission as
// a regular expression. The dot is omitted, because most names have one, and it also matches itself.
const patternSyntax = `*|()[]{}\^$+?`

// allows reports whether a permission of the application covers u.
func (e *entry) allows(u *auth.Use) bool {
	for p := range e.granted {
		if covers(p, u) {
			return true
		}
	}
	return false
}

// covers reports whether p allows u. It first rules out most literal permissions, because Allows compiles p.
func covers(p auth.Permission, u *auth.Use) bool {
	return (strings.HasSuffix(p.Resource, u.Resource.Name) || strings.Contains(p.Resource, "*")) && p.Allows(u.Resource, u.Action)
}

// wasServed reports whether the server has ever let a request through.
func wasServed(u *auth.Use) bool { return max(u.Allowed, u.Observed) > 0 }

// hasNarrowest reports whether the application has the narrowest permission for u, and that is not p.
func (e *entry) hasNarrowest(u *auth.Use, p auth.Permission) bool {
	narrowest := u.Permission()
	_, hasAction := e.granted[narrowest]
	_, hasBoth := e.granted[auth.Permission{Resource: narrowest.Resource, Action: auth.ReadWrite}]
	return narrowest.Resource != p.Resource && (hasAction || hasBoth)
}

// markUnused marks the permissions that no served request needed, or removes them if drop is true. For the
// action rw, it does so for each half. A request that has its narrowest permission needs no wider one.
func (e *entry) markUnused(uses []auth.Use, drop bool) {
	for _, p := range slices.SortedFunc(maps.Keys(e.granted), comparePermissions) {
		var reads, writes bool
		for i := range uses {
			if u := &uses[i]; wasServed(u) && covers(p, u) && !e.hasNarrowest(u, p) {
				reads, writes = reads || u.Action == auth.Read, writes || u.Action != auth.Read
			}
		}
		needed, unused := auth.Permission{Resource: p.Resource, Action: "r"}, "w"
		if writes {
			needed.Action, unused = "w", "r"
		}
		isHalfUsed := p.Action == auth.ReadWrite && reads != writes && needed.Warning() == "" // ownership has no halves
		switch {
		case !reads && !writes && drop:
			delete(e.granted, p)
		case !reads && !writes:
			e.granted[p] = "not seen in use"
		case isHalfUsed && drop:
			delete(e.granted, p)
			e.granted[needed] = "replaces rw"
		case isHalfUsed:
			e.granted[p] = unused + " not seen in use"
		}
	}
}

// grantUsed adds the narrowest permission for each use that the application's permissions do not cover.
// isAllowed reports whether the application may now repeat a use.
func (e *entry) grantUsed(uses []auth.Use, isMetadata func(group, dataID string) bool, isAllowed func(*auth.Use) bool) {
	var added []auth.Permission
	for i := range uses {
		u := &uses[i]
		if e.allows(u) {
			continue
		}
		p := u.Permission()
		switch reason := reasonToWithhold(u, p, isMetadata); {
		case u.Denied >= max(u.Allowed, u.Observed):
			e.withheld[p] = "denied"
		case reason != "":
			e.withheld[p] = reason
		case u.Allowed >= u.Observed && !isAllowed(u): // an export must not undo a revocation
			e.withheld[p] = "no longer allowed"
		default:
			added = append(added, p)
		}
	}
	for _, p := range added {
		e.granted[p] = ""
		if strings.Contains(p.Resource, "*") {
			e.granted[p] = "for a list of services"
		}
	}
}

// reasonToWithhold returns why a request alone must not earn the permission p, or "" if it may.
func reasonToWithhold(u *auth.Use, p auth.Permission, isMetadata func(group, dataID string) bool) string {
	r, reads := u.Resource, u.Action == auth.Read
	isService := r.Kind == auth.Discovery || r.Kind == auth.Naming
	isClientKind := r.Kind == auth.Discovery || r.Kind == auth.Config || r.Kind == auth.Lock || r.Kind == auth.AI || (r.Kind == auth.Naming && reads)
	switch {
	case u.Management || !isClientKind || u.Action == auth.Propose:
		return "management call"
	case r.Kind == auth.Config && !reads && !isMetadata(r.Group, r.Name):
		return "config write"
	case (r.Name == "" || r.Group == "") && (!isService || !reads):
		return "the request covers all groups or names"
	case !isLiteral(r.Namespace+r.Group+r.Name) || strings.Contains(r.Namespace+r.Group, ":") ||
		len(p.Resource) > maxResource || p.Resource != strings.TrimSpace(p.Resource) || joinedPermissions.MatchString(p.Resource) || !p.Allows(r, u.Action):
		return "no permission matches only this name"
	}
	return ""
}

func isLiteral(s string) bool { return isPrintable(s) && !strings.ContainsAny(s, patternSyntax) }
