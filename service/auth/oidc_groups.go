package auth

import (
	"context"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth/internal/idp"
)

// providerLogin describes the login or bearer token that a user's groups come from. It holds the names
// of all claims but only the values of the username and group claims, because others can be secrets.
type providerLogin struct {
	Time        int64               `json:"time"`   // Unix milliseconds
	Bearer      bool                `json:"bearer"` // a request with a token, not an interactive login
	Name        string              `json:"name"`
	NameClaim   string              `json:"nameClaim"`
	ClaimNames  map[string][]string `json:"claims"` // the names of all claims, keyed by their source, such as "idToken"
	GroupClaims []groupClaim        `json:"groupClaims"`
	Warnings    []string            `json:"warnings,omitempty"`
}

// groupClaim is a stored group claim. If its current values are unknown, it holds the last known ones.
type groupClaim struct {
	idp.GroupClaim

	Read int64 `json:"read"` // Unix milliseconds when the provider last sent the values; 0 if never
}

// isExpired reports whether the claim is unreadable and its values were last read more than
// maxSSOSessionTTL ago.
func (c *groupClaim) isExpired() bool {
	return c.Unknown != "" && time.Since(time.UnixMilli(c.Read)) > maxSSOSessionTTL
}

// groupClaims returns the stored claims. u may be nil.
func (u *externalUser) groupClaims() []groupClaim {
	if u == nil || u.Login == nil {
		return nil
	}
	return u.Login.GroupClaims
}

// lastKnown returns the stored values of the named claim, whose current values could not be read. u
// may be nil.
func (u *externalUser) lastKnown(name string, current []idp.GroupClaim) (last groupClaim) {
	for _, c := range u.groupClaims() {
		if c.Name == name {
			return c
		}
	}
	// Earlier releases stored no Login, and thus not which claim a group came from. The groups that no current
	// claim lists are attributed to this claim if it is the only claim or is named "groups".
	isOnlyClaim := len(current) == 1
	if u != nil && u.Login == nil && (isOnlyClaim || name == "groups") {
		last.Admin = u.Admin && isOnlyClaim
		last.Read = time.Unix(u.Since, 0).UnixMilli()
		last.Values = slices.DeleteFunc(slices.Clone(u.Groups), func(group string) bool {
			return group == everyoneGroup || slices.ContainsFunc(current, func(c idp.GroupClaim) bool { return slices.Contains(c.Values, group) })
		})
	}
	return last
}

// grantsRoles reports whether a claim gives its user any role.
func (s *snapshot) grantsRoles(c *groupClaim) bool {
	return c.Admin || slices.ContainsFunc(c.Values, func(group string) bool { return s.users[groupPrefix+group] != nil })
}

// maxReportedNameLength limits the stored username claim, in characters.
const maxReportedNameLength = 256

// recordFor returns the record to store for a person. old is the current record, or nil.
func (s *Service) recordFor(who *idp.Person, old *externalUser) externalUser {
	issued := time.Unix(min(who.Issued.Unix(), time.Now().Unix()), 0)
	name := []rune(who.Name)
	login := &providerLogin{
		Time: issued.UnixMilli(), Bearer: !who.Login, Name: string(name[:min(len(name), maxReportedNameLength)]), NameClaim: who.NameClaim,
		ClaimNames: who.ClaimNames, GroupClaims: []groupClaim{}, Warnings: slices.Clone(who.Warnings),
	}
	current := slices.Clone(who.GroupClaims)
	for _, c := range old.groupClaims() {
		if who.Misses(c.GroupClaim) {
			current = append(current, idp.GroupClaim{Name: c.Name, Source: c.Source, Unknown: "the claim is not in the token and could not be read from UserInfo"})
		}
	}
	next := externalUser{Issuer: s.snapshots.issuer, Subject: who.Subject, Groups: []string{everyoneGroup}, Since: issued.Unix(), Login: login}
	for _, sent := range current {
		c := groupClaim{sent, login.Time}
		if c.Unknown != "" {
			last := old.lastKnown(c.Name, current)
			c.Values, c.Admin, c.Read = last.Values, last.Admin, last.Read
			// Expired values that grant roles are retained, so that checkUnreadableGroupClaims denies access.
			if c.isExpired() && !s.snapshots.Load().grantsRoles(&c) {
				c.Values = nil
			}
		}
		if slices.ContainsFunc(c.Values, groupTooLong) {
			login.Warnings = append(login.Warnings, "claim "+c.Name+" contains names that are too long to be given roles; they are ignored")
		}
		c.Values = usableGroups(c.Values)
		login.GroupClaims = append(login.GroupClaims, c)
		next.Groups = append(next.Groups, c.Values...)
		next.Admin = next.Admin || c.Admin
	}
	next.Groups = usableGroups(next.Groups)
	return next
}

