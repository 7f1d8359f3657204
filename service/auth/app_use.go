package auth

import (
	"context"
	"slices"
)

// ApplicationUse compares an application's permissions with its requests of the last 35 days.
type ApplicationUse struct {
	Needs  []Need       `json:"needs"`  // sorted by resource
	Unused []Permission `json:"unused"` // the application's own permissions that no request has needed
	// Incomplete reports that the application may need more than Needs lists; see AccountUse.Dropped.
	Incomplete  bool     `json:"incomplete"`
	Unreachable []string `json:"unreachable"` // the nodes whose requests are missing
}

// Need is the narrowest permission for some of an application's requests.
type Need struct {
	Permission

	LastUsed   int64 `json:"lastUsed"`   // Unix milliseconds
	Granted    bool  `json:"granted"`    // the application has the permission now
	Denied     bool  `json:"denied"`     // the last request was denied, not let through
	Management bool  `json:"management"` // only calls of the admin or console API need it
	AdminOnly  bool  `json:"adminOnly"`  // no permission can grant it
}

// ApplicationUse returns what an application uses, lacks, and has without using it.
func (s *Service) ApplicationUse(ctx context.Context, name string) (ApplicationUse, error) {
	if err := s.requireApplication(ctx, name); err != nil {
		return ApplicationUse{}, err
	}
	all, nodes := s.collectUses(ctx, []string{name})
	known, a := all[name], s.snapshots.Load().account(name)
	result := ApplicationUse{Needs: []Need{}, Incomplete: known.Unlisted != 0, Unreachable: append([]string{}, nodes.Missing()...)}
	for _, u := range known.Uses {
		next := Need{
			Permission: u.Permission(), LastUsed: u.Last(), Granted: a.decide(u.Resource, u.Action).Allowed,
			Denied: u.Denied == u.Last(), Management: u.Management, AdminOnly: u.Resource.Fixed != "",
		}
		if n := len(result.Needs); n > 0 && result.Needs[n-1].Permission == next.Permission { // the same access through another API
			first := result.Needs[n-1]
			if first.LastUsed > next.LastUsed {
				next.LastUsed, next.Denied = first.LastUsed, first.Denied
			}
			next.Management, result.Needs = first.Management && next.Management, result.Needs[:n-1]
		}
		result.Needs = append(result.Needs, next)
	}
	result.Unused = slices.DeleteFunc(s.ownPermissions(name), func(p Permission) bool {
		granted := newRule("", p.Resource, p.Action)
		return slices.ContainsFunc(known.Uses, func(u Use) bool { return granted.allows(u.Resource, u.Action) })
	})
	return result, nil
}
