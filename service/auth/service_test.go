package auth

import (
	"context"
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/base/store/storetest"
)

// Until the tables have been read, no login succeeds and management requires authentication. After
// that, logins keep working while the database is down.
func TestDatabaseUnavailable(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	var down atomic.Bool
	start := func() (*Service, *persistence.DB) {
		db, err := persistence.Open(filepath.Join(t.TempDir(), "auth.db")) //nolint:contextcheck // opening a file takes no context
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = db.Close() })
		if down.Load() {
			_ = db.Close() // makes every read fail
		}
		write := func(ctx context.Context, op persistence.Op) (persistence.Result, error) {
			if down.Load() {
				return persistence.Result{}, persistence.ErrUnavailable
			}
			return db.Apply(ctx, op)
		}
		s, err := New(ctx, Options{Store: storetest.New(db, write), Signer: newTestSigner(t), Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = s.Close() })
		return s, db
	}
	down.Store(true)
	s, _ := start()
	if !s.Settled() || s.HasAdmin() {
		t.Errorf("of unknown users: settled %v, administrator %v", s.Settled(), s.HasAdmin())
	}
	if _, err := s.Login(ctx, "u", "p", ""); service.CodeOf(err) != service.Unauthorized {
		t.Errorf("login: %v", err)
	}
	down.Store(false)
	s, db := start()
	if err := s.Reload(ctx); err != nil || s.Settled() {
		t.Errorf("of known users, without an administrator: settled %v, %v", s.Settled(), err)
	}
	if _, err := s.CreateAdmin(ctx, "secret"); err != nil || !s.Settled() {
		t.Fatalf("%v, settled %v", err, s.Settled())
	}
	in, err := s.Login(ctx, AdminName, "secret", "")
	if err != nil {
		t.Fatal(err)
	}
	down.Store(true)
	_ = db.Close()
	if err := s.Reload(ctx); err == nil {
		t.Error("a reload from nowhere")
	}
	if user, err := s.Token(in.Token); err != nil || user != AdminName || !s.HasAdmin() {
		t.Errorf("a token while the database is away: %q %v", user, err)
	}
	if _, err := s.Login(ctx, AdminName, "secret", ""); err != nil {
		t.Errorf("a login while the database is away: %v", err)
	}
	for name, do := range map[string]func() error{
		"create user":     func() error { return s.CreateUser(ctx, "u", "p") },
		"remove user":     func() error { return s.RemoveUser(ctx, "u") },
		"change password": func() error { return s.ChangePassword(ctx, AdminName, "another") },
		"logout":          func() error { return s.Logout(ctx, AdminName) },
		"add permission":  func() error { return s.AddPermission(ctx, AdminRole, "*", "r") },
		"remove role":     func() error { return s.RemoveRole(ctx, "r", "u") },
	} {
		if err := do(); service.CodeOf(err) != service.Unavailable {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := s.Token(in.Token); err != nil {
		t.Errorf("a refused write voids a token: %v", err)
	}
}

// Resume returns the same token, and Glance fails where a login would be delayed.
func TestResumeAndGlance(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	db, err := persistence.Open(filepath.Join(t.TempDir(), "auth.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	s, err := New(ctx, Options{Store: store.Plain(db), Signer: newTestSigner(t), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	if err := s.CreateUser(ctx, "ann", "secret"); err != nil {
		t.Fatal(err)
	}
	in, err := s.Login(ctx, "ann", "secret", "192.0.2.1")
	if err != nil {
		t.Fatal(err)
	}
	again, err := s.Resume(in.Token)
	if err != nil || again.Token != in.Token || again.User != "ann" || again.Admin || again.TTL <= 0 || again.TTL > in.TTL+2*time.Second {
		t.Errorf("%+v %v, first %+v", again, err, in)
	}
	if _, err := s.Resume("nonsense"); service.CodeOf(err) != service.Unauthorized {
		t.Errorf("a token that is none: %v", err)
	}
	if c, err := s.Glance(ctx, "ann", "secret", "192.0.2.1"); err != nil || c.User != "ann" {
		t.Errorf("%q %v", c.User, err)
	}
	p := newThrottleKey("bob", "192.0.2.1")
	for range maxFreeFailures + 1 { // enough failures to trigger a delay
		guess := newGuess()
		if err := s.throttle.begin(ctx, p, guess, false); err != nil {
			t.Fatal(err)
		}
		s.throttle.end(p, guess, false)
	}
	if _, err := s.Glance(ctx, "bob", "guess", "192.0.2.1"); service.CodeOf(err) != service.TooMany {
		t.Errorf("a look after many failures: %v", err)
	}
	d := s.Explain("ann", Resource{Namespace: "dev", Group: "G", Kind: "config", Name: "a"}, Read)
	if d.Allowed || d.Reason == "" {
		t.Errorf("%+v", d)
	}
}

// Without a revocation table, a logout reports an error, but other user changes succeed.
func TestMissingRevocationTable(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	db, err := persistence.Open(filepath.Join(t.TempDir(), "auth.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	write := func(ctx context.Context, op persistence.Op) (persistence.Result, error) {
		if _, ok := op.(persistence.RevokeTokens); ok {
			return persistence.Result{}, persistence.ErrUnsupported
		}
		return db.Apply(ctx, op)
	}
	s, err := New(ctx, Options{Store: storetest.New(db, write), Signer: newTestSigner(t), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	for name, err := range map[string]error{
		"create": s.CreateUser(ctx, "ann", "secret"), "change": s.ChangePassword(ctx, "ann", "another"),
	} {
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := s.Logout(ctx, "ann"); service.CodeOf(err) != service.Unsupported {
		t.Errorf("logout: %v", err)
	}
	if err := s.RemoveUser(ctx, "ann"); err != nil {
		t.Errorf("remove: %v", err)
	}
}

// A login that its caller cancels does not count as a failure.
func TestThrottleIgnoresCanceledLogins(t *testing.T) {
	t.Parallel()
	g, p := newLoginThrottle(), newThrottleKey("u", "192.0.2.1")
	for range 3 * maxFreeFailures {
		guess := newGuess()
		if err := g.begin(t.Context(), p, guess, true); err != nil {
			t.Fatal(err)
		}
		g.abandon(p, guess)
	}
	if a := g.attempts[p]; a.guessCount() != 0 {
		t.Errorf("%+v", a)
	}
	ctx, leave := context.WithCancel(t.Context())
	for range maxFreeFailures + 1 {
		guess := newGuess()
		_ = g.begin(t.Context(), p, guess, true)
		g.end(p, guess, false)
	}
	leave()
	guess := newGuess()
	if err := g.begin(ctx, p, guess, true); service.CodeOf(err) != service.Unavailable {
		t.Errorf("who left: %v", err)
	}
	if a := g.attempts[p]; len(a.pending) != 0 || g.waitingCount != 0 {
		t.Errorf("%+v, %d wait", a, g.waitingCount)
	}
}

func TestKnownClusterSecrets(t *testing.T) {
	t.Parallel()
	for secret, want := range map[string]bool{"security": false, "SECURITY": false, "a long one of our own": true} {
		if err := CheckClusterSecret(secret); (err == nil) != want {
			t.Errorf("%q: %v", secret, err)
		}
	}
	for _, c := range []struct {
		key, value string
		ok         bool
	}{{"serverIdentity", "security", false}, {"serverIdentity", "", false}, {"", "x", false}, {"", "", true}, {"a", "b", true}} {
		if err := CheckIdentity(c.key, c.value); (err == nil) != c.ok {
			t.Errorf("%q=%q: %v", c.key, c.value, err)
		}
	}
}
