package registry

import (
	"net/http"
	"strings"

	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/naming"
)

// v1Precheck returns the middleware that runs before authorization on every v1 route. It checks the
// URLs that an operator has blocked, the server status, and the service name format. Requests
// forwarded by a peer are not checked again.
func v1Precheck(n *naming.Service) middleware.Middleware {
	closed := Closed(n)
	return func(_ *middleware.Route, next middleware.Handler) middleware.Handler {
		return func(q *middleware.Request) (any, error) {
			if q.FromPeer { // the forwarding node has already checked it
				return next(q)
			}
			if raw, blocked := closed(q); blocked {
				return raw, nil
			}
			if err := checkGroupedName(q.Params.Get("serviceName")); err != nil {
				return nil, err
			}
			return next(q)
		}
	}
}

// Closed returns the block check for requests under /v1/ns. The check reports whether the
// limitedUrlMap switch or the server status blocks a request, and if so, returns the response to
// send. The server status does not block a request whose user agent is a Nacos server.
func Closed(n *naming.Service) func(*middleware.Request) (response middleware.Raw, blocked bool) {
	return func(q *middleware.Request) (middleware.Raw, bool) {
		r, sw := q.HTTP(), n.Switches()
		if len(sw.LimitedURLs) > 0 {
			uri := r.URL.Path
			if r.URL.RawQuery != "" {
				uri += "?" + r.URL.RawQuery
			}
			if status := sw.Limited(uri); status != 0 {
				return middleware.Raw{Status: status}, true
			}
		}
		set := sw.OverriddenStatus != nil && *sw.OverriddenStatus != ""
		if (!set && n.Ready()) || strings.HasPrefix(q.Header("User-Agent"), "Nacos-Server") {
			return middleware.Raw{}, false
		}
		msg := n.Gate(r.Method != http.MethodGet && r.Method != http.MethodHead)
		return middleware.Raw{Status: http.StatusServiceUnavailable, Body: []byte(msg)}, msg != ""
	}
}

// checkGroupedName rejects a GROUP@@NAME value with an empty group or name. It accepts any value
// without "@@", because the handler supplies the group and reports a missing name.
func checkGroupedName(name string) error {
	if !strings.Contains(name, "@@") {
		return nil
	}
	if _, _, err := naming.ParseGrouped(strings.TrimSpace(name)); err != nil {
		return &middleware.PageError{Status: http.StatusBadRequest, Msg: "Service name filter error,caused: " + err.Error() + ";"}
	}
	return nil
}
