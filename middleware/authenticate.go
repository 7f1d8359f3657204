package middleware

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/pharos-registry/pharos/service/auth"
)

// authenticate returns the user identified by the request's session, token, or user name and
// password. Header and parameter names are case-insensitive, and a parameter takes precedence over
// the corresponding header. It also records the use of a session or password.
func (g *Guard) authenticate(q *Request) (string, error) {
	if q.acceptsSession() {
		s, err := g.Session(q)
		if err == nil {
			g.opts.Auth.SeeSession(s, q.Address(), q.Header("User-Agent"))
		}
		if !errors.Is(err, auth.ErrAnonymous) {
			return s.User, err
		}
	}
	if q.lacksCredentials() {
		return "", auth.ErrAnonymous // This is the common case in Observe mode.
	}
	token := accessTokenOf(q)
	var c auth.Credential
	var err error
	if token != "" {
		c, err = g.opts.Auth.CheckToken(token)
	} else {
		c, err = g.checkPassword(auth.WithClient(q.Context(), q.Source().Client), q.mode, passwordLoginOf(q))
	}
	// A person's management calls come from the command line, which can log in again.
	if err == nil && (q.Route.Access.Class == Client || token == "" || g.opts.Auth.IsApplication(c.User)) {
		g.opts.Auth.NoteUse(c, q.Source())
	}
	return c.User, err
}

func accessTokenOf(q *Request) string {
	if token := BearerToken(q); token != "" {
		return token
	}
	return paramOrHeader(q, "accessToken", "Accesstoken")
}

// Source returns the address and the name that the caller reports.
func (q *Request) Source() auth.Source {
	return auth.Source{Address: q.ClientIP(), Client: cmp.Or(q.Header("User-Agent"), q.Header("Client-Version"))}
}

// passwordLoginOf returns the unverified user name and password of a request.
func passwordLoginOf(q *Request) passwordLogin {
	login := passwordLogin{paramOrHeader(q, "username", "Username"), paramOrHeader(q, "password", "Password"), q.Address(), q.Header("User-Agent")}
	if user, password, ok := q.HTTP().BasicAuth(); ok && q.Route.Access.Basic {
		login.user, login.password = user, password
	}
	return login
}

// passwordLogin holds the user name and password of a request, and the client's address and user
// agent.
type passwordLogin struct{ user, password, address, userAgent string }

// checkPassword verifies a login, whose password may be a named token. In Observe mode, wrong
// passwords cause no delay, because the request is allowed anyway.
func (g *Guard) checkPassword(ctx context.Context, mode Mode, login passwordLogin) (auth.Credential, error) {
	check := g.opts.Auth.CheckPassword
	switch {
	case auth.IsNamed(login.password):
		return g.opts.Auth.CheckToken(login.password)
	case mode == Observe:
		check = g.opts.Auth.Glance
	}
	c, err := check(ctx, login.user, login.password, login.address)
	if err == nil {
		g.opts.Auth.NotePassword(c.User, login.address, login.userAgent)
	} else {
		g.opts.Auth.NoteFailedLogin(login.user, login.userAgent)
	}
	return c, err
}

// lacksCredentials reports whether the request has no credentials, ignoring any session cookie.
func (q *Request) lacksCredentials() bool {
	h := q.Gin.Request.Header
	return !q.Params.hasCredentials() && len(h["Authorization"]) == 0 && len(h["Accesstoken"]) == 0 && len(h["Username"]) == 0
}

// BearerToken returns the bearer token from the Authorization parameter or, if that is absent, the
// Authorization header. It returns "" for any other scheme.
func BearerToken(q *Request) string {
	t, ok := strings.CutPrefix(paramOrHeader(q, "Authorization", "Authorization"), "Bearer ")
	if !ok {
		return ""
	}
	return t
}

func paramOrHeader(q *Request, param, header string) string {
	if v := q.Params.Fold(param); v != "" {
		return v
	}
	return q.Header(header)
}
