package auth

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth/internal/idp"
)

// OIDCOptions configures the identity provider, this server's client credentials, and the claims to
// read.
type OIDCOptions = idp.Options

// everyoneGroup is the implicit group of all single sign-on users.
const everyoneGroup = "everyone"

// bearerVerifyTimeout limits how long a request with a new provider token waits for signing keys
// and for the Raft log. SDKs time out after three seconds.
const bearerVerifyTimeout = 2500 * time.Millisecond

// FollowProvider refreshes the identity provider's signing keys until ctx is canceled. It returns
// immediately if single sign-on is not configured.
func (s *Service) FollowProvider(ctx context.Context) error {
	if s.provider == nil {
		return nil
	}
	if !s.snapshots.Load().hasExternalRoleBindings() {
		s.o.Log.Warn("unlike in Nacos, single sign-on users and applications have no permissions until they or their groups are assigned a role; see docs/sso.md",
			"all_of_them", groupPrefix+everyoneGroup, "administrators", s.o.OIDC.AdminRole)
	}
	return s.provider.Run(ctx)
}

// hasExternalRoleBindings reports whether any group or single sign-on user has a role.
func (s *snapshot) hasExternalRoleBindings() bool {
	for name, u := range s.users {
		if u.passwordHash == "" && (strings.HasPrefix(name, groupPrefix) || strings.HasPrefix(name, oidcPrefix)) {
			return true
		}
	}
	return false
}

// isProviderUser reports whether name is a single sign-on user who has a record.
func (s *Service) isProviderUser(d *snapshot, name string) bool {
	if s.provider == nil || !strings.HasPrefix(name, oidcPrefix) {
		return false
	}
	u := d.recordAccounts[name]
	return u != nil && u.creator == nil
}

// prefixedUsername converts a provider's username to a Pharos username. A name that is too long for
// the Nacos columns is truncated and ends in a hash.
func prefixedUsername(providerName string) (string, error) {
	if providerName != strings.TrimSpace(providerName) || strings.ContainsFunc(providerName, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return "", service.Errorf(service.Forbidden, "the username contains non-printable characters or leading or trailing spaces; change it at the identity provider").Keyed(keySSOName)
	}
	const digest = len("~12345678")
	name := []rune(oidcPrefix + providerName)
	if len(name) > maxNameLength {
		return fmt.Sprintf("%s~%.4x", string(name[:maxNameLength-digest]), sha256.Sum256([]byte(providerName))), nil
	}
	return string(name), nil
}

// verifyUncached verifies a token that is not in the cache. The token may be issued by Pharos or by
// the identity provider. For a provider token, it also registers the user and stores the groups.
//
//nolint:contextcheck,nolintlint // Token has no context, so bearerVerifyTimeout applies; contextcheck reads this line itself
func (s *Service) verifyUncached(token string) (Token, error) {
	if s.provider == nil || nacosAlgorithm(token) != nil {
		t, err := s.o.Signer.Verify(token)
		if s.o.Signer.ttl > maxSSOSessionTTL && s.isProviderUser(s.snapshots.Load(), t.User) { // as with sessions, force a new login at the provider
			t.Expires = t.Issued.Add(maxSSOSessionTTL)
		}
		return t, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), bearerVerifyTimeout)
	defer cancel()
	keys := s.provider.Generation()
	who, err := s.provider.Bearer(ctx, token)
	if err != nil {
		return Token{}, err
	}
	if s.snapshots.externalUsers == nil {
		return Token{}, errNoRecords
	}
	names := s.recordedNames(&who)
	if s.isBearerRevoked(&who, names) { // the token must not recreate a deleted user
		return Token{}, ErrExpired
	}
	// Verified tokens are cached, so each node queries UserInfo at most once for an accepted token.
	_, old := s.snapshots.newestRecord(names)
	if who.NeedsUserInfo() || slices.ContainsFunc(old.groupClaims(), func(c groupClaim) bool { return who.Misses(c.GroupClaim) }) {
		who = s.provider.AddUserInfo(ctx, &who, token)
	}
	user, err := s.registerPerson(ctx, &who)
	return Token{User: user, Expires: who.Expires, Issued: who.Issued, keyGeneration: keys}, err
}

// needsReverification reports whether a cached provider token must be verified again: the provider
// removed a key, the token expired, or its user is gone. The new verification also logs the reason
// for a rejection.
func (s *Service) needsReverification(t Token, now time.Time) bool {
	return t.keyGeneration != 0 && (t.keyGeneration != s.provider.Generation() || !t.isValidAt(now) || !s.isProviderUser(s.snapshots.Load(), t.User))
}
