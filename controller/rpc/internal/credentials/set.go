// Package credentials tracks the logins or user names that a gRPC connection depends on.
package credentials

import (
	"slices"
	"sync/atomic"
)

// maxCredentials limits the size of a Set; an SDK uses one credential. A connection that exceeds
// the limit is closed, and its client then restores the state it still needs.
const maxCredentials = 16

// Set is a small set of credentials. The zero value is empty, and a Set is safe for concurrent use.
type Set[T comparable] struct{ entries atomic.Pointer[[]T] }

// Add adds a credential unless it is the zero value. Adding an existing credential does not allocate.
func (s *Set[T]) Add(credential T) {
	var none T
	for credential != none {
		old := s.entries.Load()
		var known []T
		if old != nil {
			known = *old
		}
		if slices.Contains(known, credential) || len(known) > maxCredentials || s.entries.CompareAndSwap(old, new(append(slices.Clip(known), credential))) {
			return
		}
	}
}

// Last returns the credential that was added last, or the zero value if the set is empty.
func (s *Set[T]) Last() (credential T) {
	if all := s.entries.Load(); all != nil {
		return (*all)[len(*all)-1]
	}
	return credential
}

// Revoked reports whether any credential in the set is no longer valid, or the set has exceeded its
// limit.
func (s *Set[T]) Revoked(valid func(credential T) bool) bool {
	all := s.entries.Load()
	return all != nil && (len(*all) > maxCredentials || slices.ContainsFunc(*all, func(c T) bool { return !valid(c) }))
}
