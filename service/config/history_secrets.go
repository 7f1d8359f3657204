package config

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config/merge"
)

// SecretsChoice says what a restore or an undo does with a secret that would get an earlier value.
type SecretsChoice string

// Values of SecretsChoice.
const (
	SecretsUndecided SecretsChoice = ""        // write nothing
	SecretsKeep      SecretsChoice = "keep"    // restore everything but the secrets
	SecretsRestore   SecretsChoice = "restore" // restore the secrets too
)

// SecretChange is a secret that has different values in two versions of a config.
type SecretChange struct {
	Key               string // contains no secret
	Current, Restored string
	AccountChanges    bool // the address or user beside the secret differs too
}

// SecretComparison is the result of comparing the secrets of two versions by place.
type SecretComparison struct {
	Changes []SecretChange
	Kept    string // the restored content with the current secrets; empty if they do not fit in it
}

// SecretComparer compares the secrets of two versions of a config with the given type and data ID.
type SecretComparer func(kind, name, current, restored string) SecretComparison

// SecretGuard applies a SecretsChoice to the writes of one restore or undo. The operation passes each write
// to the guard while it plans them, and calls Err before it applies them.
type SecretGuard struct {
	s      *Service
	choice SecretsChoice
	found  []service.EarlierSecrets
}

// NewSecretGuard returns the guard for one operation.
func (s *Service) NewSecretGuard(choice SecretsChoice) *SecretGuard {
	return &SecretGuard{s: s, choice: choice}
}

func (g *SecretGuard) compare(k Key, kind string, current, restored merge.Content) SecretComparison {
	switch {
	case g.s.o.CompareSecrets == nil || current == restored:
		return SecretComparison{}
	case merge.Encrypted(k.DataID, current, restored): // the server cannot tell which parts differ
		return SecretComparison{[]SecretChange{{Key: k.DataID, Current: current.Text, Restored: restored.Text}}, current.Text}
	}
	return g.s.o.CompareSecrets(kind, k.DataID, current.Text, restored.Text)
}

// resolve returns the content to write instead of restored. The write must require that t still has the
// content current. The secret changes in undone need no choice.
func (g *SecretGuard) resolve(t versionRef, kind string, current, restored merge.Content, undone []SecretChange) merge.Content {
	c := g.compare(t.key, kind, current, restored)
	found := service.EarlierSecrets{
		Kind: "config", Namespace: service.NamespaceID(t.key.Tenant), Group: t.key.Group, Name: t.key.DataID, Part: t.gray, CannotKeep: c.Kept == "",
	}
	isUndone := map[[2]string]bool{}
	for _, x := range undone {
		isUndone[[2]string{x.Current, x.Restored}] = true
	}
	for _, x := range c.Changes {
		if g.choice == SecretsKeep || !isUndone[[2]string{x.Current, x.Restored}] {
			found.Keys = append(found.Keys, x.Key)
			found.AccountChanges = found.AccountChanges || x.AccountChanges
		}
	}
	if len(found.Keys) == 0 {
		return restored
	}
	found.Keys = slices.Compact(slices.Sorted(slices.Values(found.Keys)))
	g.found = append(g.found, found)
	if g.choice != SecretsKeep || found.CannotKeep {
		return restored
	}
	return merge.Content{Text: c.Kept, DataKey: current.DataKey}
}

// ResolveOp returns the op to plan instead of op, which restores earlier content as a compare-and-set.
func (g *SecretGuard) ResolveOp(ctx context.Context, op persistence.Op) (persistence.Op, error) {
	switch o := op.(type) {
	case persistence.PublishConfig:
		c, err := g.resolveStored(ctx, versionRef{key: o.ConfigKey}, merge.Content{Text: o.Content, DataKey: o.EncryptedDataKey})
		if c.Text != o.Content {
			o.Content, o.MD5, o.EncryptedDataKey = c.Text, Digest(c.Text), c.DataKey
		}
		return o, err
	case persistence.PublishGray:
		c, err := g.resolveStored(ctx, versionRef{o.ConfigKey, o.Name}, merge.Content{Text: o.Content, DataKey: o.EncryptedDataKey})
		if c.Text != o.Content {
			o.Content, o.MD5, o.EncryptedDataKey = c.Text, Digest(c.Text), c.DataKey
		}
		return o, err
	}
	return op, nil
}

