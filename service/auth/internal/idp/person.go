package idp

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	groupsClaim     = "groups"
	realmRolesClaim = "realm_access.roles"
)

// Person is an identity at the provider: the user or application that a login or a token describes.
type Person struct {
	Subject string
	// FormerSubject is the subject under which earlier releases may have recorded this person, or "".
	FormerSubject string
	// Name is the username at the provider, taken from NameClaim. It is "" if every candidate is an
	// unverified email address.
	Name, NameClaim string
	GroupClaims     []GroupClaim
	ClaimNames      map[string][]string // the names of all claims, keyed by their source, such as "idToken"
	Warnings        []string
	Issued, Expires time.Time
	Login           bool // true for an interactive login, false for a bearer token
	UserInfoDown    bool // the UserInfo request failed in a way that a retry may fix

	sources           sources
	userInfoRead      bool // UserInfo was queried successfully, or the provider has no such endpoint
	isOktaAccessToken bool
}

// GroupClaim is a claim that lists groups or roles.
type GroupClaim struct {
	Name    string   `json:"name"`
	Source  string   `json:"source" enum:"accessToken,idToken,userInfo"`
	Values  []string `json:"values"`
	Admin   bool     `json:"admin,omitempty"`   // the claim makes the person an administrator
	Unknown string   `json:"unknown,omitempty"` // why the current values could not be read; "" if they were read
}

// FromUserInfo reports whether the claim came from the UserInfo endpoint.
func (c GroupClaim) FromUserInfo() bool { return c.Source == fromUserInfo }

// Unnamed reports whether the provider sent no username, so that Name is only the subject.
func (p *Person) Unnamed() bool { return p.Name == p.Subject }

// Misses reports whether a claim from an earlier login is unavailable now, because its source was
// not consulted. Any other absent claim counts as an empty list, because providers omit empty
// lists.
func (p *Person) Misses(earlier GroupClaim) bool {
	if p.userInfoRead || slices.ContainsFunc(p.GroupClaims, func(c GroupClaim) bool { return c.Name == earlier.Name }) {
		return false
	}
	return earlier.FromUserInfo() || (p.isOktaAccessToken && earlier.Source == fromIDToken)
}

// NeedsUserInfo reports whether a bearer token has the openid scope and lacks a name or groups that
// UserInfo may provide.
func (p *Person) NeedsUserInfo() bool {
	c := p.sources[0].claims
	scopes := strings.Fields(strings.Join(slices.Concat(c.list("scope"), c.list("scp")), " "))
	return slices.Contains(scopes, "openid") && (p.Unnamed() || len(p.GroupClaims) == 0)
}

// Prefixes of Okta's IDs.
const (
	oktaUserPrefix   = "00u"
	oktaClientPrefix = "0oa"
)

// accessSubject returns the subject of an access token. Okta puts the changeable login name in sub,
// and the ID token's subject in uid. Other providers use uid differently: Authentik's is random.
func accessSubject(c claims) string {
	if uid := c.text("uid"); c.text("cid") != "" && strings.HasPrefix(uid, oktaUserPrefix) {
		return uid
	}
	return c.text("sub")
}

// personFromClaims interprets claims. The first source is the ID token of a login, or a bearer token.
func (p *Provider) personFromClaims(all sources) Person {
	first := all[0].claims
	who := Person{
		Subject: first.text("sub"), Issued: first.time("iat"), Expires: first.time("exp"), Login: all[0].name == fromIDToken,
		GroupClaims: p.groupClaims(all), ClaimNames: map[string][]string{}, sources: all,
	}
	// For an Okta user, Subject is the user ID, and FormerSubject is the login name. An Okta access token has the
	// login name in sub; see accessSubject.
	oktaLogin := all.text("preferred_username")
	if !who.Login && accessSubject(first) != who.Subject {
		oktaLogin = who.Subject
		who.Subject = accessSubject(first)
		who.isOktaAccessToken = true
	}
	loginLooksLikeID := strings.HasPrefix(oktaLogin, oktaUserPrefix) || strings.HasPrefix(oktaLogin, oktaClientPrefix)
	if strings.HasPrefix(who.Subject, oktaUserPrefix) && !loginLooksLikeID {
		who.FormerSubject = oktaLogin
	}
	for _, s := range all {
		who.ClaimNames[s.name] = s.claims.keys()
	}
	for _, path := range slices.Compact([]string{p.o.NameClaim, "preferred_username", "email", "sub"}) {
		switch name := all.text(path); {
		case name == "": // try the next claim
		case all.isUnverifiedEmail(name):
			who.Warnings = append(who.Warnings, fmt.Sprintf("claim %s is not used as the username because it is an unverified email address", path))
		default:
			who.Name, who.NameClaim = name, path
			return who
		}
	}
	return who
}

// roleClaims returns the paths of the claims that can make a person an administrator. The order is the
// same as in Nacos, except that Keycloak's client roles count in addition to its realm roles.
func (p *Provider) roleClaims(all sources) []string {
	keycloak := []string{realmRolesClaim, "resource_access." + p.o.ClientID + ".roles"}
	switch {
	case all.hasList(p.o.RolesClaim) && !slices.Contains(keycloak, p.o.RolesClaim):
		return []string{p.o.RolesClaim}
	case slices.ContainsFunc(keycloak, all.hasList):
		return keycloak
	}
	return []string{groupsClaim}
}

// groupClaims returns the role and group claims that are present, including those whose values
// cannot be read.
func (p *Provider) groupClaims(all sources) (found []GroupClaim) {
	// A roles claim in UserInfo adds to the roles in the tokens; it does not hide them.
	tokens := slices.DeleteFunc(slices.Clone(all), func(s claimSource) bool { return s.name == fromUserInfo })
	roles := p.roleClaims(all)
	if inTokens := p.roleClaims(tokens); slices.ContainsFunc(inTokens, tokens.hasList) {
		roles = append(roles, inTokens...)
	}
	paths := slices.Concat(roles, []string{p.o.RolesClaim, groupsClaim})
	slices.Sort(paths)
	for _, path := range slices.Compact(paths) {
		value, from := all.lookup(path)
		c := GroupClaim{Name: path, Source: from, Values: namesIn(value)}
		switch {
		case c.Values != nil:
			c.Admin = slices.Contains(roles, path) && slices.Contains(c.Values, p.o.AdminRole)
		case value != nil:
			c.Unknown = "the claim is not a string, a list of strings or a list of objects with a name"
		case all.withheldBy(path) != "":
			c.Source, c.Unknown = all.withheldBy(path), "the provider left the list out because it is too long; send only the groups assigned to this application"
		default:
			continue
		}
		found = append(found, c)
	}
	return found
}
