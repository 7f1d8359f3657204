package store_test

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/base/store/storetest"
)

func openStore(t *testing.T) *store.Store {
	t.Helper()
	db, err := persistence.Open(filepath.Join(t.TempDir(), "pharos.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return store.Plain(db)
}

func publish(name string) persistence.Op {
	return persistence.PublishConfig{Group: "G", DataID: name, Content: "a", Time: time.Now()}
}

func TestObserversSurroundTheCommit(t *testing.T) {
	s := openStore(t)
	view := s.WithBarrier(func(context.Context) error { return nil }) // shares observers that are added later
	var steps []string
	for _, name := range []string{"inner", "outer"} {
		s.Observe(storetest.Observer(func(ctx context.Context, op persistence.Op, next store.Next) (persistence.Result, error) {
			steps = append(steps, name)
			return next.Write(ctx, op)
		}))
	}
	s.DB.Observe(func(persistence.Op, persistence.Result) { steps = append(steps, "commit") })
	if _, err := view.Write(t.Context(), publish("a")); err != nil || !slices.Equal(steps, []string{"outer", "inner", "commit"}) {
		t.Errorf("steps %v, error %v", steps, err)
	}
}

func TestRejectedWritesReachNoObserver(t *testing.T) {
	s := storetest.New(nil, func(_ context.Context, op persistence.Op) (persistence.Result, error) {
		t.Errorf("%T was admitted", op)
		return persistence.Result{}, nil
	})
	preview, _ := service.WithPlan(t.Context(), service.ForPreview, nil)
	if _, err := s.Write(preview, publish("a")); !errors.Is(err, service.ErrDryRun) {
		t.Errorf("a dry run: %v", err)
	}
	if _, err := s.Write(t.Context(), publish(strings.Repeat("a", 256))); !service.Is(err, service.BadParam) {
		t.Errorf("a long name: %v", err)
	}
}

func TestObserversCauseNoAllocation(t *testing.T) {
	s := storetest.New(nil, func(context.Context, persistence.Op) (persistence.Result, error) { return persistence.Result{}, nil })
	s.Observe(storetest.Observer(func(ctx context.Context, op persistence.Op, next store.Next) (persistence.Result, error) {
		return next.Write(ctx, op)
	}))
	var op persistence.Op = persistence.PurgeLocks{}
	if n := testing.AllocsPerRun(100, func() { _, _ = s.Write(t.Context(), op) }); n != 0 {
		t.Errorf("%v allocations per write", n)
	}
}

func TestWithBarrierLeavesTheOriginalAlone(t *testing.T) {
	s, errBehind := store.Plain(nil), errors.New("behind")
	view := s.WithBarrier(func(context.Context) error { return errBehind })
	if err := view.Current(t.Context()); !view.HasBarrier() || !errors.Is(err, errBehind) {
		t.Errorf("with a barrier: %v", err)
	}
	if err := s.Current(t.Context()); s.HasBarrier() || err != nil {
		t.Errorf("without a barrier: %v", err)
	}
}
