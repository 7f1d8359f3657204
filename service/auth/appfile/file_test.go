package appfile

import (
	"fmt"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	const head = "applications:\n  a:\n    permissions:\n"
	for text, want := range map[string]string{
		head + "      - 'x:*:*=w'\n      - :*:*=r\n      - x:*:*=w\n      - # x\n  job:\n": "[{a [:*:*=r x:*:*=w]} {job []}]",
		"applications:\n  a: &same\n    permissions: ['x:*:*=r']\n  010: *same\n":          "[{010 [x:*:*=r]} {a [x:*:*=r]}]",
		head + "      - &shared 'x:*:*=r'\n  b: {permissions: [*shared]}\n":                "[{a [x:*:*=r]} {b [x:*:*=r]}]",
		`{"applications": {"a": {"permissions": ["x:*:*=r"]}}}`:                            "[{a [x:*:*=r]}]",
		"applications:\n":                         "[]",
		"applications:\n  a:\n    permission: []": "f:3: unknown key permission; valid keys are permissions",
		"applications:\n  a:\njob:\n":             "f:3: unknown key job; valid keys are applications",
		"applications:\n  a:\n  b:\n  a:\n":       "f:4: key a is already defined on line 2",
		"applications:\n  - a\n":                  "f:2: applications must be a mapping",
		head + "      - x:*:*=r\n      - x:*:*\n": `f:5: invalid permission "x:*:*"`,
		head + "      - x:*:*=read\n":             `f:4: invalid permission "x:*:*=read"`,
		head + "      - x:*:*: r\n":               "f:4: a permission must be a quoted string",
		head + "      - x:*:*=r\n        y:*:*=r": "f:4: \"x:*:*=r y:*:*=r\" has several permissions",
		head + "      - \"x:*:*\\n=r\"\n":         "f:4: the resource of",
	} {
		f, err := Parse(t.Context(), "f", text)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(f.Applications)
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}
