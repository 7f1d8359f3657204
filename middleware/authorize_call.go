package middleware

import (
	"cmp"
	"context"
	"net"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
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
	App      string                   // the application name in the labels of the connection; may be empty
	Proxied  bool                     // the call has a header that proxies add
	Reported [2]string                // the client's own address, as its connection setup and this call report it
	Conn     net.Conn                 // the connection that carries the call

	// Filtered indicates that the handler omits resources that the caller cannot read. Permission
	// to read any part of the namespace is then sufficient.
	Filtered bool

	// Login is set by Admit if the call has valid credentials. Anything that the call starts must be
	// ended once Guard.CheckLogin fails.
	Login Login

	// Provisional is set by Admit if the call needed no login only because no administrator exists.
	// Anything that the call starts must be ended once Guard.EnforcesClients is true.
	Provisional bool
}

// Login identifies the password or named token behind a call. The zero value stands for neither.
type Login struct {
	credential auth.Credential
	enforced   bool // the call would have been denied without credentials
}

// User returns the user or named token, or "" for the zero Login.
func (l Login) User() string { return l.credential.User }

// Admit authenticates and authorizes a call; it is the counterpart of Authorize for non-HTTP
// requests. It returns the user, which is empty if no authentication was required, and an error if
// the call is denied.
func (g *Guard) Admit(ctx context.Context, c *Call) (user string, err error) {
	if c.Access.Class == Public || g.hasServerIdentity(c.Header) {
		return "", nil
	}
	mode := g.callMode(c)
	c.Provisional = mode == Observe && g.opts.Client == Local && c.Access.Class == Client
	err = g.checkWithRefresh(ctx, mode, func() error {
		credential, err := g.authenticateCall(ctx, mode, c)
		if err != nil {
			return err
		}
		user, c.Login = credential.User, Login{credential, mode == Enforce}
		if c.Access.Self { // Authentication is sufficient.
			return nil
		}
		if c.Filtered { // Permission for any part of the namespace is sufficient.
			ns := c.Resource.Namespace
			if g.opts.Auth.Reach(user, ns).Reads || (c.Access.Discovery && g.opts.Auth.Discovers(user, ns)) {
				g.opts.Auth.NoteUnlisted(user, c.channel())
				return nil
			}
		}
		return g.checkPermission(user, c.Access, c.Resource, c.channel())
	}, func() auth.Rejected { return auth.Rejected{User: user, Token: c.token(), Address: hostOf(c.Remote)} })
	if err == nil {
		if g.mayHaveDenied(c.Remote) {
			a := c.newAttempt(mode, user)
			g.denials.Clear(&a)
		}
		return user, nil
	}
	if service.Is(err, service.Forbidden) {
		g.opts.Auth.NoteRequest(user, c.Access.narrow(c.Resource), authAction(c.Access.Action), c.channel(), outcomeOf(mode, err))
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

// authenticateCall verifies the credentials in c's headers.
func (g *Guard) authenticateCall(ctx context.Context, mode Mode, c *Call) (auth.Credential, error) {
	token := c.token()
	if token == "" {
		name := c.Header("username")
		if name == "" {
			return auth.Credential{}, auth.ErrAnonymous
		}
		const agent = "a gRPC client"
		login := passwordLogin{strings.Clone(name), c.Header("password"), hostOf(c.Remote), agent} // the connection retains the name
		return g.checkPassword(auth.WithClient(ctx, cmp.Or(c.Client, agent)), mode, login)
	}
	credential, err := g.opts.Auth.CheckToken(token)
	if err == nil && !auth.IsNamed(token) {
		g.opts.Auth.NoteClient(credential.User, "")
	}
	return credential, err
}

// Recognizes reports whether a call's headers contain a valid token or the server identity. It
// checks no permission, and only selects the caller's share of the memory budget.
func (g *Guard) Recognizes(header func(name string) string) bool {
	return g.hasServerIdentity(header) || g.hasValidToken(header)
}

func (g *Guard) hasValidToken(header func(name string) string) bool {
	token := (&Call{Header: header}).token()
	if token == "" {
		token = header("password")
		if !auth.IsNamed(token) {
			return false
		}
	}
	_, err := g.opts.Auth.Token(token)
	return err == nil
}

// CheckLogin returns an error if the password or named token that a connection needed has ended. The
// check counts as a use by from, whose connection was opened at the given time.
func (g *Guard) CheckLogin(l Login, from auth.Source, opened time.Time) error {
	if err := g.opts.Auth.CheckConnection(l.credential, from, opened); l.enforced {
		return err
	}
	return nil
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
