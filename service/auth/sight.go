package auth

import "strings"

// SeesIn reports whether the user may read some, and whether the user may read all, present and
// future resources of a kind (Naming or Config) in a namespace. The result is conservative: if only
// some is true, the caller must call Sees for each resource.
func (v Viewer) SeesIn(namespace, kind string) (some, all bool) {
	if v.User == nil {
		return true, true
	}
	u := v.auth.dir.Load().account(*v.User)
	some = u.has(func(p *rule) bool {
		may, _ := p.showsIn(namespace, kind)
		return may
	})
	return some, some && u.has(func(p *rule) bool {
		_, must := p.showsIn(namespace, kind)
		return must
	})
}

// allowsReadIn is like [Viewer.SeesIn] for a single rule.
func (p *rule) showsIn(namespace, kind string) (some, all bool) {
	switch {
	case strings.IndexByte(p.action, byte(Read)) < 0:
		return false, false
	case !p.parts:
		return true, p.whole.MatchesAll()
	case !p.namespace.Match(namespaceOf(namespace)), p.kind != "" && p.kind != kind:
		return false, false
	default:
		return true, p.group.MatchesAll() && (p.kind == Naming || p.name.MatchesAll())
	}
}
