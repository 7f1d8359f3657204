package auth

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth/internal/policy"
)

// LoginRules are the settings of the login policy. A zero field turns its rule off.
type LoginRules = policy.Rules

// LoginPolicy is the login policy with the state of its accounts.
type LoginPolicy struct {
	Rules       LoginRules     `json:"rules"`
	Accounts    []LoginAccount `json:"accounts"`              // sorted; omits accounts with nothing to report
	Unreachable []string       `json:"unreachable,omitempty"` // nodes that did not report which accounts SDKs use
}

// LoginAccount is the state of an account under the login policy. Times are Unix milliseconds.
type LoginAccount struct {
	User            string `json:"username"`
	Type            string `json:"type,omitempty"` // "person" or "application"; empty if unmarked
	UsedBySDK       bool   `json:"usedBySdk,omitempty"`
	LockedUntil     int64  `json:"lockedUntil,omitempty"`
	PasswordExpires int64  `json:"passwordExpires,omitempty"`

	// The source of the login that locked the account. Both are empty if a 0.5.0 node counted it.
	LockedByAddress string `json:"lockedByAddress,omitempty"`
	LockedByClient  string `json:"lockedByClient,omitempty"`
}

// LoginPolicyChange is a partial update of the login policy.
type LoginPolicyChange struct {
	Edit                 func(*LoginRules) error // changes the current rules; may be nil
	Applications, People []string                // the accounts to mark
	// NewAdmin is a local user who becomes an administrator. It is accepted only if no administrator
	// could otherwise use the console.
	NewAdmin string
}

// maxMarks limits the accounts in a LoginPolicyChange.
const maxMarks = 1000

// LoginRules returns the current rules.
func (s *Service) LoginRules() LoginRules { return s.policy.Rules() }

// LoginPolicy returns the rules and the state of the accounts. It queries all nodes.
func (s *Service) LoginPolicy(ctx context.Context) LoginPolicy {
	s.Fresh(ctx, 0)
	used, unreachable := s.sdkAccounts(ctx)
	p := LoginPolicy{Rules: s.policy.Rules(), Accounts: []LoginAccount{}, Unreachable: unreachable}
	names := slices.Concat(used, s.policy.Names(), s.Users("", false))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		until, by := s.policy.Lockout(name)
		a := LoginAccount{
			User: name, Type: s.policy.Type(name), PasswordExpires: s.passwordExpiry(name),
			LockedUntil: until, LockedByAddress: by.Address, LockedByClient: by.Client,
		}
		_, a.UsedBySDK = slices.BinarySearch(used, name)
		if s.hasPassword(name) && a != (LoginAccount{User: name}) {
			p.Accounts = append(p.Accounts, a)
		}
	}
	return p
}

// ChangeLoginPolicy marks accounts and changes the rules. It validates everything before the first
// write, and stores the rules last, so that they never apply to an application that is not yet marked.
func (s *Service) ChangeLoginPolicy(ctx context.Context, c LoginPolicyChange) error {
	s.Fresh(ctx, 0) // the checks below use local data
	old := s.policy.Rules()
	next := old
	if c.Edit != nil {
		if err := c.Edit(&next); err != nil {
			return err
		}
	}
	if c.NewAdmin != "" {
		c.People = append(slices.Clone(c.People), c.NewAdmin)
	}
	marks, err := s.parseMarks(c)
	if err := cmp.Or(err, policy.Validate(next)); err != nil {
		return err
	}
	if err := cmp.Or(s.requireDecisions(ctx, old, next, marks),
		s.requireSSOAdmin(old, next), s.requireConsoleAdmin(next, marks, c.NewAdmin)); err != nil {
		return err
	}
	if err := s.markAll(ctx, c.People, policy.Person); err != nil {
		return err
	}
	if c.NewAdmin != "" {
		if err := s.grantAdminRole(ctx, c.NewAdmin); err != nil {
			return err
		}
	}
	if err := s.markAll(ctx, c.Applications, policy.Application); err != nil {
		return err
	}
	return s.policy.SetRules(ctx, old, next)
}

// markAll sets the type of accounts. It writes concurrently, so that the marks share commits. After a
// failure, it starts no further write, and any subset of the accounts may be marked.
func (s *Service) markAll(ctx context.Context, users []string, accountType string) error {
	const workers = 32
	writes, failed := errgroup.WithContext(context.WithoutCancel(ctx))
	writes.SetLimit(workers)
	for _, user := range users {
		writes.Go(func() error {
			if err := failed.Err(); err != nil {
				return err
			}
			return s.policy.Mark(ctx, policyName(user), accountType)
		})
	}
	return writes.Wait()
}

// parseMarks returns the new type of each account in c, by its policyName.
func (s *Service) parseMarks(c LoginPolicyChange) (map[string]string, error) {
	if len(c.Applications)+len(c.People) > maxMarks {
		return nil, service.Errorf(service.BadParam, "a request is limited to %d accounts; mark the others first", maxMarks).
			Because("selection_too_large", "limit", maxMarks)
	}
	marks := map[string]string{}
	for accountType, users := range map[string][]string{policy.Application: c.Applications, policy.Person: c.People} {
		for _, user := range users {
			switch {
			case !s.hasPassword(user):
				return nil, errNoPasswordAccount(user)
			case cmp.Or(marks[policyName(user)], accountType) != accountType: // already marked with the other type
				return nil, service.Errorf(service.BadParam, "user %q cannot be both a person and an application; choose one", user).
					Because("person_and_application", "name", user)
			}
			marks[policyName(user)] = accountType
		}
	}
	return marks, nil
}

