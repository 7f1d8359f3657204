package auth

import (
	"context"
	"sync"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/pharos-registry/pharos/service"
)

const (
	// defaultPasswordHash is the hash of the default password "nacos" in the Nacos 1.x schema.
	defaultPasswordHash = "$2a$10$EuWPZHzz32dJN7jexM34MOeYirDdFAZm2kuWj7VEOJhhZkDrxfvUu" //nolint:gosec // publicly known; used only for warnings
	// scanTime is how long HasShippedPassword starts new comparisons.
	scanTime = 400 * time.Millisecond
	// maxScanCost skips expensive hashes, because a comparison cannot be canceled.
	maxScanCost = 12
)

// defaultPasswordScan finds the default password under any salt. Comparisons are slow, so their
// results are retained, and none is made until a caller needs it.
type defaultPasswordScan struct {
	results    sync.Map // username → scanResult
	unfinished service.Signal
}

type scanResult struct {
	hash      string
	isDefault bool
}

// HasShippedPassword reports whether a user who is not suspended can log in with the default password
// of Nacos. If many passwords are unchecked, Run checks the rest, and a later call includes them.
func (s *Service) HasShippedPassword() bool {
	start := time.Now()
	return s.scanPasswords(func() bool {
		if time.Since(start) < scanTime {
			return true
		}
		s.scan.unfinished.Notify()
		return false
	})
}

// finishPasswordScans continues the work of HasShippedPassword until ctx is canceled.
func (s *Service) finishPasswordScans(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.scan.unfinished:
			s.scanPasswords(func() bool { return ctx.Err() == nil })
		}
	}
}

// scanPasswords reports whether a user is known to have the default password. It checks new hashes
// while mayCompare returns true.
func (s *Service) scanPasswords(mayCompare func() bool) (found bool) {
	for _, name := range s.Users("", false) {
		found = s.hasDefaultPassword(name, mayCompare) || found
	}
	return found
}

func (s *Service) hasDefaultPassword(user string, mayCompare func() bool) bool {
	if u := s.snapshots.Load().users[user]; u == nil || u.isSuspended() || u.admin { // markPublicPasswords checks the administrators
		return false
	}
	hash := s.hashOf(user)
	cost, err := bcrypt.Cost([]byte(hash))
	isGenerated := cost == bcrypt.MinCost && s.IsApplication(user) // see generatePassword
	if err != nil || cost > maxScanCost || isGenerated || s.isLDAPPlaceholder(user, publicPassword) {
		return false
	}
	if hash == defaultPasswordHash { // tableLoader has logged it
		return true
	}
	if r, ok := s.scan.results.Load(user); ok && r.(scanResult).hash == hash {
		return r.(scanResult).isDefault
	}
	if !mayCompare() {
		return false
	}
	isDefault := isPublicHash(hash)
	s.scan.results.Store(user, scanResult{hash, isDefault})
	if isDefault {
		s.tables.logDefaultPassword(user)
	}
	return isDefault
}
