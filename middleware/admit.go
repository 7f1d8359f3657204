package middleware

import (
	"context"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

// Call is a call that is not an HTTP request, as a Guard needs it.
//
// Requests are not turned into Calls: their credentials may also be in parameters, cookies
// and Basic, they may be about several resources, and a Call for each costs allocations.
type Call struct {
	Name     string                   // of the call, for the log
	Access   *Access                  // the declared permission
	Resource auth.Resource            // that it is about
	Header   func(name string) string // returns a header by its case-insensitive name, "" if there is none
	Remote   string                   // the address of the socket, with its port

	// Filtered is set if the handler leaves out what the caller may not read. A permission to
	// read any part of the namespace is enough then.
	Filtered bool

	// Named is set by Admit to the named token without which the call would have been refused. What
	// the call begins has to end once Holds is false for it.
	Named string
}

// Admit decides about a call as Authorize does about a request. It returns the caller, ""
// if no login is needed, or the refusal.
func (g *Guard) Admit(ctx context.Context, c *Call) (user string, err error) {
	mode := g.mode(c.Access)
	if c.Access.Class == Public || mode == Off || g.fromServer(c.Header) {
		return "", nil
	}
	err = g.decide(ctx, mode, func() (err error) {
		if user, err = g.identifyCall(ctx, mode, c); err != nil || c.Access.Self {
			return err
		}
		if ns := c.Resource.Namespace; c.Filtered && (g.o.Auth.Reach(user, ns).Reads || c.Access.Discovery && g.o.Auth.Discovers(user, ns)) {
			return nil
		}
		return g.permit(user, c.Access, c.Resource)
	})
	if err == nil {
		if g.mayHaveDenied(c.Remote) {
			g.denials.Clear(c.attempt())
		}
		return user, nil
	}
	var account string // a name that failed authentication may be a misplaced password
	if service.Is(err, service.Forbidden) {
		account = user
	}
	err = g.refuse(ctx, c.Access.Class, mode, err, time.Now(), func() []any {
		return []any{"call", c.Name, "user", user, "address", c.Remote}
	})
	if g.records(c.Access, err) {
		g.denials.Record(c.attempt(), account)
	}
	return user, err
}

// Viewer returns a caller that Admit has let in, for services that leave out what it may not
// see.
func (g *Guard) Viewer(a *Access, user string) auth.Viewer {
	if user == "" || g.mode(a) != Enforce {
		return auth.Viewer{}
	}
	return g.o.Auth.Viewer(&user)
}

// identifyCall returns the user whose credentials the headers of a call have.
func (g *Guard) identifyCall(ctx context.Context, mode Mode, c *Call) (string, error) {
	token, ok := strings.CutPrefix(c.Header("Authorization"), "Bearer ")
	if !ok || token == "" {
		token = c.Header("accessToken")
	}
	if token == "" {
		name := c.Header("username")
		if name == "" {
			return "", auth.ErrAnonymous
		}
		if token = c.Header("password"); !auth.IsNamed(token) {
			return g.password(ctx, mode, login{name, token, hostOf(c.Remote), "a gRPC client"})
		}
	}
	user, err := g.o.Auth.Token(token)
	if err == nil && mode == Enforce && auth.IsNamed(token) {
		c.Named = token
	}
	return user, err
}

// Holds reports whether a named token is still valid, and counts as a use of it.
func (g *Guard) Holds(token string) bool {
	_, err := g.o.Auth.Token(token)
	return err == nil
}

// EnforcesClients reports whether SDK calls without permission are denied.
func (g *Guard) EnforcesClients() bool { return g.o.Client == Enforce }

// UserExists reports whether the user or named token that Admit has returned still exists.
func (g *Guard) UserExists(user string) bool { return g.o.Auth.Exists(user) }

// MayFollow reports whether a user whose subscription or listener was admitted may still receive
// the changes of r. An empty user was admitted without a login.
func (g *Guard) MayFollow(user string, r auth.Resource) bool {
	if user == "" || !g.EnforcesClients() {
		return true
	}
	sdk := Access{Discovery: true}
	return g.o.Auth.Authorize(user, sdk.narrowed(r), auth.Read) == nil
}
