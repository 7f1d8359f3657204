// Package manual reads the examples in docs and runs them as a reader would.
//
//	sh := manual.AfterQuickStart(t, server.Start(t, server.Options{DefaultAuth: true}))
//	sh.Run(manual.Code(t, "configs.md", "console"))
package manual

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/server"
)

// Text returns a page under docs, or one section for a name of the form PAGE#Heading.
func Text(tb testing.TB, name string) string {
	tb.Helper()
	file, heading, isSection := strings.Cut(name, "#")
	page, err := os.ReadFile(filepath.Join(server.Root(), "docs", file))
	if err != nil {
		tb.Fatal(err)
	}
	if !isSection {
		return string(page)
	}
	_, section, found := strings.Cut(string(page), "\n## "+heading+"\n")
	if !found {
		tb.Fatalf("docs/%s has no section %q", file, heading)
	}
	section, _, _ = strings.Cut(section, "\n## ")
	return section
}

// Blocks returns the code blocks in a language from a page or section. It fails the test if there
// are none.
func Blocks(tb testing.TB, name, language string) (blocks []string) {
	tb.Helper()
	for _, m := range regexp.MustCompile("(?s)```(\\w*)\n(.*?)```").FindAllStringSubmatch(Text(tb, name), -1) {
		if m[1] == language {
			blocks = append(blocks, m[2])
		}
	}
	if len(blocks) == 0 {
		tb.Fatalf("docs/%s has no %q block", name, language)
	}
	return blocks
}

// Code returns the result of Blocks as one string.
func Code(tb testing.TB, name, language string) string {
	tb.Helper()
	return strings.Join(Blocks(tb, name, language), "")
}

// Matches reports whether got equals want, in which … matches any text within a line.
func Matches(want, got string) bool {
	return regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(want), "…", ".*") + "$").MatchString(got)
}
