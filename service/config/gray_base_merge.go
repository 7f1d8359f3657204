package config

import (
	"regexp"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service/config/keypaths"
)

// RolloutIncludes reports whether the content canary contains every change that the main version
// received between the contents base and latest. If so, promoting the canary version does not undo
// those changes. The changed values may have another order or layout. format is the config's
// [keypaths.Format].
func RolloutIncludes(format, base, latest, canary string) bool {
	if includesChanges(base, latest, canary) {
		return true
	}
	changed, ok := changedSettings(format, base, latest)
	if !ok {
		return false
	}
	overwritten, ok := changedSettings(format, latest, canary)
	for name := range overwritten {
		if changed[name] {
			return false
		}
	}
	return ok
}

// changedSettings returns the profile and key of each value that differs between two texts. A list
// counts as one key, because an index can name different items in each text. It reports false if a
// text cannot be parsed, or if there are too many differences to list.
func changedSettings(format, before, after string) (map[[2]string]bool, bool) {
	changes := keypaths.ChangedValues(format, before, after, func(string) [][2]int { return nil })
	if changes == nil || changes.Total > len(changes.Keys) {
		return nil, false
	}
	names := map[[2]string]bool{}
	relaxed := strings.NewReplacer("-", "", "_", "") // keys are compared without case, hyphens and underscores
	for _, c := range changes.Keys {
		key, _, _ := strings.Cut(c.Key, "[")
		names[[2]string{c.Profile, relaxed.Replace(strings.ToLower(key))}] = true
	}
	return names, true
}

// onShortestEditPath reports whether latest lies on a shortest path of insertions and deletions
// from base to canary. It reports false if the inputs are too large to compare.
func onShortestEditPath(base, latest, canary []string) bool {
	first, second, whole := editDistance(base, latest), editDistance(latest, canary), editDistance(base, canary)
	return min(first, second, whole) >= 0 && first+second == whole
}

var wordOrSymbol = regexp.MustCompile(`[\pL\pN_]+|.`)

// substituteMergedLines returns a copy of the lines in canary. Each line that combines a change
// from latest with a change of its own is replaced by the line from latest. An example is a URL
// whose password changed in latest and whose host also changed in canary. It returns canary
// unchanged if base and latest differ in line count or the inputs are too large.
func substituteMergedLines(base, latest, canary []string) []string {
	if len(base) != len(latest) || len(base)*len(canary) > maxLinePairs {
		return canary
	}
	words := func(line string) []string { return wordOrSymbol.FindAllString(line, -1) }
	out, budget := slices.Clone(canary), maxLinePairs
	for i, line := range latest {
		key := line[:strings.IndexAny(line, ":=")+1] // includes the separator; empty if the line has none
		if line == base[i] || key == "" {
			continue
		}
		for j, own := range canary {
			if own == line || own == base[i] || !strings.HasPrefix(own, key) || budget <= 0 {
				continue
			}
			budget -= min(max(len(own)*len(line), maxLinePairs/200), maxLinePairs/4) // the budget covers 200 short lines or 4 long lines
			if onShortestEditPath(words(base[i]), words(line), words(own)) {
				out[j] = line
			}
		}
	}
	return out
}
