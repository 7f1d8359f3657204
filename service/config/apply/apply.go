// Package apply publishes config files. It replaces their masks with the current secrets, records what
// each apply wrote, and rejects an apply that would undo a change that was made elsewhere, or by a later commit.
package apply

import (
	"cmp"
	"context"
	"errors"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/internal/tables"
)

// Service prepares the change sets that come from files.
type Service struct {
	configs *config.Service
	masker  *mask.Masker
	records tables.Table[record]
	commits tables.Table[commitRecord]
	store   records.Store
}

// New loads the records of earlier applies.
func New(ctx context.Context, store records.Store, configs *config.Service, masker *mask.Masker) (*Service, error) {
	kind := records.Kind{Name: recordKind, Plural: "applied configs", Of: records.OfNamespace, Total: maxRecords, Bookkeeping: true}
	contents, err := records.Open(ctx, store, kind, records.Hooks[record]{})
	kind.Name, kind.Plural = commitsKind, "records of applied commits"
	commits, commitsErr := records.Open(ctx, store, kind, records.Hooks[commitRecord]{})
	s := &Service{configs: configs, masker: masker, records: contents, commits: commits, store: store}
	configs.Finish(recordKind, config.Finisher{Before: s.recordCommit, After: s.recordWritten, Locks: commitLocks, Divide: divideWritten})
	return s, errors.Join(err, commitsErr)
}

// Options selects how a change set treats the records of earlier applies.
type Options struct {
	Track bool // check for conflicts, and record the result
	Force bool // with Track, overwrite conflicting changes

	Source *Source // with Track, the commit that the files come from; may be nil
}

// Resolver returns the resolver for one change set.
func (s *Service) Resolver(o Options) config.StepResolver {
	return &resolver{s: s, options: o, written: written{Source: o.Source}, guard: s.configs.NewSecretGuard(config.SecretsUndecided)}
}

type resolver struct {
	s       *Service
	options Options
	guard   *config.SecretGuard

	written   written
	conflicts conflictList
	isApplied bool // the namespace has records; set at the first step
}

// Resolve implements [config.StepResolver].
func (r *resolver) Resolve(ctx context.Context, k config.Key, step *config.Step, current *config.Row) (err error) {
	c := comparison{key: k, file: step.Content, kind: step.Type}
	if current != nil {
		c.current, c.kind = current.Content, typeOf(current)
	}
	if step.Content, err = r.s.fill(k, c.kind, c.file, c.current); err != nil {
		return err
	}
	if mask.Holds(c.file) && current != nil && current.MD5 != "" {
		step.Expect = current.MD5 // a secret that is rotated meanwhile must not be put back
	}
	if !r.options.Track {
		return nil
	}
	digest := config.ExpectAbsent
	if !step.Remove {
		c.resolved, digest = step.Content, config.Digest(step.Content)
	}
	if len(r.written.Configs) == 0 {
		r.written.Tenant, r.isApplied = k.Tenant, r.s.isApplied(k.Tenant)
	}
	r.written.Configs = append(r.written.Configs, Version{k.Group, k.DataID, digest})
	c.last = r.s.records.Read(recordKey(k)).Value
	revived, err := r.compareSecrets(ctx, &c, current)
	if err != nil || r.options.Force {
		return err
	}
	var changed map[string]string
	if r.isApplied {
		changed = r.s.conflictingKeys(&c)
	}
	r.conflicts.add(ctx, r.s, &c, changed, revived)
	return nil
}

// compareSecrets notes the secrets that the file rotates. It returns the keys of the secrets that the file gives
// an earlier value, although no apply has set their last value.
func (r *resolver) compareSecrets(ctx context.Context, c *comparison, current *config.Row) (revived []string, _ error) {
	if c.resolved == "" {
		return nil, nil
	}
	changed, earlier, err := r.guard.CompareFile(ctx, c.key, c.kind, current, c.resolved)
	for _, x := range changed {
		r.written.addRotation(c.key, valueDigest(x.Key, x.Restored))
	}
	for _, x := range earlier {
		if !c.last.hasRotated(valueDigest(x.Key, x.Current)) {
			revived = append(revived, x.Key)
		}
	}
	return revived, err
}

// Finish implements [config.StepResolver].
func (r *resolver) Finish(set *config.Set) error {
	if !r.options.Track {
		return nil
	}
	if source := r.options.Source; source != nil { // recordCommit decides; this check is for dry runs and proposals
		if err := r.s.commits.Read(commitsKey(set.Tenant)).Value.check(source, namesOf(r.written.Configs)); err != nil {
			return err
		}
	}
	if err := r.conflicts.err(); err != nil {
		return err
	}
	err := set.Add(recordKind, r.written)
	set.Extras[len(set.Extras)-1].Bookkeeping = true
	return err
}

// FillPublish replaces the masks in a publish with the values of the version that it replaces, or of the
// main version for a new rollout. It returns the precondition to use instead of expect.
func (s *Service) FillPublish(ctx context.Context, p *config.Publish, expect string) (string, error) {
	if !mask.Holds(p.Content) {
		return expect, nil
	}
	main, err := s.configs.Detail(ctx, p.Key)
	if err != nil {
		return "", err
	}
	var current, digest string
	if main != nil {
		current, digest = main.Content, main.MD5
	}
	if name := config.GrayName(p.Tag, p.BetaIPs); name != "" {
		canary, err := s.configs.Gray(ctx, p.Key, name)
		if err != nil {
			return "", err
		}
		digest = ""
		if canary != nil {
			current, digest = canary.Content, canary.MD5
		}
	}
	if expect == config.ExpectAny && digest != "" { // a secret that is rotated meanwhile must not be put back
		expect = digest
	}
	p.Content, err = s.fill(p.Key, typeOf(main), p.Content, current)
	if err != nil && expect != "" && expect != config.ExpectAny && expect != cmp.Or(digest, config.ExpectAbsent) { // the masks belong to another version
		return "", s.configs.Overtaken(ctx, p.Key, config.GrayName(p.Tag, p.BetaIPs))
	}
	return expect, err
}

func (s *Service) fill(k config.Key, kind, file, current string) (string, error) {
	content, err := s.masker.Fill(kind, k.DataID, file, current)
	if e, ok := errors.AsType[*mask.FillError](err); ok {
		return "", service.Errorf(service.BadParam, "%s/%s:%d: %s; nothing was written", k.Group, k.DataID, e.Line, e.Error()).
			Keyed("masked").Because("mask_unresolved", "line", e.Line, "name", k.DataID)
	}
	return content, mask.Reject(content)
}
