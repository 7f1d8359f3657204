package auth

import (
	"context"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/service"
)

// Parameters of login throttling. Failures are counted per user and address, so that a client
// cannot lock out clients at other addresses, and a client with the right password is not slowed
// down.
const (
	guardWindow   = 5 * time.Minute
	guardFree     = 19 // logins are delayed once failures exceed this count
	guardStep     = 250 * time.Millisecond
	guardLongest  = 16 * time.Second
	guardPairs    = 100_000 // tracked keys; see loginThrottle.evict
	guardWaiting  = 256     // concurrently delayed logins; further logins are rejected
	guardDoubling = 6       // 250 ms · 2^6 = 16 s
	guardQueue    = 2 * guardLongest
)

// maxLoginNameBytes limits the username in a login. It exceeds the limit on local usernames,
// because LDAP names can be longer.
const maxLogin = 256

// loginThrottle slows down password guessing with an exponential delay.
type guard struct {
	mu       sync.Mutex // guards the following fields
	attempts map[pair]*attempts
	waiting  int
}

// throttleKey is the user and address under which login failures are counted. Its strings are
// copies, so that it does not keep a request body in memory.
type pair struct{ user, address string }

// newThrottleKey returns the key for a login. It ignores case and extra spaces in the username, as
// LDAP does, and treats an IPv6 /64 network as one address.
func pairOf(user, address string) pair {
	user = strings.ToLower(strings.Join(strings.Fields(user), " "))
	if a, err := netip.ParseAddr(address); err == nil && a.Unmap().Is6() {
		const network = 64 // a site gets at least a /64
		if p, err := a.WithZone("").Prefix(network); err == nil {
			address = p.String()
		}
	}
	return pair{strings.Clone(user), strings.Clone(address)}
}

// attempts tracks the logins for one key. Pending logins count as failures, so parallel guesses
// cannot avoid the delay. The first success releases all delayed logins.
type attempts struct {
	failed  int
	pending int
	since   time.Time     // start of the window
	next    time.Time     // when the most recently delayed login may proceed
	right   chan struct{} // closed when a login succeeds
}

func newGuard() *guard { return &guard{attempts: map[pair]*attempts{}} }

// begin delays a login according to the earlier failures. It fails if ctx is canceled or too many
// logins are waiting. If mayWait is false, it fails instead of waiting. After a nil result, the
// caller must call end or abandon.
func (g *guard) begin(ctx context.Context, p pair, patient bool) error {
	for {
		a, d, err := g.turn(p, time.Now(), patient)
		if err != nil || d == 0 {
			return err
		}
		again, err := g.sleep(ctx, a, d)
		if err != nil {
			return err
		}
		if !again {
			return nil
		}
	}
}

// reserve counts a login as pending, and returns how long it must wait.
func (g *guard) turn(p pair, now time.Time, patient bool) (*attempts, time.Duration, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	a := g.of(p, now)
	if a.failed+a.pending <= guardFree {
		a.pending++
		return a, 0, nil
	}
	d := min(guardStep<<min(max(a.failed-guardFree-1, 0), guardDoubling), guardLongest)
	at := now
	if a.next.After(at) {
		at = a.next
	}
	at = at.Add(d)
	if !patient || g.waiting == guardWaiting || at.Sub(now) > guardQueue {
		return nil, 0, service.Errorf(service.TooMany, "too many failed logins; try again later")
	}
	a.next = at
	a.pending++
	g.waiting++
	return a, at.Sub(now), nil
}

// attemptsFor returns the attempts for p, and starts a new window if the last window has expired.
// The caller holds g.mu.
func (g *guard) of(p pair, now time.Time) *attempts {
	a := g.attempts[p]
	if a == nil {
		if len(g.attempts) >= guardPairs {
			g.forget(now)
		}
		a = &attempts{since: now, right: make(chan struct{})}
		g.attempts[p] = a
	}
	if now.Sub(a.since) > guardWindow {
		a.failed, a.since = 0, now
	}
	return a
}

// sleep waits out the delay of a reserved login. again is true if another login with the same key
// succeeded, in which case the caller must call reserve again.
func (g *guard) sleep(ctx context.Context, a *attempts, d time.Duration) (again bool, err error) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-a.right:
		again = true
	case <-ctx.Done():
		err = service.Wrap(service.Unavailable, ctx.Err(), "the login request was canceled or timed out while it was queued")
	}
	g.mu.Lock()
	g.waiting--
	if again || err != nil {
		a.pending--
	}
	g.mu.Unlock()
	return again, err
}

// end records the result of a login.
func (g *guard) end(p pair, right bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	a := g.attempts[p]
	switch {
	case a == nil: // evicted, or cleared by another login's success
	case right:
		close(a.right)
		delete(g.attempts, p)
	default:
		a.pending = max(0, a.pending-1)
		a.failed++
	}
}

// abandon releases a pending login whose caller gave up, without counting a failure.
func (g *guard) leave(p pair) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if a := g.attempts[p]; a != nil {
		a.pending = max(0, a.pending-1)
	}
}

// evict removes the keys whose window has expired. If the map is still full, it clears the map,
// because the throttle cannot slow down an attacker with that many addresses anyway. The caller
// holds g.mu.
func (g *guard) forget(now time.Time) {
	for p, a := range g.attempts {
		if now.Sub(a.since) > guardWindow && a.pending == 0 {
			delete(g.attempts, p)
		}
	}
	if len(g.attempts) >= guardPairs {
		clear(g.attempts)
	}
}
