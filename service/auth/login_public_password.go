package auth

import (
	"runtime"
	"slices"
	"strings"
	"sync"

	"golang.org/x/crypto/bcrypt"
	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/service"
)

const (
	// publicPassword is the password that the Nacos schema gives AdminName. That account, and every
	// holder of AdminRole, is suspended while it has this password.
	publicPassword = "nacos"
	// AnonymousToken is the access token of [Service.AnonymousLogin]. It identifies nobody. A signed
	// token would become valid once the account gets another password.
	AnonymousToken = "anonymous"
)

var (
	// ErrPublicPassword rejects the credentials of a user whom the public password suspends.
	ErrPublicPassword = service.Errorf(service.Unauthorized, "the user has the public default password of Nacos, so its password and tokens grant no access; "+
		"use other credentials, or have an administrator change that password; if there is no administrator, run pharos login --create-admin").Keyed("public_password")
	// ErrPublicPasswordChosen rejects the public password as a new password.
	ErrPublicPasswordChosen = service.Errorf(service.BadParam, "this password is the public default of Nacos; choose another password").Keyed("password_is_public").
				At("password")
)

// isPublicPassword reports whether bcrypt treats password as the public password. It repeats its input,
// with a NUL after each copy, so several strings are equivalent.
func isPublicPassword(password string) bool {
	key, public := password+"\x00", publicPassword+"\x00"
	for i := range maxPasswordBytes {
		if key[i%len(key)] != public[i%len(public)] {
			return false
		}
	}
	return true
}

// publicHashCheck recognizes the hashes of the public password under any salt. A comparison is slow, so
// each hash is compared only once while it is in use.
type publicHashCheck struct {
	mu      sync.Mutex
	results map[string]func() bool // by hash; the first call compares
}

// mark sets publicPassword in those accounts that have it, and forgets the hashes of all other accounts.
func (c *publicHashCheck) mark(accounts []*account) {
	results := make(map[string]func() bool, len(accounts))
	c.mu.Lock()
	for _, u := range accounts {
		hash := u.passwordHash
		results[hash] = c.results[hash]
		if results[hash] == nil {
			results[hash] = sync.OnceValue(func() bool { return isPublicHash(hash) })
		}
	}
	c.results = results
	c.mu.Unlock()
	var g errgroup.Group
	g.SetLimit(runtime.GOMAXPROCS(0))
	for _, u := range accounts {
		g.Go(func() error {
			u.publicPassword = results[u.passwordHash]()
			return nil
		})
	}
	_ = g.Wait() // no comparison fails
}

func isPublicHash(hash string) bool {
	cost, err := bcrypt.Cost([]byte(hash))
	return err == nil && cost <= maxHashCost && bcrypt.CompareHashAndPassword([]byte(hash), []byte(publicPassword)) == nil
}

// markPublicPasswords finds the accounts that the public password suspends: AdminName, and every holder of
// AdminRole. With LDAP, the row that Nacos creates for an LDAP user is exempt, because that password
// cannot log in; see isLDAPPlaceholder.
func (s *snapshot) markPublicPasswords(check *publicHashCheck, methods loginMethods) {
	var candidates []*account
	for name, u := range s.users {
		isPlaceholder := methods.ldap && strings.HasPrefix(name, ldapPrefix)
		if u.stored && !isPlaceholder && (u.admin || name == AdminName) {
			candidates = append(candidates, u)
		}
	}
	check.mark(candidates)
	for _, u := range candidates {
		if u.publicPassword {
			s.publicUsers = append(s.publicUsers, u.name)
		}
	}
	slices.Sort(s.publicUsers)
}

// PublicPasswordUsers returns the sorted names of the users who are suspended because they have the
// public password.
func (s *Service) PublicPasswordUsers() []string { return slices.Clone(s.snapshots.Load().publicUsers) }

func (s *snapshot) hasPublicPassword(user string) bool { return slices.Contains(s.publicUsers, user) }

// OnlyPublicAdmins returns the users who would be administrators with another password. It returns
// none if an administrator can log in.
func (s *Service) OnlyPublicAdmins() []string {
	d := s.snapshots.Load()
	return slices.DeleteFunc(slices.Clone(d.publicUsers), func(name string) bool { return len(d.admins) > 0 || !d.users[name].holdsAdminRole() })
}

// AnonymousLogin returns the result of a login of user that failed with ErrPublicPassword, for a caller
// who needs no login. An SDK with a failing login would log errors, or not start.
func (s *Service) AnonymousLogin(user string) Session {
	return Session{User: user, Token: AnonymousToken, TTL: s.o.Signer.ttl}
}

// rejectionOf returns the error for a token of user that is no longer valid. An empty user stands for
// AnonymousToken.
func (s *snapshot) rejectionOf(user string) error {
	if s.hasPublicPassword(user) || (user == "" && len(s.publicUsers) > 0) {
		return ErrPublicPassword
	}
	return ErrExpired
}
