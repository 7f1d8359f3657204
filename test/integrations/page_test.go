package integrations

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const pagePath = "../../docs/compatibility.md"

// intro has ' for the backquote, which a raw string cannot hold.
const intro = `# Compatibility

Products that speak to Nacos, and how they do against Pharos. 'make integrations' runs them and writes this page from the results; do not edit it.
[differences.md](differences.md) lists where answers differ from those of Nacos.

Each product is a published release, unmodified, used by a [small program](../test/integrations/README.md). Authorization is on.
A row marked *replay* is weaker evidence: the product itself did not run. A program makes the calls found in its source and judges the answers by its rules.

| Term | Meaning |
|---|---|
| register | every node lists the instance of the product as healthy, also 30 s after the fault, when instances without a live client have expired |
| discover | the product sees instances being added and removed |
| config | the product sees each new version of a config |
| One node | all checks, before and after 'kill -9' and a restart of the server |
| Three nodes | all checks, before and after 'kill -9' of a random node, which stays down |
| balancer | the product has one address, that of a TCP balancer in front of the nodes |

Products keep running through the fault. Unless noted, they log in as a user with read and write permission on the default namespace.
`

// page renders the results of one node and of three.
func page(all []*product, one, three map[string]result) string {
	all = slices.SortedStableFunc(slices.Values(all), func(a, b *product) int {
		return cmp.Compare(strings.ToLower(a.Product), strings.ToLower(b.Product))
	})
	var b strings.Builder
	b.WriteString(strings.ReplaceAll(intro, "'", "`"))
	for _, kind := range kinds() {
		fmt.Fprintf(&b, "\n## %ss\n\n| Product | Versions tried | API | Checked | One node | Three nodes | What differs |\n|---|---|---|---|---|---|---|\n", kind)
		for _, p := range all {
			if p.Kind == kind {
				b.WriteString(row(p, one[p.ID], three[p.ID]))
			}
		}
	}
	return b.String()
}

func row(p *product, one, three result) string {
	verdict := map[bool]string{true: cmp.Or(p.Verdict, "works"), false: "**fails**"}
	name, cluster, note := fmt.Sprintf("[%s](../test/integrations/%s %q)", p.Product, p.dir, p.ID), verdict[three.passed], p.Note
	if p.Replay {
		name += " (*replay*)"
	}
	if p.Single {
		cluster += " (balancer)"
	}
	if p.Admin {
		note = strings.TrimSpace(note + " Runs as an administrator.")
	}
	cells := []string{name, cmp.Or(one.version, three.version), p.Speaks, strings.Join(slices.Concat(p.Does, p.Checks), ", "), verdict[one.passed], cluster, note}
	for i, c := range cells {
		cells[i] = strings.ReplaceAll(c, "|", `\|`)
	}
	return "| " + strings.Join(cells, " | ") + " |\n"
}

// The committed page is that of a green run of the present manifests. Only the versions need a run.
func TestPage(t *testing.T) {
	text, err := os.ReadFile(pagePath)
	if err != nil {
		t.Fatalf("%v: make integrations writes it", err)
	}
	green := map[string]result{}
	for _, m := range regexp.MustCompile(`(?m)^\| \[.*? "([a-z0-9-]+)"\).*? \| (.*?) \| `).FindAllStringSubmatch(string(text), -1) {
		green[m[1]] = result{m[2], true}
	}
	all := products(t)
	for _, p := range all {
		if r := green[p.ID]; !strings.Contains(string(text), row(p, r, r)) {
			t.Errorf("the row of %s is missing, out of date or from a failed run", p.ID)
		}
	}
	if string(text) != page(all, green, green) {
		t.Error("docs/compatibility.md does not match the manifests: make integrations writes it")
	}
}
