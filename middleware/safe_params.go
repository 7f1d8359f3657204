package middleware

import (
	"slices"
	"strings"
)

// commonSafeParams are the parameters that have the same meaning on every route and never hold a
// secret: resource and user names, paging, and change options.
//
//nolint:gochecknoglobals // read-only table
var commonSafeParams = strings.Fields(`
	namespaceId namespace tenant groupName group dataId serviceName username srcUser src_user
	pageNo pageSize cursor limit sort order language note confirm masked`)

// DeclareSafe sets the Safe field of each route, and returns the routes. paramNames is a
// space-separated list of the parameters whose values may be logged. Resource names, user names and
// paging parameters are always included.
//
// Do not declare a parameter that can carry a credential, config content, or text to search for in
// config content.
func DeclareSafe(paramNames string, routes []Route) []Route {
	safe := slices.Concat(commonSafeParams, strings.Fields(paramNames))
	for i := range routes {
		routes[i].Safe = safe
	}
	return routes
}

// SafeParams returns the parameters whose values may be logged for a request.
type SafeParams func(method, path string) []string

// SafeParamsOf returns a SafeParams for the given routes, which are served under contextPath. For a
// request that matches no route, only the parameters that are common to all routes are safe.
func SafeParamsOf(contextPath string, routes []*Route) SafeParams {
	type endpoint struct{ method, path string }
	exact := map[endpoint][]string{}
	var patterns []*Route
	for _, r := range routes {
		if strings.ContainsAny(r.Path, ":*") {
			patterns = append(patterns, r)
		} else {
			exact[endpoint{r.Method, r.Path}] = r.Safe
		}
	}
	return func(method, path string) []string {
		path = strings.TrimRight(strings.TrimPrefix(path, contextPath), "/")
		for _, m := range [...]string{method, Any} {
			if safe, ok := exact[endpoint{m, path}]; ok {
				return safe
			}
		}
		for _, r := range patterns {
			if (r.Method == method || r.Method == Any) && matchPath(r.Path, path) {
				return r.Safe
			}
		}
		return commonSafeParams
	}
}

// matchPath reports whether path matches a pattern in Gin's syntax.
func matchPath(pattern, path string) bool {
	for pattern != "" && path != "" {
		var want, got string
		want, pattern, _ = strings.Cut(strings.TrimPrefix(pattern, "/"), "/")
		got, path, _ = strings.Cut(strings.TrimPrefix(path, "/"), "/")
		if strings.HasPrefix(want, "*") {
			return true
		}
		if want != got && !strings.HasPrefix(want, ":") {
			return false
		}
	}
	return pattern == path
}
