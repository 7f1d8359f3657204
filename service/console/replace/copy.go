package replace

import (
	"cmp"
	"context"
	"errors"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/keypaths"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/console/bulk"
)

// Limits on a key copy: the number of keys, and the total bytes parsed. The target is reparsed once
// per key.
const (
	maxKeys        = 200
	maxParsedBytes = 16 << 20
)

// Transfer is a request to copy keys from one config to another.
type Transfer struct {
	Source, Target Copy
	Paths          []string
}

// Key is a key that differs between two configs. Its values are shown as written, with secrets
// masked.
type Key struct {
	Path   string  `json:"path"`
	Source *string `json:"source"` // the value in the source config; nil if it lacks the key
	Target *string `json:"target"`
	Fixed  bool    `json:"fixed"` // the key cannot be copied individually

	Profile string `json:"profile,omitempty"` // the Spring profiles to which the key is limited
}

// Compared lists the keys that differ between two configs.
type Compared struct {
	Keys      []Key  `json:"keys"`
	Total     int    `json:"total"`                                                                // the number of differing keys; Keys may be truncated
	Locked    string `json:"locked,omitempty" enum:"changed,format,invalid,rights,secrets,unsafe"` // the reason why keys cannot be compared
	SourceMD5 string `json:"sourceMd5"`
	TargetMD5 string `json:"targetMd5"`

	// WithoutSecrets compares the masked content, if the caller may not see the secrets of a config.
	// Both sides are masked, so that the caller cannot test a guess by writing it to the other config.
	WithoutSecrets *keyList `json:"withoutSecrets,omitempty"`
}

// keyList holds the first of Total differing keys.
type keyList struct {
	Keys  []Key `json:"keys"`
	Total int   `json:"total"`
}

// Copied is the target's content before and after a Transfer. Secrets are masked if masking is
// enabled.
type Copied struct {
	Before string `json:"before"`
	After  string `json:"after"`
}

// copyContents holds the source and target content of a Transfer. If keys cannot be copied,
// lockReason says why.
type copyContents struct{ source, target, format, typ, lockReason string }

func (s *Service) readContents(ctx context.Context, actor *bulk.Actor, t *Transfer) (x copyContents, _ error) {
	source, err := s.readVersion(ctx, actor, t.Source)
	if err != nil {
		return x, err
	}
	target, err := s.readVersion(ctx, actor, t.Target)
	if err != nil || source == nil || target == nil {
		return copyContents{lockReason: lockedFormat}, err
	}
	x = copyContents{source: string(source.Content), target: string(target.Content), format: keypaths.Format(target.Type, t.Target.DataID), typ: target.Type}
	hides := func(c Copy, content string) bool {
		return isMaskedFor(actor, c.key()) && len(s.masker.Spans(c.DataID, content)) > 0
	}
	switch {
	case x.format == "" || x.format != keypaths.Format(source.Type, t.Source.DataID):
		x.lockReason = lockedFormat
	case hides(t.Source, x.source) || hides(t.Target, x.target):
		x.lockReason = lockedSecrets
	}
	return x, nil
}

// Compare returns the keys that differ between the source and the target of a Transfer, including
// those that cannot be copied.
func (s *Service) Compare(ctx context.Context, actor *bulk.Actor, t *Transfer) (*Compared, error) {
	x, err := s.readContents(ctx, actor, t)
	out := &Compared{Keys: []Key{}, Locked: x.lockReason}
	if x.lockReason == lockedSecrets {
		out.WithoutSecrets = s.differingKeys(t, x.format, s.masker.Hide(t.Source.DataID, x.source).Shown, s.masker.Hide(t.Target.DataID, x.target).Shown, true)
	}
	if err != nil || x.lockReason != "" {
		return out, err
	}
	out.SourceMD5, out.TargetMD5 = config.Digest(x.source), config.Digest(x.target)
	if list := s.differingKeys(t, x.format, x.source, x.target, false); list != nil {
		out.Keys, out.Total = list.Keys, list.Total
	} else {
		out.Locked = lockedFormat
		out.Keys, out.Total = s.differingValues(t, x)
	}
	return out, nil
}

