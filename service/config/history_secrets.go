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

// SecretsChoice says what a restore, an undo or an import does with a secret that would get an earlier value.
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

	Same      [][2]int // the byte ranges of the restored secrets that have the current value
	Unmatched [][2]int // the secrets that the current version has no place for, as ranges of Kept if it is not empty
}

// SecretComparer compares the secrets of two versions of a config with the given type and data ID. current is
// empty for a config that does not exist. If only is not nil, it selects the restored secrets by byte range.
type SecretComparer func(kind, name, current, restored string, only [][2]int) SecretComparison

// SecretGuard applies a SecretsChoice to the writes of one operation. It compares each secret with the value
// that was last set at its place, which may be only in the history. The operation passes each write to the
// guard while it plans them, and calls Err before it applies them. A guard is not safe for concurrent use.
type SecretGuard struct {
	s         *Service
	choice    SecretsChoice
	found     []service.EarlierSecrets
	histories map[Key][]HistoryRow // of the last batch of configs
	batch     []Key
}

// NewSecretGuard returns the guard for one operation.
func (s *Service) NewSecretGuard(choice SecretsChoice) *SecretGuard {
	return &SecretGuard{s: s, choice: choice}
}

// secretWrite is a write that a SecretGuard examines.
type secretWrite struct {
	versionRef

	kind          string
	current, next merge.Content  // current is empty if the version does not exist
	undone        []SecretChange // these changes need no choice
	isFile        bool           // next may have new secrets, so only a value that its place had before needs a choice
}

func (g *SecretGuard) compare(k Key, kind string, current, restored merge.Content, only [][2]int) SecretComparison {
	whole := [][2]int{{0, len(restored.Text)}}
	switch {
	case g.s.o.CompareSecrets == nil || current == restored:
		return SecretComparison{Kept: restored.Text, Same: whole}
	case !merge.Encrypted(k.DataID, current, restored):
		return g.s.o.CompareSecrets(kind, k.DataID, current.Text, restored.Text, only)
	case current.Text == "":
		return SecretComparison{Kept: restored.Text, Unmatched: whole}
	}
	// The server cannot tell which parts of encrypted content differ.
	return SecretComparison{Changes: []SecretChange{{Key: k.DataID, Current: current.Text, Restored: restored.Text}}, Kept: current.Text}
}

// resolve returns the content to write instead of w.next. The write must require that the version still has the
// content w.current.
func (g *SecretGuard) resolve(ctx context.Context, w *secretWrite) (merge.Content, error) {
	if g.choice == SecretsRestore && !service.PlanOf(ctx).IsPreview() {
		return w.next, nil
	}
	c, err := g.compareWithLastSet(ctx, w, nil)
	if err == nil && w.isFile {
		c, err = g.narrowToEarlier(ctx, w, c)
	}
	if err != nil {
		return w.next, err
	}
	found := service.EarlierSecrets{
		Kind: "config", Namespace: service.NamespaceID(w.key.Tenant), Group: w.key.Group, Name: w.key.DataID, Part: w.gray, CannotKeep: c.cannotKeep,
	}
	isUndone := map[[2]string]bool{}
	for _, x := range w.undone {
		isUndone[[2]string{x.Current, x.Restored}] = true
	}
	for _, x := range c.changes {
		if g.choice == SecretsKeep || !isUndone[[2]string{x.Current, x.Restored}] {
			found.Keys = append(found.Keys, x.Key)
			found.AccountChanges = found.AccountChanges || x.AccountChanges
		}
	}
	if len(found.Keys) == 0 {
		return w.next, nil
	}
	found.Keys = slices.Compact(slices.Sorted(slices.Values(found.Keys)))
	g.found = append(g.found, found)
	if g.choice != SecretsKeep || found.CannotKeep {
		return w.next, nil
	}
	return c.kept, nil
}

