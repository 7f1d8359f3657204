package rules

import (
	"encoding/json"
	"os"
	"reflect"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	st "github.com/pharos-registry/pharos/service/servicetest"
)

// parseQuoted parses JSON that is written with single quotes.
func parseQuoted(t *testing.T, s string) any {
	t.Helper()
	v, err := ParseValue(strings.ReplaceAll(s, "'", `"`))
	st.Must(t, err)
	return v
}

func kindFor(t *testing.T, id, dataID, content string) *Kind {
	t.Helper()
	k, err := New(nil).kindOf(Ref{Key: st.Config("", dataID), Kind: id}, content)
	st.Must(t, err)
	return k
}

// withMarker returns v with an extra field in every record, so that no node can be reused
// unchanged.
func withMarker(t *testing.T, v any) any {
	t.Helper()
	b, err := json.Marshal(v)
	st.Must(t, err)
	v, err = ParseValue(strings.ReplaceAll(string(b), `{"`, `{"mark":1,"`))
	st.Must(t, err)
	return v
}

// decodeYAML parses JSON or YAML independently of the code under test.
func decodeYAML(content string) (docs []any) {
	for d := yaml.NewDecoder(strings.NewReader(content)); ; {
		var v any
		if d.Decode(&v) != nil {
			return docs
		}
		docs = append(docs, v)
	}
}

func roundTrip(t *testing.T, k *Kind, dataID, content string) {
	t.Helper()
	v, err := k.read(content)
	st.Must(t, err)
	st.Equal(t, "problems", validate(k.Root, k.target(dataID), v), []Problem{})
	changed, err := k.write(content, withMarker(t, v))
	st.Must(t, err)
	back, err := k.write(changed, v)
	st.Must(t, err)
	if want := decodeYAML(content); want == nil || !reflect.DeepEqual(decodeYAML(back), want) || strings.Count(back, "#") != strings.Count(content, "#") {
		t.Errorf("after a change and its undoing:\n%s\nwant\n%s", back, content)
	}
}

func TestExamplesRoundTrip(t *testing.T) {
	file, err := os.ReadFile("testdata/examples.txt")
	st.Must(t, err)
	seen := map[string]bool{}
	for _, example := range strings.Split(string(file), "\n-- ")[1:] {
		head, content, _ := strings.Cut(example, "\n")
		id, dataID, _ := strings.Cut(head, " ")
		seen[id] = true
		t.Run(id, func(t *testing.T) {
			k := kindFor(t, "", dataID, content)
			st.Equal(t, "kind", k.ID, id)
			roundTrip(t, k, dataID, content+"\n")
		})
	}
	st.Equal(t, "kinds with an example", len(seen), len(newCatalog().Kinds))
}

func TestOnlyRoutesChange(t *testing.T) {
	const key, a = "spring.cloud.gateway.routes:", "[{'id':'a'}]"
	k := kindFor(t, "gateway-classic", "edge", "")
	for name, c := range map[string]struct{ before, routes, after string }{
		"comments and spacing": {
			"a:    'x'  # one\n\n# two\n" + key + " # three\n# of b\n- id: b\n# of a\n- id: a # four\n  order: 1\n  # five\n\n# six\nz: [ 1 ]\n", "[{'id':'a','order':2},{'id':'on'}]",
			"a:    'x'  # one\n\n# two\n" + key + " # three\n  # of a\n  - id: a # four\n    order: 2\n  - id: \"on\"\n  # five\n\n# six\nz: [ 1 ]\n",
		},
		"first route":    {"spring:\n    cloud:\n        x: 1\nz: 1", a, "spring:\n    cloud:\n        x: 1\n        gateway:\n          routes:\n            - id: a\nz: 1\n"},
		"empty parent":   {"spring.cloud.gateway:\nz: 1\n", a, "spring.cloud.gateway:\n  routes:\n    - id: a\nz: 1\n"},
		"last route":     {key + " # c\n- id: a\nz: 1\n", "[]", key + " [] # c\nz: 1\n"},
		"CRLF":           {key + " [] # c\r\nz: 1\r\n", a, key + " # c\r\n  - id: a\r\nz: 1\r\n"},
		"later document": {"a: 1\n---\n" + key + "\n- id: b\n---\nz: 1\n", a, "a: 1\n---\n" + key + "\n  - id: a\n---\nz: 1\n"},
		"alias":          {"u: &u x\n" + key + "\n- uri: *u\n", "[{'id':'a','uri':'x'}]", "u: &u x\n" + key + "\n  - uri: *u\n    id: a\n"},
		"merge":          {"u: &u {id: b, uri: x}\n" + key + "\n- id: a\n  <<: *u\n", "[{'id':'a','uri':'x'}]", "u: &u {id: b, uri: x}\n" + key + "\n- id: a\n  <<: *u\n"},

		"refused: anchor used elsewhere": {key + "\n- id: &i b\nz: *i\n", a, ""},
		"refused: two profiles":          {key + " []\n---\n" + key + " []\n", a, ""},
		"refused: braces":                {"spring.cloud.gateway: {routes: [], z: 1}\n", a, ""},
		"refused: alters another value":  {"z: |\n  a\n  # text\n", a, ""},
		"refused: properties":            {"server.port=80\n", a, ""},
		"refused: endless alias":         {key + " &r [*r, *r]\n", a, ""},
		"refused: other line breaks":     {"a: 1\rb: 1\r" + key + " []\r", a, ""},
	} {
		got, err := k.write(c.before, parseQuoted(t, c.routes))
		if (err != nil) != (c.after == "") || (err == nil && got != c.after) {
			t.Errorf("%s: %v\n%s\nwant\n%s", name, err, got, c.after)
		}
	}
}
