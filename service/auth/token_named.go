package auth

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/records"
)

// Limits on named tokens.
const (
	maxTokens           = 10_000
	maxTokensPerUser    = 1000
	maxTokenNameLength  = 40
	maxScopePermissions = 100
	maxResourceBytes    = 512 // the width of the resource column in Nacos's table
	maxNamedTokenTTL    = 3650 * 24 * time.Hour
)

// tokenSeparator separates the creator from the token name in a token's principal name, as in "ann
// (token ci)".
const tokenSeparator = " (token "

var tokenNamePattern = regexp.MustCompile(`^[\p{L}\p{N}_.-]+$`)

// Permission is one element of a token's scope. It has the same syntax as a role's permission.
type Permission struct {
	Resource string `json:"resource"`
	Action   string `json:"action"`
}

// NamedToken is a revocable credential for a person's scripts. It allows an action only if both its
// scope and the current permissions of its creator (Maker) allow it.
type NamedToken struct {
	Name    string       `json:"name"`
	Maker   string       `json:"username"` // the creator
	Admin   bool         `json:"admin"`    // the token has administrator permissions instead of a scope
	Scope   []Permission `json:"scope" nullable:"true"`
	Created int64        `json:"created"` // the creation time; all times are in Unix milliseconds
	Expires int64        `json:"expires"`
	Used    int64        `json:"lastUsed"` // the time of the last use; 0 if the token was never used

	// IdleSeconds, if not 0, keeps the token valid for this long after each use. A stored Expires does
	// not include that; the Expires that the Service returns does.
	IdleSeconds int64 `json:"idleSeconds,omitempty"`

	// The following fields are not stored.
	RequestedExpiry int64 `json:"requestedExpiry,omitempty"` // the original expiry, if the lifetime limit has shortened Expires
	LatestExpiry    int64 `json:"latestExpiry,omitempty"`    // when the lifetime limit ends the token
	Expiring        bool  `json:"expiring,omitempty"`        // the token is in use, and ends soon or has ended
}

// Principal returns the name under which the token's requests are authorized and recorded.
func (t *NamedToken) Principal() string { return principalName(t.Maker, t.Name) }

// tokenRecord is a stored named token. Its key is the token's principal name.
type tokenRecord struct {
	NamedToken

	Hash string `json:"hash"` // SHA-256 of the secret, which is random enough for a fast hash

	Password passwordID `json:"password,omitempty"` // set if the token has become the application Maker; see AdoptToken

	// Directory identifies the LDAP settings with which the creator was last found; see directoryCheck. It
	// is empty for other creators, and in the records of earlier releases.
	Directory string `json:"directory,omitempty"`
}

func principalName(creator, name string) string { return creator + tokenSeparator + name + ")" }

// TokenPrincipals returns the principal names of the tokens with the given name, sorted by creator.
func (s *Service) TokenPrincipals(name string) (all []string) {
	for _, t := range s.NamedTokens(nil) {
		if t.Name == name {
			all = append(all, t.Principal())
		}
	}
	return all
}

// Person returns the user behind a principal name: the creator for a named token, and the name
// itself otherwise.
func Person(user string) string {
	if i := strings.LastIndex(user, tokenSeparator); i > 0 && strings.HasSuffix(user, ")") {
		return user[:i]
	}
	return user
}

// TokenName returns the name of the token in a principal name, or "" if the principal is a user.
func TokenName(user string) string {
	return strings.TrimSuffix(strings.TrimPrefix(user[len(Person(user)):], tokenSeparator), ")")
}

var errNotAllowedWithToken = service.Errorf(service.Forbidden, "this operation is not allowed with a named token; log in as a user").
	Because("token_not_allowed")

// CreateToken creates a named token with the Name, Admin and Scope of t. It returns the secret,
// which is not stored. lifetime may be DefaultLifetime.
func (s *Service) CreateToken(ctx context.Context, creator string, t NamedToken, lifetime time.Duration) (secret string, _ NamedToken, err error) {
	s.Fresh(ctx, 0) // the checks below use local data
	now := time.Now()
	t = NamedToken{Name: t.Name, Maker: creator, Admin: t.Admin, Scope: append([]Permission{}, t.Scope...), Created: now.UnixMilli()}
	if err := cmp.Or(s.checkCreator(&t), s.setLifetime(&t, lifetime, now), t.check(), s.checkScope(&t)); err != nil {
		return "", t, err
	}
	secret = secretPrefix + rand.Text()[:secretLength]
	hash := sha256.Sum256([]byte(secret))
	record := &tokenRecord{NamedToken: t, Hash: hex.EncodeToString(hash[:]), Directory: s.directoryOf(creator)}
	ref := records.Ref{Key: records.Key{Name: t.Principal()}, Author: creator}
	_, err = s.snapshots.namedTokens.Change(ctx, ref, func(old records.Record[tokenRecord]) (*tokenRecord, error) {
		if old.Value != nil || s.hashOf(ref.Key.Name) != "" {
			return nil, service.Errorf(service.Conflict, "you already have a token named %s; revoke it or choose another name", t.Name).
				Because("exists", "name", t.Name).At("name")
		}
		return record, nil
	})
	if err != nil {
		return "", t, err
	}
	return secret, s.describeToken(s.snapshots.Load(), record), nil
}

