package middleware

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/middleware/machine"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

// loginAdvice explains a failed authentication. It is the same for every reason, so that it does not
// reveal which users exist.
// For 0.9.0: its command line recognizes the first sentence, and the end of msgAlwaysLogin.
const loginAdvice = "Login required. POST a valid username and password to /v1/auth/login under the context path, " +
	"and send the returned accessToken as a parameter or header."

// The parts of the messages for a caller without valid credentials.
const (
	msgOwnMachineOnly = "until an administrator exists, only the server's own machine may send this request"
	msgLoginRequired  = "this server requires a login, because it has an administrator; send a valid username and password, or a token"
	msgAlwaysLogin    = "this operation changes accounts or handles credentials, so it requires a login even when other requests do not; " +
		"log in, or create the first administrator if none exists"
	adviceSetup = "; create the first administrator with the one-time code from the server's log, " +
		"in the console or with pharos login --create-admin --code CODE, and log in"
	adviceObserve = "; to admit clients without a login, start the server with pharos.auth.mode=observe"
)

// denial describes a failed check, for the response and the log.
type denial struct {
	access     *Access
	management Mode // the configured management mode
	mode       Mode // the effective mode
	err        error
	at         time.Time
	notLocal   func() error // returns why the caller is not local
	attrs      func() []any // returns the log attributes that describe the request
}

// denyRequest handles an HTTP request that failed authorization. It returns the error for the
// client, or nil in Observe mode.
func (g *Guard) denyRequest(q *Request, err error) error {
	// A request without credentials to a WhoAmI route is not counted, logged or audited.
	if q.Route.WhoAmI && q.lacksCredentials() && q.Cookie(SessionCookie) == "" {
		q.anonymous = true
		if q.mode == Observe {
			return nil
		}
		return &PageError{Status: http.StatusForbidden, Msg: auth.ErrAnonymous.Msg, Code: auth.ErrAnonymous.Code}
	}
	r := q.HTTP()
	return g.deny(q.Context(), &denial{
		access: q.access, management: q.configuredMode, mode: q.mode, err: err, at: q.Arrived,
		notLocal: func() error { return g.checkLocal(r) },
		attrs: func() []any {
			return []any{"method", r.Method, "path", r.URL.Path, "user", q.User, "address", q.Address(), "client", q.ClientIP(), "credentials", !q.lacksCredentials()}
		},
	})
}

// denyCall is the counterpart of denyRequest for a request that has no HTTP route.
func (g *Guard) denyCall(ctx context.Context, c *Call, mode Mode, user string, err error) error {
	return g.deny(ctx, &denial{
		access: c.Access, management: g.strictestMode(), mode: mode, err: err, at: time.Now(),
		notLocal: func() error { return g.checkLocalCall(c) },
		attrs:    func() []any { return []any{"call", c.Name, "user", user, "address", c.Remote} },
	})
}

// denialOf returns the failed check err as a denial, or nil if it is another kind of failure. In
// Observe mode, every *service.Error counts as a denial.
func denialOf(mode Mode, err error) *service.Error {
	e, ok := errors.AsType[*service.Error](err)
	if !ok || (mode != Observe && e.Code != service.Unauthorized && e.Code != service.Forbidden) {
		return nil
	}
	return e
}

// deny counts and logs a denial, and returns the error for the client, or nil in Observe mode.
// Errors that are not denials are returned unchanged.
func (g *Guard) deny(ctx context.Context, d *denial) error {
	e := denialOf(d.mode, d.err)
	if e == nil {
		return d.err
	}
	g.denialCounters[d.access.Class][d.mode].Inc()
	if d.mode == Observe {
		g.logDenial(ctx, d, e.Msg)
		return nil
	}
	page := &PageError{Status: http.StatusForbidden, Msg: e.Msg, Code: e.Code, Key: credentialKey(d.err), reason: auth.FailureReason(d.err)}
	if errors.Is(d.err, auth.ErrAnonymous) {
		g.explainMissingLogin(d, page)
	}
	g.logDenial(ctx, d, page.Msg)
	return page
}

// explainMissingLogin tells a caller without valid credentials how to get in. If a setting requires
// the login, the message stays as in Nacos.
func (g *Guard) explainMissingLogin(d *denial, page *PageError) {
	isClient := d.access.Class == Client
	switch mode := g.accessMode(d.management, d.access); {
	case mode == Local && !g.enforces(mode):
		page.Msg = msgOwnMachineOnly
		if reason := d.notLocal(); reason != nil && !errors.Is(reason, machine.ErrRemote) {
			page.Msg += " (" + reason.Error() + ")"
		}
		page.Msg += adviceSetup
		if isClient {
			page.Msg += adviceObserve
		}
		page.Code, page.NeedsAdmin = service.Forbidden, true // no account can log in yet
	case isClient && mode == Local:
		page.Msg = msgLoginRequired + adviceObserve
	case !isClient && (d.management == Off || (d.management != Enforce && !g.opts.Auth.Settled())):
		page.Msg, page.Key = msgAlwaysLogin, "always_login"
	}
}

// warnInterval is the minimum time between warnings of the same kind.
const warnInterval = time.Minute

// denialWarning limits the warnings about one kind of denial.
type denialWarning struct {
	last    atomic.Int64 // time of the last warning, in Unix ns
	denials atomic.Int64 // denials since that warning
}

// logDenial logs a denial at debug level. Once per warnInterval, it logs a warning instead, with
// the number of denials since the previous warning. An allowed request causes a warning only if
// the operator has chosen Observe.
func (g *Guard) logDenial(ctx context.Context, d *denial, reason string) {
	level, n := slog.LevelDebug, int64(1)
	if d.mode == Enforce || g.accessMode(d.management, d.access) == Observe {
		w, now := &g.denialWarnings[d.mode], d.at.UnixNano()
		n = w.denials.Add(1)
		if last := w.last.Load(); now-last >= int64(warnInterval) && w.last.CompareAndSwap(last, now) {
			w.denials.Add(-n)
			level = slog.LevelWarn
		}
	}
	if !g.opts.Log.Enabled(ctx, level) {
		return
	}
	msg := "calls are denied"
	if d.mode == Observe {
		msg = "calls would be denied if auth were enforced"
	}
	g.opts.Log.Log(ctx, level, msg, append([]any{"calls", n, "reason", reason}, d.attrs()...)...) //nolint:sloglint // msg is one of two constants
}
