package auth

import (
	"testing"
	"time"

	"github.com/pharos-registry/pharos/persistence"
)

func TestRevocationIgnoresClocks(t *testing.T) {
	t.Parallel()
	s, _ := openService(t)
	ctx := t.Context()
	check := func(what string, err error, succeeds bool) {
		t.Helper()
		if (err == nil) != succeeds {
			t.Fatalf("%s: error %v, want success: %v", what, err, succeeds)
		}
	}
	token := func(text string) error { _, err := s.Token(text); return err }
	session := func(text string) error { _, err := s.Session(text); return err }
	check("create", s.CreateUser(ctx, "u", "password"), true)

	fast, _ := s.o.Signer.sign(Credential{User: "u"}, time.Now().Add(time.Hour), generationAfter(s.snapshots.Load().cutoffOf("u")))
	legacy, _ := s.o.Signer.Sign("u", nextCutoff(s.snapshots.Load().cutoffOf("u")))
	check("token from a fast node", token(fast), true)
	check("token without a generation", token(legacy), true)
	check("logout", s.Logout(ctx, "u"), true)
	check("revoked token from a fast node", token(fast), false)
	check("revoked token without a generation", token(legacy), false)

	check("logout a year ahead", s.commit(ctx, persistence.RevokeTokens{User: "u", Before: time.Now().AddDate(1, 0, 0)}), true)
	login, err := s.Login(ctx, "u", "password", "192.0.2.1")
	check("login", err, true)
	if got, err := s.validateToken(login.Token); err != nil || time.Until(got.Expires) > s.o.Signer.ttl {
		t.Fatalf("the token expires at %v: %v", got.Expires, err)
	}
	kept, current := mustOpenSession(t, s, "u")
	for range 2 {
		other, _ := mustOpenSession(t, s, "u")
		check("new session", session(other), true)
		check("end other sessions", s.EndSessions(ctx, "u", current), true)
		check("ended session", session(other), false)
		check("current session", session(kept), true)
	}
	check("logout", s.Logout(ctx, "u"), true)
	check("revoked token", token(login.Token), false)
	check("revoked session", session(kept), false)
}
