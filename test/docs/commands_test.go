package docs_test

import (
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/pharos-registry/pharos/test/support/manual"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
)

// notRun lists the pages, directories and PAGE#Section entries under docs whose transcripts no
// test runs, each with the reason.
var notRun = map[string]string{
	"zh/": "their commands are kept equal to those of the English pages",
}

// pageReference matches a string literal in a test that names a page to run, such as "dns.md",
// "docs/cli.md", "reference/dns-records.md" or the section "quickstart.md#Ports".
var pageReference = regexp.MustCompile(`"(?:[./]*docs/)?((?:reference/)?[\w-]+\.md(?:#[^"]+)?)"`)

// untestedTranscripts returns the locations of transcripts under docs whose page or section no test
// refers to.
func untestedTranscripts(t *testing.T, root fs.FS) (problems []string) {
	t.Helper()
	run := map[string]bool{}
	for name, text := range readFiles(t, root, "_test.go") {
		if strings.HasPrefix(name, "test/") && !strings.HasPrefix(name, "test/docs/") {
			for _, m := range pageReference.FindAllStringSubmatch(text, -1) {
				run[m[1]] = true
			}
		}
	}
	for file, p := range parsePages(t, root) {
		name, inDocs := strings.CutPrefix(file, "docs/")
		folder := name[:strings.LastIndex(name, "/")+1]
		for _, block := range p.transcripts {
			covered := slices.ContainsFunc([]string{folder, name, name + "#" + block.text}, func(part string) bool { return run[part] || notRun[part] != "" })
			if inDocs && !covered {
				problems = append(problems, fmt.Sprintf("%s:%d", file, block.line))
			}
		}
	}
	slices.Sort(problems)
	return problems
}

func TestTranscriptsAreRun(t *testing.T) {
	for _, place := range untestedTranscripts(t, os.DirFS("../..")) {
		t.Errorf("%s: no test runs these commands: add one, with manual.AfterQuickStart, or give the reason in notRun", place)
	}
}

func TestUntestedTranscriptsAreFound(t *testing.T) {
	two := &fstest.MapFile{Data: []byte("## One\n```console\n$ a\n$ b\n```\n## Two\n```console\n$ c\n```\n```sh\n$ d\n```\n")}
	got := untestedTranscripts(t, fstest.MapFS{
		"docs/whole.md": two, "docs/half.md": two, "docs/none.md": two, "docs/zh/none.md": two,
		"docs/reference/run.md": two, "docs/reference/whole.md": two,
		"test/a/a_test.go": {Data: []byte(`read("../../docs/whole.md"); run("half.md#One"); run("reference/run.md"); want("see docs/none.md")`)},
	})
	if want := []string{"docs/half.md:8", "docs/none.md:3", "docs/none.md:8", "docs/reference/whole.md:3", "docs/reference/whole.md:8"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// These pages show HTTP requests without their responses, so each command only has to succeed.
func TestCurlExamplesSucceed(t *testing.T) {
	need.Program(t, "curl")
	call := regexp.MustCompile(`(?m)^ *(?:pharos api |(?:TOKEN=\$\()?curl .*(?:localhost|127\.0\.0\.1):8848)(?:.*\\\n)*.*`)
	for _, name := range []string{"reference/http-api.md", "reference/permissions.md"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			calls := call.FindAllString(manual.Text(t, name), -1)
			if len(calls) == 0 {
				t.Fatal("the page has no requests")
			}
			sh := manual.AfterQuickStart(t, server.Start(t, server.Options{DefaultAuth: true}))
			script := strings.ReplaceAll(strings.Join(calls, "\n"), "curl ", "curl -fsS ")
			if out := sh.Output("set -exo pipefail\n" + script + "\necho succeeded"); !strings.HasSuffix(out, "succeeded") {
				t.Error(out)
			}
		})
	}
}