// resolveStored is resolve for the content that the clients of t receive now. Content that the server can no
// longer decrypt has no secret to keep.
func (g *SecretGuard) resolveStored(ctx context.Context, t versionRef, restored merge.Content) (merge.Content, error) {
	row, err := g.s.readRow(ctx, t.key)
	if err != nil {
		return restored, service.Stored(err)
	}
	var current merge.Content
	var kind string
	if row != nil && row.Err == nil {
		current, kind = merge.Content{Text: row.Content, DataKey: row.EncryptedDataKey}, textutil.Deref(row.Type)
	}
	if t.gray != "" {
		canary, err := g.s.db.Gray(ctx, t.key, t.gray)
		if err != nil {
			return restored, service.Stored(err)
		}
		if canary != nil && canary.Err == nil {
			current = merge.Content{Text: canary.Content, DataKey: canary.EncryptedDataKey}
		}
	}
	if current.Text == "" {
		return restored, nil
	}
	return g.resolve(t, kind, current, restored, nil), nil
}

// Err returns an error if the planned writes must not be applied. A preview needs no choice: it lists the
// secrets, so that its caller can make one.
func (g *SecretGuard) Err(ctx context.Context) error {
	stuck := slices.DeleteFunc(slices.Clone(g.found), func(x service.EarlierSecrets) bool { return !x.CannotKeep })
	switch run := service.DryRunOf(ctx); {
	case g.choice == SecretsKeep && len(stuck) > 0:
		names := listSecrets(stuck)
		return service.Errorf(service.Conflict, "nothing was written, because the earlier content has no matching place for these current secrets: %s; "+
			"edit these configs instead, or restore the earlier secrets", names).Keyed("cannot_keep_secrets", "names", names)
	case run != nil:
		run.AddEarlierSecrets(g.found)
	case g.choice == SecretsUndecided && len(g.found) > 0:
		names := listSecrets(g.found)
		return service.Errorf(service.Conflict, "nothing was written, because these secrets would get an earlier value: %s; "+
			"choose whether to keep the current secrets or to restore the earlier ones", names).Keyed("earlier_secrets", "names", names)
	}
	return nil
}

func listSecrets(all []service.EarlierSecrets) string {
	const maxConfigs = 20
	var names []string
	for i := range all[:min(len(all), maxConfigs)] {
		names = append(names, all[i].String())
	}
	if len(all) > maxConfigs {
		names = append(names, fmt.Sprintf("and %d more configs", len(all)-maxConfigs))
	}
	return strings.Join(names, ", ")
}

// keepSecrets applies a choice to p, which restores an earlier main version. It returns the precondition to use
// instead of expect, so that a secret that is rotated meanwhile is not replaced.
func (s *Service) keepSecrets(ctx context.Context, p *Publish, expect string, choice SecretsChoice) (string, error) {
	row, err := s.Detail(ctx, p.Key)
	if err != nil {
		return "", err
	}
	stored := ExpectAbsent
	if row != nil {
		stored = cmp.Or(row.MD5, expect) // a manually inserted row may have no MD5
	}
	if expect != ExpectAny && expect != stored {
		return "", s.Overtaken(ctx, p.Key, "")
	}
	if row == nil {
		return stored, nil
	}
	guard := s.NewSecretGuard(choice)
	current, restored := merge.Content{Text: row.Content, DataKey: row.EncryptedDataKey}, merge.Content{Text: p.Content, DataKey: p.EncryptedKey}
	c := guard.resolve(versionRef{key: p.Key}, textutil.Deref(row.Type), current, restored, nil)
	p.Content, p.EncryptedKey = c.Text, c.DataKey
	return stored, guard.Err(ctx)
}
