package accounts

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"path"
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/audit"
)

// ssoHandlers serves OIDC single sign-on for browsers and the command line.
type ssoHandlers struct{ sessionHandlers }

const (
	// ssoPath matches the Nacos path, so callback URLs already registered with an identity provider
	// keep working.
	ssoPath = "/v1/auth/oidc"
	// consoleRoot is the console URL relative to the SSO routes. It is relative because a proxy may
	// have stripped a prefix. Only a fragment is ever appended, so callers cannot redirect to
	// another site.
	consoleRoot = "../../../"

	ticketCookie  = "nc_sso"    // holds the state of a login in progress
	idTokenCookie = "nc_sso_id" //nolint:gosec // the name of the cookie whose ID token identifies the provider's session at logout

	// Size limits in bytes, which keep each cookie within a browser's limit of 4096.
	maxBaseURLBytes    = 512
	maxReturnPageBytes = 1024
	maxIDTokenBytes    = 3800
)

func ssoRoutes(d Deps) []middleware.Route {
	const get, post = http.MethodGet, http.MethodPost
	a := &ssoHandlers{sessionHandlers{Deps: d}}
	return []middleware.Route{
		{Method: get, Path: ssoPath + "/login", Dialect: browserDialect, Access: publicAccess, Do: a.beginLogin},
		{Method: get, Path: ssoPath + "/callback", Dialect: browserDialect, Access: publicAccess, Login: true, Audited: true, Do: a.finishLogin},
		{Method: get, Path: ssoPath + "/logout", Dialect: browserDialect, Access: publicAccess, Do: a.logout},
		{Method: post, Path: ssoPath + "/device", Dialect: dialect.V2, Access: publicAccess, Login: true, Do: a.beginDeviceLogin},
		{Method: post, Path: ssoPath + "/device/token", Dialect: dialect.V2, Access: publicAccess, Login: true, Do: a.pollDeviceLogin},
	}
}

func redirect(to string) middleware.Raw {
	return middleware.Raw{Status: http.StatusFound, Header: []middleware.Field{
		{Name: "Location", Value: []string{to}}, {Name: "Cache-Control", Value: []string{"no-store"}}, {Name: "Referrer-Policy", Value: []string{"no-referrer"}},
	}}
}

// browserDialect is the response format for routes that a browser is redirected through. It
// redirects service errors other than NotFound to the login page. The redirect carries an error key
// rather than a message, so that a crafted link cannot display arbitrary text.
func browserDialect(q *middleware.Request, v any, err error) {
	if e, ok := errors.AsType[*service.Error](err); ok && e.Code != service.NotFound {
		key := e.Key
		if !strings.HasPrefix(key, "sso_") {
			key = "unavailable"
		}
		v, err = redirect(consoleRoot+"#/login?sso="+key), nil
	}
	dialect.V2(q, v, err)
}

// consoleURL returns the console's URL as the browser sees it, without a trailing slash. Behind a
// proxy only the page knows this URL, so the URL that the page reported is used if it is valid and
// either the request is same-origin or its host matches the request's. Otherwise the URL is derived
// from the request.
func consoleURL(q *middleware.Request, reported string) string {
	r := q.HTTP()
	derived := requestOrigin(q)
	u, err := url.Parse(reported)
	valid := err == nil && len(reported) <= maxBaseURLBytes && (u.Scheme == "http" || u.Scheme == "https")
	if valid && (r.Header.Get("Sec-Fetch-Site") == "same-origin" || strings.EqualFold(u.Host, derived.Host)) {
		return strings.TrimSuffix((&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path}).String(), "/")
	}
	if requestURL, err := url.ParseRequestURI(r.RequestURI); err == nil { // on the console port, r.URL.Path has been rewritten
		derived.Path = strings.TrimSuffix(path.Dir(path.Clean(requestURL.Path)), ssoPath)
	}
	return derived.String()
}

// requestOrigin returns the scheme and host to which the caller sent the request.
func requestOrigin(q *middleware.Request) *url.URL {
	forwarded, _, _ := strings.Cut(q.Header("X-Forwarded-Host"), ",")
	origin := &url.URL{Scheme: "http", Host: cmp.Or(strings.TrimSpace(forwarded), q.HTTP().Host)}
	if q.IsHTTPS() {
		origin.Scheme = "https"
	}
	return origin
}

// setSSOCookie sets a browser-session cookie, or deletes it if value is empty. Path is omitted so
// that the browser scopes the cookie to the SSO routes, including any proxy prefix.
func setSSOCookie(q *middleware.Request, name, value string, site http.SameSite) {
	c := &http.Cookie{Name: name, Value: value, HttpOnly: true, SameSite: site, Secure: q.IsHTTPS()} //nolint:gosec // a browser would not send a Secure cookie over plain HTTP
	if value == "" {
		c.MaxAge = -1
	}
	http.SetCookie(q.Gin.Writer, c)
}

