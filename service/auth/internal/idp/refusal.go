package idp

import (
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/service"
)

// Login errors. The console has a translated message for each key.
var (
	errDown = service.Errorf(service.Unavailable, "the identity provider is unavailable; try again later or log in with a local password").Keyed("sso_down")
	errBusy = service.Errorf(service.TooMany, "too many concurrent logins; try again in a moment").Keyed("sso_busy")
	// errMisconfigured is for failures that only the operator can fix.
	errRefused = service.Errorf(service.Unauthorized, "single sign-on failed, probably because it is misconfigured; see the server log for details").Keyed("sso_refused")
	errDenied  = service.Errorf(service.Unauthorized, "the login was denied at the identity provider").Keyed("sso_denied")

	// ErrLapsed is returned for a login attempt that has expired, was already used, or was started
	// elsewhere.
	ErrLapsed = service.Errorf(service.Unauthorized, "this login attempt has expired or is no longer valid; log in again").Keyed("sso_lapsed")
)

const (
	// logInterval rate-limits the log messages for each reason, because callers can trigger them at
	// will.
	reportEvery = time.Minute
	// maxDetailBytes limits untrusted text in a log message.
	maxDetail = 300
)

// tryLog reports whether reason may be logged now, and if so starts a new logInterval. Reasons are
// never evicted, so they must come from a small fixed set.
func (p *Provider) due(reason string) bool {
	v, _ := p.reported.LoadOrStore(reason, new(atomic.Int64))
	last, now := v.(*atomic.Int64), time.Now().UnixNano()
	was := last.Load()
	return now-was >= int64(reportEvery) && last.CompareAndSwap(was, now)
}

// ShouldLog limits a caller's log message about the provider to one per minute for each reason.
func (p *Provider) ShouldLog(reason string) bool { return p.due(reason) }

func short(text string) string { return strings.ToValidUTF8(text[:min(len(text), maxDetail)], "") }

func (p *Provider) down(err error) error {
	if p.due("down") {
		p.log.Warn("identity provider is unavailable; local passwords and cached signing keys still work", "issuer", p.o.Issuer, "error", short(err.Error()))
	}
	return errDown
}

// rejectToken logs why a token is rejected and returns the error. The messages start like those of
// Nacos, which clients recognize.
func (p *Provider) refuse(reason, detail string) error {
	if p.due(reason) {
		p.log.Warn("rejected single sign-on token", "reason", reason, "detail", short(detail))
	}
	if reason == "expired" {
		return service.Errorf(service.Unauthorized, "token expired!")
	}
	return service.Errorf(service.Unauthorized, "token invalid! wrong %s", reason)
}

// Declined converts an OAuth error code from the provider to a login error.
func (p *Provider) Declined(code, description string) error {
	switch code {
	case "access_denied":
		return errDenied
	case "expired_token":
		return ErrLapsed
	case "temporarily_unavailable", "server_error":
		return errDown
	}
	if p.due("login") {
		p.log.Warn("identity provider rejected login", "reason", short(code), "detail", short(description))
	}
	if code == "invalid_grant" {
		return ErrLapsed
	}
	return errRefused
}

// maxRequestsPerSecond limits each kind of provider request that unauthenticated callers can
// trigger on this node.
const perSecond = 50

type throttle struct {
	mu     sync.Mutex // guards the following fields
	second int64
	calls  int
}

func (t *throttle) allows() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if now := time.Now().Unix(); now != t.second {
		t.second, t.calls = now, 0
	}
	t.calls++
	return t.calls <= perSecond
}
