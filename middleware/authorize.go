package middleware

import (
	"context"
	"crypto/subtle"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/fleet"
)

// Mode decides what happens to a call that is not allowed.
type Mode uint8

// The modes.
const (
	// Off lets everything pass.
	Off Mode = iota
	// Observe lets everything pass, and logs and counts what Enforce would deny.
	Observe
	// Enforce denies.
	Enforce
)

// GuardOptions are what a Guard needs.
type GuardOptions struct {
	Auth       *auth.Service
	Client     Mode  // of routes for SDKs
	Management Mode  // of the admin API; Observe is Enforce from the first administrator on
	Console    *Mode // the same for the console's API; nil: as Management

	IdentityKey   string // a header that servers of a Nacos set-up send; "" for none
	IdentityValue string

	Log *slog.Logger
	Reg prometheus.Registerer
}

// Guard decides who may call a route.
type Guard struct {
	o        GuardOptions
	denials  *fleet.Denials // nil unless client authorization is enforced
	counters [Management + 1][Enforce + 1]prometheus.Counter

	reported   atomic.Int64 // unix ns of the last refused call that was logged at warn
	unreported atomic.Int64 // refused calls since
	hostWarned atomic.Int64 // unix ns of the last warning about a rewritten Host header
}

// NewGuard returns a Guard and registers its counters.
func NewGuard(o GuardOptions) *Guard {
	c := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "pharos_auth_denied_total",
		Help: "Requests that were denied (mode enforce) or would have been denied (mode observe).",
	}, []string{"class", "mode"})
	o.Reg.MustRegister(c)
	g := &Guard{o: o}
	if o.Client == Enforce {
		g.denials = fleet.NewDenials()
	}
	for class, name := range map[Class]string{Client: "client", Management: "management"} {
		g.counters[class][Observe] = c.WithLabelValues(name, "observe")
		g.counters[class][Enforce] = c.WithLabelValues(name, "enforce")
	}
	return g
}

var (
	errNotLocal = &service.Error{
		Code: service.Forbidden,
		Msg:  "until an administrator exists, this operation is allowed only from the server's own machine; create the first administrator and log in",
	}
	errCredentials = &service.Error{
		Code: service.Unauthorized,
		Msg:  "this operation handles credentials, so it requires a login even when authorization is off; log in, or create the first administrator if none exists",
	}
)

// Authorize returns the middleware. It runs after routing, and decides by the matched
// route, never by the path.
func (g *Guard) Authorize() Middleware {
	return func(r *Route, next Handler) Handler {
		if r.Access.Class == Public {
			return next
		}
		own := g.switchOf(r)
		return func(q *Request) (any, error) {
			q.access, q.switched = r.access(&q.Params), own
			if q.OnConsolePort() {
				q.switched, q.veiled = max(own, g.console()), g.Closed()
			}
			mode := g.modeBy(q.switched, q.access)
			if mode == Off || q.FromPeer || g.fromServer(q.HTTP().Header.Get) {
				return next(q)
			}
			q.guard, q.mode = g, mode
			if mode == Observe && q.access.Class == Management && q.access.Early == Local && !q.Local() {
				q.mode = Enforce
				return nil, g.denied(q, errNotLocal)
			}
			if err := g.decide(q.Context(), mode, func() error { return g.check(q) }); err != nil {
				if err = g.denied(q, err); err != nil {
					g.recordRouteDenial(q, err)
					return nil, q.setDeniedHeader(g.describeRouteDenial(q, err))
				}
			}
			g.clearRouteDenial(q)
			v, err := next(q)
			return v, q.setDeniedHeader(err)
		}
	}
}

// decide returns the result of check. If that is a refusal which a change on another
// node could have reversed, it calls check again with the latest users and permissions.
func (g *Guard) decide(ctx context.Context, mode Mode, check func() error) error {
	version := g.o.Auth.Version()
	err := check()
	if err != nil && mode == Enforce && (service.Is(err, service.Forbidden) || errors.Is(err, auth.ErrExpired)) && g.o.Auth.Fresh(ctx, version) {
		return check()
	}
	return err
}

// fromServer reports whether the headers of a call have the identity that the operator
// has set for the servers of a Nacos set-up. A User-Agent proves nothing.
func (g *Guard) fromServer(header func(name string) string) bool {
	if g.o.IdentityKey == "" || g.o.IdentityValue == "" {
		return false
	}
	v := header(g.o.IdentityKey)
	return v != "" && subtle.ConstantTimeCompare([]byte(v), []byte(g.o.IdentityValue)) == 1
}

func (g *Guard) check(q *Request) error {
	user, err := g.identify(q)
	if q.access.Credentials && q.switched == Off && errors.Is(err, auth.ErrAnonymous) {
		return errCredentials
	} else if err != nil {
		return err
	}
	q.User = user
	a := q.access
	if a.Each || a.Self || a.Owners && g.o.Auth.OwnsSome(user) {
		return nil // the handler asks about each resource
	}
	return eachResource(q, a, func(r auth.Resource) error { return g.permit(user, a, r) })
}

