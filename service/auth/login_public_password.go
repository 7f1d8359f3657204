package auth

import (
	"sync/atomic"

	"golang.org/x/crypto/bcrypt"

	"github.com/pharos-registry/pharos/service"
)

const (
	// publicPassword is the password that the Nacos schema gives AdminName. The account is suspended
	// while it has this password.
	publicPassword = "nacos"
	// AnonymousToken is the access token of [Service.AnonymousLogin]. It identifies nobody. A signed
	// token would become valid once the account gets another password.
	AnonymousToken = "anonymous"
)

var (
	// ErrPublicPassword rejects the credentials of AdminName while that user has the public password.
	ErrPublicPassword = service.Errorf(service.Unauthorized, "user nacos has the public default password, so its password and tokens grant no access; "+
		"use other credentials, or have an administrator change that password; if there is no administrator, run pharos login --create-admin").Keyed("public_password")
	// ErrPublicPasswordChosen rejects the public password as a new password.
	ErrPublicPasswordChosen = service.Errorf(service.BadParam, "this password is the public default of Nacos; choose another password").Keyed("password_is_public").
				At("password")
)

// publicHashCheck recognizes the hashes of the public password under any salt. A comparison is slow,
// so it remembers the last result.
type publicHashCheck struct{ last atomic.Pointer[scanResult] }

func (c *publicHashCheck) matches(hash string) bool {
	if last := c.last.Load(); last != nil && last.hash == hash {
		return last.isDefault
	}
	cost, err := bcrypt.Cost([]byte(hash))
	matches := err == nil && cost <= maxHashCost && bcrypt.CompareHashAndPassword([]byte(hash), []byte(publicPassword)) == nil
	c.last.Store(&scanResult{hash, matches})
	return matches
}

// HasPublicPassword reports whether AdminName has the public password.
func (s *Service) HasPublicPassword() bool { return s.snapshots.Load().hasPublicPassword() }

func (s *snapshot) hasPublicPassword() bool {
	u := s.users[AdminName]
	return u != nil && u.publicPassword
}

// HasOnlyPublicAdmin reports whether no administrator can log in, and AdminName would be one with
// another password.
func (s *Service) HasOnlyPublicAdmin() bool {
	d := s.snapshots.Load()
	return len(d.admins) == 0 && d.hasPublicPassword() && d.users[AdminName].holdsAdminRole()
}

// AnonymousLogin returns the result of a login that failed with ErrPublicPassword, for a caller who
// needs no login. An SDK with a failing login would log errors, or not start.
func (s *Service) AnonymousLogin() Session {
	return Session{User: AdminName, Token: AnonymousToken, TTL: s.o.Signer.ttl}
}

// rejectionOf returns the error for a token of user that is no longer valid.
func (s *snapshot) rejectionOf(user string) error {
	if user == AdminName && s.hasPublicPassword() {
		return ErrPublicPassword
	}
	return ErrExpired
}
