package middleware

import (
	"context"
	"crypto/subtle"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/middleware/machine"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/monitoring/clients"
)

// GuardOptions configures a Guard.
type GuardOptions struct {
	Auth       *auth.Service
	Client     Mode  // mode of the SDK routes
	Management Mode  // mode of the admin API, for which Observe is the same as Local
	Console    *Mode // mode of the console API; nil means the same as Management
	Dev        bool  // a development server, which treats every caller as local

	IdentityKey   string // name of the Nacos server identity header; empty disables it
	IdentityValue string

	Log *slog.Logger
	Reg prometheus.Registerer
}

// Guard authenticates callers and checks their permissions.
type Guard struct {
	opts           GuardOptions
	machine        *machine.Machine
	denials        *clients.Denials
	denialCounters [Management + 1][Enforce + 1]prometheus.Counter

	denialWarnings  [Enforce + 1]denialWarning // by effective mode
	lastHostWarning atomic.Int64               // when a Host mismatch was last logged, in Unix ns
}

// NewGuard returns a Guard and registers its counters.
func NewGuard(o GuardOptions) *Guard {
	c := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "pharos_auth_denied_total",
		Help: "Requests that were denied (mode enforce) or allowed only because no login was required (mode observe).",
	}, []string{"class", "mode"})
	o.Reg.MustRegister(c)
	g := &Guard{opts: o, machine: machine.New(machine.HostsPath()), denials: clients.NewDenials()}
	for class, name := range map[Class]string{Client: "client", Management: "management"} {
		g.denialCounters[class][Observe] = c.WithLabelValues(name, "observe")
		g.denialCounters[class][Enforce] = c.WithLabelValues(name, "enforce")
	}
	return g
}

// Authorize returns the middleware that authenticates and authorizes requests. It decides by the
// matched route, never by the request path. A request is not checked if its route is public, a
// peer forwarded it, or it carries the server identity header.
func (g *Guard) Authorize() Middleware {
	return func(r *Route, next Handler) Handler {
		if r.Access.Class == Public {
			return withDenialKey(next)
		}
		configured := g.configuredMode(r)
		return withDenialKey(func(q *Request) (any, error) {
			q.access = r.accessFor(&q.Params)
			q.configuredMode = configured
			if q.OnConsolePort() {
				q.configuredMode = max(configured, g.consoleMode())
				q.onGuardedConsole = g.RequiresConsoleLogin(q)
			}
			if q.FromPeer || g.hasServerIdentity(q.HTTP().Header.Get) {
				return next(q)
			}
			q.guard, q.mode = g, g.requestMode(q, q.configuredMode, q.access)
			if q.local == localCaller && !machine.IsLocalhost(q.HTTP().Host) {
				machine.ForbidEmbedding(q.Gin.Writer)
			}
			if err := g.admit(q); err != nil {
				return nil, q.setDeniedHeader(g.describeRouteDenial(q, err))
			}
			v, err := next(q)
			if err == nil {
				g.noteUnlisted(q)
			}
			return v, q.setDeniedHeader(err)
		})
	}
}

// admit checks a request and records the result. In an open mode, it returns nil even if the check
// fails.
func (g *Guard) admit(q *Request) error {
	err := g.checkWithRefresh(q.Context(), q.mode, func() error { return g.checkRequest(q) }, func() auth.Rejected {
		return auth.Rejected{User: q.User, Token: accessTokenOf(q), Address: q.Address()}
	})
	if err == nil {
		g.clearRouteDenial(q)
		return nil
	}
	g.noteMissingPermissions(q, err)
	g.recordRouteDenial(q, err)
	return g.denyRequest(q, err)
}

// checkWithRefresh returns the result of check. In Enforce mode, a missing permission or an expired
// token may be due to stale data, so it then refreshes the caller's account and, if anything
// changed, calls check again.
func (g *Guard) checkWithRefresh(ctx context.Context, mode Mode, check func() error, caller func() auth.Rejected) error {
	version := g.opts.Auth.Version()
	err := check()
	if err == nil || mode != Enforce {
		return err
	}
	maybeStale := service.Is(err, service.Forbidden) || errors.Is(err, auth.ErrExpired) || errors.Is(err, auth.ErrPublicPassword)
	if maybeStale && g.opts.Auth.Recheck(ctx, version, caller()) {
		return check()
	}
	return err
}

