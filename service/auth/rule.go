package auth

import (
	"strings"

	"github.com/pharos-registry/pharos/service"
)

// Action is what a caller wants to do.
type Action byte

// The actions, as permissions spell them.
const (
	Read  Action = 'r'
	Write Action = 'w'
)

// Resource is what a caller wants to act on: a config or service by its place, or one of
// the fixed resources of the management APIs.
type Resource struct {
	Fixed string // such as "console/users"; the other fields are empty then

	Namespace string // "" is the public one
	Group     string // "" is any
	Kind      string // Naming, Config, Lock, Reveal, Discovery or Owner
	Name      string // of the service or the dataId; "" is any
}

// The kinds of resources that have a place.
const (
	Naming = "naming" // services
	Config = "config"
	Lock   = "lock" // all are in the public namespace
)

// Reveal is the kind for the secrets of configs. Only a permission that names it grants
// it, as in "prod:*:reveal/*": permissions on everything, which may be older than this
// kind, do not.
const Reveal = "reveal"

// Discovery is the kind for what an SDK does with a service: it registers instances and looks
// them up. Whatever grants Naming grants it too. A permission that names it, as in
// "prod:*:discovery/*", grants nothing else, also where the kind is unknown.
const Discovery = "discovery"

// Owner is the kind for the management of a namespace. Only the permission "prod:*:owner/*" with
// "rw" grants it, and with it everything else in that namespace, as an owner could grant that anyway.
const Owner = "owner"

// consolePrefix marks the resources for administrators only.
const consolePrefix = "console/"

// String returns the resource as Nacos writes it: namespace:group:kind/name.
func (r Resource) String() string {
	if r.Fixed != "" {
		return r.Fixed
	}
	return namespaceOf(r.Namespace) + ":" + orAny(r.Group) + ":" + r.Kind + "/" + orAny(r.Name)
}

func orAny(s string) string {
	if s == "" {
		return "*"
	}
	return s
}

// namespaceOf returns the id of a namespace in rules: the public one has three spellings.
func namespaceOf(id string) string {
	if id == "public" || id == "null" {
		return ""
	}
	return id
}

// rule is a stored permission, prepared for matching.
type rule struct {
	role, resource, action string // as stored

	whole                  service.Pattern // for a pattern that does not have three parts
	parts                  bool
	reveals                bool // it names the kind Reveal
	discovers              bool // it names the kind Discovery
	owns                   bool // it makes an owner
	namespace, group, name service.Pattern
	kind                   string // set if name is "kind/*", as most are
}

// newRule reads a stored permission. In a pattern of three parts each part is matched by
// itself: a group cannot extend over the colon. In Nacos a pattern is a regular
// expression in which "*" stands for ".*"; here "*" and ".*" are the only wildcards, so
// that the dot of "app.yaml" is only a dot.
func newRule(role, resource, action string) rule {
	r := rule{role: role, resource: resource, action: action}
	p := strings.ReplaceAll(resource, ".*", "*")
	ns, rest, ok := strings.Cut(p, ":")
	group, name, ok2 := strings.Cut(rest, ":")
	if r.owns = group == "*" && name == Owner+"/*" && action == ReadWrite; r.owns {
		name = "*"
	}
	if r.parts = ok && ok2; r.parts {
		r.namespace, r.group, r.name = service.NewPattern(namespaceOf(ns)), service.NewPattern(group), service.NewPattern(name)
		if kind, rest, _ := strings.Cut(name, "/"); rest == "*" && !strings.Contains(kind, "*") {
			r.kind = kind
		}
		r.reveals, r.discovers = r.owns || strings.HasPrefix(name, Reveal+"/"), strings.HasPrefix(name, Discovery+"/")
	} else {
		r.whole = service.NewPattern(p)
	}
	return r
}

// allows reports whether the rule grants action on r.
func (p *rule) allows(r Resource, action Action) bool {
	if strings.IndexByte(p.action, byte(action)) < 0 || r.Kind == Reveal && !p.reveals || r.Kind == Owner && !p.owns {
		return false
	}
	if r.Kind == Discovery && !p.discovers {
		r.Kind = Naming
	}
	if !p.parts {
		return p.whole.Match(r.String())
	}
	if r.Fixed != "" { // which belongs to no namespace
		return false
	}
	return p.namespace.Match(namespaceOf(r.Namespace)) && p.group.Match(orAny(r.Group)) && p.matchName(r.Kind, orAny(r.Name))
}

// partial reports whether the rule is about some groups or names of a namespace only, and
// not about everything of a kind. A rule on secrets or discovery alone does not count.
func (p *rule) partial() bool {
	return p.parts && !p.reveals && !p.discovers && (!p.group.MatchesAll() || !p.name.MatchesAll() && p.kind == "")
}

// matchName matches kind/name, and joins them only for a pattern that needs it.
func (p *rule) matchName(kind, name string) bool {
	if p.kind != "" {
		return p.kind == kind
	}
	return p.name.MatchesAll() || p.name.Match(kind+"/"+name)
}
