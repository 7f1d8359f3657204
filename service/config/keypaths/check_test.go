package keypaths_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/config/keypaths"
)

func TestCheck(t *testing.T) {
	for _, x := range []struct {
		kind, name, text string
		line             int // 0 if the text is valid
		cause            string
	}{
		{"", "a.yaml", "a: 1\n---\nb: ${c:d}\n", 0, ""},
		{"", "a.yaml", "base: &b {x: 1}\none:\n  <<: *b\n  x: 2\n", 0, ""},
		{"", "a.yml", "a: 1\n\tb: 2\n", 2, "tab"},
		{"yaml", "a", "a: 1\nb: 2\na: 3\n", 3, "already defined on line 1"},
		{"text", "a.json", "{\n\"a\": 1,\n}\n", 3, "invalid JSON"},
		{"json", "a", "{\n\"a\": [\n", 2, "unexpected end"},
		{"json", "a", "{\"a\": tx}", 1, "invalid JSON: invalid character"},
		{"json", "a", "[1,]", 1, "invalid character ']' looking"},
		{"json", "a", "['a']", 1, "invalid character looking"},
		{"json", "a.yaml", "[1]", 0, ""},
		{"", "a.properties", "# C:\\users\nname=\\u4e2d\npath=C:\\\\users\n", 0, ""},
		{"", "a.properties", "a=1\npath=C:\\users\n", 2, "four hex digits"},
		{"", "a.xml", "<?xml version=\"1.0\" encoding=\"GBK\"?>\n<a>中</a>", 0, ""},
		{"", "a.xml", "<a>\n<b>\n</a>", 3, "invalid XML"},
		{"", "a.toml", "[a]\nb = 1\n", 0, ""},
		{"", "a.toml", "[a]\nb = \n", 2, "invalid TOML"},
		{"", "a.properties", "a=1\n<<<<<<< HEAD\nb=1\n=======\nb=2\n>>>>>>> topic\n", 2, "merge conflict"},
		{"", "a.json", "{\n// why\n\"a\": \"//\" /* and\nwhy */\n}\n", 0, ""},
		{"", "a.json", "{\n/* open\n}\n", 2, "invalid JSON"},
		{"", "a.yaml", "a: x\ty\t# c\td\nb\t: 'x\ty'\nc: |\n  x\t\n  \ty\n  \t\nd: [x\t, y]\n", 0, ""},
		{"", "a.yaml", "a: 1\nb:\t2\n", 2, "tab"},
		{"", "a.yaml", "a: 1\nb: 'x'\t\n", 2, "tab"},
		{"", "a.yaml", "a: 1\nb: |\t\n  x\n", 2, "tab"},
		{"", "a.yaml", "a: x\n  \ty\n", 2, "tab"},
		{"", "a.yaml", "a: 1\nb: [x,\ty]\n", 2, "tab"},
		{"", "a.yaml", "a: 1\npassword: !abc\n", 2, "quote the value"},
		{"", "a.yaml", "a: 1\npassword: !!abc\n", 2, "quote the value"},
		{"", "a.yaml", "a: !Ref b\nrules:\n- !SINGLE\n", 0, ""},
		{"html", "a.json", "{", 0, ""},
		{"", "notes", "{ [ <", 0, ""},
	} {
		// Try the text as is, with a byte order mark, and with Windows line endings.
		for _, text := range []string{x.text, "\ufeff" + x.text, strings.ReplaceAll(x.text, "\n", "\r\n")} {
			if strings.HasSuffix(x.name, ".properties") && strings.HasPrefix(text, "\ufeffa=") { // the mark is an error of its own
				continue
			}
			got := keypaths.Check(x.kind, x.name, text)
			if (x.line == 0 && got != nil) || (x.line != 0 && (got == nil || got[0].Line != x.line || !strings.Contains(got[0].Cause, x.cause))) {
				t.Errorf("%s %q: %v, want line %d with %q", x.name, text, got, x.line, x.cause)
			}
		}
	}
}

