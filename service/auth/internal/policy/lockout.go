package policy

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service/base/records"
)

// A node counts a login attempt in memory, and Run stores it afterward. The response time therefore
// does not reveal whether an account exists, and a node without a quorum still locks accounts.
//
// No time is stored. Each node measures a lockout on its monotonic clock, from when it received the
// record, so a wrong wall clock has no effect. The first node whose period ends removes the record.

const (
	sweepInterval = 5 * time.Second
	writeTimeout  = 5 * time.Second
)

// Source is the origin of a login.
type Source struct {
	Address string `json:"address,omitempty"`
	Client  string `json:"client,omitempty"` // as the client describes itself
}

// Login describes a password check.
type Login struct {
	Source Source
	Digest Digest
}

// failure is a failed login that is not stored yet.
type failure struct {
	Login

	claim claim
}

// failures is the record of an account's consecutive failed logins.
type failures struct {
	Count int    `json:"failures"`
	Last  Source `json:"last,omitzero"` // of the last failure that counted

	seen time.Time // when this node learned of the last failure
}

// UnmarshalJSON decodes the record, and starts its period on this node.
func (f *failures) UnmarshalJSON(b []byte) error {
	type plain failures
	f.seen = time.Now()
	return json.Unmarshal(b, (*plain)(f))
}

// current returns the count, or 0 if lockout is off or the lockout duration has passed.
func (f *failures) current(r Rules) int {
	if r.MaxFailures == 0 || time.Since(f.seen) >= seconds(r.LockoutSeconds) {
		return 0
	}
	return f.Count
}

// attempts holds an account's logins at this node that are not stored yet.
type attempts struct {
	total    failures  // includes the stored failures
	unstored []failure // failures to add to the record
	reset    bool      // a successful login preceded those failures
}

// CanLock reports whether failed logins can lock an account.
func (s *Store) CanLock(name string) bool {
	return s.Rules().MaxFailures > 0 && s.Type(name) != Application && !s.IsRecovering(name)
}

// failuresOf combines an account's stored and pending failures. The caller holds s.mu.
func (s *Store) failuresOf(name string, r Rules) failures {
	f := read(s.failures, name)
	// A stored lockout always applies. Otherwise, the pending total applies if a successful login has reset the
	// count, or if it is higher.
	if p := s.pending[name]; p != nil && f.current(r) < r.MaxFailures && (p.reset || p.total.current(r) > f.current(r)) {
		f = p.total
	}
	f.Count = f.current(r)
	return f
}

// LockedUntil returns when an account's lockout ends, in Unix milliseconds, or 0 if it is not locked.
func (s *Store) LockedUntil(name string) int64 {
	until, _ := s.Lockout(name)
	return until
}

