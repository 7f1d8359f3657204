package keypaths

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/aymanbagabas/go-udiff/lcs"
)

// maxListDepth limits the nesting of lists whose items are matched. Deeper lists are compared by index.
const maxListDepth = 8

// leafSet holds the leaves of a value, by their path relative to that value.
type leafSet map[string]leaf

// leafDiffer is called for each leaf that differs. A missing leaf is the zero value.
type leafDiffer func(before, after leaf)

// compare reports the differences between two values. It matches the items of their lists, so that a
// new item does not appear to change all items after it.
func (report leafDiffer) compare(a, b leafSet, depth int) {
	// Group the leaves of a and of b by their outermost list. A leaf outside any list is a group by itself.
	groups := map[string][2]leafSet{}
	for side, leaves := range []leafSet{a, b} {
		for path, l := range leaves {
			name := settingPath(path)
			if groups[name][side] == nil {
				groups[name] = [2]leafSet{{}, {}}
			}
			groups[name][side][path[len(name):]] = l
		}
	}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		x, y := groups[name][0], groups[name][1]
		if old, updated := x.items(), y.items(); old == nil || updated == nil || depth == maxListDepth {
			for _, path := range changedLeaves(setting{leaves: x}, setting{leaves: y}) {
				report(x[path], y[path])
			}
		} else if !report.compareByIdentity(old, updated, depth+1) {
			report.compareByValue(old, updated, depth+1)
		}
	}
}

// compareByIdentity matches items by id, name or resource. A new order is one change of the list
// itself. It returns false if the items have no such identity.
func (report leafDiffer) compareByIdentity(a, b []leafSet, depth int) bool {
	for _, key := range identityKeys() {
		x, oldIDs := byIdentity(a, key)
		y, newIDs := byIdentity(b, key)
		if x == nil || y == nil {
			continue
		}
		// order returns a synthetic leaf, labeled as in routes[*].id, whose value lists the IDs that both
		// lists have, in the order of ids.
		order := func(ids []string) leaf {
			ids = slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return x[id] == nil || y[id] == nil })
			list := strings.TrimSuffix(a[0]["."+key].label, "[0]."+key)
			return leaf{node: &Node{tag: "order", value: strings.Join(ids, ", ")}, label: list + "[*]." + key}
		}
		if before, after := order(oldIDs), order(newIDs); before.value() != after.value() {
			report(before, after)
		}
		for _, id := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(oldIDs, newIDs)))) {
			report.compare(x[id], y[id], depth)
		}
		return true
	}
	return false
}

// compareByValue matches equal items, and compares the items between them by position.
func (report leafDiffer) compareByValue(a, b []leafSet, depth int) {
	itemAt := func(items []leafSet, i int) leafSet {
		if i < len(items) {
			return items[i]
		}
		return nil
	}
	encoded := encodeItems(slices.Concat(a, b))
	for _, h := range lcs.DiffLines(encoded[:len(a)], encoded[len(a):]) {
		old, updated := a[h.Start:h.End], b[h.ReplStart:h.ReplEnd]
		for i := range max(len(old), len(updated)) {
			report.compare(itemAt(old, i), itemAt(updated, i), depth)
		}
	}
}

// items splits a list into its items. It returns nil if s is not a list, or if its indexes have a gap.
func (s leafSet) items() (items []leafSet) {
	byIndex := map[string]leafSet{}
	for path, l := range s {
		index, rest, _ := strings.Cut(path, "]")
		if byIndex[index] == nil {
			byIndex[index] = leafSet{}
		}
		byIndex[index][rest] = l
	}
	for i := range len(byIndex) {
		items = append(items, byIndex["["+strconv.Itoa(i)])
		if items[i] == nil {
			return nil
		}
	}
	return items
}

// byIdentity returns the items by their quoted value of key, and those values in order. It returns
// nil unless every item has a unique value.
func byIdentity(items []leafSet, key string) (byID map[string]leafSet, ids []string) {
	byID = map[string]leafSet{}
	for _, item := range items {
		l := item["."+key]
		if l.node == nil || l.secret || len(l.node.value) > maxPathBytes {
			return nil, nil
		}
		id := strconv.Quote(l.node.value)
		if byID[id] != nil {
			return nil, nil
		}
		byID[id] = item
		ids = append(ids, id)
	}
	return byID, ids
}

// encodeItems returns a string for each item, which is equal for equal items. Values are numbered,
// because aliases can repeat a long value many times.
func encodeItems(items []leafSet) []string {
	encoded := make([]string, len(items))
	byValue := map[typedValue]int{} // the number of each distinct value, starting at 1
	byNode := map[*Node]int{}       // caches the number of each node's value
	for i, item := range items {
		var b []byte
		for _, path := range slices.Sorted(maps.Keys(item)) {
			l := item[path]
			if byNode[l.node] == 0 {
				number := cmp.Or(byValue[l.value()], len(byValue)+1)
				byValue[l.value()], byNode[l.node] = number, number
			}
			b = fmt.Appendf(b, "%q%d", path, byNode[l.node])
		}
		encoded[i] = string(b)
	}
	return encoded
}
