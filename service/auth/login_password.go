package auth

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/maypok86/otter/v2"
	"golang.org/x/crypto/bcrypt"

	"github.com/pharos-registry/pharos/service"
)

const (
	bcryptCost = 10 // the same as in Nacos
	// maxHashCost limits the cost of imported hashes. Each increment doubles the time of a login.
	maxHashCost = 14
	// maxPasswordBytes is the input limit of bcrypt, which would silently ignore the rest.
	maxPasswordBytes = 72
	// Verified passwords are cached while they are in use, because each login would otherwise cost
	// 70 ms. Behind a load balancer, a node sees only some of an SDK's logins.
	passwordCacheIdle  = time.Hour
	rejectionCacheTTL  = 5 * time.Minute
	maxCachedPasswords = 10_000
)

// hashCost returns the bcrypt cost of new hashes. It is lower in a binary that go test built. No
// setting can lower it for a server.
func hashCost() int {
	if testing.Testing() {
		return bcrypt.MinCost
	}
	return bcryptCost
}

// dummyHash returns the hash that is checked for unknown users, so that their logins take as long
// as any other. The result of the check is ignored.
func dummyHash(cost int) string {
	return fmt.Sprintf("$2a$%02d$g2zE6XebCrg29vugzKmaT.IC5AVnAigd3IZeqclvBYqHJ1ICj8vii", cost)
}

// bcryptPattern matches a complete bcrypt hash, of any variant.
var bcryptPattern = regexp.MustCompile(`^\$2[a-z]?\$(0[4-9]|[12]\d|3[01])\$[./A-Za-z0-9]{53}`)

// isUsableHash reports whether some password can match hash. As in Nacos, that excludes plain text
// and hashes with a prefix such as "{bcrypt}".
func isUsableHash(hash string) bool { return bcryptPattern.MatchString(hash) }

// passwordChecker verifies passwords against bcrypt hashes, and caches the results.
type passwordChecker struct {
	secret   []byte                                   // HMAC key for the cached digests; never stored
	verified service.Cache[string, [sha256.Size]byte] // bcrypt hash → digest of its password
	rejected service.Cache[string, [sha256.Size]byte] // digest of a user and a password → digest of the hash that did not match
	running  sync.Map                                 // guessKey → *sharedComparison

	slots      chan struct{} // semaphore that limits concurrent hashing
	cheapSlots chan struct{} // the same for the cheap hashes of generated passwords
}

// guessKey identifies a comparison by two digests: of the user and the password, and of the user's hashes.
type guessKey struct{ guess, hashes [sha256.Size]byte }

// sharedComparison is a comparison that is queued or running. Its result is set before done is closed.
type sharedComparison struct {
	done    chan struct{}
	matched string
	err     error
}

func newPasswordChecker() (*passwordChecker, error) {
	n := max(1, runtime.GOMAXPROCS(0)/2)
	p := &passwordChecker{secret: make([]byte, sha256.Size), slots: make(chan struct{}, n), cheapSlots: make(chan struct{}, n)}
	_, _ = rand.Read(p.secret) // never fails (crypto/rand)
	type options = otter.Options[string, [sha256.Size]byte]
	var err error
	p.verified, err = otter.New(&options{MaximumSize: maxCachedPasswords, ExpiryCalculator: otter.ExpiryAccessing[string, [sha256.Size]byte](passwordCacheIdle)})
	if err == nil {
		p.rejected, err = otter.New(&options{MaximumSize: maxCachedPasswords, ExpiryCalculator: otter.ExpiryWriting[string, [sha256.Size]byte](rejectionCacheTTL)})
	}
	return p, err
}

// isCached reports whether password was recently verified against hash.
func (p *passwordChecker) isCached(hash, password string) bool {
	if hash == "" || len(password) > maxPasswordBytes {
		return false
	}
	want, ok := p.verified.GetIfPresent(hash)
	got := p.digest(hash, password)
	return ok && hmac.Equal(got[:], want[:])
}

// cachedMatch returns the hash against which password was recently verified, or "".
func (p *passwordChecker) cachedMatch(hashes passwordHashes, password string) string {
	switch {
	case p.isCached(hashes.current, password):
		return hashes.current
	case p.isCached(hashes.previous, password):
		return hashes.previous
	}
	return ""
}

// check reports whether password matches hash; see match.
func (p *passwordChecker) check(ctx context.Context, user, hash, password string) (bool, error) {
	matched, err := p.match(ctx, user, passwordHashes{current: hash}, password)
	return matched != "", err
}

// match returns the hash that password matches, or "". ctx limits the wait for a hashing slot. A cached
// match does not wait, and concurrent calls with the same arguments share one comparison.
func (p *passwordChecker) match(ctx context.Context, user string, hashes passwordHashes, password string) (string, error) {
	key := guessKey{p.digest(user, password), p.digest(hashes.current, hashes.previous)}
	for {
		if hash := p.cachedMatch(hashes, password); hash != "" {
			return hash, nil
		}
		own := &sharedComparison{done: make(chan struct{})}
		running, isShared := p.running.LoadOrStore(key, own)
		if !isShared {
			return p.lead(key, own, func() (string, error) { return p.compare(ctx, key, hashes, password) })
		}
		other := running.(*sharedComparison)
		select {
		case <-other.done:
		case <-ctx.Done():
			return "", canceledLoginError(ctx)
		}
		if other.err == nil { // otherwise its caller has given up, and another caller takes over
			return other.matched, nil
		}
	}
}

