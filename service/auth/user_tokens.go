package auth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/records"
)

// UserDeletion describes the deletion of a user, and what happens to the user's tokens that are in use.
type UserDeletion struct {
	User, Caller string
	Transfer     bool // the tokens become the caller's
	Force        bool // the deletion may cut off clients
}

// TransferredToken is a token that has a new creator.
type TransferredToken struct {
	NamedToken

	FormerName string `json:"formerName"` // differs from Name if the new creator already had a token with this name
	Narrowed   bool   `json:"narrowed"`   // the token had permissions that its former creator lacked, and they were removed
}

// DeleteUser is RemoveUser for a deletion that CheckAccessChange accepts. With x.Transfer or x.Force, the
// user may also be an administrator, except for the last one.
func (s *Service) DeleteUser(ctx context.Context, x UserDeletion) (transferred []TransferredToken, err error) {
	s.refreshAccount(ctx, x.User) // the checks below use local data
	d := s.snapshots.Load()
	if err := d.checkRemovable(x.User); err != nil && !x.Transfer && !x.Force {
		return nil, err
	}
	adminNames := d.adminNames(x.User)
	for _, name := range adminNames {
		if err := s.checkAdminRemains(name); err != nil { // fail before any token is transferred
			return nil, err
		}
	}
	if err := s.checkDeletion(ctx, x, d.linkedNames(x.User)); err != nil {
		return nil, err
	}
	transferred = []TransferredToken{}
	if x.Transfer {
		if transferred, err = s.transferTokens(ctx, s.tokensInUse(ctx, x.User), x); err != nil {
			return nil, err
		}
	}
	for _, name := range adminNames { // after the transfer, which would otherwise narrow the scopes
		if err := s.RemoveRole(ctx, AdminRole, name); err != nil {
			return nil, err
		}
	}
	return transferred, s.RemoveUser(ctx, x.User)
}

// checkDeletion passes the deletion of a user's names to the guard. A refusal that a transfer of tokens
// can resolve has a key of its own.
func (s *Service) checkDeletion(ctx context.Context, x UserDeletion, names []string) error {
	c := AccessChange{keepsTokens: x.Transfer}
	for _, name := range names {
		c.Ops = append(c.Ops, persistence.RemoveUser{Name: name, Roles: true})
	}
	if x.Force {
		ctx = WithForce(ctx)
	}
	err := s.CheckAccessChange(ctx, c)
	e, isRefused := errors.AsType[*service.Error](err)
	if !isRefused || x.Transfer {
		return err
	}
	var tokens []string
	for _, t := range s.tokensInUse(ctx, x.User) {
		tokens = append(tokens, t.Name)
	}
	if len(tokens) == 0 {
		return err
	}
	return e.Keyed("tokens_in_use", "tokens", listFirst(tokens, maxNamedClients))
}

// tokensInUse returns the valid tokens of a user that any node has recently accepted. If a node is
// missing, it returns all valid tokens.
func (s *Service) tokensInUse(ctx context.Context, user string) []NamedToken {
	d, now := s.snapshots.Load(), time.Now().UnixMilli()
	valid := slices.DeleteFunc(s.NamedTokens(&user), func(t NamedToken) bool { return now >= t.Expires || !s.canLogIn(d, t.Maker) })
	if len(valid) == 0 {
		return nil
	}
	keys := make([]string, len(valid))
	for i := range valid {
		keys[i] = d.useKeyOf(valid[i].Principal())
	}
	uses, nodes := s.collectUses(ctx, keys)
	return slices.DeleteFunc(valid, func(t NamedToken) bool { return len(nodes.Missing()) == 0 && uses[d.useKeyOf(t.Principal())].isEmpty() })
}

// ValidTokensWarning names the user's named tokens that have not expired, or returns "" if there are
// none. It is for a logout or a password change, which may be meant to end all access.
func (s *Service) ValidTokensWarning(user string) string {
	now := time.Now().UnixMilli()
	var valid []string
	for _, t := range s.NamedTokens(&user) {
		if now < t.Expires {
			valid = append(valid, t.Name)
		}
	}
	if len(valid) == 0 {
		return ""
	}
	return fmt.Sprintf(`these tokens of user %s stay valid: %s; to end them, use "pharos token revoke"`, user, listFirst(valid, maxNamedClients))
}

