package team

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/monitoring/notify"
)

const (
	maxItems    = 100 // items in each list of a Change
	maxIDLength = 128 // length of a namespace ID
)

// Change is a partial update of a team. Anything that the Change does not mention is left as is, so
// saving it does not undo concurrent changes.
type Change struct {
	Name          string
	Join, Leave   []string          // users to add and to remove
	Passwords     map[string]string // passwords of the users in Join that must be created
	Rights        []Rights          // the new permissions, per namespace
	NewNamespaces []string          // IDs of the namespaces in the Rights field that may be created if missing
	Tell, Untell  []string          // alarm receivers to assign to the team and to unassign from it
	// If Target has a URL, Target and Language define a new receiver that is named after the team.
	Target   notify.Target
	Language string
}

// writePlan is the ordered list of writes that apply a Change.
type writePlan []func() error

func (p writePlan) run() error {
	for i, step := range p {
		if err := step(); err != nil {
			if e, ok := errors.AsType[*service.Error](err); ok && i > 0 {
				return service.Errorf(service.CodeOf(err), "%s; the change was only partially saved, so repeat the request to complete it", e.Msg).
					Because("partially_saved", "cause", e.Msg)
			}
			return err
		}
	}
	return nil
}

// Save creates or updates a team. It validates everything before the first write and skips writes
// that are already in effect, so a partially applied change can be completed by retrying it.
func (s *Service) Save(ctx context.Context, viewer auth.Viewer, c *Change) error {
	s.Auth.Fresh(ctx, 0)
	if err := cmp.Or(c.authorize(viewer), s.Auth.CheckTeam(c.Name), c.validate()); err != nil {
		return err
	}
	namespaces, errNamespaces := s.planNamespaces(ctx, c)
	leave, join, errMembers := s.planMembers(ctx, c)
	receivers, errReceivers := s.planReceivers(ctx, c)
	if err := cmp.Or(errMembers, errNamespaces, errReceivers); err != nil {
		return err
	}
	if err := s.Auth.CheckAccessChange(ctx, s.accessChange(c)); err != nil {
		return err
	}
	revoke, grant := s.planPermissions(ctx, c)
	if len(namespaces) > 0 { // reusing a deleted namespace ID revokes permissions that this plan relies on
		grant = append(grant, func() error {
			_, missing := s.planPermissions(ctx, c)
			return missing.run()
		})
	}
	// The order ensures that no user temporarily gains permissions: revoke before anyone joins, and
	// grant after everyone has left. Joins precede leaves because a role exists only while it has a
	// user.
	return slices.Concat(namespaces, revoke, join, leave, grant, receivers).run()
}

// authorize returns an error unless the viewer may make the change. A namespace owner may grant any
// team permissions in the owned namespaces, and may choose the members of the owner's own teams.
func (c *Change) authorize(viewer auth.Viewer) error {
	if !viewer.Admin() && (len(c.Passwords)+len(c.NewNamespaces)+len(c.Tell)+len(c.Untell) > 0 || c.Target.URL != "") {
		return service.Errorf(service.Forbidden, "only an administrator can create users or namespaces, or assign alarm receivers").Because("admin_only")
	}
	for _, r := range c.Rights {
		if err := viewer.MayGrant(r.Namespace + ":*:*"); err != nil {
			return err
		}
	}
	switch {
	case len(c.Join) > 0:
		return viewer.MayStaff(c.Name)
	case len(c.Leave) > 0:
		return viewer.MayDismiss(c.Name)
	}
	return nil
}

func (c *Change) validate() error {
	isInvalid := func(name string) bool {
		return !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl)
	}
	switch {
	case max(len(c.Join), len(c.Leave), len(c.Passwords), len(c.Rights), len(c.NewNamespaces), len(c.Tell), len(c.Untell)) > maxItems:
		return service.Errorf(service.BadParam, "each list is limited to %d items; send the remaining items in another request", maxItems).
			Because("too_many_items", "limit", maxItems)
	case isInvalid(c.Name) || slices.ContainsFunc(c.Join, isInvalid):
		return service.Errorf(service.BadParam, "team names and usernames must be valid UTF-8 without line breaks or other control characters").
			Because("control_characters")
	case hasDuplicates(slices.Concat(c.Join, c.Leave)) || hasDuplicates(slices.Concat(c.Tell, c.Untell)):
		return service.Errorf(service.BadParam, "each user and each receiver can be listed only once").Because("listed_twice")
	}
	for name := range c.Passwords {
		if !slices.Contains(c.Join, name) {
			return service.Errorf(service.BadParam, "a password was provided for user %q, who is not being added to the team", name).
				Because("password_without_member", "name", name)
		}
	}
	return c.validatePermissions()
}

