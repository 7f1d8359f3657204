package policy

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"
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

// failures is the record of an account's consecutive failed logins.
type failures struct {
	Count int `json:"failures"`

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
	total    failures // includes the stored failures
	unstored int      // failures to add to the record
	reset    bool     // a successful login preceded those failures
}

// CanLock reports whether failed logins can lock an account.
func (s *Store) CanLock(name string) bool {
	return s.Rules().MaxFailures > 0 && s.Type(name) != Application && !s.IsRecovering(name)
}

// failuresOf combines an account's stored and pending failures. The caller holds s.mu.
func (s *Store) failuresOf(name string, r Rules) failures {
	f := read(s.failures, name)
	if p := s.pending[name]; p != nil && f.current(r) < r.MaxFailures && (p.reset || p.total.current(r) > f.current(r)) {
		f = p.total
	}
	return failures{f.current(r), f.seen}
}

// LockedUntil returns when an account's lockout ends, in Unix milliseconds, or 0 if it is not locked.
func (s *Store) LockedUntil(name string) int64 {
	r := s.Rules()
	if r.MaxFailures == 0 || !s.CanLock(name) {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.failuresOf(name, r); f.Count >= r.MaxFailures {
		return time.Now().Add(seconds(r.LockoutSeconds) - time.Since(f.seen)).UnixMilli()
	}
	return 0
}

// Attempt records the result of a password check, and reports whether the login may proceed.
// Attempts during a lockout fail, and do not extend it.
func (s *Store) Attempt(name string, correct bool) bool {
	r := s.Rules()
	if r.MaxFailures == 0 || !s.CanLock(name) {
		return correct
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	count, p := s.failuresOf(name, r).Count, s.pending[name]
	switch {
	case count >= r.MaxFailures:
		return false
	case correct && count == 0:
		return true
	case correct, p == nil, count == 0 && p.unstored > 0: // in the last case, the pending failures have lapsed
		p = &attempts{reset: correct}
		s.pending[strings.Clone(name)] = p
	}
	if p.total.seen = time.Now(); !correct {
		p.total.Count = count + 1
		p.unstored++
	}
	s.wake.Notify()
	return correct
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
func (s *Store) Run(ctx context.Context, locked func(name string)) {
	tick := time.NewTicker(sweepInterval)
	defer tick.Stop()
	for failing := false; s.failures != nil; {
		var names []string
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			names = s.lapsed()
		case <-s.wake:
		}
		err := s.storeAll(ctx, names, locked)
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
func (s *Store) storeAll(ctx context.Context, names []string, locked func(name string)) error {
	s.mu.Lock()
	names = slices.AppendSeq(names, maps.Keys(s.pending))
	s.mu.Unlock()
	for _, name := range names {
		began, err := s.store(ctx, name)
		if err != nil {
			return err
		}
		if began {
			locked(name)
		}
	}
	return nil
}

// store brings an account's record up to date, and reports whether that began a lockout.
func (s *Store) store(ctx context.Context, name string) (began bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	var source *attempts
	var sent attempts
	err = update(ctx, s.failures, name, func(f *failures) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		source = s.pending[name]
		sent = valueOf(source)
		began = f.add(sent, s.Rules())
		return nil
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil && source != nil && s.pending[name] == source {
		if source.unstored, source.reset = source.unstored-sent.unstored, false; source.unstored == 0 {
			delete(s.pending, name)
		}
	}
	return began, err
}

// add applies a node's attempts to the record, and reports whether they begin a lockout.
func (f *failures) add(a attempts, r Rules) bool {
	count := f.current(r)
	if count > 0 && count >= r.MaxFailures {
		return false
	}
	if count == 0 || a.reset {
		*f = failures{}
	}
	if a.total.current(r) == 0 {
		return false
	}
	f.Count += a.unstored
	return f.Count >= r.MaxFailures
}
