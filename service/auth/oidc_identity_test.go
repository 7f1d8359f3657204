package auth

import (
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/test/sso"
)

// logIn performs a browser login with the given ID token claims.
func (s *recordService) logIn(tb testing.TB, p *sso.Provider, user string, c sso.Claims) (string, error) {
	tb.Helper()
	at, ticket, err := s.BeginLogin(tb.Context(), "http://console/callback", "")
	if err != nil {
		tb.Fatal(err)
	}
	back, _ := url.Parse(p.LogIn(at, user, c))
	who, err := s.FinishLogin(tb.Context(), Callback{Ticket: ticket, State: back.Query().Get("state"), Code: back.Query().Get("code")})
	return who.User, err
}

func (s *recordService) mustLogIn(tb testing.TB, p *sso.Provider, user string, c sso.Claims) string {
	tb.Helper()
	name, err := s.logIn(tb, p, user, c)
	if err != nil {
		tb.Fatal(err)
	}
	return name
}

// withDevs returns a service in which the group devs may read the namespace dev.
func withDevs(t *testing.T) (*recordService, *sso.Provider) {
	t.Helper()
	s, p := withProvider(t, nil)
	if err := errors.Join(s.AddRole(t.Context(), "r", "GROUP_devs"), s.AddPermission(t.Context(), "r", "dev:*:*", "r")); err != nil {
		t.Fatal(err)
	}
	return s, p
}

func (s *recordService) readsDev(user string) bool {
	return s.Authorize(user, Resource{Namespace: "dev", Group: "G", Kind: Config, Name: "d"}, Read) == nil
}

func ago(d time.Duration) int64 { return time.Now().Add(-d).Unix() }

func list(items ...any) []any { return append([]any{}, items...) }

// The claims have the shapes that each provider's documentation or source code shows.
func TestProviderShapes(t *testing.T) {
	t.Parallel()
	type c = sso.Claims
	const admin = "nacos-admin"
	s, p := withProvider(t, nil)
	role := func(name string, enabled bool) c { return c{"owner": "corp", "name": name, "isEnabled": enabled} }
	for provider, want := range map[string]struct {
		id           c
		name, groups string
		admin        bool
	}{
		"Okta org server": {
			c{"sub": "00u1", sso.UserInfo: c{"sub": "00u1", "preferred_username": "a@okta.example", "groups": list("devs", admin)}},
			"a@okta.example", "devs everyone nacos-admin", true,
		},
		"Okta custom server": {
			c{"sub": "00u2", "preferred_username": "b@okta.example", sso.AccessToken: c{"sub": "b@okta.example", "uid": "00u2", "cid": sso.Client, "aud": "api://default", "groups": list("devs")}},
			"b@okta.example", "devs everyone", false,
		},
		"Entra ID": {
			c{"oid": "6f1c", "preferred_username": "c@entra.example", "roles": list(admin), "groups": list("07dd8a60-bf6d-4e17-8844-230b77145381")},
			"c@entra.example", "07dd8a60-bf6d-4e17-8844-230b77145381 everyone nacos-admin", true,
		},
		"Google": {c{"sub": "1076", "email": "d@google.example", "email_verified": true, "hd": "google.example"}, "d@google.example", "everyone", false},
		"Keycloak": {
			c{"sub": "kc", "typ": "ID", "preferred_username": "e", sso.AccessToken: c{
				"sub": "kc", "typ": "Bearer", "aud": "account", "azp": sso.Client, "realm_access": c{"roles": list("offline_access")},
				"resource_access": c{sso.Client: c{"roles": list(admin)}, "account": c{"roles": list("view-profile")}},
			}},
			"e", "everyone nacos-admin offline_access", true,
		},
		"Casdoor": {
			c{
				"sub": "cd", "tokenType": "access-token", "name": "f", "email": "f@casdoor.example", "email_verified": false, "groups": list("corp/devs"),
				"roles": list(role(admin, true), role("retired", false)), sso.UserInfo: c{"sub": "cd", "preferred_username": "f", "roles": list(admin, "retired")},
			},
			"f", "corp/devs everyone nacos-admin", true,
		},
		"Authentik": {
			c{"sub": "ak", "preferred_username": "g", "email": "g@authentik.example", "email_verified": false, sso.AccessToken: c{"sub": "ak", "uid": "00uRandom", "azp": sso.Client, "groups": list("devs")}},
			"g", "devs everyone", false,
		},
		"Dex": {c{"sub": "CgFoEgVsb2NhbA", "name": "h", "email": "h@dex.example", "email_verified": true, "groups": list("devs")}, "h@dex.example", "devs everyone", false},

		"signed UserInfo":              {c{"sub": "i", sso.UserInfo: p.Token("i", c{"sub": "i", "groups": list("devs")})}, "i", "devs everyone", false},
		"UserInfo of another subject":  {c{"sub": "j", sso.UserInfo: c{"sub": "x", "preferred_username": "x", "groups": list(admin)}}, "j", "everyone", false},
		"roles only in UserInfo":       {c{"sub": "k", "groups": list(admin), sso.UserInfo: c{"sub": "k", "roles": list("devs")}}, "k", "devs everyone nacos-admin", true},
		"unverified email":             {c{"sub": "l", "email": "boss@example.com", "email_verified": false}, "l", "everyone", false},
		"unverified email as username": {c{"sub": "m", "preferred_username": "Boss@example.com", "email": "boss@example.com", "email_verified": "false"}, "m", "everyone", false},
		"unverified in UserInfo":       {c{"sub": "n", "email": "boss@example.com", sso.UserInfo: c{"sub": "n", "email_verified": false}}, "n", "everyone", false},
		"unverified in Entra ID":       {c{"sub": "o", "email": "boss@example.com", "xms_edov": false}, "o", "everyone", false},
	} {
		name := s.mustLogIn(t, p, "", want.id)
		if groups := strings.Join(s.GroupsOf(name), " "); name != oidcPrefix+want.name || groups != want.groups || s.IsAdmin(name) != want.admin {
			t.Errorf("%s: got %s in %s, administrator: %t", provider, name, groups, s.IsAdmin(name))
		}
	}
	if name, err := s.logIn(t, p, "", c{"sub": "boss@example.com", "email": "boss@example.com", "email_verified": false}); !service.Is(err, service.Forbidden) {
		t.Errorf("an unverified address as the subject: got %q, %v", name, err)
	}
}

