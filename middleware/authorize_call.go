package middleware

import (
	"cmp"
	"context"
	"net"
	"strings"

	"github.com/pharos-registry/pharos/service/auth"
)

// Call describes a non-HTTP request, such as a gRPC request, for authorization by a Guard.
//
// HTTP requests are not converted to Calls. They can also carry credentials in parameters, cookies
// and Basic authentication, they can name several resources, and the conversion would cost
// allocations.
type Call struct {
	Name     string                   // the request type, for logs
	Access   *Access                  // the required permission
	Resource auth.Resource            // the resource being accessed
	Header   func(name string) string // case-insensitive header lookup; "" if absent
	Remote   string                   // the socket's remote host:port
	Client   string                   // the SDK version that the client reports; may be empty
	Proxied  bool                     // the call has a header that proxies add
	Reported [2]string                // the client's own address, as its connection setup and this call report it
	Conn     net.Conn                 // the connection that carries the call

	// Filtered indicates that the handler omits resources that the caller cannot read. Permission
	// to read any part of the namespace is then sufficient.
	Filtered bool

	// Named is set by Admit to the named token that authenticated the call, if authorization is
	// enforced. Anything that the call starts must be ended once Guard.Holds is false for this
	// token.
	Named string

	// Provisional is set by Admit if the call needed no login only because no administrator exists.
	// Anything that the call starts must be ended once Guard.EnforcesClients is true.
	Provisional bool
}

// Admit authenticates and authorizes a call; it is the counterpart of Authorize for non-HTTP
// requests. It returns the user, which is empty if no authentication was required, and an error if
// the call is denied.
func (g *Guard) Admit(ctx context.Context, c *Call) (user string, err error) {
	if c.Access.Class == Public || g.hasServerIdentity(c.Header) {
		return "", nil
	}
	mode := g.callMode(c)
	c.Provisional = mode == Observe && g.opts.Client == Local && c.Access.Class == Client
	err = g.checkWithRefresh(ctx, mode, func() (err error) {
		user, err = g.authenticateCall(ctx, mode, c)
		if err != nil {
			return err
		}
		if c.Access.Self { // Authentication is sufficient.
			return nil
		}
		if c.Filtered { // Permission for any part of the namespace is sufficient.
			ns := c.Resource.Namespace
			if g.opts.Auth.Reach(user, ns).Reads || (c.Access.Discovery && g.opts.Auth.Discovers(user, ns)) {
				return nil
			}
		}
		return g.checkPermission(user, c.Access, c.Resource)
	})
	if err == nil {
		if g.mayHaveDenied(c.Remote) {
			g.denials.Clear(c.newAttempt(mode))
		}
		return user, nil
	}
	g.recordCallDenial(c, mode, user, err)
	return user, g.denyCall(ctx, c, mode, user, err)
}

// Viewer returns the auth.Viewer for a user that Admit returned. Services use it to filter their
// results by the user's permissions.
func (g *Guard) Viewer(a *Access, user string) auth.Viewer {
	if user == "" || g.accessMode(g.strictestMode(), a) < Local {
		return auth.Viewer{}
	}
	return g.opts.Auth.Viewer(&user)
}

// token returns the access token in c's headers, or "".
func (c *Call) token() string {
	if token, ok := strings.CutPrefix(c.Header("Authorization"), "Bearer "); ok && token != "" {
		return token
	}
	return c.Header("accessToken")
}

// authenticateCall returns the user identified by the credentials in c's headers.
func (g *Guard) authenticateCall(ctx context.Context, mode Mode, c *Call) (string, error) {
	token := c.token()
	if token == "" {
		name := c.Header("username")
		if name == "" {
			return "", auth.ErrAnonymous
		}
		token = c.Header("password") // A named token may be sent as the password.
		if !auth.IsNamed(token) {
			const agent = "a gRPC client"
			return g.checkPassword(auth.WithClient(ctx, cmp.Or(c.Client, agent)), mode, passwordLogin{name, token, hostOf(c.Remote), agent})
		}
	}
	user, err := g.opts.Auth.Token(token)
	switch {
	case err != nil: // returned below
	case !auth.IsNamed(token):
		g.opts.Auth.NoteClient(user, "")
	case mode == Enforce:
		c.Named = token
	}
	return user, err
}

// Recognizes reports whether a call's headers contain a valid token or the server identity. It
// checks no permission, and only selects the caller's share of the memory budget.
func (g *Guard) Recognizes(header func(name string) string) bool {
	return g.hasServerIdentity(header) || g.hasValidToken(header)
}

func (g *Guard) hasValidToken(header func(name string) string) bool {
	if token := (&Call{Header: header}).token(); token != "" {
		return g.Holds(token)
	}
	password := header("password")
	return auth.IsNamed(password) && g.Holds(password)
}

// Holds reports whether a named token is still valid. The check counts as a use of the token.
func (g *Guard) Holds(token string) bool {
	_, err := g.opts.Auth.Token(token)
	return err == nil
}

// UserExists reports whether a user or named token that Admit returned still exists.
func (g *Guard) UserExists(user string) bool { return g.opts.Auth.Exists(user) }

// MayFollow reports whether the user of an existing subscription or listener may still receive
// changes to r. It returns true for an empty user, which means that no authentication was required.
func (g *Guard) MayFollow(user string, r auth.Resource) bool {
	if user == "" || !g.EnforcesClients() {
		return true
	}
	sdk := Access{Discovery: true}
	return g.opts.Auth.Authorize(user, sdk.narrow(r), auth.Read) == nil
}
