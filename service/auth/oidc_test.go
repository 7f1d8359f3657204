package auth

import (
	"context"
	"errors"
	"log/slog"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/base/store/storetest"
	"github.com/pharos-registry/pharos/test/sso"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// recordService is a Service with record storage, which counts record writes.
type recordService struct {
	*Service

	db         *persistence.DB
	writes     atomic.Int64
	failWrites atomic.Bool // makes record writes fail
}

func openRecordService(tb testing.TB, o Options) *recordService {
	tb.Helper()
	x := &recordService{}
	unused, db := openService(tb)
	_ = unused.Close()
	x.db = db
	o.Store, o.Signer, o.Log = store.Plain(x.db), newTestSigner(tb), slog.New(slog.DiscardHandler)
	o.Records = records.Store{Log: o.Log, Registry: &records.Registry{}, Store: storetest.New(x.db, func(ctx context.Context, op persistence.Op) (persistence.Result, error) {
		x.writes.Add(1)
		if x.failWrites.Load() {
			return persistence.Result{}, service.Errorf(service.Unavailable, "no leader")
		}
		return x.db.Apply(ctx, op)
	})}
	var err error
	if x.Service, err = New(tb.Context(), o); err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = x.Close() })
	var loop sync.WaitGroup
	loop.Go(func() { _ = x.FollowProvider(tb.Context()) })
	tb.Cleanup(loop.Wait)
	return x
}

func withProvider(tb testing.TB, change func(*OIDCOptions)) (*recordService, *sso.Provider) {
	tb.Helper()
	p := sso.Start(tb)
	o := &OIDCOptions{
		Issuer: p.URL + "/", ClientID: sso.Client, ClientSecret: sso.Secret, NameClaim: "login", RolesClaim: "roles", AdminRole: "nacos-admin",
		KeysKept: time.Hour, HTTP: p.Client(),
	}
	if change != nil {
		change(o)
	}
	x := openRecordService(tb, Options{OIDC: o})
	wait.Eventually(tb, func() error { // wait for the signing keys
		_, _, err := x.BeginLogin(tb.Context(), "", "")
		return err
	})
	return x, p
}

// mustAccept returns the user of a token. It retries timeouts, which can occur on a busy machine.
func (s *recordService) mustAccept(tb testing.TB, token string) (user string) {
	tb.Helper()
	var err error
	wait.True(tb, "a verdict", func() bool {
		user, err = s.Token(token)
		return !service.Is(err, service.Unavailable)
	})
	if err != nil {
		tb.Fatal(err)
	}
	return user
}

func TestProviderClaims(t *testing.T) {
	t.Parallel()
	s, p := withProvider(t, nil)
	admin, long := []string{"nacos-admin"}, strings.Repeat("é", 46)
	for user, c := range map[string]struct {
		claims       sso.Claims
		name, groups string
		admin        bool
	}{
		"nacos":  {nil, "OIDC_nacos", "everyone", false},
		"named":  {sso.Claims{"login": "chosen"}, "OIDC_chosen", "everyone", false},
		"mail":   {sso.Claims{"preferred_username": nil, "email": "a@example.com"}, "OIDC_a@example.com", "everyone", false},
		"robot":  {sso.Claims{"preferred_username": nil, "aud": "account", "azp": sso.Client}, "OIDC_id of robot", "everyone", false},
		"roles":  {sso.Claims{"roles": admin, "groups": []any{"devs", 7, long}}, "OIDC_roles", "devs everyone nacos-admin", true},
		"one":    {sso.Claims{"roles": "devs"}, "OIDC_one", "devs everyone", false},
		"realm":  {sso.Claims{"realm_access": sso.Claims{"roles": admin}}, "OIDC_realm", "everyone nacos-admin", true},
		"client": {sso.Claims{"resource_access": sso.Claims{sso.Client: sso.Claims{"roles": admin}}}, "OIDC_client", "everyone nacos-admin", true},
		"other":  {sso.Claims{"resource_access": sso.Claims{"wiki": sso.Claims{"roles": admin}}}, "OIDC_other", "everyone", false},
		"groups": {sso.Claims{"groups": admin}, "OIDC_groups", "everyone nacos-admin", true},
		"behind": {sso.Claims{"roles": []string{}, "groups": admin}, "OIDC_behind", "everyone nacos-admin", false},
	} {
		name := s.mustAccept(t, p.Token(user, c.claims))
		if groups := strings.Join(s.GroupsOf(name), " "); name != c.name || groups != c.groups || s.IsAdmin(name) != c.admin {
			t.Errorf("%s: %s in %s, administrator: %t", user, name, groups, s.IsAdmin(name))
		}
	}
	first, second := s.mustAccept(t, p.Token(long+"1", nil)), s.mustAccept(t, p.Token(long+"2", nil))
	if err := errors.Join(s.AddRole(t.Context(), "r", first), s.Logout(t.Context(), second)); err != nil || first == second {
		t.Errorf("long names become %s and %s: %v", first, second, err)
	}
}

