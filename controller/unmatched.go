package controller

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/gin-gonic/gin"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
)

// v1NamingPrefix is the path prefix under which the v1 naming API also handles unknown paths.
const v1NamingPrefix = "/v1/ns/"

// unmatchedHandler returns the handler for requests that match no route. It serves a console file
// if there is one, and the preflight response to OPTIONS on a known path. Otherwise it responds
// like Nacos: 501 under /v1/ns, 500 for an unsupported method (405 in the v3 client and admin
// APIs), or 404.
func (a *API) unmatchedHandler() gin.HandlerFunc {
	serve := func(d middleware.Dialect) gin.HandlerFunc {
		r := &middleware.Route{Dialect: d, Do: a.handleUnmatched}
		return middleware.Serve(r, r.Do, nil)
	}
	asText, asJSON := serve(dialect.V1Core), serve(dialect.V2Bare)
	return func(c *gin.Context) {
		if a.serveAsset(c.Writer, c.Request) {
			return
		}
		if strings.Contains(c.Request.URL.Path, "/v2") {
			asJSON(c)
			return
		}
		asText(c)
	}
}

func (a *API) handleUnmatched(q *middleware.Request) (any, error) {
	path, method := q.HTTP().URL.Path, q.HTTP().Method
	rest, inContext := strings.CutPrefix(path, a.o.ContextPath)
	if inContext && strings.HasPrefix(rest, v1NamingPrefix) {
		if raw, closed := a.o.Closed(q); closed {
			return raw, nil
		}
	}
	if inContext && !a.knownPaths[path] {
		a.recordUnknown(q, rest)
	}
	switch {
	case inContext && strings.HasPrefix(rest, v1NamingPrefix) && !a.isDisabled(middleware.Naming):
		q.Advise("Check the method and the path. POST /v1/ns/instance registers an instance, and GET /v1/ns/instance/list lists the instances of a service.")
		return nil, &middleware.PageError{Status: http.StatusNotImplemented, Msg: "no such api:" + method + ":" + path}
	case a.knownPaths[path] && method == http.MethodOptions:
		return preflightResponse(q, rest), nil
	case a.knownPaths[path] && isStrictPath(rest):
		return nil, &middleware.PageError{Status: http.StatusMethodNotAllowed, Msg: "Method '" + method + "' is not supported."}
	case a.knownPaths[path]:
		return nil, service.Errorf(service.Internal, "Request method '%s' not supported", method)
	case !inContext:
		return middleware.Raw{Status: http.StatusNotFound, ContentType: middleware.TextHTML, Body: []byte(notFoundPage)}, nil
	case strings.HasPrefix(rest, "/v3/"):
		return nil, &middleware.PageError{Status: http.StatusNotFound, Msg: "No endpoint " + method + " " + path + "."}
	default:
		return nil, &middleware.PageError{Status: http.StatusNotFound, Msg: "No message available"}
	}
}

// recordUnknown records a request for an unknown API endpoint for the doctor. It skips the paths of
// a disabled module, and Go's default user agent, with which the pharos commands detect a server's
// API version.
func (a *API) recordUnknown(q *middleware.Request, path string) {
	version, rest, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	agent := q.Header("User-Agent")
	switch {
	case version != "v1" && version != "v2" && version != "v3",
		a.isDisabled(middleware.Naming) && strings.HasPrefix(rest, "ns/"),
		a.isDisabled(middleware.Config) && strings.HasPrefix(rest, "cs/"),
		strings.HasPrefix(agent, "Go-http-client/"):
		// Not recorded.
	default:
		a.o.Unsupported.Request(q.ClientIP(), agent, q.HTTP().Method+" "+q.HTTP().URL.Path)
	}
}

// isStrictPath reports whether path belongs to the v3 client or admin API. Like Spring 6, these
// APIs reject a trailing slash and return 405 for an unsupported method.
func isStrictPath(path string) bool {
	return strings.HasPrefix(path, "/v3/admin/") || strings.HasPrefix(path, "/v3/client/")
}

// preflightResponse returns the response to a CORS preflight. The actual request gets no CORS
// headers, so a web page that a user visits cannot read configs.
func preflightResponse(q *middleware.Request, path string) middleware.Raw {
	r := middleware.Raw{Status: http.StatusOK, ContentType: middleware.JSON}
	if strings.HasPrefix(path, "/v1/cs") {
		r.ContentType = middleware.JSONUTF8
	}
	if origin := q.Header("Origin"); origin != "" && q.Header("Access-Control-Request-Method") != "" {
		r.Header = []middleware.Field{
			{Name: "Access-Control-Allow-Origin", Value: []string{origin}},
			{Name: "Access-Control-Allow-Methods", Value: []string{q.Header("Access-Control-Request-Method")}},
			{Name: "Access-Control-Max-Age", Value: []string{"18000"}},
			{Name: "Vary", Value: []string{"Origin, Access-Control-Request-Method, Access-Control-Request-Headers"}},
		}
	}
	return r
}

// notFoundPage is the response for a path outside the context path. It is HTML because no API lives
// there, so the caller is probably a person.
const notFoundPage = "<!doctype html><html lang=\"en\"><head><title>404 Not Found</title></head><body><h1>404 Not Found</h1></body></html>"

// ambiguousSequence returns the character sequence that makes u's path ambiguous, or "" if there is
// none. Such paths have been used to bypass authorization in other servers.
func ambiguousSequence(u *url.URL) string {
	for _, s := range []string{"//", ";", "\\", "/../", "/./", "\x00"} {
		if strings.Contains(u.Path, s) {
			return s
		}
	}
	if strings.HasSuffix(u.Path, "/..") || strings.HasSuffix(u.Path, "/.") {
		return "."
	}
	if u.RawPath == "" { // the path uses only canonical escapes
		return ""
	}
	raw := strings.ToLower(u.RawPath)
	for _, s := range []string{"%2e", "%2f", "%5c", "%00", "%3b", "%25"} {
		if strings.Contains(raw, s) {
			return s
		}
	}
	return ""
}

// newRejectHandler returns a handler that rejects an ambiguous path with the same response as the
// Nacos HTTP firewall.
func newRejectHandler() http.Handler {
	e := gin.New()
	r := &middleware.Route{Dialect: dialect.V1, Do: func(q *middleware.Request) (any, error) {
		if strings.Contains(strings.ToLower(q.HTTP().URL.RawPath), "%2f") { // Tomcat rejects this before Nacos sees it
			return middleware.Raw{Status: http.StatusBadRequest, ContentType: middleware.TextHTML, Body: []byte(badRequestPage)}, nil
		}
		return nil, &middleware.PageError{
			Status: http.StatusInternalServerError,
			Msg:    "The request was rejected because the URL contained a potentially malicious String \"" + ambiguousSequence(q.HTTP().URL) + "\"",
		}
	}}
	e.NoRoute(middleware.Serve(r, r.Do, nil))
	return e
}

const badRequestPage = "<!doctype html><html lang=\"en\"><head><title>400 Bad Request</title></head><body><h1>400 Bad Request</h1></body></html>"