func TestClaimPaths(t *testing.T) {
	t.Parallel()
	type c = sso.Claims
	s, p := withProvider(t, func(o *OIDCOptions) { o.NameClaim, o.RolesClaim = "profile.login", "https://example.com/app.roles" })
	for user, claims := range map[string]c{
		"flat":   {"https://example.com/app.roles": list("nacos-admin")},
		"nested": {"https://example.com/app": c{"roles": list("nacos-admin")}},
	} {
		claims["profile"] = c{"login": user + "-login"}
		if name := s.mustAccept(t, p.Token(user, claims)); name != "OIDC_"+user+"-login" || !s.IsAdmin(name) {
			t.Errorf("%s: got %s, administrator: %t", user, name, s.IsAdmin(name))
		}
	}
}

func TestTokenTypes(t *testing.T) {
	t.Parallel()
	s, p := withProvider(t, nil)
	for _, c := range []sso.Claims{
		{sso.HeaderType: "at+jwt"},
		{sso.HeaderType: "application/AT+JWT"},
		{sso.HeaderType: "application/okta-internal-at+jwt"},
		{"typ": "Bearer"},
		{"typ": "ID"},
		{"tokenType": "access-token"},
		{"token_use": "access"},
	} {
		s.mustAccept(t, p.Token("ann", c))
	}
	for _, c := range []sso.Claims{
		{sso.HeaderType: "logout+jwt"},
		{sso.HeaderType: "application/secevent+jwt"},
		{sso.HeaderType: "token-introspection+jwt"},
		{"events": sso.Claims{"http://schemas.openid.net/event/backchannel-logout": sso.Claims{}}},
		{"typ": "Refresh"},
		{"typ": "Offline"},
		{"typ": "Logout"},
		{"tokenType": "refresh-token"},
		{"tokenType": "access-token", "TokenType": "refresh-token"},
	} {
		if _, err := s.Token(p.Token("ann", c)); err == nil || !strings.Contains(err.Error(), "wrong type") {
			t.Errorf("%v: got %v", c, err)
		}
	}
}

func TestSubjectIsOneUser(t *testing.T) {
	t.Parallel()
	s, p := withDevs(t)
	ann := s.mustLogIn(t, p, "ann", sso.Claims{"sub": "17", "groups": list("devs")})
	secret, _, err := s.CreateToken(t.Context(), ann, NamedToken{Name: "ci", Scope: []Permission{{"dev:*:*", "r"}}}, time.Hour)
	if err != nil || !s.readsDev(s.mustAccept(t, secret)) {
		t.Fatalf("the named token cannot read: %v", err)
	}
	s.mustAccept(t, p.Token("bob", nil))
	for _, name := range []string{"ann.lee", "", "bob"} {
		if got := s.mustAccept(t, p.Token(name, sso.Claims{"sub": "17"})); got != ann {
			t.Errorf("with the name %q she is %s", name, got)
		}
	}
	if s.readsDev(s.mustAccept(t, secret)) {
		t.Error("the named token keeps a group that she has left")
	}
	unused := p.Token("ann.lee", sso.Claims{"sub": "17", "groups": list("devs")})
	if err := s.RemoveUser(t.Context(), ann); err != nil {
		t.Fatal(err)
	}
	for _, token := range []string{secret, unused} {
		if user, err := s.Token(token); !errors.Is(err, ErrExpired) {
			t.Errorf("a token of the deleted user: got %q, %v", user, err)
		}
	}
}

