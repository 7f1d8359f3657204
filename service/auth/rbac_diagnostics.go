package auth

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
)

// Warning explains why a permission can never match a request. It returns "" if the permission
// can match. Such permissions are still accepted: Nacos accepts them, and a Nacos server on the same
// database may interpret them differently.
func (p Permission) Warning() string {
	reason := neverMatchReason(p.Resource, p.Action)
	if reason == "" {
		return ""
	}
	return fmt.Sprintf("permission %.200q can never match: %s", p.Resource, reason)
}

// Warnings returns the warnings about the permissions in the token's scope.
func (t *NamedToken) Warnings() []string { return Warnings(t.Scope) }

// Warnings returns the warnings about permissions.
func Warnings(permissions []Permission) (warnings []string) {
	for _, p := range permissions {
		if w := p.Warning(); w != "" {
			warnings = append(warnings, w)
		}
	}
	return warnings
}

// Namespace returns the namespace part of the permission's resource, which may contain wildcards.
// It reports false if the resource does not have the form namespace:group:kind/name.
func (p Permission) Namespace() (id string, ok bool) {
	r := patternAsResource(p.Resource)
	return service.NamespaceID(canonicalNamespace(r.Namespace)), r.Fixed == ""
}

// grantableResources are the resources outside namespaces that a permission can grant.
//
//nolint:gochecknoglobals // read-only table
var grantableResources = []string{
	"nacos/admin", "naming/switches", "/v1/core/cluster", "/v1/cs/listener", "/v1/cs/metrics", "/v1/cs/ops", "/v2/core/loader",
}

const (
	reasonBadFormat = "write the resource as namespace:group:kind/name, such as shop:*:config/*"
	reasonRegexp    = "regular expressions are not supported; * is the only wildcard"
	// regexpSyntax lists regular expression characters that no namespace ID, group or data ID can
	// contain.
	regexpSyntax = `|()[]\^$`
)

// neverMatchReason returns the reason why a permission with this resource and action can match no
// request, or "" if it can match.
func neverMatchReason(resource, action string) string {
	if !strings.ContainsAny(action, ReadWrite) {
		return "the action must be r, w or rw"
	}
	pattern := strings.ReplaceAll(resource, ".*", "*")
	parts := strings.SplitN(pattern, ":", 3)
	if len(parts) < 3 {
		return wholeNeverMatchReason(pattern)
	}
	namespace, group, name := parts[0], parts[1], parts[2]
	switch {
	case strings.ContainsAny(namespace+group, regexpSyntax):
		return reasonRegexp
	case namespace != strings.TrimSpace(namespace):
		return "the namespace begins or ends with a space"
	case group == "":
		return "the group is empty; use * for all groups"
	}
	return kindNeverMatchReason(namespace, group, name, action)
}

// kindNeverMatchReason returns the reason why a permission can match no request because of pattern,
// the kind/name part of its resource. It returns "" if the permission can match.
func kindNeverMatchReason(namespace, group, pattern, action string) string {
	kind, name, _ := strings.Cut(pattern, "/")
	switch kind {
	case Owner:
		if group != "*" || name != "*" || action != ReadWrite {
			return "to grant ownership of a namespace, use the resource NAMESPACE:*:owner/* and the action rw"
		}
	case Config, Naming, Discovery, Reveal, proposeKind, Lock, AI:
		switch {
		case name == "":
			return "the name is missing; use " + kind + "/* for all names"
		case (kind == Config || kind == Reveal || kind == proposeKind) && strings.ContainsAny(name, regexpSyntax):
			return reasonRegexp
		case kind == Reveal && !strings.ContainsRune(action, rune(Read)):
			return "the kind reveal requires the action r"
		case kind == proposeKind && action != ReadOnly:
			return "the kind propose requires the action r"
		case kind == Lock && !service.NewPattern(canonicalNamespace(namespace)).Match(""):
			return "locks exist only in the public namespace"
		}
	default: // a wildcard can stand for these kinds only
		prefix, _, wildcard := strings.Cut(pattern, "*")
		if !wildcard || !slices.ContainsFunc([]string{Config, Naming, Lock, AI}, func(k string) bool { return strings.HasPrefix(k, prefix) }) {
			return fmt.Sprintf("unknown kind %.40q; use config, naming, discovery, propose, reveal, lock, ai, owner or *", kind)
		}
	}
	return ""
}

// wholeNeverMatchReason returns the reason why a pattern with fewer than three colon-separated
// parts can match no request, or "" if it can match. Such a pattern is matched against
// [Resource.String] as a whole.
func wholeNeverMatchReason(pattern string) string {
	prefix, _, wildcard := strings.Cut(pattern, "*")
	namespace, _, complete := strings.Cut(prefix, ":")
	switch {
	case slices.ContainsFunc(grantableResources, service.NewPattern(pattern).Match):
		return ""
	case strings.HasPrefix(pattern, consolePrefix):
		return "console/ resources are restricted to administrators"
	case strings.ContainsAny(prefix, regexpSyntax):
		return reasonRegexp
	case !wildcard, strings.Contains(namespace, "/"), complete && canonicalNamespace(namespace) != namespace:
		return reasonBadFormat
	}
	return ""
}

// Denial describes the permission that a denied caller lacks.
type Denial struct {
	Resource string // as written in a permission; empty if the denial is not about a grantable resource, or hides it
	Action   string
	Message  string
}

// DescribeDenial explains why user may not perform action on r. requested reports whether the caller
// supplied the resource's name. Otherwise the name may come from another team's data, such as
// a config selected by ID, so the result includes it only if the user can read the resource.
func (s *Service) DescribeDenial(user string, r Resource, action Action, requested bool) Denial {
	u := s.snapshots.Load().account(user)
	d, visible := Denial{Action: string(action)}, r
	if r.Kind == Reveal {
		visible.Kind = Config
	}
	switch {
	case strings.HasPrefix(r.Fixed, consolePrefix):
		d.Message = "This operation requires an administrator."
		return d
	case !requested && r.Fixed == "" && !u.decide(visible, Read).Allowed:
		article := "a"
		if r.Kind == AI {
			article = "an"
		}
		d.Message = fmt.Sprintf("Missing permission %q on %s %s resource that you cannot read.", d.Action, article, r.Kind)
		return d
	case r.Kind == Owner:
		d.Action = ReadWrite
	}
	d.Resource = r.String()
	if r.Fixed == "" && canonicalNamespace(r.Namespace) == "" {
		d.Resource = service.PublicNamespace + d.Resource
	}
	d.Message = fmt.Sprintf("Missing permission %q on %.250q.", d.Action, d.Resource)
	switch {
	case u == nil || u.creator == nil:
	case u.creator.decide(r, action).Allowed:
		d.Message += " The token's scope does not include it."
	default:
		d.Message += " The token's creator does not have it."
	}
	if action == Write && u.decide(r, Propose).Allowed {
		d.Message += " You can submit a change request instead (--propose on the command line)."
	}
	return d
}

// MayExist reports whether name is a user, or a possible name of an external user or group.
func (s *Service) MayExist(name string) bool { return s.mayHaveRoles(name) }

// LiteralNamespace returns the single namespace that p applies to. It reports false if p has no
// namespace, a namespace pattern or a Warning.
func (p Permission) LiteralNamespace() (id string, ok bool) {
	id, ok = p.Namespace()
	return id, ok && !strings.Contains(id, "*") && p.Warning() == ""
}