// hasServerIdentity reports whether a request has the configured Nacos server identity header. A
// User-Agent is never accepted as proof.
func (g *Guard) hasServerIdentity(header func(name string) string) bool {
	if g.opts.IdentityKey == "" || g.opts.IdentityValue == "" {
		return false
	}
	v := header(g.opts.IdentityKey)
	return v != "" && subtle.ConstantTimeCompare([]byte(v), []byte(g.opts.IdentityValue)) == 1
}

// checkRequest authenticates the caller, sets q.User, and checks the permission for every resource
// that the request could name. It skips the permission check if the route's Access leaves that to
// the handler.
func (g *Guard) checkRequest(q *Request) error {
	user, err := g.authenticate(q)
	if err != nil {
		return err
	}
	q.User = user
	a := q.access
	if a.Class == Client {
		g.opts.Auth.NoteClient(user, q.Header("User-Agent"))
	}
	if a.Each || a.Self || (a.Owners && g.opts.Auth.OwnsSome(user)) {
		return nil // The handler checks the permissions itself.
	}
	via := q.channel()
	return eachResource(q, a, func(r auth.Resource) error { return g.checkPermission(user, a, r, via) })
}

// checkPermission returns nil if user may perform the Access's action on r. It reports an allowed
// request to the auth service. A denial is not final, so the caller reports it.
func (g *Guard) checkPermission(user string, a *Access, r auth.Resource, via auth.Channel) error {
	needed, action := a.narrow(r), a.required(authAction(a.Action))
	if err := g.opts.Auth.Authorize(user, needed, action); err != nil {
		return err
	}
	g.opts.Auth.NoteRequest(user, needed, action, via, auth.Allowed)
	if a.Discovery && a.Action == Write {
		g.opts.Auth.Registers(user, r)
	}
	return nil
}

func authAction(a Action) auth.Action {
	if a == Write {
		return auth.Write
	}
	return auth.Read
}

// Sees reports whether the caller has read permission for r, and is always true unless
// authorization is enforced. Handlers use it to filter lists. It neither counts nor logs a denial.
func (q *Request) Sees(r auth.Resource) bool { return q.Allows(r, auth.Read) }

// Allows reports whether the caller may perform action on r, without counting or logging a denial.
// It is always true unless authorization is enforced for this request.
func (q *Request) Allows(r auth.Resource, action auth.Action) bool {
	return q.guard == nil || q.mode == Observe || q.guard.opts.Auth.Authorize(q.User, q.access.narrow(r), q.access.required(action)) == nil
}

// Rights returns the caller's permission on r, as shown in the console: auth.ReadWrite,
// auth.ReadPropose or auth.ReadOnly. It assumes that the caller may read r.
func (q *Request) Rights(r auth.Resource) string {
	switch {
	case q.Allows(r, auth.Write):
		return auth.ReadWrite
	case q.Allows(r, auth.Propose):
		return auth.ReadPropose
	}
	return auth.ReadOnly
}

// Viewer returns the caller as an auth.Viewer, which services use to filter their results by the
// caller's permissions.
func (q *Request) Viewer() auth.Viewer {
	if !q.Guarded() {
		return auth.Viewer{}
	}
	user := strings.Clone(q.User) // The viewer may outlive the request.
	return q.guard.opts.Auth.Viewer(&user)
}

// StillIn reauthenticates the caller of a long-running request. It returns an error if the
// credentials are no longer valid, or if authentication has since become required. It returns nil
// while authorization is not enforced for the request.
func (q *Request) StillIn() error {
	if q.guard == nil || q.guard.requestMode(q, q.configuredMode, q.access) != Enforce {
		return nil
	}
	if q.mode != Enforce { // The request began before an administrator existed, so it is unfiltered.
		return auth.ErrAnonymous
	}
	_, err := q.guard.authenticate(q)
	return err
}

// Asked reports whether permissions are checked for this request, even if only to count denials. If
// not, May always succeeds.
func (q *Request) Asked() bool { return q.guard != nil }

// Guarded reports whether authorization is enforced for this request.
func (q *Request) Guarded() bool { return q.guard != nil && q.mode == Enforce }

// Address returns the IP address of the socket that the request came from. It ignores
// headers, which any client can set.
func (q *Request) Address() string { return hostOf(q.Gin.Request.RemoteAddr) }

// hostOf strips the port, if any, from address.
func hostOf(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return address
}
