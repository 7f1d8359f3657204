package keypaths_test

import (
	"encoding/json"
	"encoding/xml"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/magiconair/properties"
	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/service/config/keypaths"
)

const rejected = "refused"

func replaceAll(format, text string, q keypaths.Query, replacement string) string {
	var chosen []int
	for i := range keypaths.Find(format, "", text, q, 100) {
		chosen = append(chosen, i)
	}
	after, _, err := keypaths.Replace(format, "", text, q, chosen, replacement)
	if err != nil {
		return rejected
	}
	return after
}

func TestReplace(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ format, text, key, value, replacement, want string }{
		{"yaml", "\ufeffa:   old # old\r\n---\r\n中: [old, 'old', \"x old\"]\r\n", "", "old", "new", "\ufeffa:   new # new\r\n---\r\n中: [new, 'new', \"x new\"]\r\n"},
		{"yaml", "a: &p old\nb: *p\nc: 'old'\n", "", "old", "it's #1", "a: &p \"it's #1\"\nb: *p\nc: 'it''s #1'\n"},
		{"yaml", "a: old\n", "", "old", "no", "a: \"no\"\n"},
		{"yaml", "a: old\n", "", "old", "12", "a: \"12\"\n"},
		{"yaml", "a: 123\n", "", "123", "0123", "a: \"0123\"\n"},
		{"yaml", "a: {b: old}\n", "", "old", "x,y", "a: {b: \"x,y\"}\n"},
		{"yaml", "a: |\n  x\n  old\nb: 1\n", "", "old", "#\"", "a: |\n  x\n  #\"\nb: 1\n"},
		{"yaml", "a: \"\\x6fld\"\n", "", "old", "new", "a: \"new\"\n"},
		{"yaml", "a:\n  port: 80 # why\n  none:\nb: 80\n", "A.", "", "81", "a:\n  port: 81 # why\n  none: 81\nb: 80\n"},
		{"yaml", "old: 1\n", "", "old", "new", rejected},
		{"json", "\ufeff{\"a\" :\t[\"x\\/old\", 1, {}]}", "", "x/old", `"\`, "\ufeff{\"a\" :\t[\"\\\"\\\\\", 1, {}]}"},
		{"json", `{"a":80,"b":80}`, "b", "80", "x", `{"a":80,"b":"x"}`},
		{"properties", "#old\r\na = x,\\\r\n   old\r\nb:o\\\n ld\n", "", "old", ` \中`, "# \\中\r\na = x, \\\\\\u4e2d\r\nb:\\ \\\\\\u4e2d\n"},
		{"properties", "a = x,\\\r\n   old,\\\r\n   y", "", "old", "new", "a = x,\\\r\n   new,\\\r\n   y"},
		{"properties", "a\nb=1", "a", "", "x", "a=x\nb=1"},
		{"properties", "a=old\n", "", "a=old", "b", rejected},
		{"xml", "<a b='old'><!--c--> old <d><![CDATA[old]]></d><e/></a>", "", "old", "<'&", "<a b='&lt;&apos;&amp;'><!--c--> &lt;&apos;&amp; <d><![CDATA[<'&]]></d><e/></a>"},
		{"xml", "<a>x&amp;y</a>", "", "x&y", "z", "<a>z</a>"},
		{"xml", "<a><![CDATA[old]]></a>", "", "old", "]]>", rejected},
		{"toml", "a = \"old\"\n", "", "old", "new", "a = \"new\"\n"},
		{"toml", "a = \"old\"\n", "", "old", `\t`, rejected},
		{"text", "old old", "", "old", `"`, `" "`},
		{"yaml", "a: 10.0.0.1:80,10.0.0.12:80,10.0.0.1:81\n", "", "10.0.0.1", "db", "a: db:80,10.0.0.12:80,db:81\n"},
		{"yaml", "a: 10.0.0.12\n", "", "10.0.0.1", "10.0.5.1", "a: 10.0.5.12\n"},
		{"yaml", "a:\n  max_size: 1\nmaxSize: 1\n", "maxSize", "", "2", "a:\n  max_size: 2\nmaxSize: 2\n"},
		{"json", "{ // old\n\"a\": /* x */ \"old//\" /* y */}", "", "old", "new", "{ // new\n\"a\": /* x */ \"new//\" /* y */}"},
	} {
		if got := replaceAll(c.format, c.text, keypaths.Query{Key: c.key, Value: c.value}, c.replacement); got != c.want {
			t.Errorf("%q:\n got %q\nwant %q", c.text, got, c.want)
		}
	}
}