// The console's editor and Spring itself (in TestParsers) are tested with the same table.
func TestYAMLCheckAgreesWithSpring(t *testing.T) {
	var table []struct {
		Name, Text string
		Loads      bool
	}
	file, err := os.ReadFile("testdata/spring_yaml.json")
	if err := errors.Join(err, json.Unmarshal(file, &table)); err != nil {
		t.Fatal(err)
	}
	for _, row := range table {
		if faults := keypaths.Check("yaml", "", row.Text); (faults == nil) != row.Loads {
			t.Errorf("%s: got %v", row.Name, faults)
		}
	}
}

func TestUnknownTagCausesAWarning(t *testing.T) {
	for text, want := range map[string]int{
		"user: shop\npassword: !Lamp17 x\n": 1, "a: 1\n---\nb: [!x y]\n": 1,
		"a: !foo {b: 1}\n": 1, "a: !Join [b]\n": 1, "a: !!org.example.Pool\n  size: 1\n": 0,
		"rules:\n- !SHARDING\n  tables: {}\n": 0, "a: '!x'\nb: x!\nc: !!str 1\n": 0,
	} {
		if got := keypaths.Warnings("yaml", "", text); len(got) != want || strings.Contains(fmt.Sprint(got), "Lamp17") {
			t.Errorf("%q: got %v, want %d warnings that quote no value", text, got, want)
		}
	}
}

