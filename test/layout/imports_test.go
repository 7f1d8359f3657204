package layout_test

import (
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/pharos-registry/pharos/"

// forEachImport calls fn for each import of a Pharos package in the non-test files under folder. It
// also calls fn once per file with an empty import path.
func forEachImport(t *testing.T, folder string, fn func(file, imported string)) {
	t.Helper()
	for name, text := range sources(t) {
		if !strings.HasPrefix(name, folder) || strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.ImportsOnly)
		if err != nil {
			t.Fatal(err)
		}
		fn(name, "")
		for _, spec := range file.Imports {
			if imported, ok := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), module); ok {
				fn(name, imported)
			}
		}
	}
}

// subpackageOf returns x for a path such as service/x/y.go, and "" for service/y.go or service.
// For service/internal/x it returns internal/x.
func subpackageOf(name string) string {
	if rest, ok := strings.CutPrefix(name, "service/internal/"); ok {
		return "internal/" + subpackageOf("service/"+rest)
	}
	if parts := strings.Split(name, "/"); len(parts) > 1 && path.Ext(parts[1]) != ".go" {
		return parts[1]
	}
	return ""
}

func TestServiceImportsFollowLayers(t *testing.T) {
	groupOf, allowed, group := map[string]string{"": "base"}, map[string][]string{}, ""
	for line := range strings.Lines(string(sources(t)["service/doc.go"])) {
		switch words := strings.Fields(strings.TrimPrefix(line, "//")); {
		case strings.HasPrefix(line, "//\t  "):
			groupOf[words[0]] = group
		case strings.HasPrefix(line, "//\t"):
			group = strings.TrimSuffix(words[0], ":")
			allowed[group] = append(words[1:], group)
		}
	}
	unused := maps.Clone(groupOf)
	forEachImport(t, "service/", func(file, imported string) {
		from := groupOf[subpackageOf(file)]
		delete(unused, subpackageOf(file))
		switch {
		case from == "" && imported == "":
			t.Errorf("%s: add its package to the map in service/doc.go", file)
		case strings.HasPrefix(imported, "service/") && !slices.Contains(allowed[from], groupOf[subpackageOf(imported)]):
			t.Errorf("%s imports %s, but %s does not stand on %s: see service/doc.go", file, imported, from, groupOf[subpackageOf(imported)])
		}
	})
	for name := range unused {
		t.Errorf("service/doc.go names %s, which is no package", name)
	}
}

func TestHandlersDoNotImportEachOther(t *testing.T) {
	common := []string{"", "dialect", "form", "internal", "legal", "park"}
	forEachImport(t, "controller/", func(file, imported string) {
		if to := subpackageOf(imported); strings.HasPrefix(imported, "controller/") && to != subpackageOf(file) && !slices.Contains(common, to) {
			t.Errorf("%s imports %s: ask a service, or move what both need to form or dialect", file, imported)
		}
	})
}

// Comments may cite only documents that are in this repository.
func TestCommentsCiteExistingDocs(t *testing.T) {
	cited := regexp.MustCompile(`//.*?\b([\w-]+\.md)\b`)
	for name, text := range sources(t) {
		for _, m := range cited.FindAllSubmatch(text, -1) {
			found := slices.ContainsFunc([]string{"docs/", "docs/reference/", "docs/dev/"}, func(dir string) bool {
				_, err := os.Stat("../../" + dir + string(m[1]))
				return err == nil
			})
			if !found && string(m[1]) != "README.md" {
				t.Errorf("%s cites %s, which is not in docs: give the fact instead", name, m[1])
			}
		}
	}
}
