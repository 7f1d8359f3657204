package openapi

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/controller/dialect"
)

var update = flag.Bool("update", false, "regenerate docs/reference/http-api.md")

// marker separates the hand-written introduction from the generated part of the page.
const marker = "<!-- The rest of this page is generated from controller/**/api*.txt by: go test ./controller/openapi -update -->\n"

// implicit are the common parameters that most operations accept, so the page does not repeat them.
var implicit = []string{"tenant", "srcUser", "src_user", "username", "masked", "X-Console"}

func TestReference(t *testing.T) {
	const file = "../../docs/reference/http-api.md"
	got, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	introduction, _, found := strings.Cut(string(got), marker)
	if !found {
		t.Fatalf("%s lacks the line %s", file, marker)
	}
	want := introduction + marker + loadAPI(t).reference()
	switch {
	case *update:
		if err := os.WriteFile(file, []byte(want), 0o600); err != nil {
			t.Fatal(err)
		}
	case string(got) != want:
		t.Errorf("%s is out of date: run go test ./controller/openapi -update", file)
	}
}

// page is Markdown with an empty line before each block.
type page struct{ strings.Builder }

func (p *page) block(lines ...string) {
	if text := strings.Join(lines, "\n"); text != "" {
		p.WriteString("\n" + text + "\n")
	}
}

func (p *page) table(params []*param) {
	var rows []string
	for _, x := range params {
		if x.text != ignoredMarker {
			rows = append(rows, "| `"+strings.Join(x.names, "`, `")+"` | "+strings.ReplaceAll(x.text, "|", `\|`)+" |")
		}
	}
	if rows != nil {
		p.block(append([]string{"| Parameter | Description |", "|---|---|"}, rows...)...)
	}
}

func (a *api) reference() string {
	var p page
	var links []string
	for _, s := range a.docs.subjects {
		links = append(links, "["+s.title+"](#"+strings.ReplaceAll(strings.ToLower(s.title), " ", "-")+")")
	}
	p.block("## Subjects")
	p.block(strings.Join(links, " · "))
	p.block("## Common parameters")
	p.block("Operations do not list `" + strings.Join(implicit, "`, `") + "` where they have the meaning in this table.")
	p.table(a.docs.common.params)
	for _, s := range a.docs.subjects {
		p.block("## " + s.title)
		p.block(s.description())
		p.table(s.params)
		for _, op := range s.children {
			p.block("### " + op.title)
			p.block("```text", a.endpointLines(op), "```")
			p.block(op.description())
			p.block(a.paramLines(op)...)
		}
	}
	return p.String()
}

// endpointLines lists the endpoints of an operation with their permissions.
func (a *api) endpointLines(op *section) string {
	names, width := slices.Clone(op.endpoints), 0
	for i, endpoint := range op.endpoints {
		variants := slices.DeleteFunc([]string{proposeSuffix, dryRunSuffix}, func(suffix string) bool { return a.access[endpoint+suffix] == "" })
		if len(variants) > 0 {
			names[i] += "[" + strings.Join(variants, "|") + "]"
		}
		width = max(width, len(names[i]))
	}
	for i, endpoint := range op.endpoints {
		if access := a.access[endpoint]; access != "" {
			names[i] = fmt.Sprintf("%-*s  # %s", width, names[i], whoMayCall(access))
		} else {
			names[i] = "METHOD PATH" + strings.TrimPrefix(endpoint, "* ")
		}
	}
	return strings.Join(names, "\n")
}

// whoMayCall shortens the access column of routes.txt.
func whoMayCall(access string) string {
	class, rest, _ := strings.Cut(access, ": ")
	permission, scope, _ := strings.Cut(rest, ", ")
	switch {
	case class == "everybody":
		return "public"
	case class == "client":
		return "client: " + permission
	case scope == "their own", scope == "each one" && strings.Contains(permission, " console/"):
		return "any user"
	case scope == "or an owner":
		return "administrator or owner"
	case strings.Contains(permission, " console/"):
		return "administrator"
	}
	return permission
}

// paramLines names the shared parameters of an operation, and then lists those that it describes itself.
func (a *api) paramLines(op *section) (lines []string) {
	inherited := map[string]bool{}
	for _, endpoint := range op.endpoints {
		maps.Copy(inherited, a.inputs(endpoint))
	}
	for _, p := range op.params {
		var names []string
		for _, name := range p.names {
			delete(inherited, name)
			names = append(names, a.paramName(op, name))
		}
		if p.text != ignoredMarker {
			lines = append(lines, "- "+strings.Join(names, ", ")+": "+p.text)
		}
	}
	var names []string
	for _, name := range slices.Sorted(maps.Keys(inherited)) {
		p := op.lookup(name)
		if p != nil && p.text != ignoredMarker && (p != a.docs.common.ownParam(name) || !slices.Contains(implicit, name)) {
			names = append(names, a.paramName(op, name))
		}
	}
	if names == nil {
		return lines
	}
	slices.SortFunc(names, func(x, y string) int { return strings.Compare(strings.ToLower(x), strings.ToLower(y)) }) // required ones first
	return slices.Insert(lines, 0, "- "+strings.Join(names, ", "))
}

// paramName formats a name: bold if it is always required, and followed by the endpoints that have
// it if some do not.
func (a *api) paramName(op *section, name string) string {
	var with, without []string
	required := true
	for _, endpoint := range op.endpoints {
		if needed, has := a.inputs(endpoint)[name]; has {
			with, required = append(with, endpoint), required && needed
		} else {
			without = append(without, apiOf(endpoint))
		}
	}
	text := "`" + name + "`"
	if required && with != nil {
		text = "**" + text + "**"
	}
	if with == nil || without == nil {
		return text
	}
	for i, endpoint := range with {
		with[i] = apiOf(endpoint)
		if slices.Contains(without, with[i]) {
			with[i] = endpoint[strings.LastIndexByte(endpoint, '/'):]
		}
	}
	return text + " (" + strings.Join(slices.Compact(with), ", ") + ")"
}

// apiOf returns the short name of the API that an endpoint belongs to, such as v1 or admin.
func apiOf(endpoint string) string {
	_, path, _ := strings.Cut(endpoint, " ")
	if strings.HasPrefix(path, dialect.ExtPath) {
		return "ext"
	}
	first, _, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(path, "/v3"), "/"), "/")
	return first
}
