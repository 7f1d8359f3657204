package middleware

import (
	"context"
	"net/http"
	"strings"
)

// consoleMode returns the configured mode of the console API.
func (g *Guard) console() Mode {
	if g.o.Console == nil {
		return g.o.Management
	}
	return *g.o.Console
}

// strictestMode returns the stricter of the configured modes of the console API and the admin API.
func (g *Guard) stricter() Mode { return max(g.o.Management, g.console()) }

// configuredMode returns the configured mode for management access to r. Routes that belong to both
// APIs use the stricter mode. These are the account and credential routes, which grant access to
// both, and the admin routes that accept a console session.
func (g *Guard) switchOf(r *Route) Mode {
	_, below, _ := strings.Cut(strings.TrimPrefix(r.Path, "/"), "/") // Skip the API version.
	switch api, _, _ := strings.Cut(below, "/"); {
	case api == "auth" || r.Access.Early == Nobody || r.Access.Credentials:
		return g.stricter()
	case api == "console":
		return g.console()
	case r.Session != Ignored:
		return g.stricter()
	default:
		return g.o.Management
	}
}

// effectiveMode returns the mode that currently applies to a, given the configured management mode.
// Client access always uses the client mode. Credential routes are at least observed. Observe
// becomes Enforce once an administrator exists, and always for routes that are Closed.
func (g *Guard) modeBy(set Mode, a *Access) Mode {
	if a.Class == Client {
		return g.o.Client
	}
	if a.Credentials {
		set = max(set, Observe)
	}
	if set == Observe && (a.Early == Nobody || g.o.Auth.Settled()) {
		return Enforce
	}
	return set
}

// callMode returns the effective mode for a request that has no HTTP route.
func (g *Guard) mode(a *Access) Mode { return g.modeBy(g.stricter(), a) }

// Closed reports whether the console currently requires a login.
func (g *Guard) Closed() bool { return g.modeBy(g.console(), &Access{Class: Management}) == Enforce }

// consolePortKey is the context key that marks requests to the console port.
type consolePort struct{}

// AtConsolePort returns a copy of r that is marked as received on the dedicated console port.
func AtConsolePort(r *http.Request) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), consolePort{}, true))
}

// OnConsolePort reports whether the request was received on the dedicated console port.
func (q *Request) OnConsolePort() bool { return q.Context().Value(consolePort{}) != nil }
