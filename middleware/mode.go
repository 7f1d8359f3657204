package middleware

import (
	"context"
	"net/http"
	"strings"
)

// console returns the switch of the console's API.
func (g *Guard) console() Mode {
	if g.o.Console == nil {
		return g.o.Management
	}
	return *g.o.Console
}

// stricter returns the stricter one of the switches of the console's API and the admin API.
func (g *Guard) stricter() Mode { return max(g.o.Management, g.console()) }

// switchOf returns the switch that decides about the management of a route. What belongs to
// both APIs obeys the stricter one: accounts and credentials, which lead into both, and the
// routes of the admin API that the console calls with its session.
func (g *Guard) switchOf(r *Route) Mode {
	_, below, _ := strings.Cut(strings.TrimPrefix(r.Path, "/"), "/") // the version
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

// modeBy returns the mode of an access now, if its switch is set so. Unless Enforce is set,
// management is only observed while there is no administrator who could log in.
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

// mode returns the mode of a call that has no route.
func (g *Guard) mode(a *Access) Mode { return g.modeBy(g.stricter(), a) }

// Closed reports whether users have to log in at the console now.
func (g *Guard) Closed() bool { return g.modeBy(g.console(), &Access{Class: Management}) == Enforce }

// consolePort is the key of the mark in the context of a request.
type consolePort struct{}

// AtConsolePort returns a request with the mark that it has arrived at the console's own port.
func AtConsolePort(r *http.Request) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), consolePort{}, true))
}

// OnConsolePort reports whether the request has arrived at the console's own port.
func (q *Request) OnConsolePort() bool { return q.Context().Value(consolePort{}) != nil }