// permit returns nil if user has the access to r.
func (g *Guard) permit(user string, a *Access, r auth.Resource) error {
	err := g.o.Auth.Authorize(user, a.narrowed(r), action(a.Action))
	if err == nil && a.Discovery && a.Action == Write {
		g.o.Auth.Registers(user, r)
	}
	return err
}

func action(a Action) auth.Action {
	if a == Write {
		return auth.Write
	}
	return auth.Read
}

// denied returns the caller's error for a refusal, nil if refusals are only counted.
func (g *Guard) denied(q *Request, err error) error {
	if q.Route.WhoAmI && q.mute() && q.Cookie(SessionCookie) == "" {
		q.anonymous = true
		if q.mode == Observe {
			return nil
		}
		return &PageError{Status: http.StatusForbidden, Msg: auth.ErrAnonymous.Msg, Code: auth.ErrAnonymous.Code}
	}
	return g.refuse(q.Context(), q.access.Class, q.mode, err, q.Arrived, func() []any {
		return []any{"method", q.Gin.Request.Method, "path", q.Gin.Request.URL.Path, "user", q.User, "address", q.Address()}
	})
}

// refuse counts and logs the refusal of a call that who describes, and returns the
// caller's error, nil if refusals are only counted.
func (g *Guard) refuse(ctx context.Context, class Class, mode Mode, err error, now time.Time, who func() []any) error {
	e, ok := err.(*service.Error) //nolint:errorlint // ours, not wrapped
	if !ok || mode != Observe && e.Code != service.Unauthorized && e.Code != service.Forbidden {
		return err
	}
	g.counters[class][mode].Inc()
	g.report(ctx, mode, e.Msg, now, who)
	if mode == Observe {
		return nil
	}
	return &PageError{Status: http.StatusForbidden, Msg: e.Msg, Code: e.Code}
}

// reportEvery is how often one refused call is logged on behalf of all.
const reportEvery = time.Minute

// report logs a refused call: each one at debug, and one per minute at warn with the
// number of calls that it represents.
func (g *Guard) report(ctx context.Context, mode Mode, reason string, now time.Time, who func() []any) {
	n := g.unreported.Add(1)
	level := slog.LevelDebug
	if last := g.reported.Load(); now.UnixNano()-last >= int64(reportEvery) && g.reported.CompareAndSwap(last, now.UnixNano()) {
		g.unreported.Add(-n)
		level = slog.LevelWarn
	}
	if !g.o.Log.Enabled(ctx, level) {
		return
	}
	msg := "calls are denied"
	if mode == Observe {
		msg = "calls would be denied if auth were enforced"
	}
	g.o.Log.Log(ctx, level, msg, append([]any{"calls", n, "reason", reason}, who()...)...) //nolint:sloglint // one of two constant texts
}

// Sees reports whether the caller may read r, for handlers that leave the rest out of a
// list. Nothing is counted or logged.
func (q *Request) Sees(r auth.Resource) bool { return q.Allows(r, auth.Read) }

// Allows is Sees for any action.
func (q *Request) Allows(r auth.Resource, action auth.Action) bool {
	return q.guard == nil || q.mode == Observe || q.guard.o.Auth.Authorize(q.User, q.access.narrowed(r), action) == nil
}

// Rights returns the rights of a caller who may read r, as the console shows them.
func (q *Request) Rights(r auth.Resource) string {
	if q.Allows(r, auth.Write) {
		return auth.ReadWrite
	}
	return auth.ReadOnly
}

// Viewer returns the caller for services that leave out of their answers what the caller
// may not see.
func (q *Request) Viewer() auth.Viewer {
	if !q.Guarded() {
		return auth.Viewer{}
	}
	user := strings.Clone(q.User) // the viewer may outlive the request
	return q.guard.o.Auth.Viewer(&user)
}

// StillIn authenticates the caller of a long request again, and returns an error if the
// request would be refused now.
func (q *Request) StillIn() error {
	if q.guard == nil || q.guard.modeBy(q.switched, q.access) != Enforce {
		return nil
	}
	if q.mode != Enforce { // it began before there was an administrator, and is not filtered
		return auth.ErrAnonymous
	}
	_, err := q.guard.identify(q)
	return err
}

// Asked reports whether May checks anything.
func (q *Request) Asked() bool { return q.guard != nil }

// Guarded reports whether the caller had to authenticate.
func (q *Request) Guarded() bool { return q.guard != nil && q.mode == Enforce }

// Address returns the IP address of the socket that the request came from. It ignores
// headers, which any client can set.
func (q *Request) Address() string { return hostOf(q.Gin.Request.RemoteAddr) }

// hostOf returns an address without its port, if it has one.
func hostOf(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return address
}
