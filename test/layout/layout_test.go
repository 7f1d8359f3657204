// Package layout_test limits the size of files, packages and types, and enforces the import rules
// for services and handlers. The import rules between top-level directories are in .golangci.yml.
package layout_test

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

const (
	maxFileLines    = 600
	maxPackageLines = 3200 // lines of non-test code per package under controller/
	maxMethods      = 40   // per type, under controller/ and in cmd/node
	maxDeps         = 10   // fields per Deps struct, in the same packages
)

// sources returns the contents of the repository's Go files, keyed by path relative to the root.
func sources(t *testing.T) map[string][]byte {
	t.Helper()
	root, all := os.DirFS("../.."), map[string][]byte{}
	err := fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil, name == ".":
		case d.IsDir() && (strings.HasPrefix(d.Name(), ".") || d.Name() == "node_modules" || d.Name() == "testdata"):
			return fs.SkipDir
		case !d.IsDir() && path.Ext(name) == ".go":
			all[name], err = fs.ReadFile(root, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestTopLevelIsFixed(t *testing.T) {
	allowed := []string{"cmd", "consistency", "controller", "docs", "middleware", "persistence", "scripts", "service", "test", "ui"}
	for name := range sources(t) {
		if top, _, _ := strings.Cut(name, "/"); !slices.Contains(allowed, top) {
			t.Errorf("%s must be in one of %v", name, allowed)
		}
	}
}

func TestSizes(t *testing.T) {
	files, packages, methods, deps := map[string]int{}, map[string]int{}, map[string]int{}, map[string]int{}
	for name, text := range sources(t) {
		files[name] = bytes.Count(text, []byte("\n"))
		handler := strings.HasPrefix(name, "controller/")
		if (!handler && !strings.HasPrefix(name, "cmd/node/")) || strings.HasSuffix(name, "_test.go") {
			continue
		}
		dir := path.Dir(name)
		if handler {
			packages[dir] += countCodeLines(text)
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(file) {
			switch n := n.(type) {
			case *ast.FuncDecl:
				if n.Recv != nil {
					methods[dir+"."+typeName(n.Recv.List[0].Type)]++
				}
			case *ast.TypeSpec:
				if s, ok := n.Type.(*ast.StructType); ok && strings.HasSuffix(n.Name.Name, "Deps") {
					deps[dir+"."+n.Name.Name] = s.Fields.NumFields()
				}
			}
		}
	}
	checkLimit(t, files, maxFileLines, "lines")
	checkLimit(t, packages, maxPackageLines, "lines of code")
	checkLimit(t, methods, maxMethods, "methods")
	checkLimit(t, deps, maxDeps, "fields")
}

// countCodeLines counts the lines of src that are neither blank nor only a // comment.
func countCodeLines(src []byte) int {
	n := 0
	for line := range bytes.Lines(src) {
		line = bytes.TrimSpace(line)
		if len(line) > 0 && !bytes.HasPrefix(line, []byte("//")) {
			n++
		}
	}
	return n
}

// typeName returns T for a receiver such as *T[K].
func typeName(receiver ast.Expr) string {
	for n := range ast.Preorder(receiver) {
		if id, ok := n.(*ast.Ident); ok {
			return id.Name
		}
	}
	return ""
}

func checkLimit(t *testing.T, counts map[string]int, limit int, unit string) {
	t.Helper()
	if len(counts) == 0 {
		t.Errorf("found nothing with %s", unit)
	}
	for name, n := range counts {
		if n > limit {
			t.Errorf("%s has %d %s, more than %d: split it by job", name, n, unit, limit)
		}
	}
}