func TestCopy(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ format, source, target, paths, want string }{
		{"yaml", "a:\n  b: 2\n  c: {d: [x]}\ne: 2\n", "\ufeff# top\r\na:\r\n    b: 1 # why\r\n\r\ne: 1", "a.b a.c.d[0]", "\ufeff# top\r\na:\r\n    b: 2 # why\r\n    c:\r\n      d:\r\n        - x\r\n\r\ne: 1"},
		{"yaml", "l: [a, {b: 1, c: 2}]\n", "l:\n- a\n", "l[1].c l[1].b", "l:\n- a\n- b: 1\n  c: 2\n"},
		{"yaml", "a: |\n  x\n  y\n", "a: 1\n", "a", "a: \"x\\ny\\n\"\n"},
		{"yaml", "a: 1\n---\na: 2\n", "a: 3\n---\na: 4\n", "#2.a", "a: 3\n---\na: 2\n"},
		{"yaml", "a: 1\n---\nspring.profiles: dev\na: 2\n", "a: 1\n---\nspring.profiles: prod\na: 4\n", "#2.a", rejected},
		{"yaml", "a: 2\nb: 1\n", "a: &x 1\nb: *x\n", "a", rejected},
		{"yaml", "a: &x 1\nb: *x\n", "a: 1\n", "b", rejected},
		{"yaml", "b: {p: {y: 1}}\n", "a: &x {p: {z: 1}}\nb:\n  <<: *x\n", "b.p.y", rejected},
		{"yaml", "l: [a, b, c]\n", "l: [a]\n", "l[2]", rejected},
		{"yaml", "a: 1\n", "a: {b: 1}\n", "a", rejected},
		{"json", `{"a":{"b":[1]},"c":"2"}`, "{\r\n\t\"c\": 1\r\n}", "a.b[0] c", "{\r\n\t\"c\": \"2\",\r\n\t\"a\": {\"b\": [1]}\r\n}"},
		{"properties", "a=1,\\\n  2\nb : 3\n", "\ufeffa=0\r\n#c\r\na = x\\\r\n y\r\n", "a b", "\ufeffa=0\r\n#c\r\na = 1,2\r\nb=3\r\n"},
		{"properties", "b=1\n", "a=1\\", "b", rejected},
		// Spring's relaxed spelling.
		{"yaml", "dataSource:\n  maxPoolSize: 50\n  x: 1\n", "data-source:\n  max-pool-size: 10\n", "dataSource.maxPoolSize dataSource.x", "data-source:\n  max-pool-size: 50\n  x: 1\n"},
		{"properties", "a.maxSize=5\n", "a.max_size=1\n", "a.maxSize", "a.max_size=5\n"},
		{"yaml", "a-b: 5\n", "a-b: 1\nab: 2\n", "a-b", "a-b: 5\nab: 2\n"},
		{"json", `{"aB":5}`, `{"ab":1}`, "aB", `{"ab":1, "aB": 5}`},
		// List items with an identity.
		{"yaml", "r:\n- id: a\n  u: 1\n- id: b\n  u: 2\n", "r:\n  # b\n  - id: b\n    u: 3\n", "r[1].u", "r:\n  # b\n  - id: b\n    u: 2\n"},
		{"yaml", "r:\n- u: 1\n  id: a\n- id: b\n", "r:\n  # b\n  - id: b\n", "r[0].u", "r:\n  - id: a\n    u: 1\n  # b\n  - id: b\n"},
		{"yaml", "- name: a\n- name: b\n", "- name: b\n", "[0].name", "- name: a\n- name: b\n"},
		{"json", `[{"resource":"a","n":1},{"resource":"b"}]`, `[{"resource":"b"}]`, "[0].n", `[{"resource": "a", "n": 1},{"resource":"b"}]`},
		// Shifted lists.
		{"yaml", "l:\n- x # new\n- a\n", "l:\r\n  - a\r\nb: 1\r\n", "l", "l:\r\n  - x # new\r\n  - a\r\nb: 1\r\n"},
		{"yaml", "l: [x, {a: 1}]\n", "l:\n- a: 1\n", "l", "l:\n- x\n- {a: 1}\n"},
		{"yaml", "l:\n- x,y\n- a\n", "l: [a]\n", "l", "l: [\"x,y\", a]\n"},
		{"yaml", "l: [x, a]\n", "l: [a]\n", "l[0]", rejected},
		{"properties", "r[0].id=a\nr[1].id=b\n", "r[0].id=b\n", "r[1].id", rejected},
		{"properties", "r[0].id=a\nr[0].u=1\nr[1].id=b\n", "r[0].id=a\n", "r[0].u", "r[0].id=a\nr[0].u=1\n"},
		// JSON with comments.
		{"json", `{"l":[2, /* s */ 1]}`, `{"l":[1]}`, "l", `{"l":[2, 1]}`},
		{"json", `{"l":[2, /* s */ 1]}`, `{"l":[1]} // t`, "l", `{"l":[2, /* s */ 1]} // t`},
		{"json", "{/* s */\"a\": 2, \"b\": 3}", "{\n  \"a\": 1 // why\n}", "a b", "{\n  \"a\": 2, // why\n  \"b\": 3\n}"},
		{"properties", "a=1\n", "a=2\n#---\na=3\n", "a", rejected},
	} {
		got, err := keypaths.Copy(c.format, c.source, c.target, strings.Fields(c.paths))
		if errors.Is(err, keypaths.ErrUnsafe) || errors.Is(err, keypaths.ErrUnread) {
			got = rejected
		}
		if got != c.want {
			t.Errorf("%q:\n got %q\nwant %q", c.target, got, c.want)
		}
	}
}

