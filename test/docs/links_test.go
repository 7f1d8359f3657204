// Package docs_test checks that the links in Markdown pages resolve and that a test runs the pages'
// commands.
package docs_test

import (
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"
	"unicode"
)

var (
	fence       = regexp.MustCompile("^\\s*(```+|~~~+)\\s*(\\w*)")
	heading     = regexp.MustCompile(`^(#{1,6}) +(.*?)\s*$`)
	codeSpan    = regexp.MustCompile("``.*?``|`[^`]*`")
	linkText    = regexp.MustCompile(`\[([^\]]*)\]\([^)]*\)`)
	linkTarget  = regexp.MustCompile(`\]\(<?([^)\s>]*)|<(?:a|img)\b[^>]*\b(?:href|src)="([^"]*)"|^\[[^\]^]+\]: +(\S+)`)
	namedAnchor = regexp.MustCompile(`<a (?:id|name)="([^"]+)"`)
)

// A pageItem is a link or a transcript, with its line number.
type pageItem struct {
	line int
	text string // the link target, or the section that contains the transcript
}

type page struct {
	anchors            map[string]bool
	links, transcripts []pageItem
}

// readFiles returns the contents of all files with the given suffix, by path. It skips tool, data
// and build directories.
func readFiles(t *testing.T, root fs.FS, suffix string) map[string]string {
	t.Helper()
	all := map[string]string{}
	err := fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil, name == ".":
		case d.IsDir() && (strings.HasPrefix(d.Name(), ".") || slices.Contains([]string{"node_modules", "testdata", "dist", "target", "data"}, d.Name())):
			return fs.SkipDir
		case !d.IsDir() && strings.HasSuffix(name, suffix):
			var text []byte
			text, err = fs.ReadFile(root, name)
			all[name] = string(text)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func parsePages(t *testing.T, root fs.FS) map[string]*page {
	t.Helper()
	all := map[string]*page{}
	for name, text := range readFiles(t, root, ".md") {
		all[name] = parse(text)
	}
	return all
}

func parse(text string) *page {
	p := &page{anchors: map[string]bool{"": true}}
	var open, language, section string
	for i, line := range strings.Split(text, "\n") {
		mark := fence.FindStringSubmatch(line)
		switch {
		case open == "" && mark != nil:
			open, language = mark[1], mark[2]
		case open == "":
			if title, ok := strings.CutPrefix(line, "## "); ok {
				section = title
			}
			p.scanLine(i+1, line)
		case mark != nil && mark[2] == "" && strings.HasPrefix(mark[1], open):
			open = ""
		case language == "console" && strings.HasPrefix(strings.TrimSpace(line), "$ "):
			p.transcripts, language = append(p.transcripts, pageItem{i + 1, section}), ""
		}
	}
	return p
}

// scanLine records the anchors and links in a line outside code blocks.
func (p *page) scanLine(number int, line string) {
	if m := heading.FindStringSubmatch(line); m != nil {
		anchor := slug(m[2])
		for n := 1; p.anchors[anchor]; n++ {
			anchor = slug(m[2]) + "-" + strconv.Itoa(n)
		}
		p.anchors[anchor] = true
	}
	line = codeSpan.ReplaceAllString(line, "")
	for _, m := range namedAnchor.FindAllStringSubmatch(line, -1) {
		p.anchors[m[1]] = true
	}
	for _, m := range linkTarget.FindAllStringSubmatch(line, -1) {
		p.links = append(p.links, pageItem{number, strings.Join(m[1:], "")})
	}
}

// slug returns the anchor that GitHub generates for a heading.
func slug(title string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == ' ':
			return '-'
		case r == '-', r == '_', unicode.In(r, unicode.Letter, unicode.Mark, unicode.Digit):
			return unicode.ToLower(r)
		}
		return -1
	}, linkText.ReplaceAllString(title, "$1"))
}

// resolve returns the file and anchor that a link points to. The file is empty for an external
// link.
func resolve(from, link string) (file, anchor string) {
	u, err := url.Parse(link)
	switch {
	case err != nil:
		return link, ""
	case u.Scheme != "":
		return "", ""
	case u.Path == "":
		return from, u.Fragment
	}
	return path.Join(path.Dir(from), u.Path), u.Fragment
}

func brokenLinks(t *testing.T, root fs.FS) (problems []string) {
	t.Helper()
	all := parsePages(t, root)
	for name, p := range all {
		for _, link := range p.links {
			file, anchor := resolve(name, link.text)
			if _, err := fs.Stat(root, file); file != "" && err != nil {
				problems = append(problems, fmt.Sprintf("%s:%d: there is no %s", name, link.line, file))
			} else if to := all[file]; to != nil && !to.anchors[anchor] {
				problems = append(problems, fmt.Sprintf("%s:%d: %s has no heading #%s", name, link.line, file, anchor))
			}
		}
	}
	slices.Sort(problems)
	return problems
}

func TestLinks(t *testing.T) {
	for _, fault := range brokenLinks(t, os.DirFS("../..")) {
		t.Error(fault)
	}
}

func TestBrokenLinksAreFound(t *testing.T) {
	got := brokenLinks(t, fstest.MapFS{
		"docs/zh/a.md": {Data: []byte("# 接入应用（Go）\n## `pharos` 1.x, [again](#接入应用go)\n## Twice\n## Twice\n```sh\n# Comment\n[x](gone.md)\n```\n")},
		"README.md": {Data: []byte(`[a](docs/zh/a.md#%E6%8E%A5%E5%85%A5%E5%BA%94%E7%94%A8go) [b](docs/zh/a.md#pharos-1x-again) [c](docs/zh/a.md#twice-1)
[d](docs/zh) [e](https://example.com/a#b) ` + "`[f](code)`" + `
[g](docs/zh/a.md#comment) [h](#概念)
![i](a.png) <img width="9" src="b.png">
[j]: ../outside.md`)},
	})
	want := []string{
		"README.md:3: README.md has no heading #概念", "README.md:3: docs/zh/a.md has no heading #comment",
		"README.md:4: there is no a.png", "README.md:4: there is no b.png", "README.md:5: there is no ../outside.md",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
}

// Images must be used and small, because every release package contains them and every old version
// stays in the Git history.
func TestImagesAreUsedAndSmall(t *testing.T) {
	root, shown, size := os.DirFS("../.."), map[string]bool{}, 0
	for name, p := range parsePages(t, root) {
		for _, link := range p.links {
			file, _ := resolve(name, link.text)
			shown[file] = true
		}
	}
	for name, picture := range readFiles(t, os.DirFS("../../docs"), ".png") {
		size += len(picture)
		if !shown["docs/"+name] {
			t.Errorf("no page shows docs/%s", name)
		}
	}
	if size > 1_000_000 {
		t.Errorf("the pictures have %d bytes, more than 1 MB", size)
	}
}