// CompareFile returns the secrets of a file that differ from the values that were last set, and those among them
// whose place had the file's value before. current is nil if the config does not exist.
func (g *SecretGuard) CompareFile(ctx context.Context, k Key, kind string, current *Row, file string) (changed, earlier []SecretChange, _ error) {
	w := mainWrite(k, kind, current, merge.Content{Text: file})
	all, err := g.compareWithLastSet(ctx, w, nil)
	if err != nil {
		return nil, nil, err
	}
	old, err := g.narrowToEarlier(ctx, w, all)
	return all.changes, old.changes, err
}

// mainWrite describes a write to the main version, whose row may be nil. kind is used if the row has no type.
// Content that the server can no longer decrypt has no secret to keep.
func mainWrite(k Key, kind string, row *Row, next merge.Content) *secretWrite {
	w := &secretWrite{key: k, kind: kind, next: next}
	if row != nil && row.Err == nil {
		w.current, w.kind = merge.Content{Text: row.Content, DataKey: row.EncryptedDataKey}, cmp.Or(textutil.Deref(row.Type), kind)
	}
	return w
}

// ResolveOp returns the op to plan instead of op, which restores earlier content as a compare-and-set.
func (g *SecretGuard) ResolveOp(ctx context.Context, op persistence.Op) (persistence.Op, error) {
	switch o := op.(type) {
	case persistence.PublishConfig:
		c, err := g.resolveStored(ctx, versionRef{key: o.ConfigKey}, textutil.Deref(o.Type), merge.Content{Text: o.Content, DataKey: o.EncryptedDataKey})
		if c.Text != o.Content {
			o.Content, o.MD5, o.EncryptedDataKey = c.Text, Digest(c.Text), c.DataKey
		}
		return o, err
	case persistence.PublishGray:
		c, err := g.resolveStored(ctx, versionRef{o.ConfigKey, o.Name}, "", merge.Content{Text: o.Content, DataKey: o.EncryptedDataKey})
		if c.Text != o.Content {
			o.Content, o.MD5, o.EncryptedDataKey = c.Text, Digest(c.Text), c.DataKey
		}
		return o, err
	}
	return op, nil
}

// resolveStored is resolve for the content that the clients of t receive now.
func (g *SecretGuard) resolveStored(ctx context.Context, t versionRef, kind string, restored merge.Content) (merge.Content, error) {
	row, err := g.s.readRow(ctx, t.key)
	if err != nil {
		return restored, service.Stored(err)
	}
	w := mainWrite(t.key, kind, row, restored)
	w.gray = t.gray
	if t.gray != "" {
		canary, err := g.s.db.Gray(ctx, t.key, t.gray)
		if err != nil {
			return restored, service.Stored(err)
		}
		if canary != nil && canary.Err == nil {
			w.current = merge.Content{Text: canary.Content, DataKey: canary.EncryptedDataKey}
		}
	}
	return g.resolve(ctx, w)
}

// Err returns an error if the planned writes must not be applied. A preview needs no choice: it lists the
// secrets, so that its caller can make one.
func (g *SecretGuard) Err(ctx context.Context) error {
	stuck := slices.DeleteFunc(slices.Clone(g.found), func(x service.EarlierSecrets) bool { return !x.CannotKeep })
	switch plan := service.PlanOf(ctx); {
	case g.choice == SecretsKeep && len(stuck) > 0:
		names := listSecrets(stuck)
		return service.Errorf(service.Conflict, "nothing was written, because the earlier content has no matching place for these current secrets: %s; "+
			"edit these configs instead, or restore the earlier secrets", names).Keyed("cannot_keep_secrets", "names", names)
	case plan.IsPreview():
		plan.AddEarlierSecrets(g.found)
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
	guard := s.NewSecretGuard(choice)
	c, err := guard.resolve(ctx, mainWrite(p.Key, textutil.Deref(p.Type), row, merge.Content{Text: p.Content, DataKey: p.EncryptedKey}))
	if err != nil {
		return "", err
	}
	p.Content, p.EncryptedKey = c.Text, c.DataKey
	return stored, guard.Err(ctx)
}