func TestSubjectOfAnotherIssuer(t *testing.T) {
	t.Parallel()
	s, p := withProvider(t, nil)
	for name, subject := range map[string]string{"OIDC_ann": "1", "OIDC_bob": "2"} {
		if err := s.storeExternalUser(t.Context(), name, externalUser{Issuer: "https://old.example", Subject: subject}); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ name, subject, want string }{{"eve", "1", "OIDC_eve"}, {"bob", "2", "OIDC_bob"}, {"robert", "2", "OIDC_bob"}} {
		if got := s.mustAccept(t, p.Token(c.name, sso.Claims{"sub": c.subject})); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestOktaAccessToken(t *testing.T) {
	t.Parallel()
	s, p := withDevs(t)
	info := sso.Claims{"sub": "00u17", "preferred_username": "ann@example.com", "groups": list("devs")}
	token := p.Token("", sso.Claims{"sub": "ann@example.com", "uid": "00u17", "cid": sso.Client, "scp": list("openid"), sso.UserInfo: info})
	for range 10 {
		if user := s.mustAccept(t, token); user != "OIDC_ann@example.com" || !s.readsDev(user) {
			t.Fatalf("got %s in %v", user, s.GroupsOf(user))
		}
	}
	s.mustAccept(t, p.Token("program", sso.Claims{"scope": "openid", "groups": list("devs")}))
	if n := p.UserInfoReads.Load(); n != 1 {
		t.Errorf("got %d UserInfo requests, want 1", n)
	}
	ann := s.mustLogIn(t, p, "ann@example.com", sso.Claims{"sub": "00u17", "groups": list("devs")})
	// UserInfo rejects an access token without the scope openid.
	renamed := p.Token("", sso.Claims{"sub": "lee@example.com", "uid": "00u17", "cid": sso.Client, sso.UserInfo: http.StatusForbidden})
	if user := s.mustAccept(t, renamed); user != ann || !s.readsDev(ann) {
		t.Errorf("got %s in %v", user, s.GroupsOf(user))
	}
}

func TestUnknownGroups(t *testing.T) {
	t.Parallel()
	type c = sso.Claims
	s, p := withDevs(t)
	for name, with := range map[string]struct{ known, unknown c }{
		"overage":   {c{"groups": list("devs")}, c{"_claim_names": c{"groups": "src1"}, "_claim_sources": c{"src1": c{"endpoint": p.URL + "/graph"}}}},
		"hasgroups": {c{"groups": list("devs")}, c{"hasgroups": true}},
		"object":    {c{"groups": list("devs")}, c{"groups": c{"devs": true}}},
		"nameless":  {c{"roles": list("devs")}, c{"roles": list(c{"id": 1})}},
		"userinfo":  {c{sso.UserInfo: c{"groups": list("devs")}}, c{sso.UserInfo: http.StatusBadGateway}},
	} {
		for age, denied := range map[time.Duration]bool{time.Hour: false, maxSSOSessionTTL + time.Hour: true} {
			user := name + age.String()
			if info, ok := with.known[sso.UserInfo].(c); ok {
				info["sub"] = "id of " + user
			}
			with.known["iat"] = ago(age)
			stored := s.mustLogIn(t, p, user, with.known)
			for range 2 { // a login with unknown groups does not confirm them
				if _, err := s.logIn(t, p, user, with.unknown); denied != (err != nil) || (denied && !strings.Contains(err.Error(), "cannot confirm the groups")) || !s.readsDev(stored) {
					t.Errorf("%s: got %v and the groups %v", user, err, s.GroupsOf(stored))
				}
			}
			s.mustLogIn(t, p, user, nil)
			if s.readsDev(stored) {
				t.Errorf("%s: a login without groups keeps them", user)
			}
		}
	}
}

func TestKnownClaimsApplyWhileOthersAreUnknown(t *testing.T) {
	t.Parallel()
	s, p := withDevs(t)
	ann := s.mustLogIn(t, p, "ann", sso.Claims{"roles": list("nacos-admin"), "groups": list("devs")})
	s.mustLogIn(t, p, "ann", sso.Claims{"hasgroups": true, sso.UserInfo: http.StatusBadGateway})
	if groups := s.GroupsOf(ann); s.IsAdmin(ann) || !slices.Equal(groups, []string{"devs", everyoneGroup}) {
		t.Errorf("got %v, administrator: %t", groups, s.IsAdmin(ann))
	}
	if name, err := s.logIn(t, p, "", sso.Claims{"sub": "18", sso.UserInfo: http.StatusBadGateway}); !service.Is(err, service.Unavailable) {
		t.Errorf("a first login whose name is unknown: got %q, %v", name, err)
	}
}