func (s *Service) checkCreator(t *NamedToken) error {
	switch {
	case s.snapshots.namedTokens == nil:
		return errNoRecords
	case Person(t.Maker) != t.Maker: // otherwise a token could extend its own lifetime
		return errNotAllowedWithToken
	case s.IsApplication(t.Maker):
		return service.Errorf(service.Forbidden, "an application cannot create tokens; use its password, or create another application").Keyed("application_token")
	case !s.canLogIn(s.snapshots.Load(), t.Maker):
		return service.Errorf(service.Unauthorized, "you must log in to create a token").Because("token_needs_login")
	case len(s.NamedTokens(&t.Maker)) >= maxTokensPerUser:
		return service.Errorf(service.TooLarge, "each user is limited to %d tokens; revoke a token first", maxTokensPerUser).
			Because("too_many_tokens", "limit", maxTokensPerUser)
	}
	return nil
}

func (t *NamedToken) check() error {
	switch {
	case utf8.RuneCountInString(t.Name) > maxTokenNameLength, !tokenNamePattern.MatchString(t.Name):
		return service.Errorf(service.BadParam, "the token name must consist of 1 to 40 letters, digits, underscores, dots or hyphens").
			Because("token_name").At("name")
	case t.Admin == (len(t.Scope) > 0):
		return service.Errorf(service.BadParam, "a token must have either a scope or administrator permissions, but not both").
			Because("token_scope").At("scope")
	case len(t.Scope) > maxScopePermissions:
		return service.Errorf(service.TooLarge, "a token's scope is limited to %d permissions; use the wildcard * to combine them", maxScopePermissions).
			Because("too_many_items", "limit", maxScopePermissions).At("scope")
	}
	for _, p := range t.Scope {
		if err := p.checkSyntax("scope"); err != nil {
			return err
		}
		if r := p.Resource; strings.HasPrefix(r, consolePrefix) {
			return service.Errorf(service.BadParam, "resource %s cannot be part of a scope; it requires a token with administrator permissions", r).
				Because("token_needs_admin", "name", r).At("scope")
		}
	}
	return nil
}

// checkSyntax returns an error, at the given parameter, if p cannot be stored.
func (p Permission) checkSyntax(param string) error {
	switch r := p.Resource; {
	case p.Action != "r" && p.Action != "w" && p.Action != ReadWrite:
		return service.Errorf(service.BadParam, "action must be r, w or rw").Because("one_of", "values", "r, w, rw").At(param)
	case r == "" || len(r) > maxResourceBytes || !utf8.ValidString(r) || strings.ContainsFunc(r, unicode.IsControl):
		return service.Errorf(service.BadParam, "resource must be a single line of 1 to %d bytes, such as shop:*:config/*", maxResourceBytes).
			Because("token_resource", "limit", maxResourceBytes).At(param)
	}
	return nil
}

// checkScope rejects a scope that exceeds the creator's permissions. This only gives early
// feedback, because every request is also checked against the creator's permissions.
func (s *Service) checkScope(t *NamedToken) error {
	u := s.snapshots.Load().account(t.Maker)
	if t.Admin && (u == nil || !u.admin) {
		return service.Errorf(service.Forbidden, "only an administrator can create a token with administrator permissions").Because("admin_only").At("admin")
	}
	for _, p := range t.Scope {
		if !strings.Contains(u.actions(patternAsResource(p.Resource)), p.Action) {
			return service.Errorf(service.Forbidden, "a token's scope cannot exceed your own permissions: you do not have permission %q on everything that matches %s", p.Action, p.Resource).
				Because("token_exceeds", "action", p.Action, "name", p.Resource).At("scope")
		}
	}
	return nil
}

// NamedTokens returns the tokens of one creator, or all tokens if the argument is nil, sorted by
// creator and name.
func (s *Service) NamedTokens(creator *string) []NamedToken {
	all, d := []NamedToken{}, s.snapshots.Load()
	if s.snapshots.namedTokens == nil {
		return all
	}
	for _, r := range s.snapshots.namedTokens.Records {
		if r.Value == nil || r.Value.Password != 0 || (creator != nil && !d.samePerson(*creator, r.Value.Maker)) {
			continue
		}
		all = append(all, s.describeToken(d, r.Value))
	}
	slices.SortFunc(all, func(a, b NamedToken) int { return cmp.Or(cmp.Compare(a.Maker, b.Maker), cmp.Compare(a.Name, b.Name)) })
	return all
}

// RevokeToken deletes a named token. caller must be its creator, an administrator or the token
// itself. A revocation always proceeds; see WithWarnings.
func (s *Service) RevokeToken(ctx context.Context, caller Viewer, creator, name string) error {
	key := principalName(creator, name)
	switch {
	case s.snapshots.namedTokens == nil:
		return errNoRecords
	case !caller.Admin() && !s.snapshots.Load().samePerson(*caller.User, creator) && *caller.User != key:
		return service.Errorf(service.Forbidden, "only the token's creator or an administrator can revoke it").Because("token_not_yours")
	}
	if err := s.CheckAccessChange(WithForce(ctx), AccessChange{revokedToken: key}); err != nil {
		return err
	}
	return s.snapshots.namedTokens.Update(ctx, key, func(old *tokenRecord) (none *tokenRecord, _ error) {
		if old == nil || old.Maker != creator || old.Password != 0 {
			return old, errNoToken(creator, name)
		}
		return none, nil
	})
}

func errNoToken(creator, name string) error {
	return service.Errorf(service.NotFound, "user %s has no token named %s", creator, name).Because("missing")
}

// LocalChangeWarning returns a warning if a revocation does not reach the other servers of the
// database, or "". It requires Options.Records.
func (s *Service) LocalChangeWarning() string { return s.o.Records.DB.Standing().LocalChangeWarning() }
