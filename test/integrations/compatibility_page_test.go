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

const pagePath = "../../docs/reference/compatibility.md"

// intro is the introduction of the compatibility page. It uses ' for the backquote, which a raw
// string cannot contain.
const intro = `# Compatibility

This page lists the SDKs, frameworks, gateways and tools that are tested against Pharos. 'make integrations' generates it from the test results; do not edit it.
For responses that differ from Nacos, see [Differences from Nacos](differences.md).

Each test runs an unmodified, published release of the product from a [small driver application](../../test/integrations/README.md), with authentication enforced.
Rows marked *replay* are weaker evidence, because the product itself did not run. Instead, a driver sends the requests found in the source code of the product and validates the responses as the product would.

| Term | Meaning |
|---|---|
| register | Every node lists the registered instance as healthy. This is checked again 30 seconds after the failure, when an instance without a live client would have expired. |
| discover | The product sees instances being added and removed. |
| config | The product receives each new version of a config. |
| One node | All checks run before and after the server is killed with 'kill -9' and restarted. |
| Three nodes | All checks run before and after a random node is killed with 'kill -9'. The node stays down. |
| balancer | The product connects through a TCP load balancer instead of listing all nodes. |

Products are not restarted after the failure. Unless noted, they log in as a user with read and write permission on the default namespace.
`

// manualResults ends the page. Like intro, it uses ' for the backquote.
const manualResults = `
## Tested manually

[nacos-controller](https://github.com/nacos-group/nacos-controller) at commit 7c9af96 was run once against three nodes on Kubernetes 1.34, with 'pharos.auth.mode=off'.
It synchronized a ConfigMap in both directions, and registered the pods of a Service, including a replaced pod. Its service sync sends no password or token, so it is denied in the other modes once an administrator exists.
`

// renderPage renders the compatibility page from the one-node and three-node results.
func renderPage(all []*product, one, three map[string]result) string {
	all = slices.SortedStableFunc(slices.Values(all), func(a, b *product) int {
		return cmp.Compare(strings.ToLower(a.Product), strings.ToLower(b.Product))
	})
	var b strings.Builder
	b.WriteString(strings.ReplaceAll(intro, "'", "`"))
	for _, kind := range kinds() {
		fmt.Fprintf(&b, "\n## %ss\n\n| Product | Versions tried | API | Checked | One node | Three nodes | Notes |\n|---|---|---|---|---|---|---|\n", kind)
		for _, p := range all {
			if p.Kind == kind {
				b.WriteString(renderRow(p, one[p.ID], three[p.ID]))
			}
		}
	}
	b.WriteString(strings.ReplaceAll(manualResults, "'", "`"))
	return b.String()
}

func renderRow(p *product, one, three result) string {
	verdict := map[bool]string{true: cmp.Or(p.Verdict, "works"), false: "**fails**"}
	name, cluster, note := fmt.Sprintf("[%s](../../test/integrations/%s %q)", p.Product, p.dir, p.ID), verdict[three.passed], p.Note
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

// The committed page must match a successful run of the current manifests. Only the version column
// requires an actual run.
func TestCompatibilityPage(t *testing.T) {
	text, err := os.ReadFile(pagePath)
	if err != nil {
		t.Fatalf("%v: make integrations writes it", err)
	}
	green := map[string]result{}
	for _, m := range regexp.MustCompile(`(?m)^\| \[.*? "([a-z0-9-]+)"\).*? \| (.*?) \| `).FindAllStringSubmatch(string(text), -1) {
		green[m[1]] = result{m[2], true}
	}
	all := loadProducts(t)
	for _, p := range all {
		if r := green[p.ID]; !strings.Contains(string(text), renderRow(p, r, r)) {
			t.Errorf("the row of %s is missing, out of date or from a failed run", p.ID)
		}
	}
	if string(text) != renderPage(all, green, green) {
		t.Error("docs/reference/compatibility.md does not match the manifests: make integrations writes it")
	}
}
