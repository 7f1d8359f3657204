package middleware

import (
	"context"
	"strings"

	"github.com/pharos-registry/pharos/service/auth"
)

// identify returns the user whose credentials the request has: a session, a token, or a
// name and a password. The names of headers and parameters are case-insensitive, and a
// parameter takes precedence over the header.
func (g *Guard) identify(q *Request) (string, error) {
	if c := q.session(); c != "" && !q.tokened() {
		s, err := g.o.Auth.Session(c)
		if err == nil {
			g.o.Auth.SeeSession(s, q.Address(), q.Header("User-Agent"))
		}
		return s.User, err
	}
	if q.mute() {
		return "", auth.ErrAnonymous // as most calls while refusals are only counted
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

// login is a name and a password that a call has in place of a token, and who sends them.
type login struct{ user, password, address, agent string }

// password returns the user of a login, whose password may be a named token. Callers that are let
// in anyway are not delayed after wrong passwords.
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

// mute reports whether a request has no credentials except, possibly, a session.
func (q *Request) mute() bool {
	h := q.Gin.Request.Header
	return !q.Params.mayIdentify() && len(h["Authorization"]) == 0 && len(h["Accesstoken"]) == 0 && len(h["Username"]) == 0
}

// BearerToken returns the token of the Authorization parameter or header, of which the
// parameter takes precedence; "" if it has another scheme.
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
