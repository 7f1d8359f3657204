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

// IsNamed reports whether text has the format of a named token's secret.
func IsNamed(text string) bool {
	rest, ok := strings.CutPrefix(text, secretPrefix)
	return ok && len(rest) == secretLength && strings.Trim(rest, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567") == ""
}

// activeToken is a named token prepared for authorizing requests.
type activeToken struct {
	*tokenRecord

	account  *account
	lastUsed *atomic.Int64 // last use on this node, in Unix milliseconds; shared across snapshots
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
	known := s.tokens[t.hash()] // a secret has two records during a transfer
	if known == nil && previous != nil {
		known = previous.tokens[t.hash()]
	}
	if known != nil {
		p.lastUsed, p.names = known.lastUsed, known.names
		if !slices.Contains(p.names, name) {
			p.names = append(slices.Clip(p.names), name)
		}
	}
	if known != nil && slices.Equal(known.Scope, t.Scope) {
		p.account.rules = known.account.rules
	} else {
		p.account.rules = [][]rule{compileScope(t.Scope)}
	}
	s.recordAccounts[name], s.tokens[t.hash()] = p.account, p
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

// reflectsToken reports whether s contains the token with the same name, creator and scope.
func (s *snapshot) reflectsToken(t *tokenRecord) bool {
	known := s.tokens[t.hash()]
	return known != nil && known.Name == t.Name && known.Maker == t.Maker && slices.Equal(known.Scope, t.Scope)
}

// useNamedToken returns the valid token for a secret, and updates its last-used time.
func (s *Service) useNamedToken(secret string) (*activeToken, error) {
	var text [len(secretPrefix) + secretLength]byte // avoids a heap allocation
	copy(text[:], secret)
	d, now := s.snapshots.Load(), time.Now().UnixMilli()
	p := d.tokens[sha256.Sum256(text[:])]
	if p == nil || now >= s.expiryOf(&p.NamedToken) {
		return nil, ErrExpired
	}
	if !s.canLogIn(d, p.Maker) {
		return nil, d.rejectionOf(p.Maker)
	}
	if now-p.lastUsed.Load() >= time.Second.Milliseconds() { // write rarely, to avoid contention between cores
		p.lastUsed.Store(now)
	}
	return p, nil
}

// loginNamed logs in with a named token. It returns the secret itself as the access token, so
// revoking the named token also invalidates every login made with it.
func (s *Service) loginNamed(ctx context.Context, secret string) (Session, error) {
	version := s.Version()
	p, err := s.useNamedToken(secret)
	if err != nil && s.Fresh(ctx, version) {
		p, err = s.useNamedToken(secret)
	}
	return s.sessionOf(p, secret), s.deferRejection(err)
}

// sessionOf returns the login result for a named token, or the zero Session if p is nil.
func (s *Service) sessionOf(p *activeToken, secret string) Session {
	if p == nil {
		return Session{}
	}
	remaining := min(s.o.Signer.ttl, time.Until(time.UnixMilli(s.expiryOf(&p.NamedToken)))).Truncate(time.Second)
	return Session{User: p.account.name, Token: secret, TTL: max(time.Second, remaining), Admin: p.account.admin}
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
