package middleware

import (
	"net/http"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

// consoleHeader is a CSRF defense: the console sets it to 1 on every request. A cross-origin page
// would need CORS permission to send it, which no origin has.
const consoleHeader = "X-Console"

// FromConsole reports whether q is for a console-only route or has the console's header.
func FromConsole(q *Request) bool { return q.Route.Ours || q.Header(consoleHeader) == "1" }

// Cookie returns the value of the named cookie, or "" if it is absent.
func (q *Request) Cookie(name string) string {
	c, err := q.HTTP().Cookie(name)
	if err != nil {
		return ""
	}
	return c.Value
}

// hasToken reports whether the request has a token in a header or a parameter. A token takes
// precedence over the session cookie.
func (q *Request) hasToken() bool {
	return BearerToken(q) != "" || paramOrHeader(q, "accessToken", "Accesstoken") != ""
}

func isWriteMethod(q *Request) bool {
	m := q.HTTP().Method
	return m != http.MethodGet && m != http.MethodHead
}

// isConsolePage reports whether r has the console's header, and the browser does not mark it as
// foreign. Over plain HTTP, browsers send no Sec-Fetch-Site, and a proxy may have replaced the Host
// with which Origin could be compared. The header is then the only evidence.
func isConsolePage(r *http.Request) bool {
	if r.Header.Get(consoleHeader) != "1" {
		return false
	}
	scheme, _, _ := strings.Cut(r.Header.Get("Origin"), "://")
	return !isCrossOrigin(r) || (r.Header.Get("Sec-Fetch-Site") == "" && (scheme == "http" || scheme == "https"))
}

// ErrForged rejects a write that may be a cross-site request forgery.
var ErrForged = &service.Error{Code: service.Forbidden, Key: "csrf", Msg: "request rejected by CSRF protection: the \"X-Console: 1\" header is missing, or the request came from another origin"}

const forwardHostHint = "configure the reverse proxy to forward the original Host header, including the port (nginx: proxy_set_header Host $http_host;)"

// Console returns a middleware that protects writes to console-only routes against cross-site
// request forgery, even if authentication is off. Requests with a token in a header are exempt. It
// must run before Authorize.
func Console() Middleware {
	return func(r *Route, next Handler) Handler {
		if !r.Ours || r.Method == http.MethodGet {
			return next
		}
		return func(q *Request) (any, error) {
			if !q.hasTokenHeader() && !isConsolePage(q.HTTP()) {
				return nil, ErrForged
			}
			return next(q)
		}
	}
}

// WarnHostMismatch logs that the browser's origin does not match the request's Host, and how to
// fix the proxy. It logs at most once per minute, because any caller can cause the warning.
func (g *Guard) WarnHostMismatch(q *Request, origin string) {
	now := q.Arrived.UnixNano()
	if last := g.lastHostWarning.Load(); now-last >= int64(warnInterval) && g.lastHostWarning.CompareAndSwap(last, now) {
		g.opts.Log.Warn("console request has a Host header that does not match the browser's origin", "origin", truncate(origin),
			"host", truncate(q.HTTP().Host), "address", q.Address(), "fix", forwardHostHint)
	}
}

// hasTokenHeader reports whether the request has a token in a header. Such a request cannot be
// forged, because a page cannot make a browser send these headers to another origin.
func (q *Request) hasTokenHeader() bool {
	return strings.HasPrefix(q.Header("Authorization"), "Bearer ") || q.Header("Accesstoken") != ""
}

// Asks returns the name of the resource for which the request requires permission, as it is written
// in a permission. It returns "" before Authorize has run.
func (q *Request) Asks() string {
	if q.access == nil {
		return ""
	}
	name := ""
	_ = eachResource(q, q.access, func(r auth.Resource) error { // If the parameters are ambiguous, any candidate will do.
		name = r.String()
		return nil
	})
	return name
}

// Wants returns the action for which the request requires permission, "r" or "w". It returns ""
// before Authorize has run.
func (q *Request) Wants() string {
	if q.access == nil {
		return ""
	}
	return string(authAction(q.access.Action))
}
