package middleware

import (
	"context"
	"net/http"
	"strings"

	"github.com/pharos-registry/pharos/service/auth"
)

// consoleMode returns the configured mode of the console API.
func (g *Guard) consoleMode() Mode {
	if g.opts.Console == nil {
		return g.opts.Management
	}
	return *g.opts.Console
}

// strictestMode returns the stricter of the configured modes of the console API and the admin API.
func (g *Guard) strictestMode() Mode { return max(g.opts.Management, g.consoleMode()) }

// configuredMode returns the authorization mode of the management route r. Routes that the console
// API and the admin API share use the stricter of their two modes. These are the account and
// credential routes, and the admin routes that accept a console session.
func (g *Guard) configuredMode(r *Route) Mode {
	_, rest, _ := strings.Cut(strings.TrimPrefix(r.Path, "/"), "/") // Skip the API version.
	switch api, _, _ := strings.Cut(rest, "/"); {
	case api == "auth" || r.Access.Early == Nobody || r.Access.Credentials:
		return g.strictestMode()
	case api == "console":
		return g.consoleMode()
	case r.Session != Ignored && r.Access.Resource != auth.AI: // applications use the MCP routes, as in Nacos
		return g.strictestMode()
	default:
		return g.opts.Management
	}
}

// effectiveMode returns the mode that currently applies to an Access, given the configured
// management mode. Client access always uses the client mode. For a route that handles credentials,
// Off becomes Observe. Observe becomes Enforce once an administrator exists, and always for routes
// declared with [Access.Closed].
func (g *Guard) effectiveMode(configured Mode, a *Access) Mode {
	if a.Class == Client {
		return g.opts.Client
	}
	if a.Credentials {
		configured = max(configured, Observe)
	}
	if configured == Observe && (a.Early == Nobody || g.opts.Auth.Settled()) {
		return Enforce
	}
	return configured
}

// callMode returns the effective mode for a request that has no HTTP route.
func (g *Guard) callMode(a *Access) Mode { return g.effectiveMode(g.strictestMode(), a) }

// Closed reports whether the console currently requires a login.
func (g *Guard) Closed() bool {
	return g.effectiveMode(g.consoleMode(), &Access{Class: Management}) == Enforce
}

// EnforcesAdminAPI reports whether the admin API currently requires a login.
func (g *Guard) EnforcesAdminAPI() bool {
	return g.effectiveMode(g.opts.Management, &Access{Class: Management}) == Enforce
}

// consolePortKey is the context key that marks requests to the console port.
type consolePortKey struct{}

// AtConsolePort returns a copy of r that is marked as received on the dedicated console port.
func AtConsolePort(r *http.Request) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), consolePortKey{}, true))
}

// OnConsolePort reports whether the request was received on the dedicated console port.
func (q *Request) OnConsolePort() bool { return q.Context().Value(consolePortKey{}) != nil }