// differingValues compares the effective values of two texts whose documents cannot be paired. No
// key is offered for copying.
func (s *Service) differingValues(t *Transfer, x copyContents) (keys []Key, total int) {
	values := cmp.Or(keypaths.ChangedValues(x.format, x.target, x.source, s.masker.SpansFor(t.Target.DataID)), &service.ValueChanges{})
	keys = make([]Key, len(values.Keys))
	for i, v := range values.Keys {
		keys[i] = Key{Path: v.Key, Fixed: true, Profile: v.Profile}
		if v.Action != "remove" {
			keys[i].Source = new(cmp.Or(v.After, mask.Token))
		}
		if v.Action != "add" {
			keys[i].Target = new(cmp.Or(v.Before, mask.Token))
		}
	}
	return keys, values.Total
}

// differingKeys compares two texts, and returns nil if their keys cannot be matched. If readOnly is
// set, no key is offered for copying.
func (s *Service) differingKeys(t *Transfer, format, source, target string, readOnly bool) *keyList {
	all, err := keypaths.Differences(format, source, target)
	if err != nil {
		return nil
	}
	out := &keyList{Keys: []Key{}, Total: len(all)}
	sourceValue, targetValue := s.valueFormatter(t.Source.DataID, source), s.valueFormatter(t.Target.DataID, target)
	const maxDifferences = 1000
	for _, d := range all[:min(len(all), maxDifferences)] {
		out.Keys = append(out.Keys, Key{d.Path, sourceValue(d.Source), targetValue(d.Target), d.Fixed || readOnly, d.Profile})
	}
	return out
}

func (s *Service) valueFormatter(name, text string) func(*span) *string {
	secrets := s.masker.Spans(name, text)
	return func(at *span) *string {
		if at == nil {
			return nil
		}
		return new(maskRange(text, at[0], at[1], secrets))
	}
}

// planKeyCopy validates a Transfer and returns the target's content before and after it.
func (s *Service) planKeyCopy(ctx context.Context, actor *bulk.Actor, t *Transfer) (before, after string, _ error) {
	x, err := s.readContents(ctx, actor, t)
	switch {
	case err != nil:
		return "", "", err
	case x.lockReason != "":
		return "", "", lockedError(x.lockReason, t.Target)
	case config.Digest(x.source) != t.Source.MD5 || config.Digest(x.target) != t.Target.MD5:
		return "", "", lockedError(lockedChanged, t.Target)
	}
	if limit := min(maxKeys, maxParsedBytes/max(len(x.source), len(x.target), 1)); len(t.Paths) == 0 || len(t.Paths) > limit {
		return "", "", service.Errorf(service.BadParam, "select 1 to %d keys, or copy the whole config", limit).
			Because("select_some", "limit", limit).At("keys")
	}
	switch after, err = keypaths.Copy(x.format, x.source, x.target, t.Paths); {
	case errors.Is(err, keypaths.ErrUnsafe):
		return "", "", service.Errorf(service.BadParam, "%.300s; if the key is a list item, also select the preceding items, or edit the config directly", err.Error()).
			Because("keys_not_copyable").At("keys")
	case err != nil:
		return "", "", lockedError(lockedFormat, t.Target)
	case !s.isValid(t.Target.key(), x.typ, after):
		return "", "", lockedError(lockedInvalid, t.Target)
	}
	return x.target, after, nil
}

// PreviewCopy returns the result of a Transfer without writing it.
func (s *Service) PreviewCopy(ctx context.Context, actor *bulk.Actor, t *Transfer) (*Copied, error) {
	before, after, err := s.planKeyCopy(ctx, actor, t)
	if err != nil {
		return nil, err
	}
	if actor.Secrets.Masks() {
		before, after = s.masker.Hide(t.Target.DataID, before).Shown, s.masker.Hide(t.Target.DataID, after).Shown
	}
	return &Copied{before, after}, nil
}

// Copy applies a Transfer as a change set. It fails if the source or the target no longer has the
// given MD5.
func (s *Service) Copy(ctx context.Context, actor *bulk.Actor, t *Transfer) (*config.Applied, error) {
	k := t.Target.key()
	if err := cmp.Or(s.configs.CheckKey(k), actor.May(config.Resource(k), auth.Write)); err != nil {
		return nil, err
	}
	_, after, err := s.planKeyCopy(ctx, actor, t)
	if err != nil {
		return nil, err
	}
	set := s.configs.NewSet("copy", k.Tenant, actor.By)
	if err := s.publish(set.Plan(ctx), actor, t.Target, after); err != nil {
		return nil, err
	}
	out, err := set.Apply(ctx)
	return out, cmp.Or(err, mapConflict(set.Writes[0].Err, t.Target))
}
