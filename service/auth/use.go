package auth

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/internal/wallclock"
)

const (
	// inUseWindow is how long a use is remembered. It covers a monthly job.
	inUseWindow = 35 * 24 * time.Hour

	// maxUses limits the uses of an account that were allowed or observed, and maxDeniedUses those that
	// were only denied. The limits are separate, so that denials cannot displace what an account needs.
	maxUses       = maxApplicationPermissions
	maxDeniedUses = 100

	queryAccountUses = "account-uses"
	// usesTimeout limits the wait for the uses that other nodes know of, which can be many.
	usesTimeout = 5 * time.Second
)

// Use is one kind of request by an account. Its times are Unix milliseconds, and 0 means never.
type Use struct {
	Resource   Resource `json:"resource"` // the narrowest resource that the request needs
	Action     Action   `json:"action"`
	Management bool     `json:"management,omitempty"` // a call of the admin or console API
	LongPoll   bool     `json:"longPoll,omitempty"`   // the request of a 1.x config listener

	Allowed  int64 `json:"allowed,omitempty"`  // when the account last had the permission
	Observed int64 `json:"observed,omitempty"` // when it last lacked the permission, but was let through
	Denied   int64 `json:"denied,omitempty"`   // when it was last denied
}

// useKey identifies a Use within its account.
type useKey struct {
	resource             Resource
	action               Action
	management, longPoll bool
}

func (u *Use) key() useKey { return useKey{u.Resource, u.Action, u.Management, u.LongPoll} }

// Last returns the time of the most recent request.
func (u *Use) Last() int64 { return max(u.Allowed, u.Observed, u.Denied) }

func (u *Use) isOnlyDenied() bool { return u.Allowed == 0 && u.Observed == 0 }

// Permission returns the narrowest permission that allows the use.
func (u *Use) Permission() Permission {
	if u.Action == Propose {
		r := u.Resource
		r.Kind = proposeKind
		return Permission{r.String(), ReadOnly}
	}
	return Permission{u.Resource.String(), string(u.Action)}
}

// Allows reports whether the permission grants action on r.
func (p Permission) Allows(r Resource, action Action) bool {
	compiled := newRule("", p.Resource, p.Action)
	return compiled.allows(r, action)
}

// accountUses is what an account has used, as a node, the stored record or all of them know it. Times
// are Unix milliseconds.
type accountUses struct {
	Uses []Use `json:"uses,omitempty"`
	// Unlisted is the time of the last request that Uses lacks, because of a limit, or because the request
	// returned whatever the account could read.
	Unlisted int64 `json:"unlisted,omitempty"`
	// Seen is the last use of the account's password or token, and Client is its source, if known.
	Seen   int64  `json:"seen,omitempty"`
	Client Source `json:"client,omitzero"`
}

func (a *accountUses) isEmpty() bool { return len(a.Uses) == 0 && a.Unlisted == 0 && a.Seen == 0 }

// mergeUses combines what several sources know of one account, and drops the times before since. A
// part may be nil.
func mergeUses(since int64, parts ...*accountUses) *accountUses {
	latest := func(known, at int64) int64 {
		if at < since {
			return known
		}
		return max(known, at)
	}
	all, byKey := &accountUses{}, map[useKey]Use{}
	for _, part := range parts {
		if part == nil {
			continue
		}
		if part.Client != (Source{}) && part.Seen >= max(since, all.Seen) {
			all.Client = part.Client
		}
		all.Unlisted, all.Seen = latest(all.Unlisted, part.Unlisted), latest(all.Seen, part.Seen)
		for _, u := range part.Uses {
			known := byKey[u.key()]
			u.Allowed, u.Observed, u.Denied = latest(known.Allowed, u.Allowed), latest(known.Observed, u.Observed), latest(known.Denied, u.Denied)
			if u.Last() != 0 {
				byKey[u.key()] = u
			}
		}
	}
	for _, u := range byKey {
		all.Uses = append(all.Uses, u)
	}
	all.applyLimits()
	return all
}

