package auth

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func configIn(namespace, name string) Resource {
	return Resource{Namespace: namespace, Group: "G", Kind: Config, Name: name}
}

// usesOf returns the permissions that an account has needed, each with the outcomes that it has had.
func (s *recordService) usesOf(t *testing.T, name string) (all []string) {
	t.Helper()
	accounts, _ := s.Uses(t.Context())
	for _, u := range accounts[name].Uses {
		words := []string{u.Permission().String()}
		for i, at := range []int64{u.Allowed, u.Observed, u.Denied} {
			if at != 0 {
				words = append(words, []string{"allowed", "observed", "denied"}[i])
			}
		}
		all = append(all, strings.Join(words, " "))
	}
	return all
}

func (s *recordService) requireUses(t *testing.T, name string, want ...string) {
	t.Helper()
	if got := s.usesOf(t, name); !slices.Equal(got, want) {
		t.Fatalf("%s has used %q, want %q", name, got, want)
	}
}

func TestRepeatedRequestCostsNoWriteAndNoAllocation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the fake clock starts at midnight
		s := withoutTimers(t)
		s.createApp(t, "orders", readDev)
		request := func() {
			s.NoteRequest("orders", configIn("dev", "a"), Read, Channel{}, Allowed)
			s.NoteRequest("orders", configIn("public", "b"), Read, Channel{Connection: true}, Observed)
			s.NoteRequest("orders", configIn("", "b"), Read, Channel{}, Denied)
		}
		request()
		s.storeUses(t.Context())
		written := s.writes.Load()
		time.Sleep(23 * time.Hour)
		if allocations := testing.AllocsPerRun(100, request); allocations != 0 {
			t.Errorf("a repeated request allocates %v times", allocations)
		}
		s.storeUses(t.Context())
		if n := s.writes.Load() - written; n != 0 {
			t.Errorf("repeated requests cause %d writes on the same day", n)
		}
		s.requests.forgetAccount("orders") // as after a restart
		s.requireUses(t, "orders", ":G:config/b=r observed denied", "dev:G:config/a=r allowed")
	})
}

func TestUsesExpireUnlessRepeatedOrConnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := withoutTimers(t)
		const day = 24 * time.Hour
		s.NoteRequest("li", configIn("dev", "of an earlier connection"), Read, Channel{Connection: true}, Allowed)
		time.Sleep(time.Minute)
		opened := time.Now()
		s.NoteRequest("li", configIn("dev", "subscribed"), Read, Channel{Connection: true}, Allowed)
		s.NoteRequest("li", configIn("dev", "once"), Read, Channel{}, Allowed)
		pass := func(days int, isConnected bool) {
			for range days {
				time.Sleep(day)
				if isConnected {
					requireNoError(t, s.CheckConnection(Credential{User: "li"}, Source{}, opened))
				}
				s.requests.renew(s.usesSince())
				s.removeExpiredUses(t.Context())
				s.storeUses(t.Context())
			}
		}
		pass(34, true)
		s.requireUses(t, "li", "dev:G:config/of an earlier connection=r allowed", "dev:G:config/once=r allowed", "dev:G:config/subscribed=r allowed")
		pass(30, true)
		s.requireUses(t, "li", "dev:G:config/subscribed=r allowed")
		pass(36, false)
		s.requireUses(t, "li")
		if keys, held := s.storedUses.keys(), s.requests.total.Load(); len(keys) > 0 || held != 0 {
			t.Errorf("the records %q and %d entries remain", keys, held)
		}
	})
}

func TestUsesAreBoundedAndDenialsDisplaceNothing(t *testing.T) {
	s := openRecordService(t, Options{})
	s.createApp(t, "gateway", readDev)
	s.NoteRequest("gateway", configIn("dev", "first"), Read, Channel{}, Allowed)
	for i := range 3 * maxUses {
		s.NoteRequest("gateway", configIn("prod", strconv.Itoa(i)), Read, Channel{}, Denied)
	}
	count := func() (n int, dropped bool) {
		s.storeUses(t.Context())
		all, _ := s.Uses(t.Context())
		return len(all["gateway"].Uses), all["gateway"].Dropped
	}
	if n, dropped := count(); n != 1+maxDeniedUses || dropped {
		t.Errorf("after many denials: %d uses, dropped %v", n, dropped)
	}
	for i := range 3 * maxUses {
		s.NoteRequest("gateway", configIn("dev", strconv.Itoa(i)), Read, Channel{}, Allowed)
	}
	if n, dropped := count(); n != maxUses+maxDeniedUses || !dropped || !slices.Contains(s.usesOf(t, "gateway"), "dev:G:config/first=r allowed") {
		t.Errorf("after many reads: %d uses, dropped %v", n, dropped)
	}
	err := s.SetApplicationPermissions(t.Context(), "gateway", []Permission{{"dev:G:*", "r"}})
	if err == nil || !strings.Contains(err.Error(), "application gateway (may need the permissions that it loses") {
		t.Errorf("narrowing the permissions of an account with dropped uses: %v", err)
	}
}

func TestPeopleAtWorkAndDeletedAccountsHaveNoUses(t *testing.T) {
	s := withDeveloper(t)
	s.NoteRequest("li", configIn("dev", "a"), Read, Channel{Management: true}, Allowed)
	s.NoteRequest("li", configIn("dev", "b"), Read, Channel{Console: true}, Allowed)
	s.requireUses(t, "li")

	s.createApp(t, "orders", readDev)
	s.NoteRequest("orders", configIn("dev", "a"), Read, Channel{Management: true}, Allowed)
	s.storeUses(t.Context())
	s.NoteRequest("orders", configIn("dev", "b"), Read, Channel{}, Allowed)
	s.requireUses(t, "orders", "dev:G:config/a=r allowed", "dev:G:config/b=r allowed")
	requireNoError(t, s.DeleteApplication(t.Context(), UserDeletion{User: "orders", Force: true}))
	s.createApp(t, "orders")
	s.storeUses(t.Context())
	s.requireUses(t, "orders")
}
