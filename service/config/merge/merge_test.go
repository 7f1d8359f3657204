package merge_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/config/merge"
)

func TestConfig(t *testing.T) {
	const conflict = "conflict: "
	const values, profile = conflict + "combining the changes would override a value or move it to another key or profile", "---\nspring.profiles: test\n"
	for _, c := range []struct{ test, name, base, current, other, want string }{
		{"adjacent lines", "a", "a=1\nb=1\n", "a=1\nb=2\n", "a=2\nb=1\n", "a=2\nb=2\n"},
		{"same line", "a", "a=1\nb=1\n", "a=1\nb=2\n", "a=1\nb=3\n", conflict + "both changes affect line 2"},
		{"already applied", "a", "a=1\nb=1\n", "a=2\nb=2\nc=1\n", "a=2\nb=1\n", "a=2\nb=2\nc=1\n"},
		{"insertion already applied", "a", "b=1\n", "a=1\nb=2\n", "a=1\nb=1\n", "a=1\nb=2\n"},
		{"no final newline", "a", "a=1\nb=1", "a=1\nb=1\nc=1", "a=1\nb=2", "a=1\nb=2\nc=1"},
		{"final newline added", "a", "a=1\nb=1", "a=1\nb=1\n", "a=1\nb=2", "a=1\nb=2\n"},
		{"CRLF", "a", "a=1\r\nb=1\r\n", "a=1\r\nb=2\r\n", "a=2\r\nb=1\r\n", "a=2\r\nb=2\r\n"},
		{"converted to CRLF", "a", "a=1\nb=1\n", "a=1\r\nb=1\r\n", "a=2\nb=1\n", "a=2\r\nb=1\r\n"},
		{"mixed endings", "a", "a=1\r\nb=1\n", "a=1\r\nb=2\n", "a=2\r\nb=1\n", "a=2\r\nb=2\n"},
		{"different insertions", "a", "a=1\n", "a=1\nb=1\n", "a=1\nc=1\n", conflict + "both changes affect line 2"},
		{"edit of a removed line", "a", "a=1\nb=1\nc=1\n", "a=1\nb=1\nc=2\n", "a=1\n", conflict + "both changes affect line 2"},
		{"addition after a removed line", "a", "a=1\nb=1\n", "a=1\nb=1\nc=1\n", "a=1\n", "a=1\nc=1\n"},
		{"addition to a removed block", "a.yaml", "a:\n x: 1\nb:\n y: 1\n", "a:\n x: 1\nb:\n y: 1\n z: 1\n", "a:\n x: 1\n", conflict + "both changes affect line 3"},
		{"invalid result", "a.json", "[\n[\n1\n]\n]", "[\n[\n1\n,2\n]\n]", "[\n[\n]\n]", conflict + "the merged content would not be valid"},
		{"key leaves its profile", "a.yaml", "a: 1\n" + profile, "a: 1\n" + profile + "b: 1\n", "a: 1\n", values},
		{"restored key overrides", "a.properties", "a=1\n", "b=30\na=1\n", "a=1\nb=5\n", values},
		{"key in two spellings", "a.properties", "a=1\n", "maxSize=30\na=1\n", "a=1\nmax-size=5\n", values},
		{"profile overrides a change", "a.yaml", "a: 1\n" + profile, "a: 1\n" + profile + "a: 3\n", "a: 2\n" + profile, "a: 2\n" + profile + "a: 3\n"},
		{"shifted list", "a.yaml", "a:\n- x\n- z\n", "a:\n- w\n- x\n- z\n", "a:\n- x\n- q\n", "a:\n- w\n- x\n- q\n"},
		{"empty result", "a", "a=1\nb=1\n", "a=1\n", "b=1\n", conflict + "the merged content would not be valid"},
		{"encrypted", "cipher-a", "a\nb\n", "a\nB\n", "A\nb\n", conflict + "content that the client encrypted cannot be merged"},
		{"encrypted and unchanged", "cipher-a", "a", "a", "b", "b"},
		{"too many lines", "a", "a", strings.Repeat("\n", 100_001), "b", conflict + "content with more than 100000 lines cannot be merged"},
	} {
		got, err := merge.Config("", c.name, merge.Content{Text: c.base}, merge.Content{Text: c.current}, merge.Content{Text: c.other})
		if err != nil {
			got.Text = conflict + err.Error()
		}
		if got.Text != c.want {
			t.Errorf("%s: got %q, want %q", c.test, got.Text, c.want)
		}
	}
}

// Each line of the base is changed by at most one side, so the result is known.
func TestChangesToDifferentLinesAreBothKept(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for round := range 500 {
		var base, want strings.Builder
		var sides [2]strings.Builder
		ending, lines := []string{"\n", "\r\n"}[r.IntN(2)], 1+r.IntN(20)
		if round%100 == 0 {
			lines = 1000 // more changes than one diff finds
		}
		for i := range lines {
			line := fmt.Sprintf("k%d=old%s", i, ending)
			changed := []string{line, line, "", fmt.Sprintf("k%d=new%s", i, ending), fmt.Sprintf("%sn%d=1%send%d=1%s", line, i, ending, i, ending)}[r.IntN(5)]
			if i == 0 {
				changed = line
			}
			side := r.IntN(2)
			base.WriteString(line)
			want.WriteString(changed)
			sides[side].WriteString(changed)
			sides[1-side].WriteString(line)
		}
		for _, s := range [][2]string{{sides[0].String(), sides[1].String()}, {sides[1].String(), sides[0].String()}} {
			if got, conflict := merge.Lines(base.String(), s[0], s[1]); conflict != nil || got != want.String() {
				t.Fatalf("round %d: merging %.300q and %.300q gave %.300q, %v", round, s[0], s[1], got, conflict)
			}
		}
	}
}

// Repeated lines make the alignment ambiguous. A side without changes must still yield the other side.
func TestUnchangedSideYieldsTheOther(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	text := func() string {
		var b strings.Builder
		for range r.IntN(150) {
			b.WriteString([]string{"a=1", "a=2", " b", "\n", "\n", "\n", "\r\n"}[r.IntN(7)])
		}
		return b.String()
	}
	for range 500 {
		a, b := text(), text()
		for _, s := range [][2]string{{a, b}, {b, a}, {b, b}} {
			if got, conflict := merge.Lines(a, s[0], s[1]); conflict != nil || got != b {
				t.Fatalf("merging %q and %q from %q gave %q, %v", s[0], s[1], a, got, conflict)
			}
		}
		_, _ = merge.Lines(a, b, text()) // must not panic
	}
}
