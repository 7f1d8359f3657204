package replace

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/keypaths"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/config/merge"
	"github.com/pharos-registry/pharos/service/console/bulk"
)

// maxSecretBytes limits the value of a Secret, which can be a private key with its certificates.
const maxSecretBytes = 64 << 10

// Secret is a request to set one secret.
type Secret struct {
	Config config.Key
	Type   string // the type of a new config; by default, the extension of its data ID decides
	Key    string // empty if the whole config is the secret
	Value  string
}

// In reports whether text contains the value.
func (x *Secret) In(text string) bool { return x.Value != "" && strings.Contains(text, x.Value) }

// SecretSet is the result of SetSecret.
type SecretSet struct {
	Changed bool `json:"changed"` // false if the key already had the value
	Masked  bool `json:"masked"`  // masking recognizes the value as a secret
}

func (x *Secret) check(note string) error {
	switch {
	case strings.TrimSpace(x.Value) == "":
		return service.Errorf(service.BadParam, "the secret is empty; check the variable or file that provides it").Because("required").At("secretValue")
	case len(x.Value) > maxSecretBytes || !utf8.ValidString(x.Value):
		return service.Errorf(service.BadParam, "a secret is limited to %d bytes of UTF-8 text", maxSecretBytes).Because("too_long", "limit", maxSecretBytes).At("secretValue")
	case mask.Holds(x.Value):
		return service.Errorf(service.BadParam, "the secret contains %s, the placeholder for a masked secret; enter the actual value", mask.Token).
			Because("placeholder").At("secretValue")
	case x.In(note):
		return service.Errorf(service.BadParam, "the note contains the secret; remove the secret, because notes are stored in the history").
			Because("note_has_secret").At("note")
	}
	return checkValue("key", "the key", x.Key)
}

// SetSecret sets one secret in the main version of a config, and creates the key or the config if needed. The
// caller needs no permission to reveal the other secrets.
func (s *Service) SetSecret(ctx context.Context, actor *bulk.Actor, x *Secret) (*SecretSet, error) {
	k := x.Config
	if err := cmp.Or(s.configs.CheckKey(k), actor.May(config.Resource(k), auth.Write), x.check(actor.By.Note), s.configs.CatchUp(ctx)); err != nil {
		return nil, err
	}
	row, err := s.configs.Detail(ctx, k)
	if err != nil {
		return nil, err
	}
	var before merge.Content
	p := config.Publish{Key: k, Absent: true, NewType: keypaths.Format(x.Type, k.DataID), By: actor.By}
	kind := x.Type
	if row != nil {
		before, kind = merge.Content{Text: row.Content, DataKey: row.EncryptedDataKey}, textutil.Deref(row.Type)
		p.Absent, p.Present, p.CASMD5 = false, true, row.MD5
	}
	if p.Content, err = s.withSecret(x, kind, before); err != nil {
		return nil, err
	}
	old, shown := s.masker.Hide(k.DataID, before.Text), s.masker.Hide(k.DataID, p.Content).Shown
	if err := x.checkWholePath(keypaths.Format(kind, k.DataID), before.Text, old.Shown); err != nil {
		return nil, err
	}
	if isMaskedFor(actor, k) && exposes(old, shown, x) {
		return nil, lockedError(lockedSecrets, copyOf(k))
	}
	out := &SecretSet{Changed: p.Content != before.Text, Masked: s.isMasked(x, kind, before, shown)}
	if !out.Changed {
		return out, nil
	}
	service.PlanOf(ctx).Conceal("", x.Value)
	return out, mapConflict(s.configs.Publish(ctx, p), copyOf(k))
}

// checkWholePath rejects a new key that is only the end of the path of a secret. shown is the masked content.
func (x *Secret) checkWholePath(format, content, shown string) error {
	const maxPaths = 10
	paths := keypaths.EndingWith(format, shown, x.Key, mask.Token)
	if x.Key == "" || len(paths) == 0 || keypaths.Has(format, content, x.Key) {
		return nil
	}
	return service.Errorf(service.BadParam, "%s has no key %q, but it has %s; specify the whole path, or %q to add the key as written",
		x.Config.DataID, x.Key, strings.Join(paths[:min(len(paths), maxPaths)], ", "), "#1."+x.Key)
}

func copyOf(k config.Key) Copy {
	return Copy{Namespace: service.NamespaceID(k.Tenant), Group: k.Group, DataID: k.DataID}
}

// exposes reports whether shown has a secret that was masked in old. That happens if the new value replaces
// the placeholder that made another key secret.
func exposes(old mask.Text, shown string, x *Secret) bool {
	return slices.ContainsFunc(old.Places, func(p mask.Place) bool {
		return p.Basis == mask.FromContext && p.Path != x.Key && strings.Count(shown, p.Value) > strings.Count(old.Shown, p.Value)
	})
}

// isMasked reports whether shown, the masked result, has a mask at the key of x.
func (s *Service) isMasked(x *Secret, kind string, before merge.Content, shown string) bool {
	plain, err := s.withSecret(x, kind, merge.Content{Text: shown, DataKey: before.DataKey})
	return err != nil || x.Key == "" || plain != shown
}

// withSecret returns the content that has the secret.
func (s *Service) withSecret(x *Secret, kind string, before merge.Content) (string, error) {
	name, format := x.Config.DataID, keypaths.Format(kind, x.Config.DataID)
	switch {
	case merge.Encrypted(name, before):
		return "", service.Errorf(service.BadParam, "a client encrypts %s, so the server cannot set a secret in it; publish it with that client", name)
	case x.Key == "":
		isValue := format == "" && !strings.ContainsFunc(strings.TrimSpace(before.Text), unicode.IsSpace) // the config is new, or has a dummy value
		if !s.masker.IsOneSecret(name, x.Value) || (!isValue && !s.masker.IsOneSecret(name, before.Text)) {
			return "", service.Errorf(service.BadParam, "%s is not a config that consists of one secret; specify the key to set", name).Because("required").At("key")
		}
		return x.Value, nil
	case format == "":
		return "", service.Errorf(service.BadParam, "%s is not YAML, properties or JSON, so it has no keys; for a new config, specify one of these types, "+
			"and for a config that is one secret, omit the key", name)
	}
	switch content, err := keypaths.Set(format, before.Text, x.Key, x.Value); {
	case errors.Is(err, keypaths.ErrSeveralDocuments):
		return "", service.Errorf(service.BadParam, `several documents of %s have this key; in YAML, put the document's number before the key, as in "#2.db.password"`, name)
	case errors.Is(err, keypaths.ErrUnread):
		return "", service.Errorf(service.BadParam, "%s is not valid %s, so its keys are unknown; correct the config first", name, format)
	case err != nil:
		return "", service.Errorf(service.BadParam, "this key of %s cannot hold a single value, for example because it is an object or an alias; check the key, or edit the config", name)
	default:
		return content, nil
	}
}
