package textfile_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding/unicode"

	"github.com/pharos-registry/pharos/service/base/textfile"
)

type entry struct {
	Name   string
	Port   uint16            `yaml:"port"`
	Weight *float64          `yaml:"weight"`
	On     bool              `yaml:"on"`
	Every  time.Duration     `yaml:"every"`
	Labels map[string]string `yaml:"labels"`
	More   any               `yaml:"more"`
}

func read(ctx context.Context, file string) (all []entry, err error) {
	text, err := textfile.Text("f", []byte(file))
	if err != nil {
		return nil, err
	}
	n, err := textfile.Document(ctx, "f", text)
	if err != nil {
		return nil, err
	}
	err = textfile.Decode("f", n, &all)
	return all, err
}

func utf16(order unicode.Endianness, mark unicode.BOMPolicy, text string) string {
	out, _ := unicode.UTF16(order, mark).NewEncoder().String(text) // valid text always encodes
	return out
}

const (
	cleanYAML = "- name: 订单/😀\n  port: 443\n  on: true\n  labels: {v: 1.10}\n"
	cleanJSON = "[{\n\t\"name\": \"订单\\/\\ud83d\\ude00\",\n\t\"port\": 443,\n\t\"on\": true,\n\t\"labels\": {\"v\": 1.10}\n}]\n"
)

func TestEncodingsAndSyntaxVariants(t *testing.T) {
	files := []string{
		strings.Replace(cleanYAML, "443", "0443", 1), strings.Replace(cleanYAML, "true", "yes", 1), "---\n# a\n" + cleanYAML + "---\n",
		"- {<<: [{port: 443}, {port: 1, on: false}], on: true, name: 订单/😀, labels: {v: 1.10}}",
		"// a \"\n" + cleanJSON + "// z", strings.Replace(cleanJSON, "443,", "443, /* a,\n] */", 1), strings.Replace(cleanJSON, "\n}]", ", // a\n},]", 1),
	}
	for _, clean := range []string{cleanYAML, cleanJSON} {
		files = append(files, clean, "\ufeff"+clean, strings.TrimSpace(clean), strings.ReplaceAll(clean, "\n", "\r\n"), strings.ReplaceAll(clean, "\n", "\r"),
			utf16(unicode.LittleEndian, unicode.UseBOM, clean), utf16(unicode.BigEndian, unicode.UseBOM, clean))
	}
	want := []entry{{Name: "订单/😀", Port: 443, On: true, Labels: map[string]string{"v": "1.10"}}}
	for _, file := range files {
		if got, err := read(t.Context(), file); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: %+v, %v", file, got, err)
		}
	}
}

var invalidFiles = [][2]string{
	{"- name: a\n- name: \xb6\xa9\xb5\xa5\n", "f:2: the file is not UTF-8; save it as UTF-8"},
	{utf16(unicode.LittleEndian, unicode.IgnoreBOM, "- name: a\n"), "f:1: the file is UTF-16 without a byte order mark"},
	{"\xff\xfea\x00\n\x00b", "f:2: the file starts with a UTF-16 byte order mark"},
	{"- name: a\n\x01", "f:2: invalid YAML: found a control character"},
	{"# a\n", "f: the file is empty"},
	{"- {}\n---\n- {}\n", "f:3: expected one YAML document"},
	{"- name: a\n- name: b\n  on: true\n\tport: 1\n- name: c\n", "f:4: invalid YAML: indent with spaces"},
	{"# a\n- name: a\n- labels:\n    a: b\n   port: 1\n- name: c\n", "f:5: invalid YAML: check the indentation"},
	{"- name: 'a\n- name: b\n", "f:1: invalid YAML: a closing quote"},
	{"- name: a\n- name: *b\n- name: c\n", "f:2: invalid YAML: an alias has no anchor"},
	{"name: a\n", "f:1: the file must be a list such as [a, b], not a mapping"},
	{"- name: a\n  name: b\n-\n", "f:2: key name is already defined on line 1\nf:3: an item of the file is empty"},
	{"- &a {prot: 1}\n- *a\n- weight: '0.5'\n", "weight\nf:3: weight must be a number, not \"0.5\"; remove the quotes"},
	{"- port: 1.5\n  every: 5\n", "f:1: port must be an integer from 0 to 65535, not 1.5\nf:2: every must be a duration such as 2s, not 5"},
	{"[{name: a, /* b */ port: 1}]", "f:1: this looks like a JSON comment"},
	{"[{\"name\": \"a\",\r\n/* b\r\n*/ \"prot\": 1}]", "f:3: unknown key prot;"},
	{"[{\"name\": \"a\"\n\"port\": 1}]", "f:2: invalid JSON: a comma or a closing bracket is missing"},
	{"[{\"name\": \"a\"，\n\"port\": 1}]", "f:1: invalid JSON: unexpected character '，'"},
	{"[{\"name\": \"a,\n\"port\": 1}]", "f:1: invalid JSON: unexpected line break inside a value"},
	{"[{\"name\": \"a\"},\n/* b\n]", "f:2: invalid JSON: the comment"},
	{"[{\"name\": \"a\"},\n{}\n\n", "f:2: invalid JSON: unexpected end of input"},
	{"[{\"more\": [,]}]", "f:1: invalid JSON"},
	{"&a [*a]", "f:1: the value refers to itself"},
}