// transferTokens makes the caller the creator of the tokens.
func (s *Service) transferTokens(ctx context.Context, tokens []NamedToken, x UserDeletion) ([]TransferredToken, error) {
	transferred := []TransferredToken{}
	if len(tokens) == 0 {
		return transferred, nil
	}
	if err := s.checkCreator(&NamedToken{Maker: x.Caller}); err != nil {
		return nil, err
	}
	switch {
	case s.snapshots.Load().samePerson(x.User, x.Caller):
		return nil, service.Errorf(service.BadParam, "you cannot take over your own tokens; have another administrator delete your account").
			Because("tokens_own")
	case len(s.NamedTokens(&x.Caller))+len(tokens) > maxTokensPerUser:
		return nil, service.Errorf(service.TooLarge, "each user is limited to %d tokens; revoke some of your tokens first", maxTokensPerUser).
			Because("too_many_tokens", "limit", maxTokensPerUser)
	}
	for _, t := range tokens {
		if old := s.snapshots.namedTokens.Get(t.Principal()); old != nil {
			if err := s.hooks.checkMove(t.Principal(), principalName(x.Caller, s.freeTokenName(x.Caller, old))); err != nil {
				return nil, err
			}
		}
	}
	for _, t := range tokens {
		moved, err := s.transferToken(ctx, t.Principal(), x.Caller)
		if err != nil {
			return nil, err
		}
		transferred = append(transferred, moved)
	}
	return transferred, nil
}

// transferToken moves a token record to a new creator. The secret is valid throughout, because the
// new record is written first. Repeating an interrupted transfer completes it.
func (s *Service) transferToken(ctx context.Context, key, creator string) (TransferredToken, error) {
	table := s.snapshots.namedTokens
	changed := service.Errorf(service.Conflict, "another request changed %s during the transfer; try again", key).Because("changed")
	old := table.Get(key)
	if old == nil {
		return TransferredToken{}, changed
	}
	d := s.snapshots.Load()
	next, former, current := *old, d.account(old.Maker), s.describeToken(d, old)
	next.Maker, next.Name, next.Directory, next.Used = creator, s.freeTokenName(creator, old), s.directoryOf(creator), current.Used
	if next.IdleSeconds > 0 && !s.mayHaveIdleExpiry(creator) {
		next.Expires, next.IdleSeconds = current.Expires, 0
	}
	next.Admin, next.Scope = old.Admin && former != nil && former.admin, effectiveScope(old.Scope, former)
	newKey := principalName(creator, next.Name)
	_, err := table.Change(ctx, records.Ref{Key: records.Key{Name: newKey}, Author: creator}, func(r records.Record[tokenRecord]) (*tokenRecord, error) {
		if r.Value != nil && r.Value.Hash != old.Hash {
			return nil, changed
		}
		return &next, nil
	})
	if err != nil {
		return TransferredToken{}, err
	}
	if err = table.Remove(ctx, key); service.Is(err, service.NotFound) { // the copy must not outlive a revocation
		err = cmp.Or[error](table.Remove(ctx, newKey), changed)
	}
	return TransferredToken{s.describeToken(s.snapshots.Load(), &next), old.Name, next.Admin != old.Admin || !slices.Equal(next.Scope, old.Scope)}, err
}

// freeTokenName returns the name of t, with a numeric suffix if creator has another token with that name.
func (s *Service) freeTokenName(creator string, t *tokenRecord) string {
	name, runes := t.Name, []rune(t.Name)
	for n := 2; ; n++ {
		key := principalName(creator, name)
		if other := s.snapshots.namedTokens.Get(key); (other == nil || other.Hash == t.Hash) && s.hashOf(key) == "" {
			return name
		}
		suffix := fmt.Sprintf("-%d", n)
		name = string(runes[:min(len(runes), maxTokenNameLength-len(suffix))]) + suffix
	}
}

// effectiveScope returns a scope that allows only what both scope and creator allow, so that it
// grants nothing new under a creator with more permissions. Where two patterns overlap and neither
// contains the other, the overlap is omitted. creator may be nil.
func effectiveScope(scope []Permission, creator *account) []Permission {
	result := []Permission{}
	if creator == nil {
		return result
	}
	var candidates []Permission
	for _, p := range scope {
		if creator.coveredActions(p) == p.Action {
			result = append(result, p)
		} else {
			candidates = append(candidates, p)
		}
	}
	if len(candidates) == 0 {
		return result
	}
	rest := &account{rules: [][]rule{compileScope(candidates)}}
	for _, p := range slices.Concat(creator.rules...) {
		candidates = append(candidates, Permission{p.resource, p.action})
	}
	for _, p := range candidates {
		p.Action = creator.coveredActions(p)
		p.Action = rest.coveredActions(p)
		if p.Action != "" && !slices.Contains(result, p) && len(result) < maxScopePermissions {
			result = append(result, p)
		}
	}
	return result
}

// coveredActions returns the actions of p that the account may perform on everything that p matches.
func (a *account) coveredActions(p Permission) string {
	r := patternAsResource(p.Resource)
	if strings.Contains(r.Kind, "*") && r.Name == "" { // the wildcard also spans the name, as in "*.yml"
		r.Kind = "*"
	}
	direct := r
	if r.Kind == proposeKind { // this kind also grants read access to the configs
		direct.Kind = Config
	}
	var actions []byte
	for _, action := range []Action{Read, Write} {
		if strings.IndexByte(p.Action, byte(action)) >= 0 && a.decide(r, action).Allowed && a.decide(direct, action).Allowed {
			actions = append(actions, byte(action))
		}
	}
	return string(actions)
}
