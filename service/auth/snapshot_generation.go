package auth

import (
	"context"
	"hash/maphash"
	"time"
)

// permissionBatchDelay is how long WatchPermissions collects further changes after a change.
const permissionBatchDelay = 250 * time.Millisecond

// fingerprintSeed seeds snapshot fingerprints, which are never shared with another process.
var fingerprintSeed = maphash.MakeSeed() //nolint:gochecknoglobals // read only

func fingerprintOf(rules []rule) (sum uint64) {
	for i := range rules {
		sum += maphash.Comparable(fingerprintSeed, [3]string{rules[i].role, rules[i].resource, rules[i].action})
	}
	return sum
}

// setGeneration assigns the permission generation of s. The generation advances only if the
// permissions differ from those in previous, which may be nil, so that a periodic reload does not
// count as a change.
func (s *snapshot) setGeneration(previous *snapshot) {
	s.fingerprint, s.permissionGeneration = s.rulesFingerprint, 0
	add := func(fact ...string) {
		var key [4]string
		copy(key[:], fact)
		s.fingerprint += maphash.Comparable(fingerprintSeed, key) // a sum is independent of map order
	}
	for _, accounts := range []map[string]*account{s.users, s.recordAccounts} {
		for name, u := range accounts {
			u.listGrants(name, add)
		}
	}
	for _, p := range s.tokens {
		for _, s := range p.Scope {
			add("scope", p.account.name, s.Resource, s.Action)
		}
	}
	if previous != nil {
		s.permissionGeneration = previous.permissionGeneration
		if s.fingerprint != previous.fingerprint {
			s.permissionGeneration++
		}
	}
}

// listGrants calls add for each source of the permissions of the account with the given name.
func (a *account) listGrants(name string, add func(fact ...string)) {
	for _, role := range a.roles {
		add("role", name, role)
	}
	for _, other := range a.spellings {
		add("spelling", name, other.name)
	}
	if a.isSuspended() {
		add("suspended", name)
	}
	if a.admin {
		add("admin", name)
	}
}

// WatchPermissions calls changed after any user's permissions have changed, until ctx ends.
// Changes in quick succession may result in one call.
func (s *Service) WatchPermissions(ctx context.Context, changed func()) error {
	var seen uint64
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(permissionBatchDelay):
		}
		next := s.snapshots.nextChange()
		if now := s.snapshots.Load().permissionGeneration; now != seen {
			seen = now
			changed()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-next:
		}
	}
}

// Generation returns a number that changes whenever the viewer's permissions may have changed.
func (v Viewer) Generation() uint64 {
	if v.User == nil {
		return 0
	}
	return v.auth.snapshots.Load().permissionGeneration
}

// Exists reports whether name is a user who can log in, or a named token of such a user.
func (s *Service) Exists(name string) bool {
	d := s.snapshots.Load()
	if u := d.recordAccounts[name]; u != nil {
		return !u.isSuspended() && !u.creator.isSuspended()
	}
	return s.canLogIn(d, name)
}