func TestErrorMessages(t *testing.T) {
	for _, c := range invalidFiles {
		if _, err := read(t.Context(), c[0]); !strings.Contains(fmt.Sprint(err), c[1]) {
			t.Errorf("%q: %v\nwant %s", c[0], err, c[1])
		}
	}
}

func TestLimits(t *testing.T) {
	var keys, aliases strings.Builder
	for i := range 60_000 {
		fmt.Fprintf(&keys, "k%d: v\n", i)
	}
	aliases.WriteString("- &a0 [x, x]\n")
	for i := range 30 {
		fmt.Fprintf(&aliases, "- &a%d [*a%d, *a%[2]d]\n", i+1, i)
	}
	for want, file := range map[string]string{
		"more than 10000 keys": keys.String(), "exceeds 2000000 values": aliases.String(), "larger than 16 MiB": strings.Repeat(" ", 17<<20),
		"nested too deeply": strings.Repeat("[", 1<<20) + `"`, "\nand 10 more": strings.Repeat("- a: 1\n", 60),
	} {
		if _, err := read(t.Context(), file); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v\nwant %s", err, want)
		}
	}
}

func TestLine(t *testing.T) {
	n, err := textfile.Document(t.Context(), "f", "- &a\n  x: 1\n- <<: *a\n  y:\n    - 1\n    - 2\n")
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]int{"1 x": 2, "1 y": 4, "1 y 1": 6, "1 z 0": 3, "7": 1} {
		if got := textfile.Line(n, strings.Fields(path)...); got != want {
			t.Errorf("%s: line %d, want %d", path, got, want)
		}
	}
}

func TestRead(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	if _, err := textfile.Read(t.Context(), path, 4); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
	if err := os.WriteFile(path, []byte("\ufeffa"), 0o600); err != nil {
		t.Fatal(err)
	}
	if text, err := textfile.Read(t.Context(), path, 4); text != "a" || err != nil {
		t.Errorf("%q, %v", text, err)
	}
	if _, err := textfile.Read(t.Context(), path, 3); !strings.Contains(fmt.Sprint(err), "larger than 3 bytes") {
		t.Errorf("a large file: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, unread := textfile.Read(ctx, path, 4)
	_, noYAML := read(ctx, cleanYAML)
	_, noJSON := read(ctx, cleanJSON)
	for _, err := range []error{unread, noYAML, noJSON} {
		if !errors.Is(err, context.Canceled) {
			t.Errorf("after the end: %v", err)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add(cleanYAML)
	f.Add(cleanJSON)
	for _, c := range invalidFiles {
		f.Add(c[0])
	}
	f.Fuzz(func(t *testing.T, file string) {
		_, err := read(t.Context(), file)
		if err != nil && !strings.HasPrefix(err.Error(), "f:") {
			t.Errorf("a fault without its file: %v", err)
		}
		b, err := textfile.JSON("f", file)
		if (err == nil && !json.Valid(b)) || (json.Valid([]byte(file)) && string(b) != file) {
			t.Errorf("JSON gives %q, %v", b, err)
		}
	})
}

func TestYAMLMayBeginAsJSON(t *testing.T) {
	got, err := read(t.Context(), `[{"name": "a", port: 80}] # a`)
	if err != nil || !reflect.DeepEqual(got, []entry{{Name: "a", Port: 80}}) {
		t.Errorf("%+v, %v", got, err)
	}
	for _, slip := range []string{`[{"name": "a", port:80}]`, `[{"name": "a", /* b */ port: 80}]`} {
		if _, err := read(t.Context(), slip); !strings.Contains(fmt.Sprint(err), "invalid JSON") {
			t.Errorf("%s: %v", slip, err)
		}
	}
}
