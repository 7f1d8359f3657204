package integrations

import (
	"fmt"
	"slices"
	"testing"

	"github.com/pharos-registry/pharos/test/rewrites"
)

// testRewrites checks with Spring's parsers that format, merge, undo, replace and copy change only
// the intended values.
func testRewrites(t *testing.T) {
	const seeds = 400
	results := slices.Concat(rewrites.OnServer(t, seeds), rewrites.InConsole(t, seeds))
	var texts []pharosResult
	for _, r := range results {
		for _, text := range r.Texts() {
			texts = append(texts, pharosResult{Kind: r.Format + " documents", Text: text})
		}
	}
	parsed := map[string][]map[string]string{}
	for i, java := range runParsers(t, texts) {
		if java.Error != "" {
			t.Fatalf("Spring rejects a text: %s\n%s", java.Error, texts[i].Text)
		}
		documents := make([]map[string]string, len(java.Values))
		for j, document := range java.Values {
			values, _ := document.(map[string]any)
			documents[j] = map[string]string{}
			for key, value := range values {
				documents[j][key] = fmt.Sprint(value)
			}
		}
		parsed[texts[i].Text] = documents
	}
	for _, r := range results {
		r.Verify(t, func(_, text string) []map[string]string { return parsed[text] })
	}
	t.Logf("Spring read %d results", len(results))
	if len(results) < seeds {
		t.Errorf("want at least %d results", seeds)
	}
}
