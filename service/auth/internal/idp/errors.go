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
	errMisconfigured = service.Errorf(service.Unauthorized, "single sign-on failed, probably because it is misconfigured; see the server log for details").Keyed("sso_refused")
	errDenied        = service.Errorf(service.Unauthorized, "the login was denied at the identity provider").Keyed("sso_denied")

	// ErrLapsed is returned for a login attempt that has expired, was already used, or was started
	// by another client.
	ErrLapsed = service.Errorf(service.Unauthorized, "this login attempt has expired or is no longer valid; log in again").Keyed("sso_lapsed")
)

const (
	// logInterval rate-limits the log messages for each reason, because callers can trigger them at
	// will.
	logInterval = time.Minute
	// maxDetailBytes limits untrusted text in a log message.
	maxDetailBytes = 300
)

// tryLog reports whether reason may be logged now, and if so starts a new logInterval. Reasons are
// never evicted, so they must come from a small fixed set.
func (p *Provider) tryLog(reason string) bool {
	v, _ := p.lastLogged.LoadOrStore(reason, new(atomic.Int64))
	last, now := v.(*atomic.Int64), time.Now().UnixNano()
	previous := last.Load()
	return now-previous >= int64(logInterval) && last.CompareAndSwap(previous, now)
}

// ShouldLog limits a caller's log message about the provider to one per minute for each reason.
func (p *Provider) ShouldLog(reason string) bool { return p.tryLog(reason) }

func truncateDetail(text string) string {
	return strings.ToValidUTF8(text[:min(len(text), maxDetailBytes)], "")
}

// reportDown logs err, at most once per logInterval, and returns errDown.
func (p *Provider) reportDown(err error) error {
	if p.tryLog("down") {
		p.log.Warn("identity provider is unavailable; local passwords and cached signing keys still work", "issuer", p.o.Issuer, "error", truncateDetail(err.Error()))
	}
	return errDown
}

// rejectToken logs why a token is rejected, at most once per logInterval for each reason, and
// returns the error. The error messages start like those of Nacos, which clients recognize.
func (p *Provider) rejectToken(reason, detail string) error {
	if p.tryLog(reason) {
		p.log.Warn("rejected single sign-on token", "reason", reason, "detail", truncateDetail(detail))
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
	if p.tryLog("login") {
		p.log.Warn("identity provider rejected login", "reason", truncateDetail(code), "detail", truncateDetail(description))
	}
	if code == "invalid_grant" {
		return ErrLapsed
	}
	return errMisconfigured
}

// maxRequestsPerSecond limits each kind of provider request that unauthenticated callers can
// trigger on this node.
const maxRequestsPerSecond = 50

type rateLimiter struct {
	mu           sync.Mutex // guards the following fields
	windowSecond int64
	callCount    int
}

func (l *rateLimiter) allow() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now := time.Now().Unix(); now != l.windowSecond {
		l.windowSecond, l.callCount = now, 0
	}
	l.callCount++
	return l.callCount <= maxRequestsPerSecond
}
