package layout_test

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/consistency/peer"
)

// releaseMarker matches the comment on code that exists only for the programs of one release.
var releaseMarker = regexp.MustCompile(`//.*\bFor (\d+\.\d+\.\d+):`)

// obsoleteLines returns the numbers of the lines that have the marker of a release before oldest.
func obsoleteLines(text, oldest string) (numbers []int) {
	for i, line := range strings.Split(text, "\n") {
		if m := releaseMarker.FindStringSubmatch(line); m != nil && slices.Compare(releaseNumbers(m[1]), releaseNumbers(oldest)) < 0 {
			numbers = append(numbers, i+1)
		}
	}
	return numbers
}

func releaseNumbers(release string) (numbers []int) {
	for part := range strings.SplitSeq(release, ".") {
		n, _ := strconv.Atoi(part) // a release consists of numbers
		numbers = append(numbers, n)
	}
	return numbers
}

func TestNoCodeForUnsupportedReleases(t *testing.T) {
	all := sources(t)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		for _, line := range obsoleteLines(string(all[name]), peer.PreviousRelease) {
			t.Errorf("%s:%d serves only a release before %s, which is no longer supported; delete the code and its marker", name, line, peer.PreviousRelease)
		}
	}
}

func TestMarkerExpiresWithItsRelease(t *testing.T) {
	const text = "package p\nvar x int // For " + "0.9.0: a reason\n" // split, so that this line has no marker
	for oldest, want := range map[string][]int{"0.9.0": nil, "0.10.0": {2}, "1.0.0": {2}} {
		if got := obsoleteLines(text, oldest); !slices.Equal(got, want) {
			t.Errorf("oldest release %s: obsolete lines = %v, want %v", oldest, got, want)
		}
	}
}
