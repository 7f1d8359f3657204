package auth

import (
	"context"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth/internal/policy"
)

// Parameters of login throttling. Failures are counted per user and address, so that a client
// cannot lock out clients at other addresses, and a client with the right password is not slowed
// down. A repeated password counts once, because it is no new guess.
const (
	failureWindow     = 5 * time.Minute
	maxFreeFailures   = 19 // logins are delayed once failures exceed this count
	minLoginDelay     = 250 * time.Millisecond
	maxLoginDelay     = 16 * time.Second
	maxThrottleKeys   = 100_000 // the most user and address pairs that are tracked; see loginThrottle.evict
	maxDelayedLogins  = 256     // concurrently delayed logins; further logins are rejected
	maxDelayDoublings = 6       // 250 ms · 2^6 = 16 s
	maxQueueDelay     = 2 * maxLoginDelay
)

// maxLoginNameBytes limits the username in a login. It exceeds the limit on local usernames,
// because LDAP names can be longer.
const maxLoginNameBytes = 256

// loginThrottle slows down password guessing with an exponential delay.
type loginThrottle struct {
	mu           sync.Mutex // guards the following fields
	attempts     map[throttleKey]*loginAttempts
	waitingCount int
}

// throttleKey is the user and address under which login failures are counted. Its strings are
// copies, so that it does not keep a request body in memory.
type throttleKey struct{ user, address string }

// newThrottleKey returns the key for a login. It ignores case and extra spaces in the username, as
// LDAP does, and treats an IPv6 /64 network as one address.
func newThrottleKey(user, address string) throttleKey {
	user = foldLoginName(user)
	if a, err := netip.ParseAddr(address); err == nil && a.Unmap().Is6() {
		const network = 64 // a site gets at least a /64
		if p, err := a.WithZone("").Prefix(network); err == nil {
			address = p.String()
		}
	}
	return throttleKey{strings.Clone(user), strings.Clone(address)}
}

func foldLoginName(user string) string {
	return strings.ToLower(strings.Join(strings.Fields(user), " "))
}

// loginAttempts tracks the logins for one key. Pending logins count as failures, so parallel guesses
// cannot avoid the delay. The first success releases all delayed logins.
type loginAttempts struct {
	failed      map[policy.Digest]int // failed logins in this window, by password
	pending     map[policy.Digest]int // logins in progress, by password
	windowStart time.Time
	next        time.Time     // when the most recently delayed login may proceed
	succeeded   chan struct{} // closed when a login succeeds
}

// guessCount returns the number of different passwords that have failed or are pending.
func (a *loginAttempts) guessCount() int {
	n := len(a.failed)
	for password := range a.pending {
		if a.failed[password] == 0 {
			n++
		}
	}
	return n
}

// release ends one pending login.
func (a *loginAttempts) release(password policy.Digest) {
	a.pending[password]--
	if a.pending[password] <= 0 {
		delete(a.pending, password)
	}
}

func newLoginThrottle() *loginThrottle {
	return &loginThrottle{attempts: map[throttleKey]*loginAttempts{}}
}

// begin delays a login according to the earlier failures. It fails if ctx is canceled or too many
// logins are waiting. If mayWait is false, it fails instead of waiting. After a nil result, the
// caller must call end or abandon.
func (t *loginThrottle) begin(ctx context.Context, p throttleKey, password policy.Digest, mayWait bool) error {
	for {
		a, d, err := t.reserve(p, password, time.Now(), mayWait)
		if err != nil || d == 0 {
			return err
		}
		again, err := t.sleep(ctx, a, password, d)
		if err != nil {
			return err
		}
		if !again {
			return nil
		}
	}
}

// reserve counts a login as pending, and returns how long it must wait. If the login would have to
// wait, reserve fails instead if mayWait is false, too many logins are waiting, or the wait would
// exceed maxQueueDelay.
func (t *loginThrottle) reserve(p throttleKey, password policy.Digest, now time.Time, mayWait bool) (*loginAttempts, time.Duration, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	a := t.attemptsFor(p, now)
	// A repeated password normally counts once. A caller that cannot wait sends its password with every request,
	// however, and each check may query LDAP, so its repeats are limited too.
	if a.guessCount() <= maxFreeFailures && (mayWait || a.failed[password]+a.pending[password] <= maxFreeFailures) {
		a.pending[password]++
		return a, 0, nil
	}
	// The delay doubles with each further wrong password, and starts when the previous delayed login proceeds.
	doublings := min(max(len(a.failed)-maxFreeFailures-1, 0), maxDelayDoublings)
	delay := min(minLoginDelay<<doublings, maxLoginDelay)
	at := now
	if a.next.After(at) {
		at = a.next
	}
	at = at.Add(delay)
	if !mayWait || t.waitingCount == maxDelayedLogins || at.Sub(now) > maxQueueDelay {
		return nil, 0, service.Errorf(service.TooMany, "too many failed logins; try again later").Because("login_throttled")
	}
	a.next = at
	a.pending[password]++
	t.waitingCount++
	return a, at.Sub(now), nil
}

// attemptsFor returns the attempts for p, and starts a new window if the last window has expired.
// The caller holds t.mu.
func (t *loginThrottle) attemptsFor(p throttleKey, now time.Time) *loginAttempts {
	a := t.attempts[p]
	if a == nil {
		if len(t.attempts) >= maxThrottleKeys {
			t.evict(now)
		}
		a = &loginAttempts{failed: map[policy.Digest]int{}, pending: map[policy.Digest]int{}, windowStart: now, succeeded: make(chan struct{})}
		t.attempts[p] = a
	}
	if now.Sub(a.windowStart) > failureWindow {
		clear(a.failed)
		a.windowStart = now
	}
	return a
}

// sleep waits out the delay of a reserved login. again is true if another login with the same key
// succeeded, in which case the caller must call reserve again.
func (t *loginThrottle) sleep(ctx context.Context, a *loginAttempts, password policy.Digest, d time.Duration) (again bool, err error) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-a.succeeded:
		again = true
	case <-ctx.Done():
		err = service.Wrap(service.Unavailable, ctx.Err(), "the login request was canceled or timed out while it was queued")
	}
	t.mu.Lock()
	t.waitingCount--
	if again || err != nil {
		a.release(password)
	}
	t.mu.Unlock()
	return again, err
}

// end records the result of a login.
func (t *loginThrottle) end(p throttleKey, password policy.Digest, success bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	a := t.attempts[p]
	switch {
	case a == nil: // evicted, or cleared by another login's success
	case success:
		close(a.succeeded)
		delete(t.attempts, p)
	default:
		a.release(password)
		a.failed[password]++
	}
}

// abandon releases a pending login whose caller gave up, without counting a failure.
func (t *loginThrottle) abandon(p throttleKey, password policy.Digest) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if a := t.attempts[p]; a != nil {
		a.release(password)
	}
}

// evict removes the keys whose window has expired. If the map is still 99% full, it clears the
// map, because the next logins would scan it again, and the throttle cannot slow down an attacker
// with that many addresses anyway. The caller holds t.mu.
func (t *loginThrottle) evict(now time.Time) {
	for p, a := range t.attempts {
		if now.Sub(a.windowStart) > failureWindow && len(a.pending) == 0 {
			delete(t.attempts, p)
		}
	}
	if len(t.attempts) >= maxThrottleKeys-maxThrottleKeys/100 {
		clear(t.attempts)
	}
}