func TestProviderAndLocalNamesCannotCollide(t *testing.T) {
	t.Parallel()
	s, p := withProvider(t, nil)
	ctx := t.Context()
	for _, name := range []string{"OIDC_li", "oidc_rené"} { // local users that predate single sign-on
		if err := s.commit(ctx, persistence.CreateUser{Name: name, Password: defaultPasswordHash}); err != nil {
			t.Fatal(err)
		}
	}
	s.mustAccept(t, p.Token("ann", nil))
	for name, subject := range map[string]string{"li": "1", "LI": "2", "Rene": "3", "ann": "4", "Ann": "5", "ann ": "6", "a\u200bnn": "7", "ann (token ci)": "8"} {
		if user, err := s.Token(p.Token(name, sso.Claims{"sub": subject})); !service.Is(err, service.Forbidden) {
			t.Errorf("%q is %q: %v", name, user, err)
		}
	}
	for _, name := range []string{"OIDC_bob", "oidc_ann", "GROUP_devs", "Gröup_devs"} {
		if err := s.CreateUser(ctx, name, password); !service.Is(err, service.BadParam) {
			t.Errorf("the local user %s: %v", name, err)
		}
	}
	if _, err := s.Login(ctx, "OIDC_ann", password, ""); !service.Is(err, service.Unauthorized) {
		t.Errorf("with a password: %v", err)
	}
}

func TestNewestGroupsWin(t *testing.T) {
	t.Parallel()
	s, p := withProvider(t, nil)
	ctx, dev := t.Context(), Resource{Namespace: "dev", Group: "G", Kind: Config, Name: "d"}
	if err := errors.Join(s.AddRole(ctx, "r", "GROUP_devs"), s.AddPermission(ctx, "r", "dev:*:*", "r")); err != nil {
		t.Fatal(err)
	}
	before := sso.Claims{"groups": []string{"devs"}, "iat": time.Now().Add(-time.Minute).Unix()}
	old, unseen, fresh := p.Token("ann", before), p.Token("ann", before), p.Token("ann", nil)
	if err := s.Authorize(s.mustAccept(t, old), dev, Read); err != nil {
		t.Fatalf("by her group: %v", err)
	}
	for _, token := range slices.Repeat([]string{fresh, old, unseen, p.Token("ann", nil)}, 3) {
		if s.Authorize(s.mustAccept(t, token), dev, Read) == nil {
			t.Error("she has the rights of a group that she has left")
		}
	}
	if n := s.writes.Load(); n != 2 {
		t.Errorf("%d writes for one change of groups", n)
	}
	s.failWrites.Store(true)
	s.mustAccept(t, p.Token("ann", nil))
	s.failWrites.Store(false)

	if err := s.RemoveUser(ctx, "OIDC_ann"); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Token(fresh); !errors.Is(err, ErrExpired) || len(s.Users("", false)) > 0 {
		t.Errorf("the token of a deleted user: %v, with the users %v", err, s.Users("", false))
	}
	s.mustAccept(t, p.Token("ann", sso.Claims{"sub": "her successor", "iat": time.Now().Unix() + 2}))
}

func TestKeysRotate(t *testing.T) {
	t.Parallel()
	s, p := withProvider(t, nil)
	old := p.Token("ann", nil)
	s.mustAccept(t, old)
	key := p.Rotate()
	s.mustAccept(t, p.Token("ann", nil))
	s.mustAccept(t, old)

	p.Withdraw()
	began, reads := time.Now(), p.KeyReads.Load()
	var callers sync.WaitGroup
	for i := range 50 {
		key.KeyID = strings.Repeat("k", i+1)
		token := p.Sign(jose.SigningKey{Algorithm: jose.RS256, Key: key}, "ann", nil)
		callers.Go(func() {
			if _, err := s.Token(token); err == nil {
				t.Error("a token with an unknown key is accepted")
			}
		})
	}
	callers.Wait()
	if n, limit := p.KeyReads.Load()-reads, int64(time.Since(began).Seconds())+1; n > limit {
		t.Errorf("the keys were read %d times, more than once a second", n)
	}
	wait.True(t, "the refusal of a remembered token whose key is gone", func() bool {
		_, err := s.Token(old)
		return service.Is(err, service.Unauthorized)
	})

	p.Down.Store(true)
	key.KeyID = "next"
	if _, err := s.Token(p.Sign(jose.SigningKey{Algorithm: jose.RS256, Key: key}, "ann", nil)); !service.Is(err, service.Unavailable) {
		t.Errorf("a new key while the provider is down: %v", err)
	}
	s.mustAccept(t, p.Token("bob", nil))
}

