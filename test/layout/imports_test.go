package layout_test

import (
	"go/parser"
	"go/token"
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
func subpackageOf(name string) string {
	if parts := strings.Split(name, "/"); len(parts) > 1 && path.Ext(parts[1]) != ".go" {
		return parts[1]
	}
	return ""
}

// areaOf returns the area of a path under service.
func areaOf(name string) string {
	if area := subpackageOf(name); area != "" && area != "internal" {
		return area
	}
	return "base"
}

func TestServiceImportsFollowRanks(t *testing.T) {
	ranks := map[string]int{
		"base": 1, "auth": 2, "namespace": 3, "naming": 4, "config": 4, "dns": 5, "governance": 5, "nacos3": 5,
		"operations": 6, "monitoring": 7, "console": 8,
	}
	forEachImport(t, "service/", func(file, imported string) {
		switch from, to := areaOf(file), areaOf(imported); {
		case from == "servicetest":
		case ranks[from] == 0:
			t.Errorf("%s is in no area: see service/doc.go", file)
		case strings.HasPrefix(imported, "service/") && from != to && (ranks[to] == 0 || ranks[to] >= ranks[from]):
			t.Errorf("%s imports %s, but the area %s is not below %s: see service/doc.go", file, imported, to, from)
		}
	})
	all := sources(t)
	for area := range ranks {
		if all["service/"+area+"/doc.go"] == nil {
			t.Errorf("the area %s has no doc.go", area)
		}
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
