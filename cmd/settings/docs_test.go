package settings

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var update = flag.Bool("update", false, "regenerate the tables of docs/reference/settings.md")

// TestDocumentation checks that the tables in docs/reference/settings.md match the keys.
func TestDocumentation(t *testing.T) {
	path := filepath.Join("..", "..", "docs", "reference", "settings.md")
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	head, _, found := strings.Cut(string(raw), "\n## HTTP\n")
	if !found {
		t.Fatal("docs/reference/settings.md has no heading HTTP, where the tables begin")
	}
	want := head + tables(t)
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o600); err != nil {
			t.Fatal(err)
		}
		return
	}
	if diff := cmp.Diff(want, string(raw)); diff != "" {
		t.Errorf("docs/reference/settings.md is out of date; run `make fix` (-want +got):\n%s", diff)
	}
}

// TestChinese checks that the console has a Chinese description for every setting.
func TestChinese(t *testing.T) {
	raw, err := os.ReadFile(filepath.Join("..", "..", "ui", "src", "pages", "settings", "docs.zh.ts"))
	if err != nil {
		t.Fatal(err)
	}
	source := strings.ReplaceAll(string(raw), ":\n    '", ": '") // the formatter moves a long value to its own line
	has := func(name, prefix string) bool {
		return strings.Contains(source, "\n  '"+name+"': '"+prefix) || strings.Contains(source, "\n  "+name+": '"+prefix)
	}
	s := Default()
	for _, sec := range s.sections() {
		if !has(sec.title, "") {
			t.Errorf("no text of the heading %s", sec.title)
		}
		for _, k := range sec.keys {
			if !k.hideIfUnset && !has(k.name, "") {
				t.Errorf("no text of %s: %s", k.name, k.doc)
			}
			if has(k.name, "不生效。") != k.inert {
				t.Errorf("%s: the Chinese and English texts disagree on whether the setting has an effect", k.name)
			}
		}
	}
}

// TestDescriptions checks that descriptions are sentences, and that every flag has a help text.
func TestDescriptions(t *testing.T) {
	sentences := regexp.MustCompile(`^[A-Z][^|\n]*\.$`)
	s := Default()
	for _, k := range allKeys(s.sections()) {
		if !sentences.MatchString(k.doc) {
			t.Errorf("%s: description %q must be one line of full sentences, without |", k.name, k.doc)
		}
		if (k.flag == "") != (k.usage == "") {
			t.Errorf("%s: flag %q has the help text %q", k.name, k.flag, k.usage)
		}
	}
}

// tables lists every key with its default and its environment variables.
func tables(t *testing.T) string {
	t.Helper()
	var b strings.Builder
	s := Default()
	for _, sec := range s.sections() {
		b.WriteString("\n## " + sec.title + "\n\n| Setting | Default | Type | Description | Environment |\n| --- | --- | --- | --- | --- |\n")
		for _, k := range sec.keys {
			if !k.hideIfUnset {
				b.WriteString(row(t, k))
			}
		}
	}
	return b.String()
}

func row(t *testing.T, k settingDef) string {
	t.Helper()
	names := slices.Concat([]string{k.name}, k.aliases, k.newNames)
	vars := []string{envName(k.name, "")}
	if k.flag != "" {
		names = append(names, "--"+k.flag)
		vars = slices.Compact(append([]string{pharosPrefix + envName(k.flag, "_")}, vars...))
	}
	initial := ""
	if d := k.displayValue(); d != "" {
		initial = "`" + d + "`"
		if typeOf(t, k) != "string" { // the commas of a string, such as a DN, do not separate items
			initial = code(", ", strings.Split(d, ",")...)
		}
	}
	cells := []string{code("<br>", names...), initial, typeOf(t, k), k.description(), code("<br>", slices.Compact(append(vars, k.env...))...)}
	return "| " + strings.Join(cells, " | ") + " |\n"
}

func code(separator string, all ...string) string {
	return "`" + strings.Join(all, "`"+separator+"`") + "`"
}

// types shortens the description of a key's valid values for the Type column. The first match wins.
var types = []struct{ allowed, short string }{
	{`^an integer from (\S+) to (\S+)$`, "integer, $1 to $2"},
	{`^a number of (\w+) .* from (\S+) to (\S+)$`, "$1, $2 to $3"},
	{`^a size .* from (\S+) to (\S+)$`, "size, $1 to $2"},
	{`^true or false$`, "boolean"},
	{`^true, false or (\w+)$`, "boolean or `$1`"},
	{`^a (non-empty )?string$`, "string"},
	{`^a list of CIDR `, "networks"},
	{`^a list `, "list"},
	{`^a URL path `, "URL path"},
	{`^an? (URL|JDBC URL|IP address|domain name)\b`, "$1"},
	{`^a Base64`, "Base64"},
	{`^(\w+), (\w+), or an empty value `, "`$1`, `$2`"},
}

func typeOf(t *testing.T, k settingDef) string {
	t.Helper()
	allowed := k.value.Allowed()
	if choices, ok := strings.CutPrefix(allowed, "one of "); ok {
		return code(", ", strings.Split(choices, ", ")...)
	}
	for _, rule := range types {
		re := regexp.MustCompile(rule.allowed)
		if match := re.FindStringSubmatchIndex(allowed); match != nil {
			return string(re.ExpandString(nil, rule.short, allowed, match))
		}
	}
	t.Fatalf("%s: add a rule for %q to types", k.name, allowed)
	return ""
}
