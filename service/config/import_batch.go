package config

import (
	"cmp"
	"context"

	"github.com/pharos-registry/pharos/service"
)

// batchPublisher publishes the configs of an import or a clone in change sets of bounded size.
type batchPublisher struct {
	policy Policy
	set    *Set
	out    Imported
}

// publishBatch publishes the configs in keys. read returns the request for keys[i], or nil if the
// source was removed. opts.Policy determines how existing configs are handled. Any error other than
// a conflict stops the batch, without rolling back earlier configs.
func (s *Service) publishBatch(ctx context.Context, name string, keys []Key, opts *Importing, read func(i int) (*Publish, error)) (*Imported, error) {
	if err := s.o.checkGate(ctx, keys...); err != nil {
		return nil, err
	}
	if s.o.Current != nil { // another node may have just published one of the configs
		if err := s.o.Current(ctx); err != nil {
			return nil, service.Stored(err)
		}
	}
	ctx = s.ReadAhead(ctx, keys)
	m := &batchPublisher{policy: opts.Policy}
	progress := opts.Tell
	if progress == nil {
		progress = func(int, int) {}
	}
	for i, k := range keys {
		if len(m.out.Failed) > 0 { // a conflict has aborted the batch, so the remaining configs are skipped
			m.out.SkippedData = append(m.out.SkippedData, Named{k.DataID, k.Group})
			continue
		}
		p, err := read(i)
		if err == nil && p != nil && (m.set == nil || m.set.Full(len(p.Content))) {
			err = m.flush(ctx)
			m.set = s.NewSet(name, k.Tenant, opts.By)
			m.set.Halts, m.set.Anyway = true, true
			progress(i, len(keys))
		}
		if err == nil && p != nil {
			err = m.plan(ctx, k, p)
		}
		if err != nil {
			return nil, cmp.Or(m.flush(ctx), err)
		}
	}
	if err := m.flush(ctx); err != nil {
		return nil, err
	}
	m.out.Skipped = len(m.out.SkippedData)
	progress(len(keys), len(keys))
	return &m.out, nil
}

// plan adds a config to the pending change set. An existing config is a conflict, unless the policy is
// Overwrite or x writes back a held config with the same content. A held config has vanished from the
// external database, but is still being served.
func (p *batchPublisher) plan(ctx context.Context, k Key, x *Publish) error {
	s := p.set.s
	insertOnly := p.policy != Overwrite && !s.isWriteBack(ctx, x)
	return p.recordConflict(k, s.publishMain(p.set.Plan(ctx), *x, insertOnly))
}

// flush applies the pending change set, if any, and adds its results to p.out.
func (p *batchPublisher) flush(ctx context.Context) error {
	if p.set == nil {
		return nil
	}
	_, err := p.set.Apply(ctx)
	for _, w := range p.set.Writes {
		// With Overwrite, a conflict counts as success: the outcome is the same as if this write had
		// succeeded, and the conflicting write had arrived just afterward.
		if w.Err == nil || (p.policy == Overwrite && Overtook(w.Err)) {
			p.out.Succeeded++
		} else {
			err = cmp.Or(err, p.recordConflict(w.Key, w.Err))
		}
	}
	p.set = nil
	return err
}

// recordConflict records k as skipped or failed if err is a conflict. It returns any other error.
func (p *batchPublisher) recordConflict(k Key, err error) error {
	switch name := (Named{k.DataID, k.Group}); {
	case !Overtook(err):
		return err
	case p.policy == Skip:
		p.out.SkippedData = append(p.out.SkippedData, name)
	default:
		p.out.Failed = append(p.out.Failed, name)
	}
	return nil
}
