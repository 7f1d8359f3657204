package config

import (
	"context"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

type (
	approvedKey struct{}
	dryRunKey   struct{}
)

// Approved returns a context whose writes bypass the approval gate, Options.Gate.
func Approved(ctx context.Context) context.Context {
	return context.WithValue(ctx, approvedKey{}, true)
}

// DryRun returns a context in which config writes are validated as usual, and then passed to record
// instead of the database. record may be called concurrently.
func DryRun(ctx context.Context, record Writer) context.Context {
	return context.WithValue(ctx, dryRunKey{}, record)
}

// IsDryRun reports whether nothing may be written in ctx, because it comes from DryRun or from
// service.WithDryRun.
func IsDryRun(ctx context.Context) bool {
	return ctx.Value(dryRunKey{}) != nil || service.DryRunOf(ctx) != nil
}

// GatedWriter returns the writer of s, which enforces the approval gate. It is for other services
// that build config ops themselves.
func GatedWriter(s *Service) Writer { return s.write }

// checkGate returns an error if changing any of the configs requires an approval that ctx lacks. A
// dry run needs no approval. An operation on several configs checks all of them first, so that a
// rejection leaves no partial result.
func (o *Options) checkGate(ctx context.Context, keys ...Key) error {
	if o.Gate == nil {
		return nil
	}
	for _, k := range keys {
		if err := o.Gate(k); err != nil && ctx.Value(approvedKey{}) == nil && !IsDryRun(ctx) {
			return err
		}
	}
	return nil
}

// write checks op against the approval gate, and then plans or commits it. All of the service's
// writes use it. An op that is not listed here is rejected, so that a new kind of config write
// cannot bypass approvals.
func (s *Service) write(ctx context.Context, op persistence.Op) (_ persistence.Result, err error) {
	o := &s.o
	switch x := op.(type) {
	case persistence.PublishConfig:
		err = o.checkGate(ctx, x.ConfigKey)
	case persistence.RemoveConfig:
		err = o.checkGate(ctx, x.ConfigKey)
	case persistence.UpdateMetadata:
		err = o.checkGate(ctx, x.ConfigKey)
	case persistence.PublishGray:
		err = o.checkGate(ctx, x.ConfigKey)
	case persistence.RemoveGray:
		// Aborting a rollout needs no approval if its clients return to a main version, which
		// is already approved.
		if s.Copy(x.ConfigKey, "") == nil {
			err = o.checkGate(ctx, x.ConfigKey)
		}
	case persistence.ConfigBatch:
		if ctx.Value(approvedKey{}) == nil { // only a set builds a batch, from writes that have passed the gate
			err = service.Errorf(service.Internal, "a batch of config writes requires a change set, so nothing was written")
		}
	case persistence.EnsureCapacity, persistence.UpdateCapacity, persistence.InitCapacity, persistence.CorrectUsage, persistence.PurgeHistory:
		return s.commit(ctx, op) // these change no config
	default:
		err = service.Errorf(service.Internal, "the approval gate does not support the operation %T, so nothing was written", op)
	}
	if err != nil {
		return persistence.Result{}, err
	}
	if set, ok := ctx.Value(setKey{}).(*Set); ok {
		return set.record(ctx, op)
	}
	if record, ok := ctx.Value(dryRunKey{}).(Writer); ok {
		return record(ctx, op)
	}
	return s.commit(ctx, op)
}
