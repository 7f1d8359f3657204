package yamldoc

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

const typical = `# 注释
server:
  port: 80 # http
  empty:
  名称: "商店"
  '[/**]': 'it''s'
  url: jdbc:mysql://db:3306/a?b=c&d=e#f
routes:
- id: a
  predicates:
    - Path=/a/**
    - -1
    - [a, {b: c}]

- ~
text: |+
  one
  # two

long: a
  b
---
pattern: "\\d+"
`

func describe(nodes []*yaml.Node) string {
	var b strings.Builder
	for _, n := range nodes {
		fmt.Fprintf(&b, "(%d:%d %d %d %s %q %q %s)", n.Line, n.Column, n.Kind, n.Style, n.ShortTag(), n.Anchor, n.Value, describe(n.Content))
	}
	return b.String()
}

// checkAgainstLibrary reports whether parseBlocks accepts text, and fails if its result is not the library's.
func checkAgainstLibrary(t *testing.T, text string) bool {
	t.Helper()
	got, ok := parseBlocks(text)
	if !ok {
		return false
	}
	if want, err := decode(text); err != nil || describe(got) != describe(want) {
		t.Fatalf("%q:\ngot  %s\nwant %s, %v", text, describe(got), describe(want), err)
	}
	return true
}

func TestTypicalConfigNeedsNoFullParse(t *testing.T) {
	for _, text := range []string{typical, "---\n" + typical, strings.ReplaceAll(typical, "\n", "\r\n")} {
		if !checkAgainstLibrary(t, text) {
			t.Errorf("%q was left to the library", text)
		}
	}
}

func TestEditedConfigsParseAsInLibrary(t *testing.T) {
	const rounds = 20_000
	pieces := strings.Split("\n~\n~\n  ~\n    ~ ~  ~- ~-~: ~:~ #~#~\"~'~\\~[~]~{~}~,~? ~|~>-~|2~&a ~*a~!t ~<<~---~...~%~\t~\r\n~\r~\u0085~\u2028~\u00a0~\ufeff~\xff~é~a~1~null", "~")
	r, lines, accepted := rand.New(rand.NewPCG(1, 2)), strings.SplitAfter(typical, "\n"), 0
	for range rounds {
		first := r.IntN(len(lines))
		text := strings.Join(lines[first*r.IntN(2):first+1+r.IntN(len(lines)-first)], "")
		for range 1 + r.IntN(3) {
			at := r.IntN(len(text) + 1)
			text = text[:at] + pieces[r.IntN(len(pieces))] + text[min(len(text), at+r.IntN(3)):]
		}
		if checkAgainstLibrary(t, text) {
			accepted++
		}
	}
	if accepted < rounds/10 {
		t.Errorf("only %d of %d texts were compared", accepted, rounds)
	}
}

func FuzzParse(f *testing.F) {
	f.Add(typical)
	f.Fuzz(func(t *testing.T, text string) { checkAgainstLibrary(t, text) })
}
