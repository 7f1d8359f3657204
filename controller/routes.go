// Package controller serves the HTTP API. It dispatches requests to the routes that its subpackages
// define, and runs the middleware that all routes share.
package controller

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/middleware/conn"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/governance/intention"
	"github.com/pharos-registry/pharos/service/monitoring/clients"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
)

// Options configures an API.
type Options struct {
	ContextPath string            // "/nacos", or "" for the root
	MaxBody     int64             // limit on a form body, in bytes
	MaxUpload   int64             // limit on a multipart form, in bytes
	Uploads     string            // temporary directory for large uploads
	BodyTime    time.Duration     // total time that a client has to send a body
	Memory      *conn.Memory      // the node's budget; if nil, the API gets a budget of its own
	Off         middleware.Module // the module that the function mode disables; Core disables nothing
	HSTS        bool              // send Strict-Transport-Security

	// Ready returns an error while a module of this node cannot serve clients yet. If it is nil,
	// all modules are always ready.
	Ready func(middleware.Module) error
	// Current is the read barrier: it blocks until this node has applied all writes that were
	// acknowledged before the call. If it is nil, the node is always up to date.
	Current func(context.Context) error
	// Barrier delays the response to a write until the other nodes serve it. It is nil for a single node.
	Barrier WriteBarrier
	// Closed reports whether an unmatched request under /v1/ns is blocked, and returns the response
	// if so.
	Closed func(*middleware.Request) (middleware.Raw, bool)

	Guard      *middleware.Guard
	Intentions *intention.Gate    // if nil, every caller may look up every service
	Distro     *middleware.Distro // forwards writes to their owners; nil for a single node
	Relay      *middleware.Relay  // relays requests that this node cannot serve; nil for a single node
	Closing    <-chan struct{}    // closed when the long polls must end
	Limiter    *clients.Limiter   // if nil, requests are neither counted nor limited
	Audit      *audit.Log
	Masker     *mask.Masker        // masks metadata in the audit log; if nil, the default keywords apply
	Requests   *middleware.Metrics // request metrics; may be nil
	Site       Site                // the web console; may be nil
	Observer   middleware.Observer
	Log        *slog.Logger

	Unsupported *doctor.Unsupported // records requests for unknown endpoints; may be nil
}

// API is the HTTP handler of one node.
type API struct {
	o          Options
	engine     *gin.Engine
	routes     []*middleware.Route
	safeParams middleware.SafeParams
	knownPaths map[string]bool // paths that are registered for at least one method

	rejectHandler http.Handler // rejects ambiguous paths before routing
}

// New returns an API that serves routes. It returns an error if a route is incomplete.
func New(o Options, routes ...[]middleware.Route) (*API, error) {
	defer silenceGin()()
	a := &API{o: o, engine: gin.New(), knownPaths: map[string]bool{}, rejectHandler: newRejectHandler()}
	a.engine.RedirectTrailingSlash = false
	a.engine.HandleMethodNotAllowed = false
	if err := a.engine.SetTrustedProxies(nil); err != nil {
		return nil, err
	}
	chain := a.middlewares()
	for _, row := range slices.Concat(routes...) {
		for _, r := range row.PerPath() {
			if err := a.addRoute(&r, chain); err != nil {
				return nil, err
			}
		}
	}
	a.safeParams = middleware.SafeParamsOf(o.ContextPath, a.routes)
	a.engine.NoRoute(a.unmatchedHandler())
	return a, nil
}

var ginModeMu sync.Mutex //nolint:gochecknoglobals // guards Gin's mode, which is global

// silenceGin suspends Gin's debug mode, which prints every route that is registered. The mode must
// be restored, because the server may run inside the tests of an application that also uses Gin.
func silenceGin() (restore func()) {
	ginModeMu.Lock()
	if !gin.IsDebugging() {
		ginModeMu.Unlock()
		return func() {}
	}
	gin.SetMode(gin.ReleaseMode)
	return func() {
		defer ginModeMu.Unlock()
		if gin.Mode() == gin.ReleaseMode {
			gin.SetMode(gin.DebugMode)
		}
	}
}

