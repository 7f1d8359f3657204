package changerequest

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service/auth"
)

const (
	// teamPrefix marks an approver that stands for the members of a team.
	teamPrefix = "team:"
	// deletedSuffix marks an approver whose user was deleted. The entry stays in the policy,
	// because a policy without approvers lets any user with write permission approve.
	deletedSuffix = " (deleted)"
)

// isApprover reports whether one of the entries names the actor, or a group or team of the actor.
func (a Actor) isApprover(entries []string) bool {
	return slices.ContainsFunc(entries, func(entry string) bool {
		team, isTeam := strings.CutPrefix(entry, teamPrefix)
		isUser := entry == auth.Person(entry) && a.Viewer.SamePerson(entry) // also matches the user's earlier names
		return !strings.HasSuffix(entry, deletedSuffix) && (isUser || a.Viewer.InGroup(entry) || (isTeam && a.Viewer.HasRole(team)))
	})
}

// ApproverFilter validates a policy that has not been saved yet. It returns a function that reports
// whether the policy lets a user or group with write permission approve.
func (p *Policy) ApproverFilter(users *auth.Service) (func(name string) bool, error) {
	if err := p.validate(); err != nil {
		return nil, err
	}
	entries := Actor{Viewer: users.Viewer(nil)}.qualifyTeams(p.Approvers)
	return func(name string) bool {
		return len(entries) == 0 || Actor{Viewer: users.Viewer(&name)}.isApprover(entries)
	}, nil
}

// WithoutApprover returns the sorted namespaces whose policy lets none of the accounts approve a change to
// the whole namespace.
func (g *Gate) WithoutApprover(accounts *auth.Service) (namespaces []string) {
	for k, r := range g.policies.Records {
		canApprove := func(x auth.Grantee) bool {
			return x.Actions == auth.ReadWrite && (len(r.Value.Approvers) == 0 || Actor{Viewer: accounts.Viewer(&x.Name)}.isApprover(r.Value.Approvers))
		}
		if !slices.ContainsFunc(accounts.Grantees(auth.Resource{Namespace: k.Namespace, Kind: auth.Config}, nil), canApprove) {
			namespaces = append(namespaces, k.Namespace)
		}
	}
	slices.Sort(namespaces)
	return namespaces
}

// UnmatchedApprovers returns the approvers that name no user, or a team without members. Groups and
// external users count as matches, because they may be unknown until their first login.
func (p *Policy) UnmatchedApprovers(users *auth.Service) []string {
	return slices.DeleteFunc(slices.Clone(p.Approvers), func(entry string) bool {
		team, isTeam := strings.CutPrefix(entry, teamPrefix)
		return !strings.HasSuffix(entry, deletedSuffix) && (users.MayExist(entry) || (isTeam && team != "" && len(users.Roles("", team, false)) > 0))
	})
}

// qualifyTeams returns a copy of entries in which teamPrefix is added to each entry that names a
// team and no user. Stored entries without the prefix never match a team, so a team cannot take the
// place of a user with the same name.
func (a Actor) qualifyTeams(entries []string) []string {
	entries = slices.Clone(entries)
	for i, entry := range entries {
		if a.Viewer.NamesOnlyTeam(entry) {
			entries[i] = teamPrefix + entry
		}
	}
	return entries
}

// RetireApprover marks a user as deleted in the policies that list the user as an approver, so that
// a later user of the same name is not an approver. If savedBefore is not zero, policies saved
// after that time are left alone.
func (g *Gate) RetireApprover(ctx context.Context, user string, savedBefore time.Time) error {
	for k, r := range g.policies.Records {
		if !slices.Contains(r.Value.Approvers, user) || (!savedBefore.IsZero() && r.Modified > savedBefore.UnixMilli()) {
			continue
		}
		err := g.policies.Update(ctx, k.Namespace, func(old *Policy) (*Policy, error) {
			if old == nil {
				return old, nil
			}
			next := *old
			next.Approvers = slices.Clone(old.Approvers)
			for i, entry := range next.Approvers {
				if entry == user {
					next.Approvers[i] += deletedSuffix
				}
			}
			return &next, nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
