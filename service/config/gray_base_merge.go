package config

import (
	"regexp"
	"slices"
	"strings"
)

// GrayIncludes reports whether the content gray contains every change from the formal content base
// to the formal content later. If so, promoting the gray copy does not undo those changes.
func GrayIncludes(base, later, gray string) bool { return includesChanges(base, later, gray) }

// onShortestEditPath reports whether later lies on a shortest path of insertions and deletions from
// base to gray.
func onShortestEditPath(base, later, gray []string) bool {
	first, second, whole := editDistance(base, later), editDistance(later, gray), editDistance(base, gray)
	return min(first, second, whole) >= 0 && first+second == whole
}

var wordOrSymbol = regexp.MustCompile(`[\pL\pN_]+|.`)

// substituteMergedLines returns a copy of gray in which each line that combines a change from later
// with its own change is replaced by later's line. An example is a URL whose password changed in
// later and whose host also changed in gray.
func substituteMergedLines(base, later, gray []string) []string {
	if len(base) != len(later) || len(base)*len(gray) > maxLinePairs {
		return gray
	}
	words := func(line string) []string { return wordOrSymbol.FindAllString(line, -1) }
	out, budget := slices.Clone(gray), maxLinePairs
	for i, line := range later {
		key := line[:strings.IndexAny(line, ":=")+1]
		if line == base[i] || key == "" {
			continue
		}
		for j, own := range gray {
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
