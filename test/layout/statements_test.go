package layout_test

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"testing"
)

const (
	foldedStatement = "move the statement out of the header, to a line of its own"
	mixedOperators  = "parenthesize the && operands of ||"
)

func TestStatementsArePlain(t *testing.T) {
	for name, text := range sources(t) {
		fset := token.NewFileSet()
		file, err := parser.ParseFile(fset, name, text, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		if ast.IsGenerated(file) {
			continue
		}
		for n := range ast.Preorder(file) {
			if advice := adviceFor(n); advice != "" {
				t.Errorf("%v: %s", fset.Position(n.Pos()), advice)
			}
		}
	}
}

func TestPlainStatementRules(t *testing.T) {
	for _, tc := range []struct{ code, want string }{
		{"if v := f(); v > 0 {}", ""},
		{"if v, err = f(); err != nil {}", ""},
		{"if v, ok = m[k]; !ok {}", ""},
		{"if v = f(); v > 0 {}", foldedStatement},
		{"if n++; n > 0 {}", foldedStatement},
		{"if a {} else if mu.Unlock(); b {}", foldedStatement},
		{"switch f(); v {}", foldedStatement},
		{"switch f(); v.(type) {}", foldedStatement},
		{"_ = (a && b) || c", ""},
		{"_ = a && (b || c)", ""},
		{"_ = a && b || c", mixedOperators},
		{"_ = a || b && c", mixedOperators},
	} {
		function, err := parser.ParseExpr("func() {" + tc.code + "}")
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for n := range ast.Preorder(function) {
			got = cmp.Or(got, adviceFor(n))
		}
		if got != tc.want {
			t.Errorf("%s: got %q, want %q", tc.code, got, tc.want)
		}
	}
}

// adviceFor returns how to rewrite n, or "" if n follows the rules.
func adviceFor(n ast.Node) string {
	var header ast.Stmt
	switch n := n.(type) {
	case *ast.IfStmt:
		header = n.Init
	case *ast.SwitchStmt:
		header = n.Init
	case *ast.TypeSwitchStmt:
		header = n.Init
	case *ast.BinaryExpr:
		if n.Op == token.LOR && (isConjunction(n.X) || isConjunction(n.Y)) {
			return mixedOperators
		}
	}
	if header != nil && !isIdiomaticHeader(header) {
		return foldedStatement
	}
	return ""
}

func isConjunction(e ast.Expr) bool {
	binary, ok := e.(*ast.BinaryExpr)
	return ok && binary.Op == token.LAND
}

// isIdiomaticHeader reports whether s declares a variable, or assigns err or ok.
func isIdiomaticHeader(s ast.Stmt) bool {
	assignment, ok := s.(*ast.AssignStmt)
	if !ok {
		return false
	}
	return assignment.Tok == token.DEFINE || slices.ContainsFunc(assignment.Lhs, func(e ast.Expr) bool {
		name, ok := e.(*ast.Ident)
		return ok && (name.Name == "err" || name.Name == "ok")
	})
}