func (c *Change) validatePermissions() error {
	levels, ids := []string{accessNone, accessRead, accessReadWrite}, make([]string, len(c.Rights))
	for i, r := range c.Rights {
		if (!slices.Contains(levels, r.Config) && r.Config != accessPropose) || !slices.Contains(levels, r.Naming) {
			return service.Errorf(service.BadParam, "config and naming must be r, rw or empty; config can also be rp").Because("not_a_choice").At("rights")
		}
		if !isLiteralID(r.Namespace) || len(r.Namespace) > maxIDLength {
			return service.Errorf(service.BadParam, "namespaceId must be a single namespace ID; to use a wildcard pattern, grant a permission directly instead").
				Because("team_namespace_pattern").At("rights")
		}
		ids[i] = r.Namespace
	}
	if hasDuplicates(ids) {
		return service.Errorf(service.BadParam, "each namespace can be listed only once").Because("listed_twice").At("rights")
	}
	return nil
}

func hasDuplicates(names []string) bool {
	return len(slices.Compact(slices.Sorted(slices.Values(names)))) < len(names)
}

func (s *Service) planNamespaces(ctx context.Context, c *Change) (p writePlan, _ error) {
	for _, r := range c.Rights {
		id := r.Namespace
		if id == service.PublicNamespace || (r.Config+r.Naming == accessNone && !r.Owner) {
			continue
		}
		exists, err := s.Namespaces.Exists(ctx, id)
		switch {
		case err != nil:
			return nil, err
		case strings.ContainsFunc(id, isInvalidIDRune) && (!exists || id != strings.TrimSpace(id)):
			return nil, service.Errorf(service.BadParam, "invalid namespace ID %q; use only letters, digits, underscores and hyphens", id).
				Because("invalid_namespace_id", "name", id).At("newNamespaces")
		case exists: // nothing to create
		case slices.Contains(c.NewNamespaces, id):
			p = append(p, func() error { return s.Namespaces.Create(ctx, id, id, nil) })
		default:
			return nil, service.Errorf(service.BadParam, "namespace %s not found; create it first or list it in newNamespaces", id).
				Because("namespace_unknown", "name", id).At("rights")
		}
	}
	return p, nil
}

func isInvalidIDRune(r rune) bool {
	return r > unicode.MaxASCII || (!unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '_' && r != '-')
}

func (s *Service) planMembers(ctx context.Context, c *Change) (leave, join writePlan, _ error) {
	var current []string
	for _, b := range s.Auth.Roles("", c.Name, false) {
		current = append(current, b.User)
		if slices.Contains(c.Leave, b.User) {
			leave = append(leave, func() error { return s.Auth.RemoveRole(ctx, c.Name, b.User) })
		}
	}
	if len(c.Join) == 0 && len(leave) == len(current) {
		return nil, nil, service.Errorf(service.BadParam, "a team must have at least one member; add a member or delete the team").
			Because("team_empty").At("join")
	}
	for _, user := range c.Join {
		create, err := s.Auth.CheckMember(ctx, user, c.Passwords[user])
		if err != nil {
			return nil, nil, err
		}
		if create {
			join = append(join, func() error { return s.Auth.CreateUser(ctx, user, c.Passwords[user]) })
		}
		if !slices.Contains(current, user) {
			join = append(join, func() error { return s.Auth.AddRole(ctx, c.Name, user) })
		}
	}
	return leave, join, nil
}

// planPermissions plans the permission changes. It skips a namespace whose permissions are already
// equivalent to the requested ones. For other namespaces, revoke narrows the permissions to the
// intersection of the old and the requested ones, and grant then widens them, so that running
// applications are not denied in between.
func (s *Service) planPermissions(ctx context.Context, c *Change) (revoke, grant writePlan) {
	stored := s.Auth.Permissions(c.Name, false)
	for _, want := range c.Rights {
		have, old := rightsIn(stored, want.Namespace)
		if have == want {
			continue
		}
		// The access levels sort from weakest to strongest, so min returns the weaker level.
		intersection := Rights{want.Namespace, min(have.Config, want.Config), min(have.Naming, want.Naming), have.Owner && want.Owner}
		if intersection != have {
			revoke = append(revoke, s.planReplace(ctx, old, intersection.grants(c.Name))...)
			old = intersection.grants(c.Name)
		}
		grant = append(grant, s.planReplace(ctx, old, want.grants(c.Name))...)
	}
	return revoke, grant
}

