package layout_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"slices"
	"strings"
	"testing"
)

// TestNodePartsAreNotEmbedded keeps the dependencies between the parts of a node explicit.
// Embedding a part would promote its methods and fields, and bypass the limit on methods.
func TestNodePartsAreNotEmbedded(t *testing.T) {
	var files []string
	for name, text := range sources(t) {
		if path.Dir(name) == "cmd/node" && !strings.HasSuffix(name, "_test.go") {
			files = append(files, string(text))
		}
	}
	if len(files) == 0 {
		t.Fatal("found no files in cmd/node")
	}
	for _, name := range embeddedParts(t, files...) {
		t.Errorf("a struct in cmd/node embeds %s, which has methods: use a named field", name)
	}
}

func TestEmbeddedPartsDetection(t *testing.T) {
	got := embeddedParts(t,
		`package p; type node struct { *byPointer; byValue; plain; io.Closer; field named }`,
		`package p; type (byPointer struct{}; byValue struct{}; plain struct{}; named struct{})
		func (*byPointer) m() {}; func (byValue) m() {}; func (named) m() {}`)
	if want := []string{"byPointer", "byValue"}; !slices.Equal(got, want) {
		t.Errorf("embeddedParts = %v, want %v", got, want)
	}
}

// embeddedParts returns the types that have methods in the given files of one package, and that a
// struct in those files embeds.
func embeddedParts(t *testing.T, files ...string) []string {
	t.Helper()
	var embedded []string
	hasMethods := map[string]bool{}
	for _, text := range files {
		file, err := parser.ParseFile(token.NewFileSet(), "", text, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(file) {
			switch n := n.(type) {
			case *ast.FuncDecl:
				if n.Recv != nil {
					hasMethods[typeName(n.Recv.List[0].Type)] = true
				}
			case *ast.StructType:
				embedded = append(embedded, embeddedTypes(n)...)
			}
		}
	}
	return slices.DeleteFunc(embedded, func(name string) bool { return !hasMethods[name] })
}

// embeddedTypes returns the names of the types that s embeds. For an imported type, it returns the
// name of the package.
func embeddedTypes(s *ast.StructType) (names []string) {
	for _, field := range s.Fields.List {
		if len(field.Names) == 0 {
			names = append(names, typeName(field.Type))
		}
	}
	return names
}
