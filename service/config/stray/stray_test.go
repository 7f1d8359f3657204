package stray_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/config/stray"
)

func TestFilter(t *testing.T) {
	for _, c := range []struct{ rules, out, in string }{
		{
			"", "G/desktop.ini G/THUMBS.DB .DS_Store G/._a __MACOSX/G/a G/a.orig G/a.rej G/a~ G/#a# G/.a.swp G/a.bak G/a_BASE_4711.yaml .git/HEAD",
			"README.md G/a.yaml G/origin old.bak/a G/db_LOCAL_1.yaml",
		},
		{"*.md", "a.md G/a.md a/b/c.md", "a.mdx"},
		{"/a.md\n#b", "a.md", "G/a.md #b"},
		{"docs/", "docs/ docs/a G/docs/a", "docs G/docs"},
		{"G/*.txt", "G/a.txt", "H/G/a.txt G/b/a.txt"},
		{"G/**", "G/a G/b/c", "G/ G"},
		{"**/a\nb/**/c", "a G/a b/c b/x/y/c", "G/b/c b/cc"},
		{"*.md\n!keep.md", "G/a.md", "G/keep.md"},
		{"G/\n!G/a", "G/a", "H/a"},
		{"*\n!G/\n!G/*", "a H/a G/Thumbs.db G/a.orig", "G/a"},
		{"!*.bak\n!/G/a.orig", "H/a.orig", "G/a.bak G/a.orig"},
	} {
		f, err := stray.Parse([]byte(c.rules))
		if err != nil {
			t.Fatal(err)
		}
		for names, out := range map[string]bool{c.out: true, c.in: false} {
			for name := range strings.FieldsSeq(names) {
				if at, reason := f.Why(name); (reason != "") != out || !strings.HasPrefix(name, at) {
					t.Errorf("%q: %s: %q, %q", c.rules, name, at, reason)
				}
			}
		}
	}
}

func TestIgnoreFileEncodingsAndErrors(t *testing.T) {
	const clean = "G/a: ignored by line 2 of .pharosignore"
	for text, want := range map[string]string{
		"#\na\n": clean, "#\na": clean, "#\r\na\r\n": clean, "#\ra\r": clean, "\ufeff#\na\n": clean, "\n a \t\n\n": clean,
		"\xff\xfe#\x00\r\x00\n\x00a\x00": clean,
		"#\x00\n\x00a\x00":               ".pharosignore:1: the file is UTF-16 without a byte order mark",
		"a\n# \xc5\xe4\xd6\xc3":          ".pharosignore:2: the file is not UTF-8; save it as UTF-8",
		"G\\a\n*.sw[op]":                 "directories with /\n.pharosignore:2: ? and [ ]",
		"a # why":                        ".pharosignore:1: a comment",
		"./G/a":                          ".pharosignore:1: a pattern cannot start",
		strings.Repeat("a\n", 501):       ".pharosignore:501: the file is limited to 500",
		strings.Repeat("#", 1<<17):       "larger than 64 KiB",
	} {
		f, err := stray.Parse([]byte(text))
		at, reason := f.Why("G/a")
		if got := fmt.Sprintf("%s: %s; %v", at, reason, err); !strings.Contains(got, want) || (err == nil) != (want == clean) {
			t.Errorf("%.40q: %s", text, got)
		}
	}
}
