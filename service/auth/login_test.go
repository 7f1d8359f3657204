package auth

import (
	"errors"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/store"
)

func openService(tb testing.TB) (*Service, *persistence.DB) {
	tb.Helper()
	db, err := persistence.Open(filepath.Join(tb.TempDir(), "auth.db"))
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = db.Close() })
	s, err := New(tb.Context(), Options{Store: store.Plain(db), Signer: newTestSigner(tb), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = s.Close() })
	return s, db
}

// A password change, a logout and a user deletion each revoke tokens, and a login immediately
// afterward works.
func TestTokenRevocation(t *testing.T) {
	t.Parallel()
	s, _ := openService(t)
	ctx := t.Context()
	if err := s.CreateUser(ctx, "u", "first-password"); err != nil {
		t.Fatal(err)
	}
	login := func(password string) string {
		t.Helper()
		l, err := s.Login(ctx, "u", password, "192.0.2.1")
		if err != nil {
			t.Fatal(err)
		}
		if u, err := s.Token(l.Token); err != nil || u != "u" {
			t.Fatalf("a fresh token: %q, %v", u, err)
		}
		return l.Token
	}
	dead := func(token, cause string) {
		t.Helper()
		if _, err := s.Token(token); service.CodeOf(err) != service.Unauthorized {
			t.Errorf("after %s the token is still good: %v", cause, err)
		}
	}
	one := login("first-password")
	if err := s.ChangePassword(ctx, "u", "second-password"); err != nil {
		t.Fatal(err)
	}
	dead(one, "a change of the password")
	if _, err := s.Login(ctx, "u", "first-password", "192.0.2.1"); service.CodeOf(err) != service.Unauthorized {
		t.Errorf("the old password: %v", err)
	}
	two := login("second-password")
	if err := s.Logout(ctx, "u"); err != nil {
		t.Fatal(err)
	}
	dead(two, "a logout")
	three := login("second-password")
	if err := s.RemoveUser(ctx, "u"); err != nil {
		t.Fatal(err)
	}
	dead(three, "the removal of the user")
	if err := s.CreateUser(ctx, "u", "third-password"); err != nil {
		t.Fatal(err)
	}
	dead(three, "the making of another user of that name")
}

func TestFirstAdmin(t *testing.T) {
	t.Parallel()
	s, _ := openService(t)
	if s.HasAdmin() {
		t.Fatal("a fresh database has an administrator")
	}
	admin, err := s.CreateAdmin(t.Context(), "")
	p := admin.Password
	if err != nil || len(p) != generatedPasswordLength {
		t.Fatalf("%q, %v", p, err)
	}
	if _, err := s.CreateAdmin(t.Context(), "another"); !errors.Is(err, ErrAdminExists) {
		t.Errorf("a second administrator: %v", err)
	}
	l, err := s.Login(t.Context(), AdminName, p, "")
	if err != nil || !l.Admin {
		t.Errorf("%+v, %v", l, err)
	}
	if err := s.RemoveRole(t.Context(), AdminRole, AdminName); err == nil {
		t.Error("the last administrator could be removed")
	}
}

// A wrong password takes equally long for existing and unknown users, because both cost one bcrypt
// hash of the same strength. No processor computes that hash within minDuration.
func TestLoginTimingHidesUnknownUsers(t *testing.T) {
	t.Parallel()
	s, db := openService(t)
	ctx := t.Context()
	if err := s.CreateUser(ctx, "u", "password-of-u"); err != nil {
		t.Fatal(err)
	}
	if _, err := db.Apply(ctx, persistence.CreateUser{Name: "foreign", Password: "no hash of bcrypt"}); err != nil {
		t.Fatal(err)
	}
	if err := s.Reload(ctx); err != nil {
		t.Fatal(err)
	}
	for _, hash := range []string{s.hashOf("u"), dummyHash(hashCost())} {
		if cost, err := bcrypt.Cost([]byte(hash)); cost != hashCost() {
			t.Errorf("%s has the cost %d: %v", hash, cost, err)
		}
	}
	minDuration := 10 * time.Millisecond >> (bcryptCost - hashCost()) // each step of the cost doubles the work
	for _, user := range []string{"u", "nobody", "foreign"} {
		start := time.Now()
		_, err := s.Login(ctx, user, "wrong", "192.0.2.1")
		if service.CodeOf(err) != service.Unauthorized || err.Error() != msgUserNotFound {
			t.Errorf("%s: %v", user, err)
		}
		if took := time.Since(start); took < minDuration {
			t.Errorf("%s is refused after %v, so without a hash", user, took)
		}
	}
	if _, err := s.Login(ctx, "u", strings.Repeat("x", maxPasswordBytes)+"y", ""); service.CodeOf(err) != service.Unauthorized {
		t.Errorf("a very long password: %v", err)
	}
}
