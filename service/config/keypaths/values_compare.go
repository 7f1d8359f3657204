package keypaths

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
)

const (
	maxListed     = 200 // keys in a result
	maxShownBytes = 500 // of one value or profile name
)

// ChangedValues returns the keys whose effective value differs between two texts, for each Spring
// profile. It resolves aliases, merge keys and duplicate keys. A change that a profile only inherits
// is not repeated for that profile. The result is nil if a text cannot be parsed into keys.
//
// The findSecrets function returns the sorted, disjoint byte ranges of a text that the result must
// not quote.
func ChangedValues(format, before, after string, findSecrets func(text string) [][2]int) *service.ValueChanges {
	return Secrets{Spans: findSecrets}.ChangedValues(format, before, after)
}

// Secrets selects the parts of a text that a comparison must not quote.
type Secrets struct {
	// Spans returns the sorted, disjoint byte ranges of the secrets in a text.
	Spans func(text string) [][2]int
	// Shows reports whether the name and the value of a key may be quoted, although the key is inside
	// a secret object. If Shows is nil, neither may.
	Shows func(path, key, value string) (showName, showValue bool)
}

// ChangedValues is like the function [ChangedValues], but can name keys inside secret objects.
func (s Secrets) ChangedValues(format, before, after string) *service.ValueChanges {
	oldTree, newTree := parseAsRead(format, before), parseAsRead(format, after)
	if oldTree == nil || newTree == nil {
		return nil
	}
	old := oldTree.settings(readOptions{secrets: s.Spans(before), shows: s.Shows})
	updated := newTree.settings(readOptions{secrets: s.Spans(after), shows: s.Shows})
	if old == nil || updated == nil {
		return nil
	}
	out := &service.ValueChanges{Keys: []service.ValueChange{}}
	for _, k := range keysOf(old, updated) {
		a, b := old.effective(k), updated.effective(k)
		if a.equal(b) {
			continue
		}
		leafDiffer(func(before, after leaf) {
			out.Total++
			if out.Total <= maxListed {
				out.Keys = append(out.Keys, describeChange(k.profile, before, after))
			}
		}).compare(a.leaves, b.leaves, 0)
	}
	return out
}

// RemovedKeys returns the keys that have a value in before, and none in after. It compares keys as Spring
// does, so another spelling is no removal, and a list is one key. A profile's key is followed by the
// profile in parentheses. The result is nil if a text cannot be parsed into keys.
func (s Secrets) RemovedKeys(format, before, after string) (keys []string) {
	old := parseTree(format, before).settings(readOptions{relaxed: true, secrets: s.Spans(before), shows: s.Shows})
	updated := settings{}
	if after != "" {
		updated = parseTree(format, after).settings(readOptions{relaxed: true, secrets: s.Spans(after)})
	}
	if updated == nil {
		return nil
	}
	for _, k := range keysOf(old) {
		leaves := old[k].leaves
		first := leaves[slices.Min(slices.Collect(maps.Keys(leaves)))]
		isEmpty := len(leaves) == 1 && (first.node.style == styleObject || first.node.tag == "!!null")
		if !isEmpty && updated.effective(k).leaves == nil {
			keys = append(keys, settingKey{k.profile, settingPath(first.label)}.String())
		}
	}
	return keys
}

