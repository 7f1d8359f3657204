package node

import (
	"context"
	"errors"
	"reflect"

	"github.com/pharos-registry/pharos/consistency/stall"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// writePath performs the durable writes of all services to one database. It is the Write function
// in their options. A publish passes these steps, of which only the first two are specific to configs:
//
//  1. [config.Service.Publish] validates the request and builds an op.
//  2. config.Service.write enforces approvals, and diverts the op to a change set or a preview.
//  3. [writePath.write] rejects an op that must not be written.
//  4. [writePath.record] wraps the later steps, and then adds an event to the change history.
//  5. [writePath.trace] opens a span.
//  6. [writePath.commit] applies the op to an external database, or else
//  7. [writePath.commitEmbedded] applies it to the embedded one, through Raft in a cluster.
//  8. [persistence.DB.Watch] delivers the committed change to the config cache and its listeners.
//
// The HTTP API then waits for the other nodes; see [peerWrites].
type writePath struct {
	store *dataStore
	db    *persistence.DB
}

// write rejects dry runs, oversized fields, and background writes to data that another server maintains.
func (w *writePath) write(ctx context.Context, op persistence.Op) (persistence.Result, error) {
	s := w.store
	if err := service.PlanOf(ctx).CheckWrite(); err != nil {
		return persistence.Result{}, err
	}
	if name, limit := persistence.TooLong(op); name != "" {
		return persistence.Result{}, service.Errorf(service.BadParam, "too long %s, over %d", name, limit).Because("too_long", "limit", limit).At(name)
	}
	if s.recoveryCopy != nil && w.db == s.embeddedDB {
		background := ctx.Value(backgroundKey{}) != nil
		if err := s.recoveryCopy.Admit(ctx, op, background); err != nil {
			return persistence.Result{}, err
		}
		if !background {
			end := s.recoveryCopy.BeginChange()
			defer end()
		}
	}
	if s.testHookWrite != nil {
		return s.testHookWrite(ctx, op, w.record)
	}
	return w.record(ctx, op)
}

func (w *writePath) record(ctx context.Context, op persistence.Op) (persistence.Result, error) {
	if w.store.history == nil {
		return w.trace(ctx, op)
	}
	return w.store.history.Watch(ctx, op, w.trace)
}

// trace names the span after the op's type.
func (w *writePath) trace(ctx context.Context, op persistence.Op) (persistence.Result, error) {
	tracer := w.store.env.observer.Tracer
	if tracer == nil {
		return w.commit(ctx, op)
	}
	ctx, end := tracer.Step(ctx, "write "+reflect.Indirect(reflect.ValueOf(op)).Type().Name())
	result, err := w.commit(ctx, op)
	end(err)
	return result, err
}

func (w *writePath) commit(ctx context.Context, op persistence.Op) (persistence.Result, error) {
	if w.db == w.store.embeddedDB {
		return w.commitEmbedded(ctx, op)
	}
	result, err := w.db.Apply(ctx, op)
	if err == nil {
		w.store.cluster.writes.External().Record()
	}
	return result, err
}

// commitEmbedded fails instead of waiting for a stalled disk.
func (w *writePath) commitEmbedded(ctx context.Context, op persistence.Op) (result persistence.Result, err error) {
	disk := &w.store.env.disk
	if disk.Overdue() > 0 {
		return result, service.Wrap(service.Unavailable, stall.ErrStalled, "this node's disk is stalled; nothing was written; try again later")
	}
	ctx, end := disk.Guard(ctx)
	defer end()
	if w.store.cluster.raft != nil {
		result, err = w.store.cluster.replicate(ctx, op)
	} else {
		result, err = w.db.Apply(ctx, op)
	}
	if err == nil {
		w.store.cluster.writes.Log().Record()
	}
	if errors.Is(err, context.Canceled) && errors.Is(context.Cause(ctx), stall.ErrStalled) {
		err = service.Wrap(service.Unavailable, errors.Join(stall.ErrStalled, service.ErrUnconfirmed),
			"this node's disk is stalled, so the write may or may not have taken effect; check the current state before you retry")
	}
	return result, err
}
