package config

import (
	"cmp"
	"context"
	"errors"

	"github.com/pharos-registry/pharos/service"
)

// batchPublisher publishes the configs of an import or a clone in change sets of bounded size.
type batchPublisher struct {
	policy Policy
	set    *Set
	out    Imported
}

// batchReader returns the request for the config with index i, or nil if its source was removed.
type batchReader func(ctx context.Context, i int) (*Publish, error)

// publishBatch publishes the configs in keys.
// opts.Policy determines how existing configs are handled. Any error other than
// a conflict stops the batch, without rolling back earlier configs.
func (s *Service) publishBatch(ctx context.Context, name string, keys []Key, opts *Importing, read batchReader) (*Imported, error) {
	if err := s.o.checkGate(ctx, keys...); err != nil {
		return nil, err
	}
	if err := s.o.Store.Current(ctx); err != nil { // another node may have just published one of the configs
		return nil, service.Stored(err)
	}
	m := &batchPublisher{policy: opts.Policy, set: s.NewSet(name, "", opts.By)}
	m.set.Halts, m.set.Anyway = true, true
	JobOf(ctx).Expect(len(keys))
	err := m.publishAll(s.ReadAhead(ctx, keys), keys, read)
	switch {
	case err == nil:
		m.out.Skipped = len(m.out.SkippedData)
		return &m.out, nil
	case service.PlanOf(ctx).IsDryRun(), m.out.Succeeded == 0 && !errors.Is(err, service.ErrUnconfirmed): // nothing was written
		return nil, err
	case opts.Policy == Abort: // a second run would stop at the first config that this one has written
		return nil, stoppedError(err, name, m.out.Succeeded, len(keys), "run it again with the policy SKIP")
	}
	return nil, stoppedError(err, name, m.out.Succeeded, len(keys), runAgain)
}

func (p *batchPublisher) publishAll(ctx context.Context, keys []Key, read batchReader) error {
	for i, k := range keys {
		if len(p.out.Failed) > 0 { // a conflict has aborted the batch, so the remaining configs are skipped
			p.skip(k)
			continue
		}
		x, err := read(ctx, i)
		if err == nil && x == nil {
			p.skip(k)
			continue
		}
		if err == nil && p.set.Full(len(x.Content)) {
			err = p.flush(ctx)
		}
		if err == nil {
			err = p.plan(ctx, k, x)
		}
		if err != nil {
			return cmp.Or(p.flush(ctx), err)
		}
	}
	return p.flush(ctx)
}

// plan adds a config to the pending change set. An existing config is a conflict, unless the policy is
// Overwrite or x writes back a held config with the same content. A held config has vanished from the
// external database, but is still being served.
func (p *batchPublisher) plan(ctx context.Context, k Key, x *Publish) error {
	s := p.set.s
	insertOnly := p.policy != Overwrite && !s.isWriteBack(ctx, x)
	p.set.Tenant = k.Tenant
	err := s.publishMain(p.set.Plan(ctx), *x, insertOnly)
	if Overtook(err) && !service.PlanOf(ctx).IsDryRun() {
		JobOf(ctx).Advance(1)
	}
	return p.recordConflict(k, err)
}

// flush applies the pending change set, if any, and adds its results to p.out.
func (p *batchPublisher) flush(ctx context.Context) error {
	if len(p.set.Writes) == 0 {
		return nil
	}
	_, err := p.set.Apply(ctx)
	for _, w := range p.set.Writes {
		if w.isWritten || (service.PlanOf(ctx).IsDryRun() && err == nil) {
			p.out.Succeeded++
		} else {
			err = cmp.Or(err, p.recordConflict(w.Key, w.Err))
		}
	}
	p.set = p.set.successor()
	return err
}

// recordConflict records k as skipped or failed if err is a conflict. It returns any other error.
//
// With Overwrite, a conflict means that another request has changed the config since planning. The write is not
// repeated, because that change may have rotated a secret, which the check of the import has not seen.
func (p *batchPublisher) recordConflict(k Key, err error) error {
	switch {
	case !Overtook(err):
		return err
	case p.policy == Skip, p.policy == Overwrite:
		p.skip(k)
	default:
		p.out.Failed = append(p.out.Failed, Named{k.DataID, k.Group})
	}
	return nil
}

func (p *batchPublisher) skip(k Key) {
	p.out.SkippedData = append(p.out.SkippedData, Named{k.DataID, k.Group})
}
