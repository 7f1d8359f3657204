package layout_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"strings"
	"testing"
)

// inspectProduct calls fn for each syntax node of the non-test files under folder.
func inspectProduct(t *testing.T, folder string, fn func(file string, n ast.Node)) {
	t.Helper()
	files := 0
	for name, text := range sources(t) {
		if !strings.HasPrefix(name, folder) || strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files++
		for n := range ast.Preorder(file) {
			fn(name, n)
		}
	}
	if files == 0 {
		t.Errorf("found no files in %s", folder)
	}
}

// A durable write runs from a service to its store, and never through the packages that assemble them.
func TestCommandsAreNotOnTheWritePath(t *testing.T) {
	writes := regexp.MustCompile(`^persistence\.Op$|\b([Rr]aft|Log)\.Propose$|\.ApplyBatch$|\b(db|\w*DB|external)\.Apply$|\b(Embedded|embedded|Main)\.Write$`)
	inspectProduct(t, "cmd/", func(file string, n ast.Node) {
		x, ok := n.(*ast.SelectorExpr)
		if !ok || file == "cmd/node/preflight_plan.go" { // preflight probes a rehearsal, which commits nothing
			return
		}
		if name := types.ExprString(x); writes.MatchString(name) {
			t.Errorf("%s uses %s: move the write to a service, which passes it to a store.Store", file, name)
		}
	})
}

// A function value would hide where a write goes.
func TestServicesWriteThroughAStore(t *testing.T) {
	inspectProduct(t, "service/", func(file string, n ast.Node) {
		var declared []ast.Expr
		switch x := n.(type) {
		case *ast.TypeSpec:
			declared = append(declared, x.Type)
		case *ast.StructType:
			for _, field := range x.Fields.List {
				declared = append(declared, field.Type)
			}
		}
		for _, typ := range declared {
			if fn, ok := typ.(*ast.FuncType); ok && takesOp(fn) && !strings.Contains(file, "/storetest/") {
				t.Errorf("%s declares %s: take a *store.Store instead", file, types.ExprString(fn))
			}
		}
	})
}

func takesOp(fn *ast.FuncType) bool {
	for _, param := range fn.Params.List {
		if types.ExprString(param.Type) == "persistence.Op" {
			return true
		}
	}
	return false
}
