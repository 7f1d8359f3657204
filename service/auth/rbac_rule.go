package auth

import (
	"strings"

	"github.com/pharos-registry/pharos/service"
)

// Action is the kind of access that a request needs.
type Action byte

// The actions, as spelled in permissions.
const (
	Read  Action = 'r'
	Write Action = 'w'
)

// Propose is the action of previewing a write or submitting it as a change request. Write permission
// grants it on any resource, and the kind "propose" grants it on configs. It is never stored.
const Propose Action = 'p'

// proposeKind grants Read and Propose on configs, as in "prod:*:propose/*". Its stored action must be
// "r", so a server that does not know this kind cannot mistake it for a write permission.
const proposeKind = "propose"

// Resource is the object of an authorization check. It is either an item in a namespace, such as a
// config or a service, or a fixed resource of the management APIs.
type Resource struct {
	Fixed string // such as "console/users"; if set, the other fields are empty

	Namespace string // empty for the public namespace
	Group     string // empty means all groups
	Kind      string // Naming, Config, Lock, AI, Reveal, Discovery or Owner
	Name      string // the service name or data ID; empty means all
}

// Kinds of namespaced resources.
const (
	Naming = "naming" // services
	Config = "config"
	Lock   = "lock" // locks exist only in the public namespace
	AI     = "ai"   // MCP servers
)

// Reveal is the kind for viewing the secrets in configs. A permission must name it explicitly, as
// in "prod:*:reveal/*", or grant ownership. Wildcard permissions, which may predate this kind, do
// not grant it.
const Reveal = "reveal"

// Discovery is the kind for the SDK's use of a service: registering and looking up instances. Any
// permission that grants Naming also grants Discovery. A permission such as "prod:*:discovery/*"
// grants nothing else, even on a server that does not know this kind.
const Discovery = "discovery"

// Owner is the kind for managing a namespace. Only a permission like "prod:*:owner/*" with the
// action "rw" grants it. That permission also grants everything else in the namespace, because
// owners could grant those permissions to themselves anyway.
const Owner = "owner"

// consolePrefix marks the fixed resources that only administrators can access.
const consolePrefix = "console/"

// String formats r as Nacos does: namespace:group:kind/name.
func (r Resource) String() string {
	if r.Fixed != "" {
		return r.Fixed
	}
	return canonicalNamespace(r.Namespace) + ":" + orWildcard(r.Group) + ":" + r.Kind + "/" + orWildcard(r.Name)
}

func orWildcard(s string) string {
	if s == "" {
		return "*"
	}
	return s
}

// canonicalNamespace maps the aliases of the public namespace, "public" and "null", to "".
func canonicalNamespace(id string) string {
	if id == "public" || id == "null" {
		return ""
	}
	return id
}

// rule is a stored permission, compiled for matching.
type rule struct {
	role, resource, action string // as stored

	wholePattern           service.Pattern // used if hasParts is false
	hasParts               bool
	grantsReveal           bool // grants the kind Reveal
	grantsDiscovery        bool // explicitly names the kind Discovery
	grantsPropose          bool // a read rule for configs that also grants Propose
	grantsOwnership        bool // grants namespace ownership
	namespace, group, name service.Pattern
	kind                   string // fast path: set if the name pattern is "kind/*"
}

// newRule compiles a stored permission. The three parts of a pattern are matched separately, so a
// wildcard cannot span a colon. Nacos treats a pattern as a regular expression in which "*" means
// ".*". Here "*" and ".*" are the only wildcards, so the dot in "app.yaml" is literal.
func newRule(role, resource, action string) rule {
	r := rule{role: role, resource: resource, action: action}
	p := strings.ReplaceAll(resource, ".*", "*")
	ns, rest, ok := strings.Cut(p, ":")
	group, name, ok2 := strings.Cut(rest, ":")
	r.grantsOwnership = group == "*" && name == Owner+"/*" && action == ReadWrite
	if r.grantsOwnership {
		name = "*"
	}
	if configs, found := strings.CutPrefix(name, proposeKind+"/"); found && action == ReadOnly {
		name = Config + "/" + configs
		r.grantsPropose = true
	}
	r.hasParts = ok && ok2
	if r.hasParts {
		r.namespace, r.group, r.name = service.NewPattern(canonicalNamespace(ns)), service.NewPattern(group), service.NewPattern(name)
		if kind, rest, _ := strings.Cut(name, "/"); rest == "*" && !strings.Contains(kind, "*") {
			r.kind = kind
		}
		r.grantsReveal = r.grantsOwnership || strings.HasPrefix(name, Reveal+"/")
		r.grantsDiscovery = strings.HasPrefix(name, Discovery+"/")
	} else {
		r.wholePattern = service.NewPattern(p)
	}
	return r
}

// allows reports whether the rule grants action on r.
func (p *rule) allows(r Resource, action Action) bool {
	if r.Kind == proposeKind { // a token's scope is being compared with its creator's permissions
		r.Kind, action = Config, Propose
	}
	if action == Propose {
		return p.allows(r, Write) || (p.grantsPropose && p.allows(r, Read))
	}
	if strings.IndexByte(p.action, byte(action)) < 0 {
		return false
	}
	if (r.Kind == Reveal && !p.grantsReveal) || (r.Kind == Owner && !p.grantsOwnership) { // no wildcard grants these kinds
		return false
	}
	if r.Kind == Discovery && !p.grantsDiscovery {
		r.Kind = Naming
	}
	if !p.hasParts {
		return p.wholePattern.Match(r.String())
	}
	if r.Fixed != "" { // a fixed resource is in no namespace
		return false
	}
	return p.namespace.Match(canonicalNamespace(r.Namespace)) && p.group.Match(orWildcard(r.Group)) && p.matchName(r.Kind, orWildcard(r.Name))
}

// isPartial reports whether the rule covers only some groups or names in a namespace. Rules for
// Reveal or Discovery do not count.
func (p *rule) isPartial() bool {
	if !p.hasParts || p.grantsReveal || p.grantsDiscovery {
		return false
	}
	coversAllNames := p.name.MatchesAll() || p.kind != ""
	return !p.group.MatchesAll() || !coversAllNames
}

// matchName matches kind/name. It avoids building that string for the common patterns.
func (p *rule) matchName(kind, name string) bool {
	if p.kind != "" {
		return p.kind == kind
	}
	return p.name.MatchesAll() || p.name.Match(kind+"/"+name)
}
