package auth

import "strings"

// SeesIn summarizes read access to the resources of a kind (Naming or Config) in a namespace. some
// is true if the user may be able to read any of them, and all is true if the user can read every
// one, including future ones. If only some is true, the caller must call Sees for each resource.
func (v Viewer) SeesIn(namespace, kind string) (some, all bool) {
	if !v.includes(namespace) {
		return false, false
	}
	if v.User == nil {
		return true, true
	}
	u := v.auth.snapshots.Load().account(*v.User)
	some = u.hasRule(func(p *rule) bool {
		may, _ := p.allowsReadIn(namespace, kind)
		return may
	})
	return some, some && u.hasRule(func(p *rule) bool {
		_, must := p.allowsReadIn(namespace, kind)
		return must
	})
}

// allowsReadIn summarizes the rule's read access to the resources of a kind in a namespace. some is
// true if the rule may allow reading any of them, and all is true if it allows reading every one.
func (p *rule) allowsReadIn(namespace, kind string) (some, all bool) {
	switch {
	case strings.IndexByte(p.action, byte(Read)) < 0:
		return false, false
	case !p.hasParts:
		return true, p.wholePattern.MatchesAll()
	case !p.namespace.Match(canonicalNamespace(namespace)), p.kind != "" && p.kind != kind:
		return false, false
	default:
		return true, p.group.MatchesAll() && (p.kind == Naming || p.name.MatchesAll())
	}
}
