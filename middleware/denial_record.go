package middleware

import (
	"cmp"
	"errors"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/monitoring/clients"
)

// Denials returns the requests that were recently denied, or would have been denied.
func (g *Guard) Denials() *clients.Denials { return g.denials }

// shouldRecordDenial reports whether the failed check err belongs in Guard.denials. Every would-be
// denial does, because its caller notices nothing. A real denial does only if it denies a client
// access to a config, a service or a lock.
func shouldRecordDenial(a *Access, mode Mode, err error) bool {
	isClientAccess := a.Class == Client && (a.Resource == ConfigResource || a.Resource == NamingResource || a.Resource == auth.Lock)
	return denialOf(mode, err) != nil && (mode == Observe || isClientAccess)
}

// shouldRecordDenial is like the function of that name, but ignores browsers. The command line shows a
// real denial itself, so only its would-be denials are recorded.
func (q *Request) shouldRecordDenial(err error) bool {
	if !shouldRecordDenial(q.access, q.mode, err) || q.Route.WhoAmI || q.Route.ListsDenials {
		return false
	}
	agent := q.Header("User-Agent")
	isBrowser := strings.HasPrefix(agent, "Mozilla/") && !strings.Contains(agent, "PowerShell/")
	return !isBrowser && (q.mode == Observe || q.Header(consoleHeader) != "1")
}

// mayHaveDenied reports whether a denial may be recorded for the socket address remote. It neither
// locks nor allocates, so every allowed request can call it.
func (g *Guard) mayHaveDenied(remote string) bool {
	return g.denials.Any() && g.denials.MayHave(hostOf(remote))
}

func (q *Request) newSender() clients.Sender {
	return clients.Sender{Host: q.Address(), IP: q.ClientIP(), App: q.Caller().App, Agent: cmp.Or(q.Header("User-Agent"), q.Header("Client-Version"))}
}

func (q *Request) newAttempt(r auth.Resource, action auth.Action) *clients.Attempt {
	return &clients.Attempt{Sender: q.newSender(), Resource: q.access.narrow(r), Action: action, Observed: q.mode == Observe, Polls: q.polls()}
}

// polls reports whether q is a long poll, a heartbeat or the renewal of a subscription.
func (q *Request) polls() bool {
	udpPort := q.Params.Get("udpPort")
	return q.Header("Long-Pulling-Timeout") != "" || (udpPort != "" && udpPort != "0") || (q.Route.Heartbeat != nil && q.Route.Heartbeat(q))
}

func (c *Call) newAttempt(mode Mode) *clients.Attempt {
	return &clients.Attempt{
		Host: hostOf(c.Remote), Connection: c.Remote,
		Resource: c.Access.narrow(c.Resource), Action: authAction(c.Access.Action), Observed: mode == Observe,
	}
}

// reasonOfDenial classifies the failed check err. user is empty if authentication failed.
func reasonOfDenial(err error, user string, hasToken, hasPassword bool) clients.Reason {
	switch e, ok := errors.AsType[*service.Error](err); {
	case user != "":
		return clients.MissingPermission
	case ok && e.Key == "public_password":
		return clients.PublicPassword
	case hasToken:
		return clients.RejectedToken
	case hasPassword:
		return clients.RejectedPassword
	}
	return clients.NoCredentials
}

// recordRouteDenial records a denied request under the first of its resources that the caller cannot
// access.
func (g *Guard) recordRouteDenial(q *Request, err error) {
	if !q.shouldRecordDenial(err) {
		return
	}
	reason := clients.NoCredentials
	if q.User != "" || !q.lacksCredentials() {
		login := passwordLoginOf(q)
		reason = reasonOfDenial(err, q.User, q.hasToken() || auth.IsNamed(login.password), login.user != "")
	}
	_ = eachResource(q, q.access, func(r auth.Resource) error { // stops at the first denied resource
		a := q.newAttempt(r, authAction(q.access.Action))
		if q.User != "" && g.opts.Auth.Authorize(q.User, a.Resource, a.Action) == nil {
			return nil
		}
		g.denials.Record(a, q.User, reason)
		return err
	})
}

// recordCallDenial is the counterpart of recordRouteDenial for a request that has no HTTP route.
func (g *Guard) recordCallDenial(c *Call, mode Mode, user string, err error) {
	if !shouldRecordDenial(c.Access, mode, err) {
		return
	}
	if !service.Is(err, service.Forbidden) {
		user = "" // Omit a name that failed authentication; it may be a misplaced password.
	}
	hasPassword := c.Header("username") != ""
	hasToken := c.token() != "" || (hasPassword && auth.IsNamed(c.Header("password")))
	g.denials.Record(c.newAttempt(mode), user, reasonOfDenial(err, user, hasToken, hasPassword))
}

// clearRouteDenial forgets earlier denials of a request that has passed the check.
func (g *Guard) clearRouteDenial(q *Request) {
	if !g.mayHaveDenied(q.HTTP().RemoteAddr) {
		return
	}
	if q.Header(consoleHeader) == "1" { // An operator has logged in on the command line, and may not repeat earlier queries.
		g.denials.ClearAnonymousReads(new(q.newSender()))
	}
	_ = eachResource(q, q.access, func(r auth.Resource) error { // never fails
		g.denials.Clear(q.newAttempt(r, authAction(q.access.Action)))
		return nil
	})
}
