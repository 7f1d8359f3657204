package keypaths

import (
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/service/base/textfile"
)

const simpleSample = `# A comment
server:
  port: 8080 # another
spring:
  datasource:
    url: jdbc:mysql://db:3306/a?b=c#d
    password: 'it is'

  empty:
  hosts:
  - "订单"
  - name: a
    ratio: -0.5
    items:
      - true
last: ${A:b}
`

func dropComments(n *yaml.Node) {
	n.HeadComment, n.LineComment, n.FootComment = "", "", ""
	for _, member := range n.Content {
		dropComments(member)
	}
}

// compareWithLibrary reports whether text is simple YAML. If so, the YAML library must return the same nodes.
func compareWithLibrary(t *testing.T, text string) bool {
	t.Helper()
	root := parseSimpleYAML(text)
	if root == nil {
		return false
	}
	docs, err := textfile.ParseYAML(text)
	if err != nil || len(docs) != 1 {
		t.Fatalf("%q: the library returns %d documents and the error %v", text, len(docs), err)
	}
	dropComments(docs[0])
	if !reflect.DeepEqual(root, docs[0].Content[0]) {
		t.Fatalf("%q: the library returns other nodes", text)
	}
	return true
}

// mutateSample returns simpleSample with a few random edits.
func mutateSample(r *rand.Rand) string {
	pieces := append(strings.Split("\n\n\n   -:#\"'\\\t\r?,[]{}&*!|>%@`~=.0é\u0085\u00a0\u2028\ufeff\x00\x7f\xff", ""),
		"", "", "", "- ", ": ", " #", "---", "...", "<<", "null", "False", "1e3", "0x1f", "10ms", "2001-01-01", "\n  ", "\n- ", "\nk:", "\n    k: v", "\n # c\n")
	text := simpleSample
	for range 1 + r.IntN(4) {
		from := r.IntN(len(text) + 1)
		to := min(len(text), from+r.IntN(2)*r.IntN(12))
		text = text[:from] + pieces[r.IntN(len(pieces))] + text[to:]
	}
	return text
}

func TestSimpleYAMLEqualsLibrary(t *testing.T) {
	const texts = 5000
	r, simple := rand.New(rand.NewPCG(1, 2)), 0
	for range texts {
		if compareWithLibrary(t, mutateSample(r)) {
			simple++
		}
	}
	if simple < texts/10 {
		t.Errorf("only %d of %d texts are simple", simple, texts)
	}
}

func TestSimpleYAMLSkipsLibrary(t *testing.T) {
	const limit = 40
	if n := testing.AllocsPerRun(10, func() { _, _ = parseYAML(simpleSample) }); n > limit {
		t.Errorf("parsing made %v allocations, want at most %d", n, limit)
	}
}

func FuzzSimpleYAML(f *testing.F) {
	f.Add(simpleSample)
	f.Add("- a:\n  - b\n  c:\n- d")
	f.Fuzz(func(t *testing.T, text string) { compareWithLibrary(t, text) })
}
