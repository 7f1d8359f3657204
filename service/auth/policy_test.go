package auth

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service"
)

func setRules(t *testing.T, s *recordService, rules LoginRules) error {
	t.Helper()
	return s.ChangeLoginPolicy(t.Context(), LoginPolicyChange{Edit: func(r *LoginRules) error {
		*r = rules
		return nil
	}})
}

func TestInvalidLoginPolicyWritesNothing(t *testing.T) {
	t.Parallel()
	s := withDeveloper(t)
	for _, r := range []LoginRules{
		{MinLength: -1}, {MinLength: 73}, {MinClasses: 5}, {ExpirySeconds: 59}, {MaxFailures: 3}, {LockoutSeconds: 86401}, {IdleSeconds: 1}, {SSOOnly: true}, {RejectPasswords: true},
	} {
		if err := setRules(t, s, r); !service.Is(err, service.BadParam) {
			t.Errorf("%+v: %v", r, err)
		}
	}
	for want, c := range map[string]LoginPolicyChange{
		"not found":  {People: []string{"li"}, Applications: []string{"LDAP_li"}},
		"choose one": {NewAdmin: "li", Applications: []string{"li"}},
		"limited to": {People: make([]string, maxMarks+1)},
	} {
		if err := s.ChangeLoginPolicy(t.Context(), c); !strings.Contains(service.Text(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if n := s.writes.Load(); n != 0 {
		t.Errorf("%d records were written", n)
	}
}

func TestPasswordRules(t *testing.T) {
	t.Parallel()
	s := withDeveloper(t)
	requireNoError(t, setRules(t, s, LoginRules{MinLength: 8, MinClasses: 3}))
	for _, weak := range []string{"Short-1", "lowercase123", "密码密码aB1"} {
		_, errTeam := s.CheckMember(t.Context(), "new", weak)
		_, errSetup := s.SetUpAdmin(t.Context(), "", weak, true)
		for i, err := range []error{
			errTeam, errSetup, s.CreateUser(t.Context(), "new", weak), s.ChangePassword(t.Context(), "li", weak), s.ReplacePassword(t.Context(), "li", password, weak, ""),
		} {
			if !strings.Contains(service.Text(err), "at least 8 characters, with at least 3 of") {
				t.Errorf("%q, operation %d: %v", weak, i, err)
			}
		}
	}
	requireNoError(t, s.ChangePassword(t.Context(), "li", "密码密码密码a1"))
}

func TestLDAPLockout(t *testing.T) {
	t.Parallel()
	address, stop := startSlapd(t)
	s := openRecordService(t, Options{Second: newTestLDAP(t, address, nil)})
	requireNoError(t, Importer{s.Service}.User(t.Context(), "bob", cheapHash(t, password), false))
	requireNoError(t, setRules(t, s, LoginRules{MaxFailures: 2, LockoutSeconds: 3600}))
	login := func(user, password, want string) {
		t.Helper()
		if got, err := s.Password(t.Context(), user, password, ""); got != want {
			t.Errorf("%q with %q: got %q, %v; want %q", user, password, got, err, want)
		}
	}
	login("ALICE", "wrong", "")
	login(" alice", "wrong", "") // a repeat
	login("alice", "alice-password", "LDAP_alice")
	login("ALICE", "second", "")
	login(" alice", "third", "")
	login("alice", "alice-password", "")
	requireNoError(t, s.Unlock(t.Context(), "LDAP_Alice"))
	login("alice", "alice-password", "LDAP_alice")
	for range 2 {
		login("carol", "wrong", "")
		login("bob", "bob-password", "LDAP_bob")
	}
	if s.policy.LockedUntil("carol")+s.policy.LockedUntil("LDAP_carol") != 0 {
		t.Error("failures of an unknown name were counted")
	}
	login("bob", password, "bob")
	if err := s.ReplacePassword(t.Context(), "bob", "bob-password", "another", ""); !errors.Is(err, ErrAnonymous) {
		t.Errorf("changing a local password with the LDAP password: %v", err)
	}
	stop()
	login("bob", "wrong", "") // an outage does not suspend the lockout of local users
	login("bob", password, "")
}

// A canceled guess may go uncounted, so a cached password must not confirm the next guess.
func TestWrongGuessEvictsCachedPassword(t *testing.T) {
	t.Parallel()
	s := withDeveloper(t)
	requireNoError(t, setRules(t, s, LoginRules{MaxFailures: 5, LockoutSeconds: 3600}))
	_, err := s.Password(t.Context(), "li", password, "")
	requireNoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := s.Password(ctx, "li", "wrong", ""); err == nil || s.passwords.isCached(s.hashOf("li"), password) {
		t.Errorf("the password is still cached, or the guess succeeded: %v", err)
	}
}

func BenchmarkNoteClient(b *testing.B) {
	s := openRecordService(b, Options{})
	if err := s.CreateUser(b.Context(), "orders", password); err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		s.NoteClient("orders", "Nacos-Java-Client")
	}
}

func TestOnlyLoginsOfPeopleUnderAPolicyAreAudited(t *testing.T) {
	t.Parallel()
	s := withDeveloper(t)
	expect := func(when string, want bool) {
		t.Helper()
		if got := s.ShouldAuditLogin("li", Source{Client: "pharos login"}); got != want {
			t.Errorf("%s: got %t, want %t", when, got, want)
		}
	}
	expect("without a policy", false)
	requireNoError(t, setRules(t, s, LoginRules{MinLength: 8}))
	expect("first login", true)
	expect("second login", true)
	requireNoError(t, s.ChangeLoginPolicy(t.Context(), LoginPolicyChange{Applications: []string{"li"}}))
	expect("as an application", false)
}

func TestRejectPasswordsCoversLDAP(t *testing.T) {
	t.Parallel()
	address, _ := startSlapd(t)
	s := openRecordService(t, Options{Second: newTestLDAP(t, address, nil)})
	requireNoError(t, s.ChangeLoginPolicy(t.Context(), LoginPolicyChange{Applications: []string{"LDAP_bob"}}))
	requireNoError(t, s.policy.SetRules(t.Context(), LoginRules{}, LoginRules{RejectPasswords: true})) // as on a node without the provider
	for user, want := range map[string]error{"alice": errPasswordsRejected, "ALICE": errPasswordsRejected, "bob": nil} {
		if _, err := s.Glance(t.Context(), user, strings.ToLower(user)+"-password", ""); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", user, err, want)
		}
	}
}
