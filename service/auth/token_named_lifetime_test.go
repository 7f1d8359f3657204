package auth

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service"
)

// withoutTimers is like withDeveloper, but stops the caches' timers, which fire in each second of fake time.
func withoutTimers(t *testing.T) *recordService {
	t.Helper()
	s := withDeveloper(t)
	requireNoError(t, s.Close())
	return s
}

// tokenNamed returns the only token with the given name.
func (s *recordService) tokenNamed(name string) NamedToken {
	all := s.NamedTokens(nil)
	return all[slices.IndexFunc(all, func(t NamedToken) bool { return t.Name == name })]
}

// storeOldToken stores a token as release 0.9.0 did, and returns its secret.
func storeOldToken(t *testing.T, s *recordService, creator, name string, lifetime time.Duration) string {
	t.Helper()
	secret, now := secretPrefix+strings.ToUpper(name+strings.Repeat("A", secretLength-len(name))), time.Now()
	body := fmt.Sprintf(`{"name":%q,"username":%q,"admin":false,"scope":[{"resource":"dev:*:config/*","action":"r"}],"created":%d,"expires":%d,"lastUsed":0,"hash":%q}`,
		name, creator, now.UnixMilli(), now.Add(lifetime).UnixMilli(), sha256Hex(secret))
	requireNoError(t, s.snapshots.namedTokens.Update(t.Context(), principalName(creator, name), func(*tokenRecord) (r *tokenRecord, err error) {
		err = json.Unmarshal([]byte(body), &r)
		return r, err
	}))
	return secret
}

func TestTokensOverAYear(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := withoutTimers(t)
		s.o.MaxTokenLifetime = 400 * day
		rows := []struct {
			name               string
			lifetime           time.Duration
			every, until       int // the days on which it is used
			firstAlarm, endsOn int // 0 means not within the year
		}{
			{"daily", DefaultLifetime, 1, 365, 0, 0},
			{"monthly", DefaultLifetime, 31, 365, 0, 0},
			{"abandoned", DefaultLifetime, 1, 10, 0, 100},
			{"unused", DefaultLifetime, 1, -1, 0, 90},
			{"old", 90 * day, 1, 365, 76, 90},
			{"fixed-monthly", 123 * day, 31, 365, 109, 123},
			{"fixed-abandoned", 90 * day, 1, 10, 0, 90},
			{"short", 8 * day, 1, 365, 4, 8},
			{"short-once", 8 * day, 1, 0, 0, 8},
			{"one-day", day, 1, 365, 0, 1},
		}
		secrets, firstAlarm, endsOn := map[string]string{"old": storeOldToken(t, s, "li", "old", 90*day)}, map[string]int{}, map[string]int{}
		for _, r := range rows {
			if secrets[r.name] == "" {
				secrets[r.name] = createReadToken(t, s, "li", r.name, r.lifetime)
			}
		}
		for today := range 366 {
			for _, r := range rows {
				token := s.tokenNamed(r.name)
				hasEnded := time.Now().UnixMilli() >= token.Expires
				if today%r.every == 0 && today <= r.until && s.accepts(secrets[r.name]) == hasEnded {
					t.Fatalf("day %d: the result of a request contradicts %+v", today, token)
				}
				if s.tokenNamed(r.name).Expiring && firstAlarm[r.name] == 0 {
					firstAlarm[r.name] = today
				}
				if hasEnded && endsOn[r.name] == 0 {
					endsOn[r.name] = today
				}
			}
			time.Sleep(day)
		}
		for _, r := range rows {
			if firstAlarm[r.name] != r.firstAlarm || endsOn[r.name] != r.endsOn || s.tokenNamed(r.name).Expiring {
				t.Errorf("%s: first alarm on day %d, end on day %d, want %d and %d; now %+v", r.name, firstAlarm[r.name], endsOn[r.name], r.firstAlarm, r.endsOn, s.tokenNamed(r.name))
			}
		}

		time.Sleep(20 * day)
		if !s.accepts(secrets["daily"]) || !s.tokenNamed("daily").Expiring {
			t.Error("no alarm announces the maximum lifetime")
		}
		time.Sleep(14 * day)
		if _, err := s.Token(secrets["daily"]); !strings.Contains(service.Text(err), "pharos token create") {
			t.Errorf("at the maximum lifetime: %v", err)
		}
	})
}