func TestLenientSettings(t *testing.T) {
	t.Parallel()
	s, p := withProvider(t, func(o *OIDCOptions) { o.AnyAudience, o.NoNonce = true, true })
	s.mustAccept(t, p.Token("ann", sso.Claims{"aud": "wiki"}))
	for name, c := range map[string]struct {
		claims sso.Claims
		works  bool
	}{
		"no nonce":         {sso.Claims{"nonce": nil}, true},
		"another nonce":    {sso.Claims{"nonce": "n"}, false},
		"another audience": {sso.Claims{"aud": "wiki"}, false},
	} {
		at, ticket, err := s.BeginLogin(t.Context(), "http://console/callback", "")
		if err != nil {
			t.Fatal(err)
		}
		back, _ := url.Parse(p.LogIn(at, "ann", c.claims))
		if _, err := s.FinishLogin(t.Context(), Callback{Ticket: ticket, State: back.Query().Get("state"), Code: back.Query().Get("code")}); c.works != (err == nil) {
			t.Errorf("a login with %s: %v", name, err)
		}
		if _, err := s.Session(ticket); err == nil {
			t.Error("a ticket is taken for a session")
		}
	}
}

func TestSSOSessionLifetimeIsLimited(t *testing.T) {
	t.Parallel()
	s, p := withProvider(t, nil)
	s.o.Signer.ttl = 1000 * time.Hour
	_, c, err := s.OpenSession(s.mustAccept(t, p.Token("ann", nil)), "")
	if err != nil || c.Expires.Sub(c.Issued) != maxSSOSessionTTL {
		t.Fatalf("%+v, %v", c, err)
	}
	if text, _, err := s.RenewSession(c); text != "" || err != nil {
		t.Errorf("the session is extended: %v", err)
	}
	for age, works := range map[time.Duration]bool{maxSSOSessionTTL - time.Hour: true, maxSSOSessionTTL + time.Hour: false} {
		token, _ := s.o.Signer.Sign("OIDC_ann", time.Now().Add(-age))
		if _, err := s.Token(token); works != (err == nil) {
			t.Errorf("the token of a command line after %v: %v", age, err)
		}
	}
}

func TestALoginOutdatesEarlierTokens(t *testing.T) {
	t.Parallel()
	s, p := withProvider(t, nil)
	s.mustAccept(t, p.Token("ann", sso.Claims{"iat": time.Now().Add(-2 * time.Minute).Unix()}))
	kept := p.Token("ann", sso.Claims{"roles": "nacos-admin", "iat": time.Now().Add(-time.Minute).Unix()})
	wait.True(t, "the login is stored", func() bool { // the optional write may time out on a busy machine
		at, ticket, _ := s.BeginLogin(t.Context(), "http://console/callback", "")
		back, _ := url.Parse(p.LogIn(at, "ann", nil))
		_, err := s.FinishLogin(t.Context(), Callback{Ticket: ticket, State: back.Query().Get("state"), Code: back.Query().Get("code")})
		return err == nil && s.snapshots.externalUsers.Get("OIDC_ann").Since > time.Now().Add(-time.Minute).Unix()
	})
	if s.IsAdmin(s.mustAccept(t, kept)) {
		t.Error("a token from before her login has made her an administrator")
	}
	if _, err := s.Token(kept + "\n"); !service.Is(err, service.Unauthorized) {
		t.Errorf("another spelling of the token: %v", err)
	}
}

func TestLDAPPlaceholderPasswordIsRejected(t *testing.T) {
	t.Parallel()
	s := openRecordService(t, Options{})
	if err := errors.Join(s.commit(t.Context(), persistence.CreateUser{Name: "LDAP_ann", Password: defaultPasswordHash}), s.storeExternalUser(t.Context(), "LDAP_ann", externalUser{Admin: true})); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Login(t.Context(), "LDAP_ann", "nacos", ""); !service.Is(err, service.Unauthorized) {
		t.Errorf("the shared password: %v", err)
	}
}

// BenchmarkProviderToken measures a request with a cached provider token of Keycloak's size.
func BenchmarkProviderToken(b *testing.B) {
	s, p := withProvider(b, nil)
	if err := errors.Join(s.AddRole(b.Context(), "r", "GROUP_devs"), s.AddPermission(b.Context(), "r", "dev:*:*", "r")); err != nil {
		b.Fatal(err)
	}
	token := p.Token("ann", sso.Claims{"groups": []string{"devs"}, "more": strings.Repeat("x", 600)})
	s.mustAccept(b, token)
	b.ReportAllocs()
	for b.Loop() {
		if user, err := s.Token(token); err != nil || s.Authorize(user, Resource{Namespace: "dev", Group: "G", Kind: Config, Name: "d"}, Read) != nil {
			b.Fatal(err)
		}
	}
}
