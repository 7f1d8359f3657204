// Package infer derives the parameters and responses of HTTP handlers from their source.
//
// It is a small abstract interpreter. It runs each function that returns routes, and then the
// handler of each route. It takes all branches and follows calls within controller/. For other
// calls it uses only the types. declared.json holds the schemas of responses that encoding/json
// does not produce.
package infer

import (
	"bytes"
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/pharos-registry/pharos/controller/openapi"
)

const module = "github.com/pharos-registry/pharos/"

//go:embed declared.json
var declarations []byte

// program holds the type-checked source and the results of the analysis.
type program struct {
	info     *types.Info
	compiled types.Importer
	checked  map[string]*types.Package
	funcs    map[types.Object]*ast.FuncDecl
	globals  map[types.Object]ast.Expr
	tables   []*ast.FuncDecl // exported functions that return routes

	declared struct{ Types, Functions map[string]schema }
	rendered schema // schema of the current handler's raw JSON, as declared for a function that it calls
	found    openapi.Handlers
	named    map[string]types.Type // the type behind each name in found.Schemas
}

// Handlers analyzes the HTTP handlers of the module in root.
func Handlers(ctx context.Context, root string) (*openapi.Handlers, error) {
	p := &program{
		info: &types.Info{
			Types: map[ast.Expr]types.TypeAndValue{}, Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{},
			Instances: map[*ast.Ident]types.Instance{},
		},
		checked: map[string]*types.Package{}, funcs: map[types.Object]*ast.FuncDecl{}, globals: map[types.Object]ast.Expr{}, named: map[string]types.Type{},
	}
	if err := json.Unmarshal(declarations, &p.declared); err != nil {
		return nil, err
	}
	p.found = openapi.Handlers{Routes: map[string]*openapi.Handler{}, Schemas: p.declared.Types}
	if err := p.load(ctx, root); err != nil {
		return nil, err
	}
	tables := p.newAnalysis()
	for _, decl := range p.tables {
		tables.invoke(&function{decl: decl}, nil)
	}
	for _, row := range tables.rows {
		h := p.describe(row["Do"])
		for _, method := range row["Method"].constStrings() {
			for _, path := range append(row["Path"].constStrings(), row["Paths"].element().constStrings()...) {
				p.found.Routes[method+" "+path] = h
			}
		}
	}
	return &p.found, nil
}

// load type-checks the handlers from source, and imports all other packages from the build cache.
func (p *program) load(ctx context.Context, root string) error {
	list := exec.CommandContext(ctx, "go", "list", "-export", "-deps", "-json=ImportPath,Dir,GoFiles,Export", "./controller/...")
	list.Dir, list.Stderr = root, os.Stderr
	out, err := list.Output()
	if err != nil {
		return fmt.Errorf("go list: %w", err)
	}
	fset, exports := token.NewFileSet(), map[string]string{}
	p.compiled = importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	for packages := json.NewDecoder(bytes.NewReader(out)); packages.More(); { // dependencies come first
		var pkg struct {
			ImportPath, Dir, Export string
			GoFiles                 []string
		}
		if err := packages.Decode(&pkg); err != nil {
			return err
		}
		exports[pkg.ImportPath] = pkg.Export
		if pkg.ImportPath != module+"middleware" && !strings.HasPrefix(pkg.ImportPath, module+"controller/") {
			continue
		}
		files := make([]*ast.File, len(pkg.GoFiles))
		for i, name := range pkg.GoFiles {
			if files[i], err = parser.ParseFile(fset, filepath.Join(pkg.Dir, name), nil, parser.SkipObjectResolution); err != nil {
				return err
			}
		}
		if p.checked[pkg.ImportPath], err = (&types.Config{Importer: p}).Check(pkg.ImportPath, fset, files, p.info); err != nil {
			return err
		}
		p.index(files)
	}
	return nil
}

// Import implements types.Importer.
func (p *program) Import(path string) (*types.Package, error) {
	if pkg := p.checked[path]; pkg != nil {
		return pkg, nil
	}
	return p.compiled.Import(path)
}

// index records the declarations of the package that was checked last.
func (p *program) index(files []*ast.File) {
	for _, v := range p.info.InitOrder {
		p.globals[v.Lhs[0]] = v.Rhs
	}
	for _, file := range files {
		for _, decl := range file.Decls {
			f, ok := decl.(*ast.FuncDecl)
			if !ok || file.Name.Name == "middleware" { // middleware reads only credentials
				continue
			}
			p.funcs[p.info.Defs[f.Name]] = f
			if f.Name.IsExported() && f.Type.Results != nil && nameOf(p.info.TypeOf(f.Type.Results.List[0].Type)) == "[]middleware.Route" {
				p.tables = append(p.tables, f)
			}
		}
	}
}

// nameOf returns package.Type for a type, or for a pointer to it.
func nameOf(t types.Type) string {
	return strings.TrimPrefix(types.TypeString(types.Unalias(t), (*types.Package).Name), "*")
}
