package rules

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/config/keypaths"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func TestRulesAreParsedLikeTheirClients(t *testing.T) {
	const flow, tag = `[{"resource": "//a/*", "count": 5, "grade": 0}]`, "key: a\nenabled: false\ntags: [{name: 'on', addresses: [a]}]\n"
	for _, c := range [][3]string{
		{"a-flow-rules", flow, "\ufeff" + flow},
		{"a-flow-rules", flow, "// a\r\n" + flow + "// z"},
		{"a-flow-rules", flow, `[{"resource": "//a/*", "count": 5, /* threads */ "grade": 0,},]`},
		{"a.tag-router", tag, "\ufeff" + strings.Replace(tag, "false", "No", 1)},
	} {
		k := kindFor(t, "", c[0], "")
		want, err := k.read(c[1])
		st.Must(t, err)
		got, err := k.read(c[2])
		st.Must(t, err)
		st.Equal(t, c[2], got, want)
	}
}

func TestCheckReportsLineNumbers(t *testing.T) {
	const mesh = "apiVersion: a\nkind: DestinationRule\nspec: {subsets: [{name: a}]}\n---\napiVersion: a\nkind: Other\n"
	for _, c := range [][3]string{
		{"a-flow-rules", "[{\n\"resource\": \"a\", // b: c\n\"count\": -1}]", "{3 invalid rules: /0/count must be at least 0"},
		{"a-flow-rules", "[{ // a\n\"resource\": \"a\"\n\"count\": 1}]", "{3 invalid JSON: a comma"},
		{"a-flow-rules", "[\n<<<<<<< a\n=======\n>>>>>>> b\n]", "{2 unresolved merge conflict marker"},
		{"a-flow-rules", `{"resource": "a", "count": 1}`, "must be a list, even for a single entry"},
		{"a.tag-router", "key: a\nenabled: 'yes'\n", "{2 invalid rules: /enabled must be true or false"},
		{"a.MESHAPPRULE", mesh, "{6 invalid rules: /1/kind must be one of"},
		{"a.json", "[] a", "{1 invalid JSON"},
		{"a-flow-rules", "[\n// a\n]", "{2 invalid rules: the JSON has a comment"},
		{"a-system-rules", "[\n{\"qps\": 1},\n]", "{2 invalid rules: the JSON has a trailing comma"},
		{"a-flow-rules", "\ufeff[]", "{1 invalid rules: the JSON has a byte order mark"},
		{"a-system-rules", `[{"qps": 1, "qps": 2}]`, "a key has two values"},
		{"a-cs-namespace-set", "[] // only fastjson reads this kind", "[]"},
		{"a.tag-router", "key: a\ntags:\n- name: 2\n  addresses: [a]\n", "{3 invalid rules: /tags/0/name must be in quotes"},
	} {
		if got := fmt.Sprint(New(nil).Check(st.Config("", c[0]), c[1], keypaths.Check("", c[0], c[1]))); !strings.Contains(got, c[2]) {
			t.Errorf("%q: %s\nwant %s", c[1], got, c[2])
		}
	}
	if _, err := ParseValue("[\"\xb6\xa9\xb5\xa5\"]"); !strings.Contains(fmt.Sprint(err), "not UTF-8") {
		t.Errorf("GBK: %v", err)
	}
}
