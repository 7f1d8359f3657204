package store

import (
	"context"
	"errors"
	"reflect"

	"github.com/pharos-registry/pharos/consistency/stall"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// Observer surrounds the writes of a Store. The change history is one.
type Observer interface {
	// Watch performs a write by calling next.Write.
	Watch(ctx context.Context, op persistence.Op, next Next) (persistence.Result, error)
}

// Observe passes all later writes through o, before the observers that s already has.
func (s *Store) Observe(o Observer) { s.observers = append(s.observers, o) }

type backgroundKey struct{}

// InBackground marks the context of a loop. All other writes count as requests.
func InBackground(ctx context.Context) context.Context {
	return context.WithValue(ctx, backgroundKey{}, true)
}

// Write commits op, and returns after this node has applied it. It rejects dry runs, oversized fields, and
// background writes to data that another server maintains.
func (s *Store) Write(ctx context.Context, op persistence.Op) (persistence.Result, error) {
	if err := service.PlanOf(ctx).CheckWrite(); err != nil {
		return persistence.Result{}, err
	}
	if name, limit := persistence.TooLong(op); name != "" {
		return persistence.Result{}, service.Errorf(service.BadParam, "too long %s, over %d", name, limit).Because("too_long", "limit", limit).At(name)
	}
	if s.recoveryCopy != nil {
		background := ctx.Value(backgroundKey{}) != nil
		if err := s.recoveryCopy.Admit(ctx, op, background); err != nil {
			return persistence.Result{}, err
		}
		if !background {
			end := s.recoveryCopy.BeginChange()
			defer end()
		}
	}
	return Next{s, len(s.observers)}.Write(ctx, op)
}

// Next is the remainder of an admitted write.
type Next struct {
	store     *Store
	observers int // how many observers have yet to see the write
}

// Write passes op to the remaining observers, and commits it.
func (n Next) Write(ctx context.Context, op persistence.Op) (persistence.Result, error) {
	if n.observers == 0 {
		return n.store.trace(ctx, op)
	}
	n.observers--
	return n.store.observers[n.observers].Watch(ctx, op, n)
}

// trace commits op within a span that is named after the op's type.
func (s *Store) trace(ctx context.Context, op persistence.Op) (persistence.Result, error) {
	if s.tracer == nil {
		return s.guardDisk(ctx, op)
	}
	ctx, end := s.tracer.Step(ctx, "write "+reflect.Indirect(reflect.ValueOf(op)).Type().Name())
	result, err := s.guardDisk(ctx, op)
	end(err)
	return result, err
}

// guardDisk commits op, and fails instead of waiting for a stalled disk.
func (s *Store) guardDisk(ctx context.Context, op persistence.Op) (persistence.Result, error) {
	if s.disk == nil {
		return s.commit(ctx, op)
	}
	if s.disk.Overdue() > 0 {
		return persistence.Result{}, service.Wrap(service.Unavailable, stall.ErrStalled, "this node's disk is stalled; nothing was written; try again later")
	}
	ctx, end := s.disk.Guard(ctx)
	defer end()
	result, err := s.commit(ctx, op)
	if errors.Is(err, context.Canceled) && errors.Is(context.Cause(ctx), stall.ErrStalled) {
		err = service.Wrap(service.Unavailable, errors.Join(stall.ErrStalled, service.ErrUnconfirmed),
			"this node's disk is stalled, so the write may or may not have taken effect; check the current state before you retry")
	}
	return result, err
}

func (s *Store) commit(ctx context.Context, op persistence.Op) (result persistence.Result, err error) {
	if s.raft != nil {
		result, err = s.raft.replicate(ctx, op)
	} else {
		result, err = s.DB.Apply(ctx, op)
	}
	if err == nil {
		s.writes.Record()
	}
	return result, err
}
