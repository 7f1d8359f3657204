package auth

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/base/store/storetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

func (s *recordService) rotate(t *testing.T, name string) (password string) {
	t.Helper()
	password, err := s.RotatePassword(t.Context(), AdminName, name)
	requireNoError(t, err)
	return password
}

func (s *recordService) finish(t *testing.T, name string) {
	t.Helper()
	_, _, err := s.FinishRotation(t.Context(), RotationEnd{Name: name, Force: true})
	requireNoError(t, err)
}

// deployment is a client with one password.
type deployment struct {
	password, token string
	connection      Credential
}

func (s *recordService) deploy(t *testing.T, password string) *deployment {
	t.Helper()
	d := &deployment{password: password, token: s.loginToken(t, "orders", password)}
	var err error
	d.connection, err = s.CheckToken(d.token)
	requireNoError(t, err)
	return d
}

// After any sequence of operations, exactly the current and the previous password log in, and keep their
// login tokens and connections.
func TestOnlyTheCurrentAndThePreviousPasswordWork(t *testing.T) {
	for seed := range uint64(3) {
		s, random := openRecordService(t, Options{}), rand.New(rand.NewPCG(seed, 0))
		current := s.deploy(t, s.createApp(t, "orders"))
		all, end := []*deployment{current}, RotationEnd{Name: "orders", Force: true}
		var previous *deployment
		for step := range 20 {
			switch random.IntN(5) {
			case 0, 1:
				next, err := s.RotatePassword(t.Context(), AdminName, "orders")
				if previous != nil {
					requireKey(t, err, "rotation_open")
					break
				}
				requireNoError(t, err)
				previous, current = current, s.deploy(t, next)
				all = append(all, current)
			case 2:
				s.finish(t, "orders")
				previous = nil
			case 3:
				_, wasOpen, err := s.CancelRotation(t.Context(), end)
				requireNoError(t, err)
				if wasOpen {
					previous, current = nil, previous
				}
			case 4: // a provisioning script runs again
				requireNoError(t, s.ChangePassword(t.Context(), "orders", current.password))
				if previous != nil {
					requireKey(t, s.ChangePassword(t.Context(), "orders", previous.password), "rotation_open")
				}
			}
			for i, d := range all {
				got := [3]bool{s.loginToken(t, "orders", d.password) != "", s.accepts(d.token), s.CheckConnection(d.connection, Source{}, time.Now()) == nil}
				if want := d == current || d == previous; got != [3]bool{want, want, want} {
					t.Fatalf("seed %d, step %d: password %d has login, token and connection %v, want %v", seed, step, i, got, want)
				}
			}
		}
	}
}

func TestPasswordChangeBySQLEndsTheOverlap(t *testing.T) {
	s := openRecordService(t, Options{})
	old := s.deploy(t, s.createApp(t, "orders"))
	next := s.rotate(t, "orders")
	_, err := s.db.Apply(t.Context(), persistence.UpdatePassword{Name: "orders", Password: cheapHash(t, password)})
	requireNoError(t, err)
	requireNoError(t, s.Reload(t.Context()))
	for range 2 {
		if s.loginToken(t, "orders", old.password)+s.loginToken(t, "orders", next) != "" || s.accepts(old.token) || s.loginToken(t, "orders", password) == "" {
			t.Fatal("only the password from SQL may work")
		}
		if s.hashesOf("orders").previous == "" {
			s.rotate(t, "orders")
		}
	}
}

func TestFailedRotationKeepsThePassword(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openRecordService(t, Options{})
		d := s.deploy(t, s.createApp(t, "orders"))
		s.o.Store = storetest.New(s.db, func(context.Context, persistence.Op) (persistence.Result, error) {
			return persistence.Result{}, persistence.ErrUnavailable
		})
		if _, err := s.RotatePassword(t.Context(), AdminName, "orders"); !service.Is(err, service.Unavailable) {
			t.Fatal(err)
		}
		s.o.Store = store.Plain(s.db)
		if _, err := s.RotatePassword(t.Context(), AdminName, "orders"); !service.Is(err, service.Conflict) { // the write may still arrive
			t.Errorf("an immediate retry: %v", err)
		}
		faketime.Pass(rotationLease)
		s.rotate(t, "orders")
		if !s.accepts(d.token) || s.loginToken(t, "orders", d.password) == "" {
			t.Error("the password in use has ended")
		}
	})
}

func TestPasswordUsesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openRecordService(t, Options{})
		d := s.deploy(t, s.createApp(t, "orders"))
		for i := range 2 * maxClientsPerPassword {
			s.NoteUse(d.connection, Source{Address: "192.0.2.1", Client: fmt.Sprint("job-", i)})
			faketime.Pass(time.Millisecond)
		}
		count := func() int {
			a, _, err := s.Application(t.Context(), "orders")
			requireNoError(t, err)
			return len(a.Current.Clients)
		}
		if got := count(); got != maxClientsPerPassword+1 {
			t.Errorf("%d clients", got)
		}
		faketime.Pass(runningWindow)
		writes := s.writes.Load()
		for range 3 {
			s.storePasswordUses(t.Context())
		}
		if got := count(); got != retainedClients || s.writes.Load() != writes+1 {
			t.Errorf("%d stopped clients, %d writes", got, s.writes.Load()-writes)
		}
	})
}

func TestRepeatedUseDoesNotAllocate(t *testing.T) {
	s := openRecordService(t, Options{})
	d := s.deploy(t, s.createApp(t, "orders"))
	s.rotate(t, "orders")
	allocations := testing.AllocsPerRun(100, func() {
		c, _ := s.CheckToken(d.token)
		s.NoteUse(c, Source{Address: "192.0.2.1"})
	})
	if allocations > 0 {
		t.Errorf("%v allocations", allocations)
	}
}

func TestFrequentLoginsAreCheapAndQuiet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := withDeveloper(t)
		requireNoError(t, setRules(t, s, LoginRules{MinLength: 8}))
		s.loginToken(t, "li", password)
		audited := 0
		for range sourceAuditInterval/maxAnnouncedTTL - 1 {
			faketime.Pass(maxAnnouncedTTL)
			if !s.passwords.isCached(s.hashOf("li"), password) {
				t.Fatal("a login needs bcrypt again")
			}
			if s.ShouldAuditLogin("li", Source{Address: "192.0.2.1", Client: "Java/25"}) {
				audited++
			}
		}
		if audited != 1 || !s.ShouldAuditLogin("li", Source{Address: "192.0.2.2", Client: "Java/25"}) {
			t.Errorf("%d records for one client, or none for another", audited)
		}
	})
}

func TestSettingTheSamePasswordRevokesNothing(t *testing.T) {
	s := withDeveloper(t)
	token := s.loginToken(t, "li", password)
	requireNoError(t, s.ChangePassword(t.Context(), "li", password))
	if !s.accepts(token) {
		t.Error("the token was revoked")
	}
	// This node has not seen the change by SQL yet.
	_, err := s.db.Apply(t.Context(), persistence.UpdatePassword{Name: "li", Password: cheapHash(t, "from SQL")})
	requireNoError(t, err)
	requireNoError(t, s.ChangePassword(t.Context(), "li", password))
	requireNoError(t, s.Reload(t.Context()))
	if s.loginToken(t, "li", password) == "" {
		t.Error("the change was skipped")
	}
}

func TestRunningApplicationCausesOneWriteAnHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openRecordService(t, Options{})
		d := s.deploy(t, s.createApp(t, "orders"))
		isUsed := func() bool { return s.LoginPolicy(t.Context()).Accounts[0].UsedBySDK }
		if isUsed() {
			t.Error("the application is used before its first request")
		}
		writes := s.writes.Load()
		for range 9 {
			s.NoteClient("orders", "Nacos-Java-Client")
			s.NoteUse(d.connection, Source{Address: "192.0.2.1"})
			s.storePasswordUses(t.Context())
			faketime.Pass(10 * time.Minute)
		}
		if n := s.writes.Load() - writes; n != 2 || s.policy.IsNoted("orders") || !isUsed() {
			t.Errorf("%d writes in 90 minutes; noted: %t, used: %t", n, s.policy.IsNoted("orders"), isUsed())
		}
	})
}