func errNoPasswordAccount(user string) error {
	return service.Errorf(service.NotFound, "user %.60q not found; name a local user, or an LDAP user as %sNAME", user, ldapPrefix).
		Because("user_missing", "name", user)
}

// requireDecisions rejects turning on a rule that can stop logins while SDKs may use an unmarked account.
func (s *Service) requireDecisions(ctx context.Context, old, next LoginRules, marks map[string]string) error {
	turnsOnLockout := old.MaxFailures == 0 && next.MaxFailures > 0
	turnsOnExpiry := old.ExpirySeconds == 0 && next.ExpirySeconds > 0
	turnsOnRejection := !old.RejectPasswords && next.RejectPasswords
	if !turnsOnLockout && !turnsOnExpiry && !turnsOnRejection {
		return nil
	}
	used, unreachable := s.sdkAccounts(ctx)
	if nodes := strings.Join(unreachable, ", "); nodes != "" {
		return service.Errorf(service.Unavailable, "cannot determine which accounts SDKs use, because these nodes did not respond: %s; start, upgrade or remove them first", nodes).
			Because("policy_nodes", "nodes", nodes)
	}
	used = slices.DeleteFunc(used, func(name string) bool { return cmp.Or(marks[name], s.policy.Type(name)) != "" })
	if users := strings.Join(used, ", "); users != "" {
		return service.Errorf(service.BadParam, "these rules could stop the SDKs or scripts that use these accounts: %s; mark each as an application or a person", users).
			Keyed("policy_undecided", "users", users)
	}
	return nil
}

// requireSSOAdmin rejects turning on SSOOnly or RejectPasswords until single sign-on has worked for
// an administrator.
func (s *Service) requireSSOAdmin(old, next LoginRules) error {
	turnsOn := (!old.SSOOnly && next.SSOOnly) || (!old.RejectPasswords && next.RejectPasswords)
	if !turnsOn || (s.provider != nil && s.hasConsoleAdmin(next, nil, "")) {
		return nil
	}
	return service.Errorf(service.BadParam, "cannot require single sign-on: no administrator has logged in with it; configure it and log in first").
		Keyed("policy_no_sso_admin")
}

// requireConsoleAdmin rejects marks that take the console away from its last administrator, unless
// newAdmin replaces that administrator.
func (s *Service) requireConsoleAdmin(r LoginRules, marks map[string]string, newAdmin string) error {
	switch adminRemains := s.hasConsoleAdmin(r, marks, ""); {
	case newAdmin == "" && !adminRemains && s.hasConsoleAdmin(r, nil, ""): // the new marks remove the last administrator
		return service.Errorf(service.BadParam, "applications cannot use the console, so it would have no administrator; name another local user as a new administrator").
			Keyed("policy_last_admin").At("newAdmin")
	case newAdmin == "":
		return nil
	case !s.snapshots.Load().isLocalUser(newAdmin) || !isUsableHash(s.hashOf(newAdmin)):
		return service.Errorf(service.BadParam, "the new administrator must be a local user who can log in").Because("admin_not_local").At("newAdmin")
	case adminRemains && !s.IsAdmin(newAdmin):
		return service.Errorf(service.BadParam, "another administrator can still use the console; omit the new administrator").
			Because("admin_not_needed").At("newAdmin")
	}
	return nil
}

// hasConsoleAdmin reports whether an administrator other than except could use the console with the
// given rules and new marks, which are account types by policyName. marks may be nil and except may be empty.
// External users count only if a login has recorded them.
func (s *Service) hasConsoleAdmin(r LoginRules, marks map[string]string, except string) bool {
	d := s.snapshots.Load()
	return slices.ContainsFunc(s.Users("", false), func(user string) bool {
		switch name := policyName(user); {
		case slices.Contains(d.linkedNames(user), except) || !d.isAdmin(user):
			return false
		case s.isProviderUser(d, user):
			return true
		case s.consoleRequiresSSO(r), cmp.Or(marks[name], s.policy.Type(name)) == policy.Application:
			return false
		}
		return s.tables.methods.admits(d.account(user))
	})
}

// isLastConsoleAdmin reports whether the login policy keeps every administrator except user out of
// the console.
func (s *Service) isLastConsoleAdmin(user string) bool {
	r := s.policy.Rules()
	return slices.ContainsFunc(s.snapshots.Load().admins, func(a *account) bool { return s.admitToConsole(a.name) != nil }) &&
		s.hasConsoleAdmin(r, nil, "") && !s.hasConsoleAdmin(r, nil, user)
}

// Unlock ends a user's lockout on all nodes. A user who is not locked is not an error.
func (s *Service) Unlock(ctx context.Context, user string) error {
	s.Fresh(ctx, 0)
	if !s.hasPassword(user) {
		return errNoPasswordAccount(user)
	}
	return s.policy.Unlock(ctx, policyName(user))
}
