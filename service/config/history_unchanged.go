package config

import (
	"context"
	"strings"

	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service/config/keypaths"
	"github.com/pharos-registry/pharos/service/config/merge"
)

// ChangedNothing reports whether the history row nid is an update that left the content and all
// recorded attributes as they were. It returns false if that cannot be determined.
func (s *Service) ChangedNothing(ctx context.Context, nid int64) bool {
	h, err := s.db.History(ctx, nid)
	if err != nil || h == nil || h.Err != nil || strings.TrimSpace(h.Op) != "U" {
		return false
	}
	after, err := s.stateAfter(ctx, h, versionRef{h.ConfigKey, ReleaseOf(h).Gray})
	if err != nil || after == nil {
		return false
	}
	before := stateOfRow(h)
	if !before.hasAttributes || !after.hasAttributes {
		return before.content == after.content && before.app == after.app && before.rule == after.rule
	}
	return before.equal(after)
}

// ChangedNoValue reports whether every client reads the same effective values before and after the
// history row nid, as when a publish edits only comments or the description. It returns false if that
// cannot be determined.
func (s *Service) ChangedNoValue(ctx context.Context, nid int64) bool {
	h, err := s.db.History(ctx, nid)
	if err != nil || h == nil || h.Err != nil {
		return false
	}
	t := versionRef{h.ConfigKey, ReleaseOf(h).Gray}
	row := stateOfRow(h) // the new state for a creation, and otherwise the replaced state
	op := strings.TrimSpace(h.Op)
	kind := textutil.Deref(row.configType)
	if c := s.Copy(t.key, ""); kind == "" && c != nil {
		kind = c.Type
	}
	matchesRow := func(c merge.Content) bool { return sameValues(kind, h.DataID, row.content, c) }
	if op == "U" {
		after, err := s.stateAfter(ctx, h, t)
		if err != nil || after == nil || !matchesRow(after.content) {
			return false
		}
		if row.rule == after.rule {
			// The same clients read the same values. The format must be the same too, because some clients
			// select their parser by the type.
			typeUnknown := row.configType == nil || after.configType == nil
			return typeUnknown || keypaths.Format(kind, h.DataID) == keypaths.Format(*after.configType, h.DataID)
		}
	}
	if t.gray == "" { // only the creation of a config without values changes nothing
		return op == "I" && matchesRow(merge.Content{})
	}
	// A rollout started, ended or changed its target, so clients moved between it and the main version.
	stable, err := s.mainVersionAt(ctx, h)
	return err == nil && stable != nil && matchesRow(merge.Content{Text: stable.Content, DataKey: stable.EncryptedKey})
}

// sameValues reports whether two contents have the same effective values and equally many syntax
// errors. A duplicate YAML key can change no value, and still stop an application.
func sameValues(kind, name string, a, b merge.Content) bool {
	if a == b || merge.Encrypted(name, a, b) {
		return a == b
	}
	format := keypaths.Format(kind, name)
	changes := keypaths.ChangedValues(format, a.Text, b.Text, func(string) [][2]int { return nil })
	return changes != nil && changes.Total == 0 && len(keypaths.Check(format, name, a.Text)) == len(keypaths.Check(format, name, b.Text))
}
