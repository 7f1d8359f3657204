package auth

import "strings"

// SeesIn reports whether the user may read some resources of a kind, Naming or Config, in a namespace,
// and whether all that it has or gets. Where the permissions leave a doubt it says some, but not all: ask Sees for each.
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

// showsIn is SeesIn for one rule.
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