// Lockout is like LockedUntil, but also returns the source of the login that locked the account.
func (s *Store) Lockout(name string) (until int64, by Source) {
	r := s.Rules()
	if r.MaxFailures == 0 || !s.CanLock(name) {
		return 0, Source{}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.failuresOf(name, r); f.Count >= r.MaxFailures {
		return time.Now().Add(seconds(r.LockoutSeconds) - time.Since(f.seen)).UnixMilli(), f.Last
	}
	return 0, Source{}
}

// Attempt records the result of a password check, and reports whether the login may proceed.
// Attempts during a lockout fail, and do not extend it. login is used only if the password is wrong.
func (s *Store) Attempt(name string, correct bool, login Login) bool {
	r := s.Rules()
	if r.MaxFailures == 0 || !s.CanLock(name) {
		return correct
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	count := s.failuresOf(name, r).Count
	p := s.pending[name]
	switch {
	case !correct && s.guesses.noteRepeat(name, login.Digest): // a repeated wrong password counts only once
		return false
	case count >= r.MaxFailures: // locked
		return false
	case correct && count == 0: // there are no failures to reset
		return true
	case correct, p == nil, count == 0 && len(p.unstored) > 0:
		// Start afresh: this login resets the count, nothing is pending, or the pending failures have lapsed.
		p = &attempts{reset: correct}
		s.pending[strings.Clone(name)] = p
	}
	p.total.seen = time.Now()
	if correct {
		s.forgetUnrepeated(name)
	} else {
		f := failure{login, newClaim()}
		s.guesses.add(name, f.Digest, f.claim)
		p.total.Count = count
		p.unstored = append(p.unstored, f)
		s.count(name, &p.total, login)
	}
	s.wake.Notify()
	return correct
}

// count adds a failed login to f, unless f may already include its password; see guessTable.isOnly. The caller
// holds s.mu.
func (s *Store) count(name string, f *failures, login Login) {
	if f.Count == 0 || !s.guesses.isOnly(name, login.Digest) {
		f.Count, f.Last = f.Count+1, login.Source
	}
}

// Unlock ends an account's lockout, and clears its failed logins.
func (s *Store) Unlock(ctx context.Context, name string) error {
	s.dropPending(name)
	return update(ctx, s.failures, name, func(f *failures) error {
		*f = failures{}
		return nil
	})
}

func (s *Store) dropPending(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.pending, name)
}

// Run stores login attempts and removes lapsed records, until ctx is canceled. It calls locked for
// each lockout that this node stores.
func (s *Store) Run(ctx context.Context, exchange Exchange, locked func(name string, by Source)) {
	tick := time.NewTicker(sweepInterval)
	defer tick.Stop()
	for failing := false; s.failures != nil; { // s.failures is nil without record storage
		var names []string
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			s.expireGuesses()
			names = s.lapsed()
		case <-s.wake:
		}
		err := s.storeAll(ctx, names, exchange, locked)
		if err != nil && !failing && ctx.Err() == nil {
			s.log.Warn("failed to store failed logins; this node counts them separately and will retry", "error", err)
		}
		failing = err != nil
	}
}

// lapsed returns the accounts whose stored failures no longer count.
func (s *Store) lapsed() (names []string) {
	r := s.Rules()
	for k, f := range s.failures.Records {
		if f.Value != nil && f.Value.current(r) != f.Value.Count {
			names = append(names, k.Name)
		}
	}
	return names
}

// storeAll updates the records of the named accounts, and of all accounts with pending attempts.
func (s *Store) storeAll(ctx context.Context, names []string, exchange Exchange, locked func(name string, by Source)) error {
	s.mu.Lock()
	names = slices.AppendSeq(names, maps.Keys(s.pending))
	s.mu.Unlock()
	for _, name := range names {
		lockedBy, err := s.store(ctx, name, exchange)
		if err != nil {
			return err
		}
		if lockedBy != nil {
			locked(name, *lockedBy)
		}
	}
	return nil
}

// store brings an account's record up to date. If that begins a lockout, it returns the source.
func (s *Store) store(ctx context.Context, name string, exchange Exchange) (lockedBy *Source, err error) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	p, checked := s.dropRepeats(ctx, name, exchange)
	err = update(ctx, s.failures, name, func(f *failures) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		var sent attempts
		if p != nil && s.pending[name] == p { // a login or an unlock may have replaced or dropped p meanwhile
			sent = attempts{p.total, p.unstored[:checked], p.reset}
		}
		lockedBy = s.apply(name, f, sent)
		return nil
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil && p != nil && s.pending[name] == p {
		p.unstored, p.reset = p.unstored[checked:], false
		if len(p.unstored) == 0 {
			delete(s.pending, name)
		}
	}
	return lockedBy, err
}

// apply adds this node's attempts to the record f. If they begin a lockout, it returns the source.
// The caller holds s.mu.
func (s *Store) apply(name string, f *failures, a attempts) (lockedBy *Source) {
	r := s.Rules()
	count := f.current(r)
	if count > 0 && count >= r.MaxFailures { // already locked
		return nil
	}
	if count == 0 || a.reset {
		*f = failures{}
	}
	if a.total.current(r) == 0 { // this node has no failures that still count
		return nil
	}
	for _, failed := range a.unstored {
		s.count(name, f, failed.Login)
		if f.Count >= r.MaxFailures {
			return new(f.Last)
		}
	}
	return nil
}

// onFailuresChanged runs on every node after an account's record has changed.
func (s *Store) onFailuresChanged(k records.Key, f *failures) {
	s.changes.Add(1)
	if f == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.forgetUnrepeated(k.Name)
	}
}
