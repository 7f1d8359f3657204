package auth

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence"
)

// AccessChange is a change of accounts that has not been written yet.
type AccessChange struct {
	// Ops are the writes, in order: AddRole, RemoveRole, AddPermission, RemovePermission, RemoveUser and
	// UpdatePassword. Other ops take no access away.
	Ops []persistence.Op

	revokedToken string // the principal name of a token that is revoked
	keepsTokens  bool   // the tokens of a removed user are transferred
}

func (c *AccessChange) onlyGrants() bool {
	return c.revokedToken == "" && !slices.ContainsFunc(c.Ops, func(op persistence.Op) bool {
		_, isGrant := op.(persistence.AddPermission)
		return !isGrant
	})
}

type (
	forceKey   struct{}
	warningKey struct{}
)

// WithForce returns a context in which CheckAccessChange accepts every change.
func WithForce(ctx context.Context) context.Context { return context.WithValue(ctx, forceKey{}, true) }

func isForced(ctx context.Context) bool { return ctx.Value(forceKey{}) != nil }

// WithWarnings returns a context in which a forced change passes warn a sentence that names whom it cuts
// off.
func WithWarnings(ctx context.Context, warn func(string)) context.Context {
	return context.WithValue(ctx, warningKey{}, warn)
}

// CheckAccessChange is the guard of every change of access. It evaluates the recorded uses against the
// accounts as they would be after the change. It returns a service.Conflict error if the change would cut
// off an application, a token or an SDK, would leave a namespace without an approver, or takes access away
// while a node is missing. See WithForce and WithWarnings.
func (s *Service) CheckAccessChange(ctx context.Context, c AccessChange) error {
	warn, _ := ctx.Value(warningKey{}).(func(string))
	if (isForced(ctx) && warn == nil) || c.onlyGrants() {
		return nil
	}
	x := s.assess(ctx, &c)
	switch {
	case x.isHarmless():
		return nil
	case isForced(ctx):
		warn(x.warning())
		return nil
	}
	return x.refusal()
}

// accessLoss is a user or token that may have less access after a change.
type accessLoss struct {
	name, useKey  string
	before, after *account // either may be nil
	isToken       bool
	endsLogin     bool // the password or token stops working
}

// assess returns the impact of a change.
func (s *Service) assess(ctx context.Context, c *AccessChange) (x impact) {
	s.Fresh(ctx, 0)
	before := s.snapshots.Load()
	future := s.assume(before.withOps(c.Ops))
	losses := s.findLosses(before, future, c)
	if len(losses) == 0 {
		return x
	}
	if withoutApprover := s.hooks.WithoutApprover; withoutApprover != nil {
		already := withoutApprover(s)
		x.namespaces = slices.DeleteFunc(withoutApprover(future), func(id string) bool { return slices.Contains(already, id) })
	}
	keys := make([]string, len(losses))
	for i := range losses {
		keys[i] = losses[i].useKey
	}
	uses, nodes := s.collectUses(ctx, keys)
	for _, l := range losses {
		if client, isCutOff := s.evaluateLoss(&l, uses[l.useKey]); isCutOff {
			x.clients = append(x.clients, client)
		}
	}
	if missing := nodes.Missing(); len(missing) > 0 && slices.ContainsFunc(losses, func(l accessLoss) bool { return l.endsLogin || l.losesAny() }) {
		x.missing = missing
	}
	slices.SortFunc(x.clients, func(a, b cutOff) int {
		return cmp.Or(cmp.Compare(b.LastUsed, a.LastUsed), strings.Compare(a.Name, b.Name))
	})
	return x
}

// assume returns a Service that decides permissions by the given tables, and by the records of s. It can
// neither authenticate nor write.
func (s *Service) assume(tables *snapshot) *Service {
	future := &Service{o: Options{Second: s.o.Second, OIDC: s.o.OIDC, Log: s.o.Log}, policy: s.policy, provider: s.provider}
	future.tables.methods = s.tables.methods
	future.snapshots.namedTokens, future.snapshots.externalUsers, future.snapshots.issuer = s.snapshots.namedTokens, s.snapshots.externalUsers, s.snapshots.issuer
	future.snapshots.Store(tables)
	return future
}

