package middleware

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service/auth"
)

// SessionCookie is the name of the console's session cookie.
const SessionCookie = "nc_session"

// originCookiePrefix starts the name of a second cookie with the same session. Cookies ignore ports,
// so the servers on one host overwrite each other's SessionCookie. This name ends with a tag that
// differs by cluster and origin.
const originCookiePrefix = "pharos_session_"

// SetSession stores a console session in the caller's cookies. text is the encoded form of s.
func (g *Guard) SetSession(q *Request, text string, s auth.ConsoleSession) {
	for _, name := range []string{SessionCookie, originCookiePrefix + cmp.Or(s.OriginTag, g.originTag(q))} {
		http.SetCookie(q.Gin.Writer, &http.Cookie{ //nolint:gosec // a browser would not send a Secure cookie over plain HTTP
			Name: name, Value: text, Path: "/", Expires: s.Expires, HttpOnly: true, SameSite: http.SameSiteStrictMode, Secure: q.IsHTTPS(),
		})
	}
}

// CloseSessions logs the caller out. It closes all of the caller's sessions on this cluster, because
// a session from a login at another port would keep the caller logged in.
func (g *Guard) CloseSessions(q *Request) {
	if _, err := g.Session(q); err == nil {
		for _, c := range g.sessionCookies(q) {
			g.opts.Auth.CloseSession(q.Context(), c.Value)
		}
	}
	g.SetSession(q, "", auth.ConsoleSession{Expires: time.Unix(1, 0)})
}

// Session returns the first valid session in the caller's cookies that the requesting page may use.
// The error is auth.ErrAnonymous if the page has no session, valid or not.
func (g *Guard) Session(q *Request) (auth.ConsoleSession, error) {
	var failure error = auth.ErrAnonymous
	for _, c := range g.sessionCookies(q) {
		switch s, err := g.opts.Auth.SessionAt(c.Value, pageOrigin(q)); {
		case err == nil && g.mayUseSession(q, s):
			return s, nil
		case errors.Is(err, auth.ErrExpired): // takes precedence over any other failure
			failure = err
		case err != nil && c.Name == SessionCookie && errors.Is(failure, auth.ErrAnonymous):
			// Other failures count only for SessionCookie: an origin cookie may belong to another cluster.
			failure = err
		}
	}
	return auth.ConsoleSession{}, failure
}

// sessionCookies returns the request's session cookies. The cookie of the request's origin comes
// first, and then SessionCookie, which holds the latest login.
func (g *Guard) sessionCookies(q *Request) []*http.Cookie {
	cookies := slices.DeleteFunc(q.HTTP().Cookies(), func(c *http.Cookie) bool {
		return c.Value == "" || (c.Name != SessionCookie && !strings.HasPrefix(c.Name, originCookiePrefix))
	})
	if len(cookies) > 1 {
		rank := map[string]int{originCookiePrefix + g.originTag(q): 2, SessionCookie: 1}
		slices.SortStableFunc(cookies, func(a, b *http.Cookie) int { return rank[b.Name] - rank[a.Name] })
	}
	return cookies
}

// originTag identifies the origin of the requesting page.
func (g *Guard) originTag(q *Request) string { return g.opts.Auth.OriginTag(pageOrigin(q)) }

// pageOrigin returns the origin of the requesting page. Browsers omit the Origin header from
// same-origin reads, so the Host header is the fallback.
func pageOrigin(q *Request) string {
	scheme := "http://"
	if q.IsHTTPS() {
		scheme = "https://"
	}
	return cmp.Or(q.Header("Origin"), scheme+q.HTTP().Host)
}

// mayUseSession reports whether the requesting page has the origin of the session's login, or is
// provably a page of this server. This holds even if a proxy lets other origins send X-Console.
func (g *Guard) mayUseSession(q *Request, s auth.ConsoleSession) bool {
	origin := q.Header("Origin")
	switch {
	case origin == "" && !isWriteMethod(q): // Browsers omit Origin from same-origin reads.
		return true
	case origin == "" || s.OriginTag == "" || q.Header("Sec-Fetch-Site") != "":
		// Either there are no two origins to compare, or the browser itself says where the request came from.
		return !isCrossOrigin(q.HTTP())
	}
	page, err := url.Parse(origin)
	// A Host without a port proves nothing, because a proxy may have dropped the port.
	originHasPort := err == nil && page.Port() != ""
	return s.OriginTag == g.originTag(q) || (originHasPort && matchesHost(page, q.HTTP().Host))
}

// acceptsSession reports whether a session cookie can authenticate the request. A token takes
// precedence.
func (q *Request) acceptsSession() bool {
	routeAccepts := q.Route.Session == Alone || (q.Route.Session == WithHeader && q.Header(consoleHeader) == "1")
	return routeAccepts && !q.hasToken()
}

// IsHTTPS reports whether the caller used TLS to reach this server or its proxy.
func (q *Request) IsHTTPS() bool {
	return q.HTTP().TLS != nil || q.Header("X-Forwarded-Proto") == "https"
}
