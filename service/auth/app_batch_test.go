package auth

import (
	"context"
	"fmt"
	"testing"

	"github.com/pharos-registry/pharos/persistence"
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

func TestBatchReloadsAccountsOnlyAtItsStartAndEnd(t *testing.T) {
	s := openRecordService(t, Options{})
	var specs []ApplicationSpec
	for i := range 20 {
		specs = append(specs, ApplicationSpec{fmt.Sprint("app", i), []Permission{readDev, readProd}})
	}
	before := s.tables.reloadCount.Load()
	written, err := s.applySpecs(t, specs, NewApplicationPassword())
	requireNoError(t, err)
	if reloads := s.tables.reloadCount.Load() - before; reloads != 2 || written != len(specs) || !s.reads("app19", "prod") {
		t.Errorf("%d reloads for %d applications", reloads, written)
	}
}

func TestBatchCanBeRepeatedAfterAnyFailedWrite(t *testing.T) {
	specs := []ApplicationSpec{{"new", []Permission{readProd}}, {"old", []Permission{readProd}}}
	for failAt := 1; ; failAt++ {
		s, password := openRecordService(t, Options{}), NewApplicationPassword()
		s.createApp(t, "old", readDev)
		write, writes := s.o.Write, 0
		_, err := write(t.Context(), persistence.AddPermission{Role: "app:new", Resource: readDev.Resource, Action: "r"}) // of a deleted application
		requireNoError(t, err)
		s.o.Write = func(ctx context.Context, op persistence.Op) (persistence.Result, error) {
			writes++
			result, err := write(ctx, op)
			if writes == failAt { // the write takes effect, but its response is lost
				return result, persistence.ErrUnavailable
			}
			return result, err
		}
		_, failure := s.applySpecs(t, specs, password)
		if s.reads("new", "dev") {
			t.Errorf("write %d: the new application has inherited a permission", failAt)
		}
		_, err = s.applySpecs(t, specs, password)
		requireNoError(t, err)
		if s.loginToken(t, "new", password) == "" || !s.reads("new", "prod") || !s.reads("old", "prod") || s.reads("new", "dev") || s.reads("old", "dev") {
			t.Errorf("write %d: the repetition leaves %v", failAt, s.Permissions("", false))
		}
		if failure == nil {
			return
		}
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
