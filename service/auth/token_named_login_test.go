package auth

import (
	"encoding/hex"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service"
)

// createReadToken creates a token that may read the namespace dev, and returns its secret.
func createReadToken(t *testing.T, s *recordService, creator, name string, lifetime time.Duration) string {
	t.Helper()
	secret, _, err := s.CreateToken(t.Context(), creator, NamedToken{Name: name, Scope: []Permission{{"dev:*:*", "r"}}}, lifetime)
	requireNoError(t, err)
	return secret
}

func (s *recordService) accepts(credential string) bool {
	_, err := s.Token(credential)
	return err == nil
}

func TestNamedLoginExpiresAndCannotRenewItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, s := t.Context(), withoutTimers(t)
		secret, ttl := createReadToken(t, s, "li", "ci", 1000*time.Hour), s.o.Signer.ttl
		login, err := s.Login(ctx, "anybody", secret, "")
		requireNoError(t, err)
		resumed, err := s.Resume(secret)
		if err != nil || resumed != login || login.TTL != ttl || login.User != "li (token ci)" || strings.Contains(login.Token, secret[len(secretPrefix):]) {
			t.Fatalf("login = %+v, resumed with the secret = %+v, %v", login, resumed, err)
		}

		time.Sleep(ttl - time.Minute)
		again, err := s.Login(ctx, "anybody", login.Token, "")
		requireNoError(t, err)
		resumed, err = s.Resume(login.Token)
		if err != nil || resumed != again || again.Token != login.Token || again.TTL != time.Minute {
			t.Errorf("with the login token: login = %+v, resumed = %+v, %v; want the same token for a minute", again, resumed, err)
		}
		time.Sleep(time.Minute)
		if s.accepts(login.Token) || !s.accepts(secret) {
			t.Error("only the login token must have expired")
		}
	})
}

func TestNamedLoginDependsOnlyOnItsToken(t *testing.T) {
	ctx, s := t.Context(), withDeveloper(t)
	secret := createReadToken(t, s, "li", "ci", time.Hour)
	s.o.Signer = &Signer{ttl: time.Hour} // has no key
	login, err := s.Login(ctx, "", secret, "")
	requireNoError(t, err)
	if allocs := testing.AllocsPerRun(10, func() { _, err = s.Token(login.Token) }); err != nil || allocs != 0 {
		t.Errorf("a check returns %v, with %v allocations", err, allocs)
	}
	raw, err := hex.DecodeString(strings.TrimPrefix(login.Token, namedLoginPrefix))
	requireNoError(t, err)
	for i := range raw {
		raw[i] ^= 1
		if _, err := s.Token(namedLoginPrefix + hex.EncodeToString(raw)); !service.Is(err, service.Unauthorized) {
			t.Errorf("with byte %d changed: error = %v", i, err)
		}
		raw[i] ^= 1
	}
	requireNoError(t, s.RevokeToken(ctx, s.Viewer(new("li")), "li", "ci"))
	createReadToken(t, s, "li", "ci", time.Hour)
	if s.accepts(login.Token) {
		t.Error("the login token outlives the revocation")
	}
}

func TestNamedLoginWaitsForOlderNodes(t *testing.T) {
	s := withDeveloper(t)
	secret := createReadToken(t, s, "li", "ci", time.Hour)
	s.o.OlderNodes = func() []string { return []string{"10.0.0.2:8848"} }
	if login, err := s.Login(t.Context(), "", secret, ""); err != nil || login.Token != secret {
		t.Errorf("login = %+v, %v; want the secret, which older nodes accept", login, err)
	}
}