// changedLeaves returns the sorted paths at which two settings differ.
func changedLeaves(a, b setting) (paths []string) {
	for path, l := range a.leaves {
		if l.value() != b.leaves[path].value() {
			paths = append(paths, path)
		}
	}
	for path := range b.leaves {
		if a.leaves[path].node == nil {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return paths
}

func describeChange(profile string, before, after leaf) service.ValueChange {
	c := service.ValueChange{Profile: shorten(profile), Key: cmp.Or(before.label, after.label), Action: "update", Secret: before.secret || after.secret}
	switch {
	case before.node == nil:
		c.Action = "add"
	case after.node == nil:
		c.Action = "remove"
	}
	if !c.Secret {
		typeOnly := before.value().text == after.value().text
		c.Before, c.After = before.display(typeOnly), after.display(typeOnly)
	}
	return c
}

// display formats the value for a person. It quotes a string if quote is set, or if the string's
// ends would be invisible.
func (l leaf) display(quote bool) string {
	switch v := l.value(); {
	case v.tag == strTag && (quote || v.text == "" || strings.TrimSpace(v.text) != v.text):
		return `"` + backslashEscape(shorten(v.text), `"\`, false) + `"`
	case v.text == "":
		return strings.TrimPrefix(v.tag, "!!")
	default:
		return shorten(v.text)
	}
}

func shorten(s string) string {
	if len(s) > maxShownBytes {
		return strings.ToValidUTF8(s[:maxShownBytes], "") + "…"
	}
	return s
}

// MergeConflicts verifies the result of a three-way merge by its values. It returns up to 200 keys
// that the two sides changed differently, or whose value in merged is not what the sides' changes
// imply. A profile's key is followed by the profile in parentheses. To verify that a rewrite changed
// no value, pass the original text as base, current and other.
//
// It returns ErrUnread if base, current or other cannot be parsed into keys, and ErrUnsafe if only
// merged cannot.
func MergeConflicts(format, base, current, other, merged string) ([]string, error) {
	trees := []*tree{parseTree(format, base), parseTree(format, current), parseTree(format, other), parseTree(format, merged)}
	for _, o := range []readOptions{{}, {relaxed: true}} { // only some clients ignore the spelling of a key
		// The settings of base, current, other and merged.
		b, c, x, m := trees[0].settings(o), trees[1].settings(o), trees[2].settings(o), trees[3].settings(o)
		if b == nil || c == nil || x == nil {
			return nil, ErrUnread
		} else if m == nil {
			return nil, ErrUnsafe
		}
		var conflicts []string
		for _, k := range keysOf(b, c, x, m) {
			if len(conflicts) < maxListed && !isMerged(b[k], c[k], x[k], m[k]) {
				conflicts = append(conflicts, k.String())
			}
		}
		if len(conflicts) > 0 {
			return conflicts, nil
		}
	}
	return nil, nil
}

func (k settingKey) String() string {
	if k.profile == "" {
		return cmp.Or(k.path, "[]")
	}
	return k.path + " (" + shorten(k.profile) + ")"
}

// isMerged reports whether merged has the changes of both sides, and no others.
func isMerged(base, current, other, merged setting) bool {
	switch {
	case other.equal(base), other.equal(current):
		return merged.equal(current)
	case current.equal(base):
		return merged.equal(other)
	}
	// Both sides changed the setting, which is possible only for a list. An insertion shifts the
	// indexes, so the list's values are counted instead.
	type item struct {
		path  string
		value typedValue
	}
	counts := map[item][4]int{} // how often each item occurs in base, current, other and merged
	for i, s := range []setting{base, current, other, merged} {
		for path, l := range s.leaves {
			x := item{withoutIndexes(path), l.value()}
			if x.path == path && l.node.style != styleList { // neither a list item nor an empty list
				return false
			}
			n := counts[x]
			n[i]++
			counts[x] = n
		}
	}
	return !slices.ContainsFunc(slices.Collect(maps.Values(counts)), func(n [4]int) bool {
		inBase, inCurrent, inOther, inMerged := n[0], n[1], n[2], n[3]
		hasBothChanges := inMerged == inCurrent+inOther-inBase
		hasSharedChange := inCurrent == inOther && inMerged == inCurrent // both sides made the same change
		return !hasBothChanges && !hasSharedChange
	})
}

// changesOnly reports whether the settings of two trees differ only where isIntended allows. It
// returns true if the first tree has no settings, because there is nothing to compare.
func changesOnly(before, after *tree, isIntended func(before, after leaf) bool) bool {
	old := before.settings(readOptions{})
	if old == nil {
		return true
	}
	updated := after.settings(readOptions{})
	return updated != nil && !slices.ContainsFunc(keysOf(old, updated), func(k settingKey) bool {
		a, b := old[k], updated[k]
		return slices.ContainsFunc(changedLeaves(a, b), func(path string) bool { return !isIntended(a.leaves[path], b.leaves[path]) })
	})
}