// findLosses returns the users and valid tokens that lose their login, a permission or a role by a change.
func (s *Service) findLosses(before *snapshot, future *Service, c *AccessChange) (all []accessLoss) {
	after, newPasswords := future.snapshots.Load(), map[string]bool{}
	for _, op := range c.Ops {
		if x, ok := op.(persistence.UpdatePassword); ok {
			newPasswords[x.Name] = true
		}
	}
	add := func(l accessLoss) {
		l.useKey, l.before, l.after = before.useKeyOf(l.name), before.account(l.name), after.account(l.name)
		if l.endsLogin || l.before.hasMoreThan(l.after) {
			all = append(all, l)
		}
	}
	for _, name := range before.principalNames() {
		if s.canLogIn(before, name) {
			add(accessLoss{name: name, endsLogin: newPasswords[name] || !future.canLogIn(after, name)})
		}
	}
	now := time.Now().UnixMilli()
	for _, t := range s.NamedTokens(nil) {
		losesCreator := !future.canLogIn(after, t.Maker)
		if now < t.Expires && s.canLogIn(before, t.Maker) && (!losesCreator || !c.keepsTokens) {
			add(accessLoss{name: t.Principal(), isToken: true, endsLogin: losesCreator || t.Principal() == c.revokedToken})
		}
	}
	return all
}

// evaluateLoss reports whether the next request of an account would be denied because of a loss.
func (s *Service) evaluateLoss(l *accessLoss, known *accountUses) (_ cutOff, isCutOff bool) {
	c := cutOff{Name: l.name, Kind: kindUser, Address: known.Client.Address, Client: known.Client.Client, Lacks: []string{}}
	switch {
	case l.isToken:
		c.Kind = kindToken
	case s.IsApplication(l.name):
		c.Kind = kindApplication
	}
	for _, u := range known.Uses {
		isAllowed := l.before.decide(u.Resource, u.Action).Allowed
		switch {
		case l.endsLogin && (isAllowed || u.Observed != 0):
			c.LastUsed = max(c.LastUsed, u.Last())
		case isAllowed && !l.after.decide(u.Resource, u.Action).Allowed:
			c.LastUsed, c.Lacks = max(c.LastUsed, u.Last()), append(c.Lacks, u.Permission().String())
		}
	}
	c.Lacks = slices.Compact(c.Lacks)
	unlisted := known.Unlisted
	// A login alone shows that an application or a token is in use, whereas a user may be a person. A token
	// that an earlier release has accepted has no uses.
	if (l.endsLogin && c.Kind != kindUser) || (l.isToken && len(known.Uses) == 0) {
		unlisted = max(unlisted, known.Seen)
	}
	if unlisted != 0 && (l.endsLogin || (c.LastUsed == 0 && l.losesAny())) {
		c.LastUsed, c.Uncertain = max(c.LastUsed, unlisted), !l.endsLogin
	}
	return c, c.LastUsed != 0
}

// losesAny reports whether some request that is allowed before the change is denied after it.
func (l *accessLoss) losesAny() bool {
	if l.before == nil {
		return false
	}
	if l.before.admin {
		return l.after == nil || !l.after.admin
	}
	// A token's access is the intersection of its scope and its creator's permissions.
	for a := l.before; a != nil; a = a.creator {
		lost := a.findRule(func(p *rule) bool {
			had := l.before.coveredActions(Permission{p.resource, p.action})
			return l.after.coveredActions(Permission{p.resource, had}) != had
		})
		if lost != nil {
			return true
		}
	}
	return false
}

// hasMoreThan reports whether a, or the creator of a, has a role or a permission that other lacks. Both
// may be nil.
func (a *account) hasMoreThan(other *account) bool {
	if a == nil || other == nil {
		return a != nil
	}
	if (a.admin && !other.admin) || a.creator.hasMoreThan(other.creator) || slices.ContainsFunc(a.roles, func(role string) bool { return !slices.Contains(other.roles, role) }) {
		return true
	}
	if slices.EqualFunc(a.rules, other.rules, isSameList) {
		return false
	}
	kept := map[Permission]bool{}
	for _, p := range slices.Concat(other.rules...) {
		kept[Permission{p.resource, p.action}] = true
	}
	return a.findRule(func(p *rule) bool { return !kept[Permission{p.resource, p.action}] }) != nil
}

// isSameList reports whether two snapshots share a list of rules.
func isSameList(a, b []rule) bool { return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0]) }

// principalNames returns the sorted names that have a row or a record, apart from tokens.
func (s *snapshot) principalNames() (names []string) {
	for name := range s.users {
		names = append(names, name)
	}
	for name, a := range s.recordAccounts {
		if a.creator == nil {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
