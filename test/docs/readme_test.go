// Package docs_test checks that the manual is fully indexed and translated.
package docs_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const root = "../../"

func read(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(root + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// submatches returns the first capture group of each match of pattern.
func submatches(pattern, text string) (all []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		all = append(all, m[1])
	}
	return all
}

func pagesOf(t *testing.T, dir string) (names []string) {
	t.Helper()
	files, _ := filepath.Glob(root + dir + "/*.md") // the pattern is valid
	for _, file := range files {
		names = append(names, filepath.Base(file))
	}
	if len(names) == 0 {
		t.Fatalf("%s has no pages", dir)
	}
	return names
}

// linksOf returns the pages that text links to, without anchors and with prefix removed.
func linksOf(text, prefix string) []string {
	return submatches(`\]\((?:`+regexp.QuoteMeta(prefix)+`)?([\w./-]+\.md)[#)]`, text)
}

// taskPages returns the pages of the manual, which excludes the references, the contributor guide
// and the security policy.
func taskPages(t *testing.T) []string {
	t.Helper()
	return slices.DeleteFunc(pagesOf(t, "docs"), func(page string) bool { return page == "CONTRIBUTING.md" || page == "SECURITY.md" })
}

func TestIndexListsEveryPage(t *testing.T) {
	_, index, _ := strings.Cut(read(t, "docs/README.md"), "\n## ")
	listed, pages := linksOf(index, ""), pagesOf(t, "docs")
	for _, page := range pagesOf(t, "docs/reference") {
		pages = append(pages, "reference/"+page)
	}
	for _, page := range pages {
		if page != "README.md" && !slices.Contains(listed, page) {
			t.Errorf("docs/README.md does not list %s", page)
		}
	}

	_, chineseIndex, _ := strings.Cut(read(t, "docs/zh/README.md"), "\n## 手册\n")
	if chinese := linksOf(chineseIndex, "../"); !slices.Equal(chinese, listed) {
		t.Errorf("docs/zh/README.md lists\n%v, but docs/README.md lists\n%v", chinese, listed)
	}
}

// With a link to the index, every page is at most two clicks from the README.
func TestReadmeLinksToTheMainPages(t *testing.T) {
	links := linksOf(read(t, "README.md"), "")
	for _, page := range []string{"README", "quickstart", "connect", "migration", "production", "cluster", "secure", "troubleshooting"} {
		if !slices.Contains(links, "docs/"+page+".md") {
			t.Errorf("README.md does not link to docs/%s.md", page)
		}
	}
}

// A Nacos user needs only these pages, so the index leads with them.
func TestIndexLeadsWithTheShortPath(t *testing.T) {
	want := []string{"quickstart.md", "connect.md", "configs.md", "services.md", "production.md", "migration.md", "troubleshooting.md"}
	firstSection := strings.Split(read(t, "docs/README.md"), "\n## ")[1]
	if got := linksOf(firstSection, ""); !slices.Equal(got, want) {
		t.Errorf("the first section of docs/README.md lists %v, want %v", got, want)
	}
}

func TestTaskPagesAreTranslated(t *testing.T) {
	translated := pagesOf(t, "docs/zh")
	for _, page := range taskPages(t) {
		if page != "changelog.md" && !slices.Contains(translated, page) {
			t.Errorf("docs/%s has no Chinese version in docs/zh", page)
		}
	}
}

// codeBlocks returns the blocks of a page without the comments at the ends of lines, which are translated.
func codeBlocks(page string) []string {
	return submatches("(?s)(```.*?```)", regexp.MustCompile(`(?m) {2,}# .*$`).ReplaceAllString(page, ""))
}

func TestChinesePagesHaveTheEnglishCode(t *testing.T) {
	for _, page := range pagesOf(t, "docs/zh") {
		original := "docs/" + page
		if page == "README.md" {
			original = page
		}
		english, chinese := read(t, original), read(t, "docs/zh/"+page)
		if !strings.Contains(english, "zh/"+page+")") {
			t.Errorf("%s does not link to its translation", original)
		}
		want, got := codeBlocks(english), codeBlocks(chinese)
		if len(got) != len(want) {
			t.Errorf("docs/zh/%s has %d blocks of code, but %s has %d", page, len(got), original, len(want))
			continue
		}
		for i := range want {
			if got[i] != want[i] {
				t.Errorf("docs/zh/%s has\n%s\nwhere %s has\n%s", page, got[i], original, want[i])
			}
		}
	}
}