// saveLogin stores the details of a login that changed no group. This prevents an older token from
// changing the groups, and lets an administrator inspect the claims. The details of a bearer token
// are stored only if its group claims differ from the stored claims, or hourly if the claims come
// from UserInfo, so that they count as recently confirmed during a provider outage. A failed write
// does not fail the login.
func (s *Service) saveLogin(ctx context.Context, name string, next *externalUser) {
	due := func() bool {
		_, old := s.snapshots.newestRecord(s.snapshots.Load().linkedNames(name))
		if old == nil || old.Subject != next.Subject || old.Since > next.Since || !old.samePermissions(next) {
			return false
		}
		sameClaims := old.Login != nil && slices.EqualFunc(old.Login.GroupClaims, next.Login.GroupClaims, func(a, b groupClaim) bool {
			needsRefresh := b.FromUserInfo() && b.Read-a.Read >= lastUsedStoreInterval.Milliseconds()
			return a.Name == b.Name && a.Unknown == b.Unknown && slices.Equal(a.Values, b.Values) && !needsRefresh
		})
		if !sameClaims {
			return true
		}
		if next.Login.Bearer {
			return false
		}
		// An interactive login is stored if it is newer, replaces a bearer token's details, or has another name.
		return old.Since < next.Since || old.Login.Bearer || old.Login.Name != next.Login.Name
	}
	if !due() {
		return
	}
	ctx, cancel := s.withQuorumTimeout(ctx)
	defer cancel()
	err := s.snapshots.externalUsers.Update(ctx, name, func(old *externalUser) (*externalUser, error) {
		if old == nil || !due() {
			return old, nil
		}
		return next, nil
	})
	if err != nil {
		s.o.Log.Debug("failed to store login details", "user", name, "error", err)
	}
}

// checkUnreadableGroupClaims logs the group claims that could not be read. It denies access if the user
// would otherwise keep roles that the provider last confirmed more than maxSSOSessionTTL ago.
func (s *Service) checkUnreadableGroupClaims(name string, who *idp.Person, o *externalUser) (err error) {
	d := s.snapshots.Load()
	if _, stored := s.snapshots.newestRecord(d.linkedNames(name)); stored != nil && stored.Since > o.Since {
		o = stored // an older token does not change the groups
	}
	for _, c := range o.groupClaims() {
		if c.Unknown == "" {
			continue
		}
		if who.Login || s.provider.ShouldLog("groups") {
			s.o.Log.Warn("groups of single sign-on user are unknown; keeping the last known groups", "user", name, "claim", c.Name, "reason", c.Unknown)
		}
		if c.isExpired() && d.grantsRoles(&c) {
			code := service.Forbidden
			if who.UserInfoDown {
				code = service.Unavailable
			}
			err = service.Errorf(code, "cannot confirm the groups of %s in claim %s: %s", name, c.Name, c.Unknown).Keyed("sso_groups")
		}
	}
	return err
}

// LoginReport explains the identity and the roles of a single sign-on user.
type LoginReport struct {
	User       string         `json:"username"`
	OtherNames []string       `json:"otherNames"`
	Issuer     string         `json:"issuer"`
	Subject    string         `json:"subject"`
	Admin      bool           `json:"admin"`
	AdminRole  string         `json:"adminRole"` // the role at the provider that makes a user an administrator
	Roles      []roleSource   `json:"roles"`
	Login      *providerLogin `json:"login"` // nil if an earlier release recorded the last login
}

type roleSource struct {
	Role    string `json:"role"`
	Through string `json:"through"` // the user or group that the role is assigned to
}

// ExplainLogin reports which claims a user's last login carried and where each role comes from.
func (s *Service) ExplainLogin(ctx context.Context, user string) (LoginReport, error) {
	s.Fresh(ctx, 0) // the login may have reached another node
	d := s.snapshots.Load()
	names := d.linkedNames(user)
	var o *externalUser
	if s.isProviderUser(d, user) {
		_, o = s.snapshots.newestRecord(names)
	}
	if o == nil {
		return LoginReport{}, service.Errorf(service.NotFound, "user %q has not logged in with single sign-on", user).Because("user_missing", "name", user)
	}
	report := LoginReport{
		User: user, OtherNames: slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == user }),
		Issuer: s.snapshots.idOf(o).issuer, Subject: o.Subject, Admin: d.isAdmin(user), AdminRole: s.o.OIDC.AdminRole, Roles: []roleSource{}, Login: o.Login,
	}
	for _, holder := range d.roleHolders(names, o) {
		for _, role := range holder.roles {
			report.Roles = append(report.Roles, roleSource{role, holder.name})
		}
	}
	return report, nil
}
