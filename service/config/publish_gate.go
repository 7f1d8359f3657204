package config

import (
	"context"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// Gate decides which configs may change without approval. A server uses changerequest.DirectWrites.
type Gate interface {
	// Admit returns an error if a change to config k requires, or might require, approval.
	Admit(k Key) error
}

type approvedKey struct{}

// Approved returns a context whose writes bypass the approval gate, Options.Gate.
func Approved(ctx context.Context) context.Context {
	return context.WithValue(ctx, approvedKey{}, true)
}

// WriteGated writes op through s, which enforces the approval gate. It is for other services that build
// config ops themselves.
func WriteGated(ctx context.Context, s *Service, op persistence.Op) (persistence.Result, error) {
	return s.write(ctx, op)
}

// checkGate returns an error if changing any of the configs requires an approval that ctx lacks. A
// dry run needs no approval. An operation on several configs checks all of them first, so that a
// rejection leaves no partial result.
func (o *Options) checkGate(ctx context.Context, keys ...Key) error {
	if o.Gate == nil {
		return nil
	}
	for _, k := range keys {
		if err := o.Gate.Admit(k); err != nil && ctx.Value(approvedKey{}) == nil && !service.PlanOf(ctx).IsDryRun() {
			return err
		}
	}
	return nil
}

// checkOp checks op against the approval gate. An op that is not listed here is rejected, so that a new
// kind of config write cannot bypass approvals.
func (s *Service) checkOp(ctx context.Context, op persistence.Op) error {
	switch x := op.(type) {
	case persistence.PublishConfig:
		return s.o.checkGate(ctx, x.ConfigKey)
	case persistence.RemoveConfig:
		return s.o.checkGate(ctx, x.ConfigKey)
	case persistence.UpdateMetadata:
		return s.o.checkGate(ctx, x.ConfigKey)
	case persistence.PublishGray:
		return s.o.checkGate(ctx, x.ConfigKey)
	case persistence.RemoveGray:
		// Aborting a rollout needs no approval if its clients return to a main version, which
		// is already approved.
		if s.Copy(x.ConfigKey, "") != nil {
			return nil
		}
		return s.o.checkGate(ctx, x.ConfigKey)
	case persistence.ConfigBatch:
		if ctx.Value(approvedKey{}) != nil { // only a set builds a batch, from writes that have passed the gate
			return nil
		}
		return service.Errorf(service.Internal, "a batch of config writes requires a change set, so nothing was written")
	}
	return service.Errorf(service.Internal, "the approval gate does not support the operation %T, so nothing was written", op)
}

// isMaintenance reports whether op changes no config, so that it needs no approval and is never planned.
func isMaintenance(op persistence.Op) bool {
	switch op.(type) {
	case persistence.EnsureCapacity, persistence.UpdateCapacity, persistence.InitCapacity, persistence.CorrectUsage, persistence.PurgeHistory:
		return true
	}
	return false
}
