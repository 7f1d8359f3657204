package service

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/pharos-registry/pharos/persistence"
)

// Purpose says what happens to a [Plan] after its operation has returned.
type Purpose int

// The purposes of a Plan. All but ForChangeSet make the operation a dry run, which may write nothing.
const (
	ForChangeSet Purpose = iota // the config writes are applied together; other writes are performed as usual
	ForProposal                 // the config writes are stored as a change request, or only validated
	ForPreview                  // the config writes, instance writes and effects are rendered as a [Preview]
)

// Recorder receives the config writes of a Plan. It is a change set of package config.
type Recorder interface {
	// Record returns the error that the database would return for op after the ops recorded so far.
	Record(ctx context.Context, op persistence.Op) error
}

// Plan collects what an operation would write. The operation runs in the context from [WithPlan], where
// a service validates each write as usual, and then adds it to the plan instead of performing it. In a dry
// run, a write that the plan cannot hold is rejected; see [Plan.CheckWrite].
//
// Plans nest. A change set that is planned in a dry run has its own config writes, and is still
// part of that dry run.
//
// A Plan is safe for concurrent use. A nil Plan stands for an ordinary write, and discards what is added.
type Plan struct {
	configs Recorder
	dryRun  *Plan        // the innermost dry run, which may be this plan; nil outside a dry run
	preview *previewData // shared by the plans within a preview; nil outside a preview
}

// previewData is the part of a Plan that only a preview collects.
type previewData struct {
	mu        sync.Mutex
	instances map[persistence.ServiceKey][]persistence.Op
	effects   []Effect
	secrets   []string
	earlier   []EarlierSecrets
}

type planKey struct{}

// WithPlan returns a context whose writes go to a new Plan, and that plan. configs may be nil for a dry run
// that does not support config writes.
func WithPlan(ctx context.Context, purpose Purpose, configs Recorder) (context.Context, *Plan) {
	p := &Plan{configs: configs}
	if outer := PlanOf(ctx); outer != nil {
		p.dryRun, p.preview = outer.dryRun, outer.preview
	}
	if purpose != ForChangeSet {
		p.dryRun = p
	}
	if purpose == ForPreview {
		p.preview = &previewData{instances: map[persistence.ServiceKey][]persistence.Op{}}
	}
	return context.WithValue(ctx, planKey{}, p), p
}

// PlanOf returns the innermost Plan of ctx, or nil.
func PlanOf(ctx context.Context) *Plan {
	p, _ := ctx.Value(planKey{}).(*Plan)
	return p
}

// IsDryRun reports whether nothing may be written, because p is part of a proposal or a preview.
func (p *Plan) IsDryRun() bool { return p.DryRun() != nil }

// IsPreview reports whether p is part of a preview, which is one kind of dry run.
func (p *Plan) IsPreview() bool { return p != nil && p.preview != nil }

// DryRun returns the plan of the dry run that p is part of, or nil.
func (p *Plan) DryRun() *Plan {
	if p == nil {
		return nil
	}
	return p.dryRun
}

// Configs returns the recorder of config writes, or nil.
func (p *Plan) Configs() Recorder {
	if p == nil {
		return nil
	}
	return p.configs
}

// ErrDryRun is the cause of the error from [Plan.CheckWrite].
var ErrDryRun = errors.New("write in a dry run")

// CheckWrite returns an error in a dry run. Code that changes a database, a file or state in memory calls
// it first, so that an operation that does not support dry runs fails instead of writing.
func (p *Plan) CheckWrite() error {
	if !p.IsDryRun() {
		return nil
	}
	return Wrap(Unsupported, ErrDryRun, "this operation does not support dry runs or change requests, so nothing was written").Because("no_dry_run")
}

// withPreview calls fn with the locked data of the preview that p is part of, if there is one.
func (p *Plan) withPreview(fn func(*previewData)) {
	if p.IsPreview() {
		p.preview.mu.Lock()
		defer p.preview.mu.Unlock()
		fn(p.preview)
	}
}

// AddInstanceWrite adds op to a preview and reports whether it did. It does nothing if op does not
// change an instance.
func (p *Plan) AddInstanceWrite(op persistence.Op) bool {
	var k persistence.ServiceKey
	switch op := op.(type) {
	case persistence.PutOverlays:
		k = op.ServiceKey
	case persistence.RemoveOverlays:
		k = op.ServiceKey
	case persistence.PutInstance:
		k = op.ServiceKey
	case persistence.RemoveInstance:
		k = op.ServiceKey
	case persistence.SetHealth:
		k = op.ServiceKey
	default:
		return false
	}
	p.withPreview(func(d *previewData) { d.instances[k] = append(d.instances[k], op) })
	return p.IsPreview()
}

// InstanceWrites returns the instance writes of each service, in order.
func (p *Plan) InstanceWrites() (all map[persistence.ServiceKey][]persistence.Op) {
	p.withPreview(func(d *previewData) { all = maps.Clone(d.instances) })
	return all
}

// AddEffect adds an effect to a preview. The effects of config and instance writes need not be added,
// because the preview derives them.
func (p *Plan) AddEffect(e Effect) {
	p.withPreview(func(d *previewData) { d.effects = append(d.effects, e) })
}

// Effects returns the added effects in order.
func (p *Plan) Effects() (all []Effect) {
	p.withPreview(func(d *previewData) { all = slices.Clone(d.effects) })
	return all
}

// AddEarlierSecrets adds secrets for [Preview.EarlierSecrets].
func (p *Plan) AddEarlierSecrets(all []EarlierSecrets) {
	p.withPreview(func(d *previewData) { d.earlier = append(d.earlier, all...) })
}

// EarlierSecrets returns the added secrets in order.
func (p *Plan) EarlierSecrets() (all []EarlierSecrets) {
	p.withPreview(func(d *previewData) { all = slices.Clone(d.earlier) })
	return all
}

// Conceal marks two values for masking, because the write replaces the secret oldValue by newValue.
// The values are masked wherever the preview masks other secrets. A later call replaces the pair.
func (p *Plan) Conceal(oldValue, newValue string) {
	p.withPreview(func(d *previewData) { d.secrets = []string{oldValue, newValue} })
}

// Secrets returns the old and new value from the latest call to Conceal, or nil if there was no
// call.
func (p *Plan) Secrets() (pair []string) {
	p.withPreview(func(d *previewData) { pair = slices.Clone(d.secrets) })
	return pair
}
