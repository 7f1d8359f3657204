package auth

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service"
)

func TestRetiredKey(t *testing.T) {
	const origin = "http://console.example"
	for _, tt := range []struct {
		name  string
		after func(t *testing.T, s *Service, key RetiredKey)
		valid bool
	}{
		{"before the deadline", func(*testing.T, *Service, RetiredKey) { time.Sleep(time.Minute - time.Second) }, true},
		{"at the deadline", func(*testing.T, *Service, RetiredKey) { time.Sleep(time.Minute) }, false},
		{"key dropped", func(_ *testing.T, s *Service, _ RetiredKey) { s.o.Signer.SetRetired([]RetiredKey{{}}) }, false},
		{"issued too early", func(_ *testing.T, s *Service, key RetiredKey) {
			key.From = time.Now().Add(2 * time.Second)
			s.o.Signer.SetRetired([]RetiredKey{key})
		}, false},
		{"password changed", func(t *testing.T, s *Service, _ RetiredKey) {
			t.Helper()
			failOn(t, s.ChangePassword(t.Context(), "li", "Another-pw-2"))
		}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := serviceWithUser(t)
				defer func() { _ = s.Close() }()
				old, _ := DerivedSecret("old")
				current, _ := DerivedSecret("current")
				failOn(t, s.o.Signer.SetSecret(old))
				login, err := s.Login(t.Context(), "li", password, "192.0.2.1")
				failOn(t, err)
				session, _, err := s.OpenSession("li", origin)
				failOn(t, err)
				loggedOut, _, err := s.OpenSession("li", "")
				failOn(t, err)

				key := RetiredKey{Secret: old, Until: time.Now().Add(time.Minute)}
				failOn(t, s.o.Signer.SetSecret(current))
				s.o.Signer.SetRetired([]RetiredKey{key})
				_, err = s.Token(login.Token) // fills the cache
				failOn(t, err)
				for _, from := range []string{origin, "http://other.example"} {
					c, err := s.SessionAt(session, from)
					failOn(t, err)
					if matches := c.OriginTag == s.OriginTag(from); matches != (from == origin) {
						t.Errorf("the session matches %s: %t", from, matches)
					}
				}
				s.CloseSession(t.Context(), loggedOut)
				_, err = s.Session(loggedOut)
				if err == nil {
					t.Error("a session is valid after its logout")
				}
				fresh, err := s.Login(t.Context(), "li", password, "192.0.2.1")
				failOn(t, err)
				oldSigner, _ := NewSigner(old, time.Hour)
				_, err = oldSigner.Verify(fresh.Token)
				if err == nil {
					t.Error("the retired key has signed a new token")
				}

				tt.after(t, s, key)
				_, tokenErr := s.Token(login.Token)
				_, sessionErr := s.Session(session)
				if (tokenErr == nil) != tt.valid || (sessionErr == nil) != tt.valid {
					t.Errorf("token: %v; session: %v; want valid: %t", tokenErr, sessionErr, tt.valid)
				}
			})
		})
	}
}

// The old key of a rotation has no deadline, and its sessions move to the new key when they are used.
func TestConfiguredKey(t *testing.T) {
	s := serviceWithUser(t)
	defer func() { _ = s.Close() }()
	old, _ := DerivedSecret("old")
	current, _ := DerivedSecret("current")
	failOn(t, s.o.Signer.SetSecret(old))
	text, _, err := s.OpenSession("li", "")
	failOn(t, err)
	ticket, err := s.o.Signer.encodeSigned(purposeBrowserLogin, "ticket")
	failOn(t, err)

	s.o.Signer.SetRetired([]RetiredKey{{Secret: old, Configured: true}})
	failOn(t, s.o.Signer.SetSecret(current))
	if !s.o.Signer.decodeSigned(purposeBrowserLogin, ticket, new(string)) {
		t.Error("a single sign-on that began under the old key fails")
	}
	session, err := s.Session(text)
	failOn(t, err)
	renewed, _, err := s.RenewSession(session)
	failOn(t, err)

	s.o.Signer.SetRetired(nil)
	_, oldErr := s.Session(text)
	if _, err := s.Session(renewed); err != nil || oldErr == nil {
		t.Errorf("renewed session: %v; old session: %v; want only the renewed session to be valid", err, oldErr)
	}
}

func TestIncompleteNodeRejectsNoToken(t *testing.T) {
	s := serviceWithUser(t)
	unknownUser, err := s.o.Signer.Sign("wang", time.Now())
	failOn(t, err)
	secret, _ := DerivedSecret("other")
	other, _ := NewSigner(secret, time.Hour)
	unknownKey, err := other.Sign("li", time.Now())
	failOn(t, err)
	for incomplete, want := range map[bool]service.Code{true: service.Unavailable, false: service.Unauthorized} {
		s.o.Incomplete = func() bool { return incomplete }
		_, userErr := s.Token(unknownUser)
		_, keyErr := s.Token(unknownKey)
		_, sessionErr := s.Session("unknown.session")
		for _, err := range []error{userErr, keyErr, sessionErr} {
			if !service.Is(err, want) {
				t.Errorf("incomplete: %t; got %v, want code %v", incomplete, err, want)
			}
		}
	}
}

func failOn(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
