package auth

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth/internal/policy"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/base/store/storetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// applySpecs plans and writes specs, and returns the number of changed applications.
func (s *recordService) applySpecs(t *testing.T, specs []ApplicationSpec, password string) (written int, err error) {
	t.Helper()
	b, err := s.NewApplicationBatch(t.Context())
	requireNoError(t, err)
	var changes []ApplicationChange
	passwords := map[string]string{}
	for _, spec := range specs {
		c, err := b.Plan(spec)
		requireNoError(t, err)
		if !c.IsEmpty() {
			changes, passwords[c.Name] = append(changes, c), password
		}
	}
	err = b.Write(t.Context(), changes, passwords, func() { written++ })
	return written, err
}

// Every write of accounts makes each node build a new snapshot.
func TestBatchWritesManyApplicationsAtOnce(t *testing.T) {
	s := openRecordService(t, Options{})
	var specs []ApplicationSpec
	for i := range 60 {
		specs = append(specs, ApplicationSpec{fmt.Sprint("app", i), []Permission{readDev, readProd}})
	}
	changes, reloads := s.tables.changes.Load(), s.tables.reloadCount.Load()
	written, err := s.applySpecs(t, specs, NewApplicationPassword())
	requireNoError(t, err)
	changes, reloads = s.tables.changes.Load()-changes, s.tables.reloadCount.Load()-reloads
	if changes != 2 || reloads != 2 || written != len(specs) || !s.reads("app59", "prod") {
		t.Errorf("%d writes and %d reloads for %d applications", changes, reloads, written)
	}
}

func TestBatchCanBeRepeatedAfterAFailedWrite(t *testing.T) {
	specs := []ApplicationSpec{{"new", []Permission{readProd}}, {"old", []Permission{readProd}}}
	for _, tookEffect := range []bool{false, true} {
		s, password := openRecordService(t, Options{}), NewApplicationPassword()
		s.createApp(t, "old", readDev)
		write := s.db.Apply
		_, err := write(t.Context(), persistence.AddPermission{Role: "app:new", Resource: readDev.Resource, Action: "r"}) // of a deleted application
		requireNoError(t, err)
		s.o.Store = storetest.New(s.db, func(ctx context.Context, op persistence.Op) (persistence.Result, error) {
			if tookEffect {
				_, _ = write(ctx, op)
			}
			return persistence.Result{}, persistence.ErrUnavailable
		})
		if _, err := s.applySpecs(t, specs, password); err == nil || s.Exists("new") != tookEffect {
			t.Errorf("took effect %v: %v", tookEffect, err)
		}
		s.o.Store = store.Plain(s.db)
		_, err = s.applySpecs(t, specs, password)
		requireNoError(t, err)
		if s.loginToken(t, "new", password) == "" || !s.reads("new", "prod") || !s.reads("old", "prod") || s.reads("new", "dev") || s.reads("old", "dev") {
			t.Errorf("took effect %v: the repetition leaves %v", tookEffect, s.Permissions("", false))
		}
	}
}

func TestBatchStopsAtTheRejectedApplication(t *testing.T) {
	s := openRecordService(t, Options{})
	write := s.db.Apply
	s.o.Store = storetest.New(s.db, func(ctx context.Context, op persistence.Op) (persistence.Result, error) {
		_, _ = write(ctx, persistence.AddPermission{Role: "app:b", Resource: readDev.Resource, Action: "r"}) // a concurrent change
		return write(ctx, op)
	})
	written, err := s.applySpecs(t, []ApplicationSpec{{"a", nil}, {"b", []Permission{readDev}}, {"c", nil}}, NewApplicationPassword())
	if err == nil || written != 1 || !s.Exists("a") || s.Exists("b") || s.Exists("c") {
		t.Errorf("%d written, the users %v: %v", written, s.Users("", false), err)
	}
}

func TestBatchTakesOverNoAccountAndAcceptsNoWeakPassword(t *testing.T) {
	s := openRecordService(t, Options{})
	requireNoError(t, s.CreateUser(t.Context(), "zoe", "another-long-one"))
	b, err := s.NewApplicationBatch(t.Context())
	requireNoError(t, err)
	for _, name := range []string{"zoe", "Zoë", AdminName, "LDAP_bob", "a b"} {
		if _, err := b.Plan(ApplicationSpec{Name: name}); err == nil {
			t.Errorf("%s is accepted", name)
		}
	}
	if _, err := s.applySpecs(t, []ApplicationSpec{{Name: "orders"}}, "pharos_app_short"); err == nil || s.Exists("orders") {
		t.Errorf("a weak password: %v", err)
	}
}

// Marks that are written one after another would each need a commit.
func TestBatchMarksApplicationsConcurrently(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openRecordService(t, Options{})
		slow, release := s.o.Records, make(chan struct{})
		var waiting atomic.Int64
		slow.Registry, slow.Store = nil, storetest.New(s.db, func(ctx context.Context, op persistence.Op) (persistence.Result, error) {
			waiting.Add(1)
			<-release
			return s.db.Apply(ctx, op)
		})
		var err error
		s.policy, err = policy.Open(t.Context(), slow)
		requireNoError(t, err)
		var specs []ApplicationSpec
		for i := range 16 {
			specs = append(specs, ApplicationSpec{Name: fmt.Sprint("app", i)})
		}
		go func() {
			defer close(release)
			faketime.Pass(time.Millisecond)
			if n := waiting.Load(); n < 2 {
				t.Errorf("%d concurrent marks", n)
			}
		}()
		_, err = s.applySpecs(t, specs, NewApplicationPassword())
		requireNoError(t, err)
		if got := s.applicationNames(); len(got) != len(specs) {
			t.Errorf("applications = %q", got)
		}
	})
}

func TestBatchRejectsARoleThatAnotherUserHas(t *testing.T) {
	s := withDeveloper(t)
	_, err := s.commitAll(t.Context(), []persistence.Op{persistence.AddRole{Role: ApplicationRole("orders"), User: "li"}})
	requireNoError(t, err)
	b, err := s.NewApplicationBatch(t.Context())
	requireNoError(t, err)
	if _, err := b.Plan(ApplicationSpec{Name: "orders"}); !service.Is(err, service.Conflict) {
		t.Errorf("Plan() error = %v, want Conflict", err)
	}
}
