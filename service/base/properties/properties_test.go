package properties_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/base/properties"
)

// decode returns the decoded keys and values of text, alternating.
func decode(text string) (all []string) {
	for e := range properties.Entries(text) {
		all = append(all, properties.Unescape(e.RawKey), properties.Unescape(e.RawValue))
	}
	return all
}

func TestEntries(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		text string
		want []string
	}{
		"separators":                 {"a=1\nb : 2\n\fc\t3\nd = = 4 ", []string{"a", "1", "b", "2", "c", "3", "d", "= 4 "}},
		"empty keys and values":      {"a\nb=\n=c", []string{"a", "", "b", "", "", "c"}},
		"duplicate keys":             {"a=1\na=2", []string{"a", "1", "a", "2"}},
		"comments":                   {"# a\\\nb=1 # c\n  ! d", []string{"b", "1 # c"}},
		"continued value":            {"a=1\\\n  #2\\\n\nb=3\\", []string{"a", "1#2", "b", "3"}},
		"continued key":              {"a\\\n  b \\\n = \\\n 1", []string{"ab", "1"}},
		"continued empty line":       {"\\\n# a\n\\\n\nb=1", []string{"b", "1"}},
		"escaped backslash":          {"a\\\\=1\\\\\nb=2", []string{`a\`, `1\`, "b", "2"}},
		"escaped trailing space":     {"a=1\\ \nb=2", []string{"a", "1 ", "b", "2"}},
		"escaped separators":         {`a\=\:\ b=\ 1`, []string{"a=: b", " 1"}},
		"named escapes":              {`a=\t\n\r\f\b\中`, []string{"a", "\t\n\r\fb中"}},
		"Unicode escapes":            {`\u4e2d=\uD83D\ude00\ud83d\u0041`, []string{"中", "😀\ufffdA"}},
		"continued Unicode escape":   {"a=\\u4e\\\n  2d", []string{"a", "中"}},
		"malformed Unicode escape":   {`a=C:\users\u12`, []string{"a", "C:usersu12"}},
		"only comments and newlines": {"\n \n#\n", nil},
	} {
		for _, eol := range []string{"\n", "\r\n", "\r"} {
			if got := decode(strings.ReplaceAll(c.text, "\n", eol)); !slices.Equal(got, c.want) {
				t.Errorf("%s, line ending %q: got %q, want %q", name, eol, got, c.want)
			}
		}
	}
}

func TestInvalidEscape(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int{
		`a=\u4e2d\\users`: -1, `# \users`: -1, "a=\\u4e\\\n 2d": -1, "a=\\ \n#\\u": -1,
		`a=\users`: 2, `\u12=34`: 0, "a=\\u4e\\\n xx": 2, "a=\\\n#\\u": 5, "#\r\\u": 2, `a=\u12\`: 2,
	} {
		if got := properties.InvalidEscape(text); got != want {
			t.Errorf("InvalidEscape(%q) = %d, want %d", text, got, want)
		}
	}
}

func TestIsContinued(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]bool{"": false, `a\`: true, `a\\`: false, `a\\\`: true, "a\\\r\n": true, `a\ `: false} {
		if got := properties.IsContinued(line); got != want {
			t.Errorf("IsContinued(%q) = %t, want %t", line, got, want)
		}
	}
}

// joinLines is a line-based model of Java's line reader. It returns text without comments, blank
// lines and continuations.
func joinLines(text string) string {
	var all []string
	logical := ""
	for line := range strings.SplitSeq(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text), "\n") {
		line = strings.TrimLeft(line, " \t\f")
		switch {
		case logical == "" && strings.IndexAny(line, "#!") == 0:
		case properties.IsContinued(line):
			logical += line[:len(line)-1]
		default:
			all, logical = append(all, logical+line), ""
		}
	}
	return strings.Join(append(all, logical), "\n")
}

// FuzzEntries checks the offsets of the entries, and that joining the lines first changes nothing.
func FuzzEntries(f *testing.F) {
	for _, text := range []string{"a=1\\\r\n 2\n#c\\\nb", "\\\n!a\rk\\\\ : \\u4e\\\n2d\\", "=\\u\\\n\n\xff\\ "} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		end := 0
		for e := range properties.Entries(text) {
			if e.Start < end || e.End <= e.Start || !strings.HasPrefix(text[e.Start:e.ValueStart], e.RawKey) || text[e.ValueStart:e.End] != e.RawValue {
				t.Fatalf("%q: wrong offsets in %+v", text, e)
			}
			end = e.End
		}
		joined := joinLines(text)
		if got, want := decode(text), decode(joined); !slices.Equal(got, want) {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
		if got, want := properties.InvalidEscape(text) < 0, properties.InvalidEscape(joined) < 0; got != want {
			t.Errorf("%q: valid is %t, want %t", text, got, want)
		}
	})
}
