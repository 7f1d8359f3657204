package layout_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"slices"
	"strings"
	"testing"
)

// TestNodeCreatesNoFindings keeps doctor checks and alarm sources in service/monitoring. Only the checks
// that preflight alone runs are in cmd/node.
func TestNodeCreatesNoFindings(t *testing.T) {
	inPreflight := 0
	for name, text := range sources(t) {
		if !strings.HasPrefix(name, "cmd/node/") || strings.HasSuffix(name, "_test.go") {
			continue
		}
		created := createdFindings(t, string(text))
		if strings.HasPrefix(path.Base(name), "preflight") {
			inPreflight += len(created)
			continue
		}
		for _, expr := range created {
			t.Errorf("%s creates a finding with %s: move the check to service/monitoring/selfcheck or detect", name, expr)
		}
	}
	if inPreflight == 0 {
		t.Error("detected none of preflight's findings")
	}
}

func TestCreatedFindingsDetection(t *testing.T) {
	got := createdFindings(t, `package p
	type part struct{ field doctor.Findings }
	func f(param *doctor.Findings, p part) []alarm.Finding {
		var local doctor.Findings
		literal := doctor.Findings{}
		param.Add(id, ""); local.Add(id, ""); p.field.Add(id, ""); literal.Add(id, "")
		alarm.Found(id, subject); use(alarm.Finding{}, []doctor.Finding{{}})
		local.Sorted(nil); counter.Add(1)
	}`)
	want := []string{"param.Add", "local.Add", "p.field.Add", "literal.Add", "alarm.Found", "alarm.Finding", "[]doctor.Finding"}
	if !slices.Equal(got, want) {
		t.Errorf("createdFindings = %v, want %v", got, want)
	}
}

// createdFindings returns the functions and literal types with which a file creates doctor or alarm findings.
func createdFindings(t *testing.T, text string) (created []string) {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), "", text, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for n := range ast.Preorder(file) {
		switch n := n.(type) {
		case *ast.CallExpr:
			// Findings.Add takes at least two arguments. The Add methods of counters, times and wait groups take one.
			name := types.ExprString(n.Fun)
			if name == "alarm.Found" || (strings.HasSuffix(name, ".Add") && len(n.Args) >= 2 && strings.Contains(text, "doctor.")) {
				created = append(created, name)
			}
		case *ast.CompositeLit:
			if n.Type == nil {
				continue
			}
			if name := types.ExprString(n.Type); strings.HasSuffix(name, "alarm.Finding") || strings.HasSuffix(name, "doctor.Finding") {
				created = append(created, name)
			}
		}
	}
	return created
}