// lead runs compare, and passes its result to the callers that wait for c.
func (p *passwordChecker) lead(key guessKey, c *sharedComparison, compare func() (string, error)) (string, error) {
	defer close(c.done)
	defer p.running.Delete(key)
	c.matched, c.err = compare()
	return c.matched, c.err
}

// compare returns the hash that password matches, or "". A fleet that repeats one wrong password causes one
// hash per rejectionCacheTTL.
//
// Even a cached rejection waits for a slot. A faster response would let a caller test guesses against the cache
// and cancel the slow ones, and the cache also holds the correct passwords of LDAP users and of locked accounts.
func (p *passwordChecker) compare(ctx context.Context, key guessKey, hashes passwordHashes, password string) (string, error) {
	candidates := hashesToCompare(hashes, hashCost())
	// A generated password cannot be guessed, so its cheap hash need not queue behind expensive ones.
	if generatedPassword.MatchString(password) && !p.isRejected(key, hashes) {
		cheap := cheapHashesToCompare(hashes)
		matched, err := withSlot(ctx, p.cheapSlots, func() string { return p.firstMatch(cheap, hashes, password) })
		if matched != "" || err != nil {
			return matched, err
		}
		candidates = slices.DeleteFunc(candidates, func(hash string) bool { return slices.Contains(cheap, hash) })
	}
	return withSlot(ctx, p.slots, func() string {
		matched := p.cachedMatch(hashes, password)
		if matched != "" || p.isRejected(key, hashes) {
			return matched
		}
		matched = p.firstMatch(candidates, hashes, password)
		if matched == "" {
			p.rejected.Set(string(key.guess[:]), key.hashes)
		}
		return matched
	})
}

// isRejected reports whether a guess was recently rejected. A cached rejection applies while the hashes are
// unchanged. It also applies to the empty hash of a locked account, because a lockout must not change the timing.
func (p *passwordChecker) isRejected(key guessKey, hashes passwordHashes) bool {
	rejectedFor, ok := p.rejected.GetIfPresent(string(key.guess[:]))
	return ok && (rejectedFor == key.hashes || hashes.current == "")
}

// firstMatch returns the first of candidates that is among hashes and matches password, or "". It caches a match.
func (p *passwordChecker) firstMatch(candidates []string, hashes passwordHashes, password string) string {
	runtime.Gosched() // wakes another thread, in case the caller's thread was the one that watched the network
	for _, hash := range candidates {
		// A password that is too long matches nothing, but is still hashed, to take the same time.
		err := bcrypt.CompareHashAndPassword([]byte(hash), []byte(password[:min(len(password), maxPasswordBytes)]))
		if err == nil && len(password) <= maxPasswordBytes && hashes.has(idOfHash(hash)) {
			p.verified.Set(hash, p.digest(hash, password))
			return hash
		}
	}
	return ""
}

// withSlot runs compare while it holds a slot of a semaphore.
func withSlot(ctx context.Context, slots chan struct{}, compare func() string) (string, error) {
	select {
	case slots <- struct{}{}:
	case <-ctx.Done():
		return "", canceledLoginError(ctx)
	}
	defer func() { <-slots }()
	return compare(), nil
}

func canceledLoginError(ctx context.Context) error {
	return service.Wrap(service.Unavailable, ctx.Err(), "the login request was canceled or timed out while it was queued")
}

// cheapHashesToCompare returns the hashes that have the lowest cost, or else a dummy with that cost, so that the
// wait for a cheap slot does not reveal which users are applications.
func cheapHashesToCompare(hashes passwordHashes) []string {
	cheap := slices.DeleteFunc(hashes.all(), func(hash string) bool {
		cost, _ := bcrypt.Cost([]byte(hash))
		return cost != bcrypt.MinCost || !isUsableHash(hash)
	})
	if len(cheap) == 0 {
		return []string{dummyHash(bcrypt.MinCost)}
	}
	return cheap
}

// hashesToCompare returns the hashes that a wrong password is compared with, in order. At least one
// has the usual cost. Timing therefore does not reveal which users exist, or which are applications.
func hashesToCompare(hashes passwordHashes, usualCost int) []string {
	usable := slices.DeleteFunc(hashes.all(), func(hash string) bool { return !isUsableHash(hash) })
	for _, hash := range usable {
		if cost, _ := bcrypt.Cost([]byte(hash)); cost >= usualCost {
			return usable
		}
	}
	return append(usable, dummyHash(usualCost))
}

// digest returns an HMAC of hash and password, which reveals neither.
func (p *passwordChecker) digest(hash, password string) (k [sha256.Size]byte) {
	m := hmac.New(sha256.New, p.secret)
	m.Write([]byte(hash))
	m.Write([]byte{0})
	m.Write([]byte(password))
	m.Sum(k[:0])
	return k
}

// hashPassword returns the bcrypt hash of a password that checkUser has accepted.
func hashPassword(password string) (string, error) {
	b, err := bcrypt.GenerateFromPassword([]byte(password), hashCost())
	return string(b), err
}
