package clients

import (
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

// How long a denial is retained after its last occurrence.
const (
	// ObservedTTL applies to a single HTTP request that would be denied, and to a denied management call
	// without valid credentials, so that a daily job stays listed.
	ObservedTTL = 24 * time.Hour
	// PollTTL is the time without a poll or heartbeat after which an HTTP client counts as stopped.
	PollTTL = time.Minute

	denialTTL = 10 * time.Minute // applies to the other real denials, and to failed logins
)

// Limits on the strings that a client supplies, in bytes.
const (
	maxDenialStringLength = 256
	maxDenialNameLength   = 512 // the longest valid service name
)

// Reason says why a request was denied.
type Reason string

// Values of Reason. All except MissingPermission mean that authentication failed.
const (
	MissingPermission Reason = "missing_permission"
	NoCredentials     Reason = "no_credentials"
	RejectedToken     Reason = "rejected_token"
	RejectedPassword  Reason = "rejected_password"
	PublicPassword    Reason = "public_password"
	FailedLogin       Reason = "failed_login"
)

// Sender identifies the source of a request.
type Sender struct {
	Host           string // IP address of the socket
	Connection     string // gRPC only: address of the socket, with its port
	IP, App, Agent string // as the client reports them
}

// key returns the part of s that tells it apart from other senders.
func (s *Sender) key() Sender {
	if s.Connection != "" {
		return Sender{Connection: s.Connection}
	}
	return *s
}

// withoutConnection returns the sender that outlasts the gRPC connection of s.
func (s *Sender) withoutConnection() Sender { return Sender{s.Host, "", s.IP, s.App, s.Agent} }

func (s *Sender) clone() Sender {
	return Sender{strings.Clone(s.Host), strings.Clone(s.Connection), strings.Clone(s.IP), strings.Clone(s.App), strings.Clone(s.Agent)}
}

// Attempt is a client's request for access to a resource. It contains no credentials.
type Attempt struct {
	Sender

	User     string // the authenticated user; empty if authentication failed
	Login    string // the existing account whose password was rejected
	Resource auth.Resource
	Action   auth.Action
	Endpoint string // the path of a management call; empty for the requests of SDKs
	Observed bool   // the request was allowed, because it needed no login
	Polls    bool   // a running client repeats the request within PollTTL, or after it reconnects
}

// loginResource is the fixed resource of a login attempt.
const loginResource = "login"

// LoginAttempt returns the Attempt of a login. account must be empty unless it names an existing
// account, because other text can be a misplaced password.
func LoginAttempt(from Sender, account string, observed bool) *Attempt {
	return &Attempt{Sender: from, Login: account, Resource: auth.Resource{Fixed: loginResource, Name: account}, Action: auth.Read, Observed: observed}
}

func (a *Attempt) isLogin() bool { return a.Resource.Fixed == loginResource }

// registers reports whether a is the registration or the heartbeat of an instance.
func (a *Attempt) registers() bool {
	return a.Action == auth.Write && a.Resource.Kind == auth.Discovery && a.Endpoint == ""
}

func truncate(s string) string { return s[:min(len(s), maxDenialStringLength)] }

// normalize limits the strings of a, and gives the public namespace one spelling.
func (a *Attempt) normalize() {
	r := &a.Resource
	a.IP, a.App, a.Agent, a.Login = truncate(a.IP), truncate(a.App), truncate(a.Agent), truncate(a.Login)
	r.Namespace, r.Group, r.Name = truncate(r.Namespace), truncate(r.Group), r.Name[:min(len(r.Name), maxDenialNameLength)]
	if r.Namespace == service.PublicNamespace {
		r.Namespace = ""
	}
}

// deniedAttempt is an attempt that was denied, or would have been. Its fields are exported for the file.
type deniedAttempt struct {
	Attempt

	Reason      Reason
	First, Last int64 // times of the current series of denials, in Unix ns
	Count       int   // number of denials in that series

	// StandsIn means that the entry also represents requests of its sender for which there was no room.
	// Only its expiry removes it.
	StandsIn bool
}

// cloneStrings copies the strings of e that can share memory with a request, except for the sender.
func (e *deniedAttempt) cloneStrings() {
	r := &e.Resource
	e.User, e.Login = strings.Clone(e.User), strings.Clone(e.Login)
	r.Namespace, r.Group, r.Name = strings.Clone(r.Namespace), strings.Clone(r.Group), strings.Clone(r.Name)
}

// isFor reports whether e records the same access as a. A real denial matches in any namespace, so
// that a client that corrects its namespace clears it.
func (e *deniedAttempt) isFor(a *Attempt) bool {
	x, y := &e.Resource, &a.Resource
	return x.Name == y.Name && e.Action == a.Action && x.Kind == y.Kind && x.Group == y.Group && x.Fixed == y.Fixed &&
		e.Endpoint == a.Endpoint && (!e.Observed || x.Namespace == y.Namespace)
}

// isObservedPoll reports whether e is a would-be denial that an HTTP client repeats.
func (e *deniedAttempt) isObservedPoll() bool { return e.Observed && e.Polls && e.Connection == "" }

// isClearedBy reports whether the request a shows that e is resolved. Another account's request never
// does. A poll is left to expire, because a may come from another application on the same host.
func (e *deniedAttempt) isClearedBy(a *Attempt) bool {
	return e.isFor(a) && (e.User == "" || e.User == a.User) && !e.isObservedPoll() && !e.StandsIn
}

// lastsADay reports whether e is retained for ObservedTTL, once its connection has closed.
func (e *deniedAttempt) lastsADay() bool {
	return !e.Polls && !e.isLogin() && (e.Observed || (e.Endpoint != "" && e.User == ""))
}

func (e *deniedAttempt) ttl() time.Duration {
	switch {
	case e.lastsADay():
		return ObservedTTL
	case e.Observed && e.Polls:
		return PollTTL
	}
	return denialTTL
}

// isExpired reports whether e has expired at now, in Unix ns. A would-be denial on a connection lasts as
// long as the connection, because an idle client sends no requests.
func (e *deniedAttempt) isExpired(now int64) bool {
	return (!e.Observed || e.Connection == "") && time.Duration(now-e.Last) >= e.ttl()
}

// repeat records another denial at now, in Unix ns. After a pause, a new series begins.
func (e *deniedAttempt) repeat(now int64) {
	if time.Duration(now-e.Last) >= denialTTL {
		e.First, e.Count = now, 0
	}
	e.Last = now
	e.Count++
}

// minDenialWindow is how long a denial that does not repeat is reported as a problem.
const minDenialWindow = time.Minute

// isOngoing reports whether e is still reported as a problem. After its last occurrence, a denial
// is reported for as long as it had been repeating, and at least for minDenialWindow.
func (e *deniedAttempt) isOngoing() bool {
	return time.Since(time.Unix(0, e.Last)) < max(minDenialWindow, e.repeatedFor())
}

func (e *deniedAttempt) repeatedFor() time.Duration { return time.Duration(e.Last - e.First) }
