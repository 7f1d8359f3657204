package policy

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// A wrong password counts once, however often and wherever it is repeated. Nodes remember its keyed
// hash in memory only, and exchange these hashes before they store a failure. If several nodes have
// received the password, the node that received it first counts it; see claim.
//
// Only a password that was verified and counted is remembered. A guess during a lockout is not, or
// it could be verified later without being counted.

const (
	maxGuesses         = 16             // per account
	maxGuessedAccounts = 10_000         // for further accounts, every failure counts
	guessTTL           = 25 * time.Hour // since the last use; exceeds the longest lockout
)

// Digest is the keyed hash of a password. It is equal on all nodes, and must not be stored or logged.
type Digest [16]byte

// Guesses holds the wrong passwords that a node remembers for an account.
type Guesses struct {
	Account string  `json:"account"`
	List    []guess `json:"list"`
}

// Exchange passes g to [Store.Merge] on the other nodes, and calls collect with each result.
type Exchange func(ctx context.Context, g Guesses, collect func(Guesses))

// guess is a remembered wrong password.
type guess struct {
	Digest Digest `json:"digest"`
	Claim  claim  `json:"claim"`

	used     time.Time // when this node last received the password, or learned of it
	repeated bool      // this node has received a repeat
}

// claim identifies the login that counts for a password. Its time only orders claims, so a wrong
// clock can at worst count a password again.
type claim struct {
	At  int64  `json:"at"` // Unix nanoseconds
	Tie uint32 `json:"tie"`
}

func newClaim() claim { return claim{time.Now().UnixNano(), rand.Uint32()} } //nolint:gosec // only breaks ties

func (c claim) before(other claim) bool {
	return cmp.Or(cmp.Compare(c.At, other.At), cmp.Compare(c.Tie, other.Tie)) < 0
}

// guessTable holds the remembered wrong passwords by account.
type guessTable map[string][]guess

func (t guessTable) find(name string, d Digest) *guess {
	if i := slices.IndexFunc(t[name], func(g guess) bool { return g.Digest == d }); i >= 0 {
		return &t[name][i]
	}
	return nil
}

// noteRepeat reports whether a password is remembered, and if so marks it as repeated.
func (t guessTable) noteRepeat(name string, d Digest) bool {
	g := t.find(name, d)
	if g != nil {
		g.used, g.repeated = time.Now(), true
	}
	return g != nil
}

// add remembers a password with the earliest of its claims.
func (t guessTable) add(name string, d Digest, c claim) {
	list := t[name]
	added := guess{Digest: d, Claim: c, used: time.Now()}
	switch known := t.find(name, d); {
	case known != nil:
		if c.before(known.Claim) {
			known.Claim = c
		}
	case len(list) == maxGuesses: // replace the first password in eviction order
		*t.find(name, slices.MinFunc(list, evictionOrder).Digest) = added
	case len(list) > 0 || len(t) < maxGuessedAccounts:
		t[strings.Clone(name)] = append(list, added)
	}
}

// evictionOrder puts passwords that were never repeated first, and then the least recently used.
func evictionOrder(a, b guess) int {
	switch {
	case a.repeated == b.repeated:
		return a.used.Compare(b.used)
	case b.repeated:
		return -1
	}
	return 1
}

func (t guessTable) remove(name string, match func(guess) bool) {
	if list := slices.DeleteFunc(t[name], match); len(list) == 0 {
		delete(t, name)
	} else if len(list) < len(t[name]) {
		t[strings.Clone(name)] = list
	}
}

// isOnly reports whether d is the only wrong password that is remembered for an account. If the account
// nevertheless has an earlier failure, that failure was counted before a restart or by an unreachable node,
// possibly for the same password.
func (t guessTable) isOnly(name string, d Digest) bool {
	return len(t[name]) == 1 && t[name][0].Digest == d
}

// NoteUnverified records a login whose password was not verified, as during a lockout. It only
// retains a wrong password that is already remembered, so name need not exist.
func (s *Store) NoteUnverified(name string, d Digest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.guesses.noteRepeat(name, d)
}

// Merge adds another node's wrong passwords, and returns those that this node remembered before.
func (s *Store) Merge(other Guesses) Guesses {
	s.mu.Lock()
	defer s.mu.Unlock()
	own := Guesses{other.Account, slices.Clone(s.guesses[other.Account])}
	for _, g := range other.List[:min(len(other.List), maxGuesses)] {
		s.guesses.add(other.Account, g.Digest, g.Claim)
	}
	return own
}

// dropRepeats removes the pending failures that another node counts. It returns the account's pending
// attempts, and how many of their failures can be stored; any others arrived during the exchange.
func (s *Store) dropRepeats(ctx context.Context, name string, exchange Exchange) (p *attempts, checked int) {
	s.mu.Lock()
	p = s.pending[name]
	own := Guesses{name, slices.Clone(s.guesses[name])}
	checked = len(valueOf(p).unstored)
	s.mu.Unlock()
	if checked == 0 {
		return p, 0
	}
	exchange(ctx, own, func(g Guesses) { s.Merge(g) })
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := checked - 1; i >= 0; i-- {
		if g := s.guesses.find(name, p.unstored[i].Digest); g != nil && g.Claim.before(p.unstored[i].claim) {
			g.repeated = true
			p.unstored = slices.Delete(p.unstored, i, i+1)
			p.total.Count = max(p.total.Count-1, len(p.unstored))
			checked--
		}
	}
	return p, checked
}

// forgetUnrepeated runs when an account's count is cleared. It retains only the passwords that a
// client repeats, or that a pending failure used. The caller holds s.mu.
func (s *Store) forgetUnrepeated(name string) {
	pending := valueOf(s.pending[name]).unstored
	s.guesses.remove(name, func(g guess) bool {
		return !g.repeated && !slices.ContainsFunc(pending, func(f failure) bool { return f.Digest == g.Digest })
	})
}

func (s *Store) expireGuesses() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name := range s.guesses {
		s.guesses.remove(name, func(g guess) bool { return time.Since(g.used) >= guessTTL })
	}
}
