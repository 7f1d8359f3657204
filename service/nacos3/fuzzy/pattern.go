package fuzzy

import (
	"strings"

	"github.com/pharos-registry/pharos/service/auth"
)

// Name identifies a config or a service. The default namespace is "public" for both.
type Name struct{ Namespace, Group, Name string }

// Resource returns the permission resource for n. kind is a resource kind from package auth.
func (n Name) Resource(kind string) auth.Resource {
	return auth.Resource{Namespace: n.Namespace, Group: n.Group, Kind: kind, Name: n.Name}
}

// Pattern matches names in one namespace. SDKs match each notification against their own patterns
// again, so the matching rules must be exactly the same as in Nacos.
type Pattern struct {
	Parts Name // the three parts as written, with their wildcards

	group, name glob
}

// Parse parses a pattern of the form "namespace>>group>>name", ignoring any further parts. A string
// with fewer parts yields a pattern that matches nothing.
func Parse(text string) Pattern {
	p := strings.SplitN(text, ">>", 4)
	if len(p) < 3 {
		return Pattern{}
	}
	return Pattern{Name{p[0], p[1], p[2]}, newGlob(p[1]), newGlob(p[2])}
}

// Match reports whether n matches the pattern.
func (p Pattern) Match(n Name) bool {
	return n.Namespace == p.Parts.Namespace && p.group.match(n.Group) && p.name.match(n.Name)
}

// glob is a pattern that may have a "*" wildcard at either end or at both. The zero value matches
// nothing, as does a pattern with a wildcard only in the middle.
type glob struct {
	literal string
	test    func(s, text string) bool
}

func newGlob(p string) glob {
	g := glob{literal: strings.ReplaceAll(p, "*", "")}
	switch before, after := strings.HasPrefix(p, "*"), strings.HasSuffix(p, "*"); {
	case before && after:
		g.test = strings.Contains
	case before:
		g.test = strings.HasSuffix
	case after:
		g.test = strings.HasPrefix
	case g.literal == p:
		g.test = func(s, text string) bool { return s == text }
	}
	return g
}

func (g glob) match(s string) bool { return g.test != nil && g.test(s, g.literal) }