func (h *ssoHandlers) beginLogin(q *middleware.Request) (any, error) {
	f := form.Of(q)
	base, page := consoleURL(q, f.Text("base")), f.Text("page")
	// page is the console page to return to. It is stored as JSON in the ticket cookie, and is dropped if
	// it is too long or has a disallowed character. JSON escapes each & as six bytes.
	encodedLen := len(page) + 5*strings.Count(page, "&")
	isDisallowed := func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune(`"<>\`, r) }
	if encodedLen > maxReturnPageBytes || strings.ContainsFunc(page, isDisallowed) {
		page = ""
	}
	location, ticket, err := h.Auth.BeginLogin(q.Context(), base+ssoPath+"/callback", page)
	if err != nil {
		return nil, err
	}
	h.warnIfHostRewritten(q, f.Text("base"), base)
	setSSOCookie(q, ticketCookie, ticket, http.SameSiteLaxMode) // Lax: the callback is a cross-site redirect
	return redirect(location), nil
}

func (h *ssoHandlers) finishLogin(q *middleware.Request) (any, error) {
	f := form.Of(q)
	who, err := h.Auth.FinishLogin(q.Context(), auth.Callback{
		Ticket: q.Cookie(ticketCookie), State: f.Text("state"), Code: f.Text("code"), Error: f.Text("error"), Description: f.Text("error_description"),
	})
	q.User = who.User
	if err != nil {
		return nil, err
	}
	// The redirect chain started on another site, so the browser omits the SameSite=Strict session
	// cookie when it loads the console page. The page itself needs no session, and its API calls
	// include the cookie.
	if _, err := h.startSession(q, who.User, requestOrigin(q).String()); err != nil {
		return nil, err
	}
	if len(who.IDToken) > maxIDTokenBytes { // without the ID token, the provider prompts before logging out
		who.IDToken = ""
	}
	setSSOCookie(q, ticketCookie, "", http.SameSiteLaxMode)
	setSSOCookie(q, idTokenCookie, who.IDToken, http.SameSiteStrictMode)
	return redirect(consoleRoot + "#" + who.Page), nil
}

// logout redirects the browser to the identity provider's logout page, or back to the console if
// the provider has no such page or is unavailable. It does not end the Pharos session, which the
// console ends first.
func (h *ssoHandlers) logout(q *middleware.Request) (any, error) {
	f := form.Of(q)
	setSSOCookie(q, idTokenCookie, "", http.SameSiteStrictMode)
	location, err := h.Auth.LogoutAt(q.Context(), q.Cookie(idTokenCookie), consoleURL(q, f.Text("base")))
	switch {
	case service.Is(err, service.Unavailable):
		location = consoleRoot + "#/login?sso=sso_logout"
	case err != nil:
		return nil, err
	case location == "":
		location = consoleRoot
	}
	return redirect(location), nil
}

// deviceView is the response that starts a device login.
type deviceView struct {
	Ticket   string `json:"deviceCode"`
	UserCode string `json:"userCode"`
	URL      string `json:"url"`
	Interval int64  `json:"interval"` // polling interval in seconds
}

func (h *ssoHandlers) beginDeviceLogin(q *middleware.Request) (any, error) {
	d, err := h.Auth.BeginDevice(q.Context())
	return deviceView{d.Ticket, d.UserCode, d.URL, int64(d.Interval.Seconds())}, err
}

// polledView is the response to one poll of a device login.
type polledView struct {
	Token  string `json:"accessToken"` // access token; "" until the user has logged in
	TTL    int64  `json:"tokenTtl"`    // token lifetime in seconds
	User   string `json:"username"`
	Slower bool   `json:"slowDown"` // the client must poll less often
}

// pollDeviceLogin polls a device login. It writes the audit record itself, because Route.Audited would
// record every poll.
func (h *ssoHandlers) pollDeviceLogin(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ticket := f.Required("deviceCode")
	if f.Err != nil {
		return nil, f.Err
	}
	s, slower, err := h.Auth.FinishDevice(q.Context(), ticket)
	if s.Token != "" {
		r := q.HTTP()
		// A full disk must not block logins. The next audited request logs the failure.
		_ = h.Audit.Append(audit.Record{Time: q.Arrived, User: s.User, Address: q.Address(), Outcome: audit.Done, Method: r.Method, Path: r.URL.Path, Params: map[string]string{}})
	}
	return polledView{s.Token, int64(s.TTL.Seconds()), s.User, slower}, err
}

// explainLogin returns the claims of a user's last login and the source of each role.
func (h *ssoHandlers) explainLogin(q *middleware.Request) (any, error) {
	f := form.Of(q)
	user := f.Required("username")
	if f.Err != nil {
		return nil, f.Err
	}
	return h.Auth.ExplainLogin(q.Context(), user)
}
