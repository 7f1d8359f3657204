package middleware

import (
	"context"
	"strings"

	"github.com/pharos-registry/pharos/service/auth"
)

// authenticate returns the user identified by the request's session, token, or user name and
// password. Header and parameter names are case-insensitive, and a parameter takes precedence over
// the corresponding header.
func (g *Guard) identify(q *Request) (string, error) {
	if c := q.session(); c != "" && !q.tokened() {
		s, err := g.o.Auth.Session(c)
		if err == nil {
			g.o.Auth.SeeSession(s, q.Address(), q.Header("User-Agent"))
		}
		return s.User, err
	}
	if q.mute() {
		return "", auth.ErrAnonymous // This is the common case in Observe mode.
	}
	if t := BearerToken(q); t != "" {
		return g.o.Auth.Token(t)
	}
	if t := fromEither(q, "accessToken", "Accesstoken"); t != "" {
		return g.o.Auth.Token(t)
	}
	by := login{fromEither(q, "username", "Username"), fromEither(q, "password", "Password"), q.Address(), q.Header("User-Agent")}
	if user, password, ok := q.HTTP().BasicAuth(); ok && q.Route.Access.Basic {
		by.user, by.password = user, password
	}
	return g.password(q.Context(), q.mode, by)
}

// passwordLogin holds the user name and password of a request, and the client's address and user
// agent.
type login struct{ user, password, address, agent string }

// checkPassword verifies a login, whose password may be a named token, and returns the user. In
// Observe mode, wrong passwords cause no delay, because the request is allowed anyway.
func (g *Guard) password(ctx context.Context, mode Mode, by login) (string, error) {
	check := g.o.Auth.Password
	switch {
	case auth.IsNamed(by.password):
		return g.o.Auth.Token(by.password)
	case mode == Observe:
		check = g.o.Auth.Glance
	}
	user, err := check(ctx, by.user, by.password, by.address)
	if err == nil {
		g.o.Auth.NotePassword(user, by.address, by.agent)
	}
	return user, err
}

// lacksCredentials reports whether the request has no credentials, ignoring any session cookie.
func (q *Request) mute() bool {
	h := q.Gin.Request.Header
	return !q.Params.mayIdentify() && len(h["Authorization"]) == 0 && len(h["Accesstoken"]) == 0 && len(h["Username"]) == 0
}

// BearerToken returns the bearer token from the Authorization parameter or, if that is absent, the
// Authorization header. It returns "" for any other scheme.
func BearerToken(q *Request) string {
	t, ok := strings.CutPrefix(fromEither(q, "Authorization", "Authorization"), "Bearer ")
	if !ok {
		return ""
	}
	return t
}

func fromEither(q *Request, param, header string) string {
	if v := q.Params.Fold(param); v != "" {
		return v
	}
	return q.Header(header)
}
