package middleware

import (
	"errors"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/monitoring/clients"
)

// Denials returns the requests that were recently denied, or would have been denied.
func (g *Guard) Denials() *clients.Denials { return g.denials }

// commandLineHeader marks the requests of the pharos command.
const commandLineHeader = "Pharos-Command-Line"

// isBrowser reports whether q comes from a browser, whose user sees a denial immediately.
func (q *Request) isBrowser() bool {
	agent := q.Header("User-Agent")
	return strings.HasPrefix(agent, "Mozilla/") && !strings.Contains(agent, "PowerShell/")
}

// shouldRecordDenial reports whether the failed check err belongs in Guard.denials. It ignores browsers.
// The command line shows a real denial itself, so only its would-be denials are recorded, and the denials
// of the requests that it sends as an SDK.
func (q *Request) shouldRecordDenial(err error) bool {
	if denialOf(q.mode, err) == nil || q.Route.WhoAmI || q.Route.ListsDenials || q.isBrowser() {
		return false
	}
	return q.mode == Observe || (q.Header(consoleHeader) != "1" && (q.access.Class == Client || q.Header(commandLineHeader) == ""))
}

// mayHaveDenied reports whether a denial may be recorded for the socket address remote. It neither
// locks nor allocates, so every allowed request can call it.
func (g *Guard) mayHaveDenied(remote string) bool {
	return g.denials.Any() && g.denials.MayHave(hostOf(remote))
}

// mayHaveDenial is like Guard.mayHaveDenied for the sender of q, which may be one of many behind a proxy.
func (g *Guard) mayHaveDenial(q *Request) bool {
	return g.denials.Any() && g.denials.MayHaveIP(q.reportedIP())
}

// newSender returns the sender of q. Its strings share memory with the request.
func (q *Request) newSender() clients.Sender {
	caller, agent := q.Caller(), q.Header("User-Agent")
	if agent == "" {
		agent = q.Header("Client-Version")
	}
	return clients.Sender{Host: caller.Address, IP: q.reportedIP(), App: caller.App, Agent: agent}
}

func (q *Request) newAttempt(r auth.Resource, action auth.Action) clients.Attempt {
	a := clients.Attempt{Sender: q.newSender(), User: q.User, Resource: q.access.narrow(r), Action: action, Observed: q.mode == Observe, Polls: q.polls()}
	if q.access.Class == Management {
		a.Endpoint = q.Route.Path
	}
	return a
}

// polls reports whether q is a long poll, a heartbeat or the renewal of a subscription.
func (q *Request) polls() bool {
	udpPort := q.Params.Get("udpPort")
	return q.Header("Long-Pulling-Timeout") != "" || (udpPort != "" && udpPort != "0") || (q.Route.Heartbeat != nil && q.Route.Heartbeat(q))
}

func (c *Call) newAttempt(mode Mode, user string) clients.Attempt {
	a := clients.Attempt{
		Host: hostOf(c.Remote), Connection: c.Remote, IP: c.Reported[0], App: c.App, Agent: c.Client, User: user,
		Resource: c.Access.narrow(c.Resource), Action: authAction(c.Access.Action), Observed: mode == Observe,
	}
	switch c.Name {
	case "ConfigBatchListenRequest", "SubscribeServiceRequest", "InstanceRequest", "BatchInstanceRequest":
		a.Polls = true
	}
	return a
}

// existingAccount returns name if an account has that name, and otherwise "". Other text can be a
// misplaced password.
func (g *Guard) existingAccount(name string) string {
	if name == "" || !g.opts.Auth.Exists(name) {
		return ""
	}
	return name
}

// RecordLogin adds a failed login as user to the denials, or removes it after a success. err is the result
// of the login. A failure is only a would-be denial while clients need no login.
func (g *Guard) RecordLogin(q *Request, user string, err error) {
	switch {
	case err == nil && g.mayHaveDenial(q):
		g.denials.Clear(clients.LoginAttempt(q.newSender(), g.existingAccount(user), false))
	case denialOf(Enforce, err) != nil && !q.isBrowser() && q.Header(commandLineHeader) == "":
		reason := clients.FailedLogin
		if errors.Is(err, auth.ErrPublicPassword) {
			reason = clients.PublicPassword
		}
		g.denials.Record(clients.LoginAttempt(q.newSender(), g.existingAccount(user), !g.EnforcesClients()), reason)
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
	reason, account := clients.NoCredentials, ""
	if q.User != "" || !q.lacksCredentials() {
		login := passwordLoginOf(q)
		reason = reasonOfDenial(err, q.User, q.hasToken() || auth.IsNamed(login.password), login.user != "")
		if reason == clients.RejectedPassword {
			account = g.existingAccount(login.user)
		}
	}
	_ = eachResource(q, q.access, func(r auth.Resource) error { // stops at the first denied resource
		a := q.newAttempt(r, authAction(q.access.Action))
		if q.User != "" && g.opts.Auth.Authorize(q.User, a.Resource, a.Action) == nil {
			return nil
		}
		a.Login = account
		g.denials.Record(&a, reason)
		return err
	})
}

// recordCallDenial is the counterpart of recordRouteDenial for a request that has no HTTP route.
func (g *Guard) recordCallDenial(c *Call, mode Mode, user string, err error) {
	if denialOf(mode, err) == nil {
		return
	}
	if !service.Is(err, service.Forbidden) {
		user = "" // Omit a name that failed authentication; it may be a misplaced password.
	}
	hasPassword := c.Header("username") != ""
	hasToken := c.token() != "" || (hasPassword && auth.IsNamed(c.Header("password")))
	a, reason := c.newAttempt(mode, user), reasonOfDenial(err, user, hasToken, hasPassword)
	if reason == clients.RejectedPassword {
		a.Login = g.existingAccount(c.Header("username"))
	}
	g.denials.Record(&a, reason)
}

// clearRouteDenial forgets earlier denials of a request that has passed the check.
func (g *Guard) clearRouteDenial(q *Request) {
	if !g.mayHaveDenial(q) {
		return
	}
	if q.Header(consoleHeader) == "1" { // An operator has logged in on the command line, and may not repeat earlier queries.
		g.denials.ClearAnonymousReads(new(q.newSender()))
	}
	_ = eachResource(q, q.access, func(r auth.Resource) error { // never fails
		a := q.newAttempt(r, authAction(q.access.Action))
		g.denials.Clear(&a)
		return nil
	})
}

// recordResourceCheck updates the denials with err, the result of a handler's permission check for r.
func (q *Request) recordResourceCheck(r auth.Resource, action auth.Action, err error) {
	switch g := q.guard; {
	case err != nil && q.User != "":
		if q.shouldRecordDenial(err) {
			a := q.newAttempt(r, action)
			g.denials.Record(&a, clients.MissingPermission)
		}
	// Authorize has already recorded a failed authentication. If a long poll names the config that its sender
	// has read, the entry of the poll represents the read too, and expires when the sender stops.
	case g.mayHaveDenial(q) && (err == nil || q.polls()):
		a := q.newAttempt(r, action)
		g.denials.Clear(&a)
	}
}
