package middleware

import (
	"context"
	"net/http"
	"strings"

	"github.com/pharos-registry/pharos/service/auth"
)

// Mode is an authorization mode. It determines how a request without permission is handled. For each
// request, the configured mode resolves to an effective mode, which is Observe or Enforce.
type Mode uint8

// Authorization modes, from least to most strict.
const (
	// Off allows requests, and counts those that Enforce would deny.
	Off Mode = iota
	// Observe is like Off, but also logs those requests.
	Observe
	// Local is like Off for callers on this machine until an administrator exists. Otherwise it is
	// like Enforce.
	Local
	// Enforce denies requests without permission.
	Enforce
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
	case api == "auth" || r.Access.NeedsLogin || r.Access.Credentials:
		return g.strictestMode()
	case api == "console":
		return g.consoleMode()
	case r.Session != Ignored && r.Access.Resource != auth.AI: // applications use the MCP routes, as in Nacos
		return g.strictestMode()
	default:
		return g.opts.Management
	}
}

// accessMode returns the configured mode of an Access, given the configured management mode. Client
// access always uses the client mode.
func (g *Guard) accessMode(management Mode, a *Access) Mode {
	switch {
	case a.Class == Client:
		return g.opts.Client
	case management == Off && g.opts.Dev && !a.Credentials:
		return Off
	case a.NeedsLogin:
		return Enforce
	case management == Observe, management == Off && a.Credentials:
		return Local
	}
	return management
}

// enforces reports whether mode currently requires a login of every caller.
func (g *Guard) enforces(mode Mode) bool {
	return mode == Enforce || (mode == Local && g.opts.Auth.Settled())
}

// requestMode returns the effective mode for the caller of q and an Access, given the configured
// management mode.
func (g *Guard) requestMode(q *Request, management Mode, a *Access) Mode {
	switch mode := g.accessMode(management, a); {
	case g.enforces(mode):
		return Enforce
	case mode != Local:
		return Observe
	case a.Credentials && !q.Local(), !g.isLocal(q):
		return Enforce
	}
	return Observe
}

// callMode returns the effective mode for a request that has no HTTP route.
func (g *Guard) callMode(c *Call) Mode {
	mode := g.accessMode(g.strictestMode(), c.Access)
	if g.enforces(mode) || (mode == Local && !g.isLocalCall(c)) {
		return Enforce
	}
	return Observe
}

// AdmitsAnonymous reports whether the caller of q can use the client routes without a login.
func (g *Guard) AdmitsAnonymous(q *Request) bool {
	return g.requestMode(q, Enforce, &Access{Class: Client}) != Enforce
}

// RequiresConsoleLogin reports whether the caller of q must log in to use the console.
func (g *Guard) RequiresConsoleLogin(q *Request) bool {
	return g.requestMode(q, g.consoleMode(), &Access{Class: Management}) == Enforce
}

// EnforcesClients reports whether every client currently needs a login.
func (g *Guard) EnforcesClients() bool { return g.enforces(g.opts.Client) }

// MayEnforceClients reports whether clients on other machines need a login. Every client then needs
// one as soon as an administrator exists.
func (g *Guard) MayEnforceClients() bool { return g.opts.Client >= Local }

// EnforcesConsole reports whether the console currently requires a login of every caller.
func (g *Guard) EnforcesConsole() bool {
	return g.enforces(g.accessMode(g.consoleMode(), &Access{Class: Management}))
}

// IsConsoleLocalOnly reports whether the console currently admits only this machine without a login.
func (g *Guard) IsConsoleLocalOnly() bool {
	return g.accessMode(g.consoleMode(), &Access{Class: Management}) == Local && !g.EnforcesConsole()
}

// EnforcesAdminAPI reports whether the admin API currently requires a login of every caller.
func (g *Guard) EnforcesAdminAPI() bool {
	return g.enforces(g.accessMode(g.opts.Management, &Access{Class: Management}))
}

// consolePortKey is the context key that marks requests to the console port.
type consolePortKey struct{}

// AtConsolePort returns a copy of r that is marked as received on the dedicated console port.
func AtConsolePort(r *http.Request) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), consolePortKey{}, true))
}

// OnConsolePort reports whether the request was received on the dedicated console port.
func (q *Request) OnConsolePort() bool { return q.Context().Value(consolePortKey{}) != nil }
