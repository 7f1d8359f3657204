package auth

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service"
)

// A token that becomes an application keeps its record, because only the record can verify the secret.
// The users table gets the hash of a password that nobody knows, and the secret stands for that
// password: it never expires, has the application's permissions, and ends when that password does.

// AdoptToken creates an application from a named token, with the token's effective permissions and
// the given ones. The token's secret becomes the password. narrowed reports whether the token's scope
// had permissions that its creator lacks.
func (s *Service) AdoptToken(ctx context.Context, name, creator, tokenName string, permissions []Permission) (narrowed bool, _ error) {
	s.refreshAccount(ctx, name) // the checks below use local data
	if s.snapshots.namedTokens == nil {
		return false, errNoRecords
	}
	key, d := principalName(creator, tokenName), s.snapshots.Load()
	old := s.snapshots.namedTokens.Get(key)
	switch {
	case old == nil || old.Password != 0: // tokenName may be a secret that was given by mistake
		return false, service.Errorf(service.NotFound, "user %s has no token with this name; give the token's name, not its secret", creator).
			Because("missing").At("fromToken")
	case time.Now().UnixMilli() >= s.describeToken(d, old).Expires || !s.canLogIn(d, creator):
		return false, service.Errorf(service.BadParam, "token %s is no longer valid; create the application with a new password instead", tokenName).
			Because("token_invalid").At("fromToken")
	}
	if err := s.hooks.checkMove(key, name); err != nil {
		return false, err
	}
	former := d.account(creator)
	isAdmin, scope := old.Admin && former != nil && former.admin, effectiveScope(old.Scope, former)
	_, err := s.createApplication(ctx, name, slices.Concat(scope, permissions), func(hash string) error {
		if isAdmin {
			if err := s.grantAdminRole(ctx, name); err != nil {
				return err
			}
		}
		return s.copyTokenToApplication(ctx, old, name, idOfHash(hash))
	})
	if err != nil {
		return false, err
	}
	// The secret is valid throughout, because the old record goes last.
	if err = s.snapshots.namedTokens.Remove(ctx, key); service.Is(err, service.NotFound) { // the copy must not outlive a revocation
		err = cmp.Or[error](s.removeName(ctx, name), service.Errorf(service.Conflict, "another request has revoked or moved token %s", tokenName).Because("changed"))
	}
	return isAdmin != old.Admin || !slices.Equal(scope, old.Scope), err
}

func (s *Service) copyTokenToApplication(ctx context.Context, old *tokenRecord, name string, password passwordID) error {
	s.awaitPeers(ctx) // a node that lacked the application would reject the secret
	next := &tokenRecord{Name: old.Name, Maker: name, Created: old.Created, Hash: old.Hash, Password: password}
	return s.snapshots.namedTokens.Update(ctx, principalName(name, old.Name), func(*tokenRecord) (*tokenRecord, error) { return next, nil })
}

// checkTokenPassword returns an error unless the password that a former token stands for is valid.
func (s *Service) checkTokenPassword(p *activeToken) error {
	if s.IsApplication(p.Maker) && s.hashesOf(p.Maker).has(p.Password) {
		return nil
	}
	return ErrExpired
}

// credential returns the result of authenticating with the token.
func (p *activeToken) credential() Credential {
	if p.Password != 0 {
		return Credential{User: p.Maker, password: p.Password, token: p.id}
	}
	return Credential{User: p.account.name, token: p.id}
}

// tokenPasswords returns the passwords that the secret of a former token stands for.
func (s *snapshot) tokenPasswords() map[passwordID]bool {
	ids := map[passwordID]bool{}
	for _, p := range s.tokens {
		if p.Password != 0 {
			ids[p.Password] = true
		}
	}
	return ids
}

// removeEndedTokens removes the record of a former token whose password is no longer valid.
func (s *Service) removeEndedTokens(ctx context.Context, name string) {
	for _, p := range s.snapshots.Load().tokens {
		if p.Maker == name && s.isPasswordEnded(p.credential()) {
			if err := s.snapshots.namedTokens.Remove(ctx, p.account.name); err != nil {
				s.o.Log.Debug("failed to remove the record of an ended token", "error", err)
			}
		}
	}
}