func TestEscapedSurrogatesKeepValuesAndOffsets(t *testing.T) {
	const pair = `\ud83d\uDE00`
	want := [][2]string{ // as written, and decoded
		{`"a` + pair + `b"`, "a😀b"},
		{`'` + pair + `'`, pair},
		{pair, pair},
		{`"\\ud83d"`, `\ud83d`},
		{`"\ue83d😀` + pair + `"`, "\ue83d😀😀"},
		{`"\ud83d"`, "\ufffd"},
		{"last", "last"},
	}
	var written []string
	for _, item := range want {
		written = append(written, item[0])
	}
	text := "key: [" + strings.Join(written, ", ") + "] # " + pair + "\n"
	roots, ok := keypaths.NewContent("yaml", "", text).Roots("yaml")
	if !ok {
		t.Fatal(keypaths.Check("yaml", "", text))
	}
	var got [][2]string
	for _, n := range roots[0].Members()[0].Members() {
		from, to := n.Range()
		got = append(got, [2]string{text[from:to], n.Value()})
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if faults := keypaths.Check("yaml", "", text+"b: 1\nc: *d\n"); len(faults) != 1 || faults[0].Line != 3 {
		t.Errorf("with a later error: %v", faults)
	}
}

func TestErrorsQuoteNoContent(t *testing.T) {
	for kind, texts := range map[string][]string{
		"yaml": {"password: *ZZ", "a: &ZZ 1\n---\nb: *ZZ", "tokens:\n  ZZ: a\n  ZZ: b", "tokens: {77.7: a, 77.70: b}", "a: !ZZ", `a: "\Z"`, "a: !ZZ!b c"},
		"json": {`{"a": ZZ}`, `{"a": "\Z"}`, `{"a": "\uZZZZ"}`, `{"a": "b"Z"}`, `{"a": tZ}`, `{"a": 1Z}`, `{Z}`, `{"a": -Z}`, "{\"a\": \"\\uZZ`Z\"}"},
		"xml":  {"<a>x&ZZ</a>", "<a>x&ZZ;</a>", "<a>x<ZZ>y</a>", "<a/></ZZ>", "<a>x</ZZ y</a>", "<a>x<77ZZ</a>", "<a>x<ZZ:b>y</b></a>"},
		"toml": {
			"a = ZZ", "a = 1Z", `a = "\Z"`, `a = "b"Z"`, "a = 77e777", "a = 777777777777777777777", "a = 0x77777777777777777", "a = 7777-77-77",
			"[tokens]\nZZ = 1\nZZ = 2", "[ZZ]\n[ZZ]", "ZZ = 1\n[ZZ.a]", "ZZ = 1\n[[ZZ]]", "a = {ZZ = 1, ZZ = 2}", "\"Z\\nZ\" = 1\n\"Z\\nZ\" = 2",
		},
	} {
		for _, text := range texts {
			if got := keypaths.Check(kind, "", text); len(got) != 1 || strings.ContainsAny(got[0].Cause, "Z7") || strings.Contains(got[0].Cause, "U+") {
				t.Errorf("%s %q: got %v, want an error that quotes nothing", kind, text, got)
			}
		}
	}
}

func TestByteOrderMarkBeforeAPropertyIsAnError(t *testing.T) {
	for text, want := range map[string]int{"\ufeffa=1\nb=2": 1, "\ufeff a=1": 1, "\ufeff# why\na=1": 0, "\ufeff\r\na=1": 0, "a=\ufeff": 0} {
		if got := keypaths.Check("", "a.properties", text); len(got) != want {
			t.Errorf("%q: got %v, want %d errors", text, got, want)
		}
	}
}

func TestJSONCommentsCauseAWarning(t *testing.T) {
	if got := keypaths.Warnings("", "a.json", "{\n// why\n}"); len(got) != 1 || got[0].Line != 2 {
		t.Errorf("with a comment: %v", got)
	}
	if got := keypaths.Warnings("", "a.json", `{"a": "http://b/*"}`); got != nil {
		t.Errorf("without a comment: %v", got)
	}
}

func TestLargeTOMLGetsOnlyASyntaxCheck(t *testing.T) {
	text := strings.Repeat("[a]\nb = 1\n", keypaths.MaxKeys/2+1)
	if faults, warnings := keypaths.Check("toml", "", text), keypaths.Warnings("toml", "", text); faults != nil || len(warnings) != 1 {
		t.Errorf("faults %v, warnings %v", faults, warnings)
	}
	if got := keypaths.Check("toml", "", text+"[c\nd = 1\n"); len(got) != 1 || got[0].Line != keypaths.MaxKeys+3 {
		t.Errorf("with a syntax error: %v", got)
	}
}

// yamlLines generates nested mappings with comments, lists of scalars and lists of mappings.
func yamlLines(r *rand.Rand, indent, step string, depth int) (lines []string) {
	for i := range 2 + r.IntN(3) {
		key := fmt.Sprintf("%skey%d:", indent, i)
		switch kind := r.IntN(7); {
		case kind < 3 && depth < 3:
			lines = append(append(lines, key), yamlLines(r, indent+step, step, depth+1)...)
		case kind == 3:
			lines = append(lines, key, indent+step+"- id: a", indent+step+"  uri: lb://a", indent+step+"- id: b", indent+step+"  paths:", indent+step+"    - /b/**")
		case kind == 4:
			lines = append(lines, "", indent+"# a comment", key+` "quoted"`)
		default:
			lines = append(lines, key+" 8080")
		}
	}
	return lines
}

func TestYAMLErrorNamesTheLineThatLacksASpace(t *testing.T) {
	rejected, exact := 0, 0
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		lines := yamlLines(r, "", []string{"  ", "    "}[seed%2], 0)
		i := r.IntN(len(lines))
		broken := slices.Clone(lines)
		broken[i] = strings.TrimPrefix(lines[i], " ")
		if got := keypaths.Check("yaml", "", strings.Join(broken, "\n")); got != nil {
			rejected++
			if got[0].Line == i+1 {
				exact++
			} else {
				t.Errorf("seed %d: got line %d, want %d", seed, got[0].Line, i+1)
			}
		}
	}
	t.Logf("%d of %d errors name the changed line", exact, rejected)
	if rejected < 100 {
		t.Errorf("only %d texts were rejected", rejected)
	}
}

func FuzzCheck(f *testing.F) {
	f.Add("a: [1, {b: c}]\n")
	f.Add("a:\t|\n  b\n'c':\n d: e\t# f\n  g: /* h */")
	f.Add("<a b='c'>\\u12\\\n34</a>")
	f.Fuzz(func(t *testing.T, text string) {
		for _, kind := range []string{"yaml", "json", "properties", "xml", "toml"} {
			for _, fault := range keypaths.Check(kind, "", text) {
				if fault.Line < 0 || fault.Cause == "" {
					t.Errorf("%s: %+v", kind, fault)
				}
			}
		}
	})
}
