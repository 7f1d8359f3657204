package auth

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// A named token's secret consists of a prefix, which secret scanners can detect, and 130 random
// bits.
const (
	secretPrefix = "pharos_"
	secretLength = 26
)

// lastUsedStoreInterval is how far a token's stored last-used time may lag, which keeps writes
// rare.
const lastUsedStoreInterval = time.Hour

// IsNamed reports whether text has the format of a named token's credential: its secret, or the
// access token that a login with the secret returns.
func IsNamed(text string) bool {
	if _, ok := parseNamedLogin(text); ok {
		return true
	}
	rest, ok := strings.CutPrefix(text, secretPrefix)
	return ok && len(rest) == secretLength && strings.Trim(rest, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567") == ""
}

// activeToken is a named token prepared for authorizing requests.
type activeToken struct {
	*tokenRecord

	secretHash [sha256.Size]byte
	id         string // see newTokenID

	account  *account
	lastUsed *atomic.Int64 // the last use that this node knows of, in Unix milliseconds; shared across snapshots
	names    []string      // the principal names that the secret has had on this node; see addFormerNames
}

func (t *tokenRecord) hash() (h [sha256.Size]byte) {
	if b, err := hex.DecodeString(t.Hash); err == nil {
		copy(h[:], b)
	}
	return h
}

// addToken adds the account of a named token to the snapshot, unless a local user has the same
// name. previous is the preceding snapshot, or nil.
func (s *snapshot) addToken(name string, t *tokenRecord, previous *snapshot) {
	if u := s.users[name]; t == nil || (u != nil && u.passwordHash != "") || Person(t.Maker) != t.Maker {
		return
	}
	creator := s.account(t.Maker)
	if creator == nil { // an external creator may have no role, and thus no account
		creator = &account{name: t.Maker}
	}
	p := &activeToken{tokenRecord: t, account: &account{name: name, creator: creator, admin: t.Admin && creator.admin}}
	p.lastUsed, p.names = new(atomic.Int64), []string{name}
	p.secretHash = t.hash()
	known := s.tokens[p.secretHash] // a secret has two records during a transfer
	if known == nil && previous != nil {
		known = previous.tokens[p.secretHash]
	}
	if known == nil {
		p.id = newTokenID(p.secretHash)
	} else {
		p.id, p.lastUsed, p.names = known.id, known.lastUsed, known.names
		if !slices.Contains(p.names, name) {
			p.names = append(slices.Clip(p.names), name)
		}
	}
	p.noteStoredUse(t.Used)
	p.account.useKey = tokenUseKey(p.id)
	switch {
	case t.Password != 0: // for the connections that began under the token's former name
		p.account.admin, p.account.rules, p.account.useKey = creator.admin, creator.rules, t.Maker
	case known != nil && known.Password == 0 && slices.Equal(known.Scope, t.Scope):
		p.account.rules = known.account.rules
	default:
		p.account.rules = [][]rule{compileScope(t.Scope)}
	}
	s.recordAccounts[name], s.tokens[p.secretHash], s.tokensByID[p.id] = p.account, p, p
}

// noteStoredUse advances the last-used time to one from the token's record.
func (p *activeToken) noteStoredUse(used int64) {
	for known := p.lastUsed.Load(); known < used && !p.lastUsed.CompareAndSwap(known, used); {
		known = p.lastUsed.Load()
	}
}

func compileScope(scope []Permission) []rule {
	rules := make([]rule, len(scope))
	for i, x := range scope {
		rules[i] = newRule("", x.Resource, x.Action)
	}
	return rules
}

// addFormerNames lets the earlier principal names of transferred tokens stand for those tokens. Open
// connections and their listeners are authorized by the name under which they began.
func (s *snapshot) addFormerNames() {
	for _, p := range s.tokens {
		for _, name := range p.names {
			if s.account(name) == nil {
				s.recordAccounts[name] = p.account
			}
		}
	}
}

// reflects reports whether the record t differs from p in nothing that a request depends on, except for
// its last-used time.
func (p *activeToken) reflects(t *tokenRecord) bool {
	return p.Name == t.Name && p.Maker == t.Maker && slices.Equal(p.Scope, t.Scope) && p.Expires == t.Expires && p.IdleSeconds == t.IdleSeconds
}

// useNamedToken returns the valid token for a credential that satisfies IsNamed, and updates its
// last-used time.
func (s *Service) useNamedToken(credential string) (*activeToken, error) {
	d, now := s.snapshots.Load(), time.Now().UnixMilli()
	return s.admitToken(d, d.findToken(credential, now), now)
}

// findToken returns the token that a secret or an unexpired login token belongs to, or nil.
func (s *snapshot) findToken(credential string, now int64) *activeToken {
	if l, ok := parseNamedLogin(credential); ok {
		if p := s.tokensByID[string(l.id[:])]; p != nil && p.acceptsLogin(&l, now) {
			return p
		}
		return nil
	}
	var secret [len(secretPrefix) + secretLength]byte // avoids a heap allocation
	copy(secret[:], credential)
	return s.tokens[sha256.Sum256(secret[:])]
}

// admitToken returns p if it is valid, and updates its last-used time. p may be nil. Every use of a
// named token is checked here: its secret, its login tokens and its open connections.
func (s *Service) admitToken(d *snapshot, p *activeToken, now int64) (*activeToken, error) {
	if p == nil {
		return nil, ErrExpired
	}
	if !s.canLogIn(d, p.Maker) {
		return nil, d.rejectionOf(p.Maker)
	}
	if p.Password != 0 {
		return p, s.checkTokenPassword(p)
	}
	used := p.lastUsed.Load()
	if expiry := s.expiryOf(&p.NamedToken, used); now >= expiry {
		return nil, s.expiryError(&p.NamedToken, expiry)
	}
	if now-used >= time.Second.Milliseconds() { // write rarely, to avoid contention between cores
		p.lastUsed.Store(now)
	}
	return p, nil
}

// storeLastUsed writes this node's last-used times to the token records that lag by at least
// lastUsedStoreInterval. After a failure, the next call retries.
func (s *Service) storeLastUsed(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, bestEffortWriteTimeout)
	defer cancel()
	for _, p := range s.snapshots.Load().tokens {
		used := p.lastUsed.Load()
		due := func(t *tokenRecord) bool {
			return t != nil && t.Hash == p.Hash && used-t.Used >= lastUsedStoreInterval.Milliseconds()
		}
		if !due(s.snapshots.namedTokens.Get(p.account.name)) {
			continue
		}
		err := s.snapshots.namedTokens.Update(ctx, p.account.name, func(old *tokenRecord) (*tokenRecord, error) {
			if !due(old) {
				return old, nil
			}
			next := *old
			next.Used = used
			return &next, nil
		})
		if err != nil {
			s.o.Log.Debug("failed to store token's last-used time; will retry", "error", err)
			return
		}
	}
}
