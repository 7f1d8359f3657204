package mask

import (
	"slices"

	"github.com/pharos-registry/pharos/service/config/keypaths"
)

// maxAccountEntries limits the distance between a password and the address or user that belongs to it.
const maxAccountEntries = 10

// entryList holds the entries of a masked text, including the commented ones.
type entryList struct {
	all    []entry
	active map[[2]string]int  // the number of active entries, by key and value
	masks  map[string][]entry // the entries that have a mask, by key
}

func listEntries(text string) *entryList {
	list := &entryList{active: map[[2]string]int{}, masks: map[string][]entry{}}
	l := lineScanner{text: text, lines: splitLines(text)}
	for i := range l.lines {
		e, ok := l.entryAt(i)
		if !ok {
			continue
		}
		list.all = append(list.all, e)
		if !e.commented {
			list.active[[2]string{e.key, e.value}]++
		}
		if Holds(e.value) {
			list.masks[e.key] = append(list.masks[e.key], e)
		}
	}
	return list
}

func (l *entryList) count(e entry) int { return l.active[[2]string{e.key, e.value}] }

// activeMask returns the offset of the first active value of a key that has a mask, or -1.
func (l *entryList) activeMask(key string) int {
	if i := slices.IndexFunc(l.masks[key], func(e entry) bool { return !e.commented }); i >= 0 {
		return l.masks[key][i].from
	}
	return -1
}

// findSwitchedMask returns the offset of a value in file whose mask could stand for an active secret of shown
// or for its commented alternative, or -1. All masks look alike, so only their order and the address or user
// beside them show that the two have changed sides.
func findSwitchedMask(file, shown string) int {
	before := listEntries(shown)
	if !slices.ContainsFunc(before.all, func(e entry) bool { return e.commented && Holds(e.value) }) {
		return -1
	}
	after := listEntries(file)
	deactivated := map[string]bool{} // by key
	for _, e := range before.all {
		deactivated[e.key] = deactivated[e.key] || after.count(e) < before.count(e)
	}
	isSwitchedOn := func(e entry) bool {
		return e.commented && deactivated[e.key] && after.count(e) > before.count(e) && keypaths.NamesAccount(e.key)
	}
	reordered := map[string]bool{} // by key
	for key, masks := range before.masks {
		reordered[key] = haveChangedSides(masks, after.masks[key])
	}
	for i, e := range before.all {
		if !e.commented || !Holds(e.value) {
			continue
		}
		near := before.all[max(0, i-maxAccountEntries):min(len(before.all), i+maxAccountEntries+1)]
		if (reordered[e.key] || slices.ContainsFunc(near, isSwitchedOn)) && before.activeMask(e.key) >= 0 && after.activeMask(e.key) >= 0 {
			return after.activeMask(e.key)
		}
	}
	return -1
}

// haveChangedSides reports whether one entry of a was commented out in b, and another was commented in.
func haveChangedSides(a, b []entry) bool {
	var on, off bool
	for i := 0; i < len(a) && len(a) == len(b); i++ {
		on, off = on || (a[i].commented && !b[i].commented), off || (!a[i].commented && b[i].commented)
	}
	return on && off
}
