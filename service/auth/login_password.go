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
	slots    chan struct{}                            // semaphore that limits concurrent hashing
}

func newPasswordChecker() (*passwordChecker, error) {
	p := &passwordChecker{secret: make([]byte, sha256.Size), slots: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))}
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

// match returns the hash that password matches, or "". ctx limits the wait for a hashing slot. A
// fleet that repeats one wrong password causes one hash per rejectionCacheTTL.
func (p *passwordChecker) match(ctx context.Context, user string, hashes passwordHashes, password string) (string, error) {
	select {
	case p.slots <- struct{}{}:
	case <-ctx.Done():
		return "", service.Wrap(service.Unavailable, ctx.Err(), "the login request was canceled or timed out while it was queued")
	}
	defer func() { <-p.slots }()
	if hash := p.cachedMatch(hashes, password); hash != "" {
		return hash, nil
	}
	guess, hashDigest := p.digest(user, password), p.digest(hashes.current, hashes.previous)
	// A cached rejection applies while the hashes are unchanged. It also applies to the empty hash of a locked
	// account, because a lockout must not change the timing.
	if rejectedFor, ok := p.rejected.GetIfPresent(string(guess[:])); ok && (rejectedFor == hashDigest || hashes.current == "") {
		return "", nil
	}
	for _, hash := range hashesToCompare(hashes, hashCost()) {
		// A password that is too long matches nothing, but is still hashed, to take the same time.
		err := bcrypt.CompareHashAndPassword([]byte(hash), []byte(password[:min(len(password), maxPasswordBytes)]))
		if err == nil && len(password) <= maxPasswordBytes && hashes.has(idOfHash(hash)) {
			p.verified.Set(hash, p.digest(hash, password))
			return hash, nil
		}
	}
	p.rejected.Set(string(guess[:]), hashDigest)
	return "", nil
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
