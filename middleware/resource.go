package middleware

import (
	"strings"

	"github.com/pharos-registry/pharos/service/auth"
)

// defaultGroup is the group of a service whose request names no group.
const defaultGroup = "DEFAULT_GROUP"

// narrow returns the resource for which permission is actually required. On a Discovery route, a
// discovery permission suffices for a service.
func (a *Access) narrow(r auth.Resource) auth.Resource {
	if a.Discovery && r.Kind == auth.Naming {
		r.Kind = auth.Discovery
	}
	return r
}

// required returns the action for which permission is actually required.
func (a *Access) required(action auth.Action) auth.Action {
	if a.proposal && action == auth.Write {
		return auth.Propose
	}
	return action
}

// eachResource calls fn for every resource that the request's parameters could name, and stops at
// the first error. Parameters are ambiguous if one is repeated or two aliases disagree. The handler
// may use any interpretation, so all of them must be authorized.
func eachResource(q *Request, a *Access, fn func(auth.Resource) error) error {
	switch a.Resource {
	case NamingResource:
		return eachNamingResource(q, a, fn)
	case ConfigResource:
		return eachConfig(q, a, fn)
	case RevealResource:
		if err := eachConfig(q, a, fn); err != nil {
			return err
		}
		return eachConfig(q, a, func(r auth.Resource) error {
			r.Kind = RevealResource
			return fn(r)
		})
	default:
		return fn(auth.Resource{Fixed: a.Resource})
	}
}

func eachNamingResource(q *Request, a *Access, fn func(auth.Resource) error) error {
	first, joined := trimmedBoth(q, "serviceName")
	if a.Wide { // An empty name stands for all services.
		first, joined = "", ""
	}
	return eachDistinct(first, joined, func(name string) error { return eachService(q, a, name, fn) })
}

// eachService calls fn for each service that the serviceName value could refer to. The value may have the form
// "group@@service". If that group differs from the groupName parameter, fn is called for both groups.
func eachService(q *Request, a *Access, serviceName string, fn func(auth.Resource) error) error {
	ns, group := trimmedParam(q, "namespaceId"), trimmedParam(q, "groupName")
	impliedGroup := "" // the group that serviceName implies, if any
	switch prefix, rest, ok := strings.Cut(serviceName, "@@"); {
	case ok && a.Bare:
		serviceName = prefix
	case ok:
		// Most handlers read "x@@y@@z" as "x@@y", so check that service too.
		if second, _, more := strings.Cut(rest, "@@"); more {
			if err := eachService(q, a, prefix+"@@"+second, fn); err != nil {
				return err
			}
		}
		impliedGroup, serviceName = prefix, rest
	}
	lacksGroupPrefix := impliedGroup == "" && serviceName != ""
	if lacksGroupPrefix && group == "" {
		group = defaultGroup
	}
	if lacksGroupPrefix && a.NoGroup && group != defaultGroup { // The handler ignores groupName.
		impliedGroup = defaultGroup
	}
	return eachDistinct(group, impliedGroup, func(g string) error {
		return fn(auth.Resource{Namespace: ns, Group: g, Kind: NamingResource, Name: serviceName})
	})
}

// eachConfig calls fn for each config that the parameters could name. Like the handlers, it does
// not trim data IDs or groups.
func eachConfig(q *Request, a *Access, fn func(auth.Resource) error) error {
	return eachDistinct(configNamespace(q, "namespaceId"), configNamespace(q, "tenant"), func(ns string) error {
		if a.Wide {
			return fn(auth.Resource{Namespace: ns, Kind: ConfigResource})
		}
		first, joined := q.Params.Both("dataId")
		return eachDistinct(first, joined, func(name string) error {
			return eachGroup(q, func(g string) error {
				return fn(auth.Resource{Namespace: ns, Group: g, Kind: ConfigResource, Name: name})
			})
		})
	})
}

// eachGroup calls fn for each config group that the group parameter or its alias groupName could name.
func eachGroup(q *Request, fn func(string) error) error {
	first, joined := q.Params.Both("group")
	alias := q.Params.Get("groupName")
	if alias == first {
		alias = "" // eachDistinct skips an empty value.
	}
	return eachDistinct(first, joined, func(g string) error { return eachDistinct(g, alias, fn) })
}

// eachDistinct calls fn for each distinct nonempty value among a and b, or once with "" if both are
// empty.
func eachDistinct(a, b string, fn func(string) error) error {
	if a == "" || a == b {
		return fn(b)
	}
	if b != "" {
		if err := fn(b); err != nil {
			return err
		}
	}
	return fn(a)
}

// configNamespace returns the namespace ID in the named parameter, normalized as in the config
// service: "public" and "null", in any case, mean the public namespace.
func configNamespace(q *Request, name string) string {
	ns := trimmedParam(q, name)
	if strings.EqualFold(ns, "public") || strings.EqualFold(ns, "null") {
		return "public"
	}
	return ns
}

func trimmedParam(q *Request, name string) string { return strings.TrimSpace(q.Params.Get(name)) }

// trimmedBoth returns the first value of a parameter and all its values joined by commas, each
// result without surrounding white space.
func trimmedBoth(q *Request, name string) (first, joined string) {
	first, joined = q.Params.Both(name)
	return strings.TrimSpace(first), strings.TrimSpace(joined)
}