// generator writes and parses random texts with libraries that are independent of the code under
// test.
type generator struct {
	*rand.Rand

	t      *testing.T
	format string
}

func (g generator) value() string {
	parts := []string{"a", "0", "1", " ", "#", ": ", "'", `"`, `\`, "中", "😀", "&", "<", "*", "-", ",", "[", "}", "=", "no", "null", "~"}
	var v strings.Builder
	for range 1 + g.IntN(4) {
		v.WriteString(parts[g.IntN(len(parts))])
	}
	return v.String()
}

func (g generator) text() string {
	nested, flat := map[string]map[string]string{}, properties.NewProperties()
	flat.DisableExpansion = true
	for range 2 + g.IntN(8) {
		a, b, v := "k"+strconv.Itoa(g.IntN(3)), "v"+strconv.Itoa(g.IntN(3)), []string{"old", "x" + g.value(), "old" + g.value(), "two\nold lines"}[g.IntN(4)]
		if nested[a] == nil {
			nested[a] = map[string]string{}
		}
		nested[a][b] = v
		_, _, _ = flat.Set(a+"."+b, v)
	}
	var b strings.Builder
	switch g.format {
	case "json":
		text, _ := json.MarshalIndent(nested, "", "\t")
		b.WriteString("// kept\n" + string(text))
	case "yaml":
		text, _ := yaml.Marshal(nested)
		b.WriteString("# kept\n" + string(text))
	default:
		b.WriteString("# kept\n")
		_, _ = flat.Write(&b, properties.UTF8)
	}
	return []string{"", "\ufeff"}[g.IntN(2)] + strings.ReplaceAll(b.String(), "\n", []string{"\n", "\r\n"}[g.IntN(2)])
}

func (g generator) read(text string) map[string]any {
	g.t.Helper()
	text = strings.TrimPrefix(text, "\ufeff")
	flat, nested := map[string]any{}, map[string]map[string]any{}
	var err error
	switch g.format {
	case "json":
		err = json.Unmarshal([]byte(strings.TrimPrefix(text, "// kept")), &nested)
	case "yaml":
		err = yaml.Unmarshal([]byte(text), &nested)
	default:
		var p *properties.Properties
		if p, err = (&properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}).LoadBytes([]byte(text)); err == nil {
			for k, v := range p.Map() {
				flat[k] = v
			}
		}
	}
	if err != nil || !strings.HasPrefix(strings.TrimLeft(text, "#/"), " kept") {
		g.t.Fatalf("%q: %v", text, err)
	}
	for a, members := range nested {
		for b, v := range members {
			flat[a+"."+b] = v
		}
	}
	return flat
}

func (g generator) checkReplace(text string) {
	g.t.Helper()
	q, replacement, want := keypaths.Query{Value: "old", Match: []string{keypaths.MatchValue, keypaths.MatchSubstring}[g.IntN(2)]}, "n"+g.value(), g.read(text)
	if g.format == "properties" {
		replacement = strings.ReplaceAll(replacement, "😀", "") // unlike Java, the library does not join surrogate pairs
	} else if g.IntN(2) == 0 {
		replacement = strings.TrimSpace(g.value()) + "1"
	}
	var chosen []int
	for i, h := range keypaths.Find(g.format, "", text, q, 100) {
		if was, _ := want[h.Path].(string); g.IntN(2) == 0 {
			chosen, want[h.Path] = append(chosen, i), strings.ReplaceAll(was, "old", replacement)
		}
	}
	if len(chosen) == 0 {
		return
	}
	after, _, err := keypaths.Replace(g.format, "", text, q, chosen, replacement)
	if err != nil || !cmp.Equal(want, g.read(after)) {
		g.t.Fatalf("%q with %q at %v gives %q, %v", text, replacement, chosen, after, err)
	}
}

func (g generator) checkCopy(source, target string) {
	g.t.Helper()
	from, want := g.read(source), g.read(target)
	differences, _ := keypaths.Differences(g.format, source, target)
	var paths []string
	for _, d := range differences {
		if d.Source != nil && g.IntN(2) == 0 {
			paths, want[d.Path] = append(paths, d.Path), from[d.Path]
		}
	}
	slices.Reverse(paths)
	after, err := keypaths.Copy(g.format, source, target, paths)
	if err != nil || !cmp.Equal(want, g.read(after)) {
		g.t.Fatalf("%v of %q into %q gives %q, %v", paths, source, target, after, err)
	}
}

func TestOnlyChosenKeysChange(t *testing.T) {
	t.Parallel()
	for seed := range uint64(1500) {
		g := generator{rand.New(rand.NewPCG(seed, 0)), t, []string{"yaml", "json", "properties"}[seed%3]}
		g.checkReplace(g.text())
		g.checkCopy(g.text(), g.text())
	}
}

func TestXMLReadsBackAsTyped(t *testing.T) {
	t.Parallel()
	g := generator{Rand: rand.New(rand.NewPCG(1, 0))}
	for range 200 {
		replacement := "x" + g.value() + "x"
		var got struct {
			B string `xml:"b,attr"`
			C string `xml:"c"`
		}
		after := replaceAll("xml", `<a b="old"><c>old</c></a>`, keypaths.Query{Value: "old"}, replacement)
		if err := xml.Unmarshal([]byte(after), &got); err != nil || got.B != replacement || got.C != replacement {
			t.Fatalf("%q gives %q, %v", replacement, after, err)
		}
	}
}

// FuzzEdit checks that no text makes a parser panic, and that Copy changes only the chosen key.
func FuzzEdit(f *testing.F) {
	for _, text := range []string{"a: &x [old, {b: 'old'}]\nc: *x\nd: >-\n  old\n---\n? e\n: !!str\n", `{"a":["old",{}]}`, "a=old\\\n b\nc", "<a b='old'>old</a>"} {
		f.Add(text, "a: {b: 1}\n")
	}
	f.Add(`[{"id":"b","u":"x://u:o%40d@h?p=old"} /* old */]`, `[{"id":"a","l":[1,2]},{"id":"b"}]`)
	f.Add("l:\n- a\nr[0].id: b\n", "l: [b, a]\nr[0].id: a\n")
	f.Fuzz(func(t *testing.T, text, other string) {
		for _, format := range []string{"yaml", "json", "properties", "xml"} {
			replaceAll(format, text, keypaths.Query{Value: "old"}, "n'w")
			replaceAll(format, text, keypaths.Query{Value: "o@d", Match: keypaths.MatchWord}, "n&w")
			replaceAll(format, text, keypaths.Query{Value: "old", Match: keypaths.MatchSubstring}, "1.10")
			replaceAll(format, text, keypaths.Query{Key: "a"}, "1")
			differences, _ := keypaths.Differences(format, other, text)
			for _, d := range differences[:min(len(differences), 3)] {
				after, err := keypaths.Copy(format, other, text, []string{d.Path})
				if d.Source == nil || (err == nil && (strings.Contains(d.Path, "[") || strings.HasPrefix(other[d.Source[0]:], "["))) {
					continue // a new list item moves the items after it
				}
				if c, unread := keypaths.Compare(format, text, after); format == "json" && err == nil && unread == nil && len(c.Added)+len(c.Changed) > 1 {
					t.Fatalf("%s into %q gives %q", d.Path, text, after)
				}
			}
		}
	})
}