// middlewares returns the middleware chain shared by all routes, outermost first.
func (a *API) middlewares() []middleware.Middleware {
	o := &a.o
	perRoute := func(of func(*middleware.Route) middleware.Middleware) middleware.Middleware {
		return func(r *middleware.Route, next middleware.Handler) middleware.Handler {
			if m := of(r); m != nil {
				return m(r, next)
			}
			return next
		}
	}
	mw := []middleware.Middleware{o.Observer.Watch, middleware.Recover(o.Log)}
	if o.Distro != nil {
		mw = append(mw, o.Distro.Arrive())
	}
	delayOverLimit, rejectOverLimit := middleware.LimitRate(o.Limiter)
	limits := middleware.BodyLimits{MaxForm: o.MaxBody, MaxUpload: o.MaxUpload, Timeout: o.BodyTime, Dir: o.Uploads, Memory: o.Memory, Guard: o.Guard}
	mw = append(mw,
		o.Relay.WhileUnfit(o.Closing, &limits),
		a.requireReady(),
		delayOverLimit,
		limits.Parse(),
		perRoute(func(r *middleware.Route) middleware.Middleware { return r.Gate }),
		middleware.Audit(o.Audit, o.Masker, o.Log),
		middleware.Console(),
		o.Guard.Authorize(),
		o.Relay.ConfirmAccess(),
		middleware.LeaveBacklog,
		o.Guard.RejectCrossOrigin(),
		rejectOverLimit,
		perRoute(func(r *middleware.Route) middleware.Middleware { return r.Validate }),
		middleware.Intend(o.Intentions),
		o.Relay.ToHolder(),
	)
	if o.Distro != nil {
		mw = append(mw, o.Distro.Forward())
	}
	return append(mw, middleware.StreamProgress, a.awaitPeers(), o.Guard.Acting())
}

// addRoute validates r and registers it, wrapped in chain.
func (a *API) addRoute(r *middleware.Route, chain []middleware.Middleware) error {
	if err := r.Check(); err != nil {
		return fmt.Errorf("route table: %w", err)
	}
	if a.isDisabled(r.Module) {
		if !r.Stays {
			return nil // leave the route unregistered
		}
		r.Do = disabledHandler(r.Module)
	}
	path := a.o.ContextPath + r.Path
	var observe func(int, time.Time)
	if a.o.Requests != nil {
		observe = a.o.Requests.Observer(r.Method, path)
	}
	h := a.o.Observer.Trace(path, middleware.Serve(r, middleware.Chain(r, r.Do, chain...), observe))
	for _, m := range expandMethod(r.Method) {
		a.engine.Handle(m, path, h)
	}
	a.routes = append(a.routes, r)
	a.knownPaths[path] = true
	return nil
}

// Routes returns the registered routes, with one entry per path.
func (a *API) Routes() []*middleware.Route { return a.routes }

// ShortRequests returns the method and path of each route that is marked as Short.
func (a *API) ShortRequests() (all []string) {
	for _, r := range a.routes {
		if r.Short {
			all = append(all, r.Method+" "+a.o.ContextPath+r.Path)
		}
	}
	return all
}

// SafeParams returns the parameters whose values may be logged for a request.
func (a *API) SafeParams(method, path string) []string { return a.safeParams(method, path) }

// RedactRecord hides the parameters that an audit record's route does not declare safe, and the secrets in
// metadata. Records written by earlier releases may contain both.
func (a *API) RedactRecord(r *audit.Record) {
	r.Redact(a.safeParams(r.Method, r.Path))
	for name, value := range r.Params {
		r.Params[name] = a.o.Masker.HideMetadata(name, value).Shown
	}
	for _, value := range []*string{&r.Before, &r.After, &r.Error} {
		*value = a.o.Masker.HideMetadata("", *value).Shown
	}
}

// expandMethod returns the HTTP methods to register for a route's method. GET includes HEAD, which
// load balancers use; net/http omits the body.
func expandMethod(m string) []string {
	switch m {
	case middleware.Any:
		return []string{http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodDelete, http.MethodPatch}
	case http.MethodGet:
		return []string{m, http.MethodHead}
	default:
		return []string{m}
	}
}

// ServeHTTP implements http.Handler. It rejects ambiguous paths before routing. Where Nacos ignores
// a trailing slash, ServeHTTP removes it so that authorization sees one canonical path.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if a.o.HSTS {
		w.Header()["Strict-Transport-Security"] = hstsHeaderValue
	}
	p := r.URL.Path
	if bad := ambiguousSequence(r.URL); bad != "" {
		a.rejectHandler.ServeHTTP(w, r)
		return
	}
	if a.serveIndex(w, r) {
		return
	}
	if len(p) > 1 && p[len(p)-1] == '/' && !isStrictPath(strings.TrimPrefix(p, a.o.ContextPath)) {
		r.URL.Path = strings.TrimRight(p, "/")
	}
	a.engine.ServeHTTP(w, r)
}

// hstsHeaderValue tells browsers to use only TLS for one year.
var hstsHeaderValue = []string{"max-age=31536000"} //nolint:gochecknoglobals // read-only, allocated once