// rightsIn returns a team's Rights in a namespace, and the stored permissions that make them up.
func rightsIn(stored []auth.Grant, namespace string) (have Rights, grants []auth.Grant) {
	have.Namespace = namespace
	for _, g := range stored {
		if r, ok := parseGrant(g); ok && r.Namespace == namespace {
			have, grants = have.union(r), append(grants, g)
		}
	}
	return have, grants
}

// accessChange returns the net effect of c on roles and permissions.
func (s *Service) accessChange(c *Change) (x auth.AccessChange) {
	stored := s.Auth.Permissions(c.Name, false)
	for _, want := range c.Rights {
		have, old := rightsIn(stored, want.Namespace)
		if have == want {
			continue
		}
		for _, g := range old {
			x.Ops = append(x.Ops, persistence.RemovePermission(g))
		}
		for _, g := range want.grants(c.Name) {
			x.Ops = append(x.Ops, persistence.AddPermission(g))
		}
	}
	for _, user := range c.Join {
		x.Ops = append(x.Ops, persistence.AddRole{Role: c.Name, User: user})
	}
	for _, user := range c.Leave {
		if user != "" { // the op would remove all members
			x.Ops = append(x.Ops, persistence.RemoveRole{Role: c.Name, User: user})
		}
	}
	return x
}

// planReplace plans the writes that replace oldGrants with newGrants. It grants before it revokes.
func (s *Service) planReplace(ctx context.Context, oldGrants, newGrants []auth.Grant) (p writePlan) {
	for _, g := range newGrants {
		if !slices.Contains(oldGrants, g) {
			p = append(p, func() error { return s.Auth.AddPermission(ctx, g.Role, g.Resource, g.Action) })
		}
	}
	for _, g := range oldGrants {
		if !slices.Contains(newGrants, g) {
			p = append(p, func() error { return s.Auth.RemovePermission(ctx, g.Role, g.Resource, g.Action) })
		}
	}
	return p
}

func (s *Service) planReceivers(ctx context.Context, c *Change) (p writePlan, _ error) {
	for _, name := range slices.Concat(c.Tell, c.Untell) {
		step, err := s.Alarms.PlanTeam(ctx, name, c.Name, slices.Contains(c.Tell, name))
		if err != nil {
			return nil, err
		}
		p = append(p, step)
	}
	if c.Target.URL == "" {
		return p, nil
	}
	r := alarm.Receiver{Name: c.Name, Target: c.Target, Language: c.Language, Teams: []string{c.Name}}
	if slices.Contains(c.Untell, r.Name) {
		return nil, service.Errorf(service.BadParam, "receiver %s cannot be added and removed in the same request", r.Name).
			Because("listed_twice").At("tell")
	}
	return append(p, func() error { return s.Alarms.SaveReceiver(ctx, r) }), s.Alarms.CheckNewReceiver(&r)
}

// Remove deletes a team by revoking its permissions and then removing its members, who remain
// users. Receivers keep the team name, which catalog entries may also use. A namespace owner
// revokes only the permissions in the owned namespaces.
func (s *Service) Remove(ctx context.Context, viewer auth.Viewer, name string) error {
	s.Auth.Fresh(ctx, 0)
	if err := cmp.Or(viewer.MayDismiss(name), s.Auth.CheckTeam(name)); err != nil {
		return err
	}
	if err := s.Auth.CheckAccessChange(ctx, auth.AccessChange{Ops: []persistence.Op{persistence.RemoveRole{Role: name}}}); err != nil {
		return err
	}
	p := s.planReplace(ctx, viewer.Owned(s.Auth.Permissions(name, false)), nil)
	for _, b := range s.Auth.Roles("", name, false) {
		p = append(p, func() error { return s.Auth.RemoveRole(ctx, name, b.User) })
	}
	return p.run()
}