func TestTokenOfPreviousReleaseKeepsPermissionsAndExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := withoutTimers(t)
		secret := storeOldToken(t, s, "li", "old", 90*day)
		time.Sleep(90*day - time.Millisecond)
		user, err := s.Token(secret)
		requireNoError(t, err)
		s.storeLastUsed(t.Context())
		allows := func(kind string) bool {
			return s.Authorize(user, Resource{Namespace: "dev", Group: "G", Kind: kind, Name: "a"}, Read) == nil
		}
		if !allows(Config) || allows(Naming) {
			t.Error("the scope has changed")
		}
		time.Sleep(time.Millisecond)
		if _, err := s.Token(secret); !IsTokenEnded(err) || !strings.Contains(service.Text(err), `"pharos token extend old --of li"`) {
			t.Errorf("after the expiry: %v", err)
		}
	})
}

func TestDefaultLifetimeIsFixedWhereUseCannotRenewIt(t *testing.T) {
	s := withoutTimers(t)
	check := func(name, creator string, want time.Duration) {
		t.Helper()
		token := NamedToken{Maker: creator, Created: time.Now().UnixMilli()}
		requireNoError(t, s.setLifetime(&token, DefaultLifetime, time.UnixMilli(token.Created)))
		if token.IdleSeconds != 0 || token.Expires-token.Created != want.Milliseconds() {
			t.Errorf("%s: %+v, want a fixed lifetime of %v", name, token, want)
		}
	}
	check("single sign-on", oidcPrefix+"ann", 90*day)
	s.o.MaxTokenLifetime = 30 * day
	check("a lower limit", "li", 30*day)
	s.o.MaxTokenLifetime, s.o.OlderNodes = 0, func() []string { return []string{"10.0.0.2:8848"} }
	check("older nodes", "li", 90*day)
}

func TestExtendToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, s := t.Context(), withoutTimers(t)
		s.o.MaxTokenLifetime = 200 * day
		secret := createReadToken(t, s, "li", "ci", 30*day)
		extend := func(caller, name string, lifetime time.Duration) string {
			_, err := s.ExtendToken(ctx, s.Viewer(&caller), "li", name, lifetime)
			if err == nil {
				return "extended"
			}
			return service.ParamsOf(err)["reason"]
		}
		for want, got := range map[string]string{
			"token_not_allowed": extend("li (token ci)", "ci", 60*day),
			"token_not_yours":   extend("wu", "ci", 60*day),
			"missing":           extend("li", "cd", 60*day),
			"token_not_later":   extend("li", "ci", 29*day),
			"token_lifetime":    extend("li", "ci", -day),
			"token_too_long":    extend("li", "ci", 201*day),
		} {
			if got != want {
				t.Errorf("result = %q, want %q", got, want)
			}
		}

		time.Sleep(31 * day)
		if s.accepts(secret) || extend("li", "ci", 170*day) != "token_limit_reached" || extend("li", "ci", day) != "extended" || !s.accepts(secret) {
			t.Fatalf("only an extension within the limit must revive the token: %+v", s.tokenNamed("ci"))
		}
		if extend("li", "ci", DefaultLifetime) != "extended" {
			t.Fatal("the default lifetime was rejected")
		}
		for range 2 {
			time.Sleep(80 * day)
			if !s.accepts(secret) {
				t.Fatal("use does not keep the token valid")
			}
		}
		if got := extend("li", "ci", DefaultLifetime); got != "token_limit_reached" {
			t.Errorf("at the maximum lifetime: %q", got)
		}
		s.o.OlderNodes = func() []string { return []string{"10.0.0.2:8848"} }
		if got := extend("li", "ci", day); got != "older_nodes" {
			t.Errorf("during an upgrade: %q", got)
		}
	})
}

func TestUseOnAnotherNodeKeepsATokenValid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := withoutTimers(t)
		secret := createReadToken(t, s, "li", "ci", DefaultLifetime)
		time.Sleep(89 * day)
		before := s.snapshots.Load()
		requireNoError(t, s.snapshots.namedTokens.Update(t.Context(), "li (token ci)", func(old *tokenRecord) (*tokenRecord, error) {
			next := *old
			next.Used = time.Now().UnixMilli()
			return &next, nil
		}))
		time.Sleep(89 * day)
		if !s.accepts(secret) || s.snapshots.Load() != before {
			t.Error("the stored use must count without a new snapshot")
		}
	})
}
