package auth

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/service"
)

const password = "Some-pw-1"

func serviceWithUser(t *testing.T) *Service {
	t.Helper()
	s, _ := openService(t)
	if err := s.CreateUser(t.Context(), "li", password); err != nil {
		t.Fatal(err)
	}
	return s
}

// TestSession follows the life cycle of a console session.
func TestSession(t *testing.T) {
	f := serviceWithUser(t)
	text, c, err := f.OpenSession("li", "")
	if err != nil {
		t.Fatal(err)
	}
	other, _, err := f.OpenSession("li", "")
	if err != nil || other == text {
		t.Fatalf("two sessions are one: %v", err)
	}
	got, err := f.Session(text)
	if err != nil || got.User != "li" || got.ID != c.ID {
		t.Fatalf("the session is %+v, %v", got, err)
	}
	if _, err := f.Token(text); err == nil {
		t.Error("a session is taken for a token")
	}
	if s, err := f.Login(t.Context(), "li", password, "192.0.2.1"); err != nil {
		t.Fatal(err)
	} else if _, err := f.Session(s.Token); err == nil {
		t.Error("a token is taken for a session")
	}

	f.CloseSession(t.Context(), text)
	if _, err := f.Session(text); !service.Is(err, service.Unauthorized) {
		t.Errorf("a session that was ended still counts: %v", err)
	}
	if _, err := f.Session(other); err != nil {
		t.Errorf("another session of the user ended with it: %v", err)
	}
	if err := f.ChangePassword(t.Context(), "li", "Another-pw-2"); err != nil {
		t.Fatal(err)
	}
	if _, err := f.Session(other); err == nil {
		t.Error("a session outlives the password")
	}
	if text, _, err = f.OpenSession("li", ""); err != nil {
		t.Fatal(err)
	}
	if _, err := f.Session(text); err != nil {
		t.Errorf("a session of the second in which the password changed: %v", err)
	}
}

func TestSessionForged(t *testing.T) {
	f := serviceWithUser(t)
	text, _, err := f.OpenSession("li", "")
	if err != nil {
		t.Fatal(err)
	}
	body, sum, _ := strings.Cut(text, ".")
	for _, forged := range []string{
		"", ".", body, body + ".", "." + sum, body + "." + sum + "A", body[1:] + "." + sum, strings.Repeat("a", 5000) + "." + sum,
		body + "." + strings.ToUpper(sum),
	} {
		if c, err := f.Session(forged); err == nil {
			t.Errorf("%.40q is a session of %q", forged, c.User)
		}
	}
}

func TestSessionExpires(t *testing.T) {
	f := serviceWithUser(t)
	now := time.Now().Truncate(time.Second)
	for after, live := range map[time.Duration]bool{time.Minute: true, -time.Second: false} {
		text, err := f.o.Signer.encodeSession(ConsoleSession{ID: "x", User: "li", Issued: now.Add(time.Second), Expires: now.Add(after)})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.Session(text); (err == nil) != live {
			t.Errorf("a session that ends in %s: %v", after, err)
		}
	}
}

// Pruning scans all logged-out sessions under the lock, so it must not run at every logout.
func TestLoggedOutPruningIsAmortized(t *testing.T) {
	var s sessionTracker
	start := time.Now()
	logOutUntil := func(size int, now time.Time) {
		for i := len(s.loggedOut); i < size; i++ {
			s.markLoggedOut(ConsoleSession{ID: strconv.Itoa(i), Expires: start.Add(time.Hour)}, now)
		}
	}
	s.markLoggedOut(ConsoleSession{ID: "short", Expires: start.Add(time.Second)}, start)
	logOutUntil(loggedOutPruneThreshold+1, start) // the last logout scans and finds nothing expired

	later := start.Add(time.Minute)
	logOutUntil(loggedOutPruneThreshold+2, later)
	if !s.isLoggedOut("short") {
		t.Fatal("the next logout scanned the sessions again")
	}
	logOutUntil(2*loggedOutPruneThreshold+1, later)
	if s.isLoggedOut("short") || !s.isLoggedOut("1") {
		t.Errorf("after the map doubled: expired session retained = %t, unexpired session retained = %t", s.isLoggedOut("short"), s.isLoggedOut("1"))
	}
}