// applyLimits retains the most recent uses that fit the limits, and sorts them by permission.
func (a *accountUses) applyLimits() {
	slices.SortFunc(a.Uses, func(x, y Use) int { return cmp.Compare(y.Last(), x.Last()) })
	var needed, denied int
	a.Uses = slices.DeleteFunc(a.Uses, func(u Use) bool {
		if u.isOnlyDenied() {
			denied++
			return denied > maxDeniedUses
		}
		needed++
		if needed > maxUses {
			a.Unlisted = max(a.Unlisted, u.Last())
		}
		return needed > maxUses
	})
	slices.SortFunc(a.Uses, compareByPermission)
}

func compareByPermission(x, y Use) int {
	rank := func(u *Use) int {
		switch {
		case u.Management:
			return 2
		case u.LongPoll:
			return 1
		}
		return 0
	}
	a, b := &x.Resource, &y.Resource
	return cmp.Or(strings.Compare(a.Fixed, b.Fixed), strings.Compare(a.Namespace, b.Namespace), strings.Compare(a.Group, b.Group),
		strings.Compare(a.Kind, b.Kind), strings.Compare(a.Name, b.Name), cmp.Compare(x.Action, y.Action), cmp.Compare(rank(&x), rank(&y)))
}

// usesSince returns the time of the oldest use that is remembered, in Unix milliseconds.
func (s *Service) usesSince() int64 {
	return wallclock.Now(s.o.Retention).Add(-inUseWindow).UnixMilli()
}

// localUses returns what this node knows of the accounts with the given use keys, or of all accounts if
// there are none.
func (s *Service) localUses(keys []string) map[string]*accountUses {
	wanted := map[string]bool{}
	for _, key := range keys {
		wanted[key] = true
	}
	isWanted := func(key string) bool { return len(keys) == 0 || wanted[key] }
	all := s.requests.list(isWanted)
	see := func(key string, at int64, client Source) {
		if all[key] == nil {
			all[key] = &accountUses{}
		}
		if a := all[key]; at > a.Seen {
			a.Seen, a.Client = at, client
		}
	}
	for c, uses := range s.uses.list(func(c Credential) bool { return isWanted(c.User) }) {
		if s.hashesOf(c.User).has(c.password) {
			see(c.User, uses[0].At, uses[0].Source)
		}
	}
	for _, name := range keys {
		if r := s.applications.get(name); r != nil && len(r.Uses) > 0 {
			see(name, r.Uses[0].At, r.Uses[0].Source)
		}
	}
	for _, p := range s.snapshots.Load().tokens {
		if used := p.lastUsed.Load(); p.Password == 0 && used != 0 && isWanted(p.account.useKey) {
			see(p.account.useKey, used, Source{})
		}
	}
	return all
}

// collectUses returns what the accounts with the given use keys have used, according to the stored
// records and all nodes. No keys select all accounts.
func (s *Service) collectUses(ctx context.Context, keys []string) (map[string]*accountUses, peers.Statuses) {
	responses, nodes := s.queries.accountUses.All(ctx, keys)
	parts := map[string][]*accountUses{}
	for _, r := range responses {
		for key, uses := range r.Value {
			parts[key] = append(parts[key], uses)
		}
	}
	if len(keys) == 0 {
		keys = s.storedUses.keys()
	}
	for _, key := range keys {
		parts[key] = append(parts[key], s.storedUses.get(key))
	}
	all, since := map[string]*accountUses{}, s.usesSince()
	for key := range parts {
		all[key] = mergeUses(since, parts[key]...)
	}
	return all, nodes
}

// AccountUse is what an account has used in the last 35 days.
type AccountUse struct {
	Uses []Use // sorted by resource and action
	// Dropped reports that the account may need more than Uses lists: it has exceeded the limit, or has
	// requested a list of whatever it can read.
	Dropped bool
}

// Uses returns what each user and application has used, by name. It omits tokens, and a person's use of
// the console and the command line.
func (s *Service) Uses(ctx context.Context) (map[string]AccountUse, peers.Statuses) {
	s.Fresh(ctx, 0)
	known, nodes := s.collectUses(ctx, nil)
	all := map[string]AccountUse{}
	for key, a := range known {
		if !strings.HasPrefix(key, tokenUsePrefix) && (len(a.Uses) > 0 || a.Unlisted != 0) {
			all[key] = AccountUse{a.Uses, a.Unlisted != 0}
		}
	}
	return all, nodes
}
