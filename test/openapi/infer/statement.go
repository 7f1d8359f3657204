package infer

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

// frame is one call of a function.
type frame struct {
	*analysis

	outer           *frame
	vars            map[types.Object]value
	results         []value
	returnsError    bool // the last result is an error
	inErrorBranch   bool // the current branch handles an error
	mayHaveReturned bool // an earlier branch may have returned without an error

	pathEnding ast.Expr // was appended to a route's path, whose handler has not been replaced yet
}

// invoke runs a function and returns its results, nil if they are unknown.
func (r *analysis) invoke(fn *function, args []value) []value {
	f, code := &frame{analysis: r, outer: fn.outer, vars: map[types.Object]value{}}, fn.literal
	if d := fn.decl; d != nil {
		code = &ast.FuncLit{Type: d.Type, Body: d.Body}
		if d.Recv != nil {
			if fn.receiver != nil {
				args = append([]value{fn.receiver}, args...)
			}
			args = f.bind(d.Recv, args)
		}
	}
	if code == nil || r.active[code.Body] {
		return nil
	}
	f.bind(code.Type.Params, args)
	if out := code.Type.Results; out != nil {
		f.results, f.returnsError = slices.Repeat([]value{{}}, out.NumFields()), isError(r.info.TypeOf(out.List[len(out.List)-1].Type))
	}
	optional := r.optional
	r.active[code.Body] = true
	f.walk(code.Body)
	r.active[code.Body], r.optional = false, optional
	return f.results
}

// bind sets parameters, and returns the remaining arguments.
func (f *frame) bind(params *ast.FieldList, args []value) []value {
	for _, p := range params.List {
		for i := 0; i < max(len(p.Names), 1) && len(args) > 0; i++ {
			if p.Names != nil {
				f.vars[f.info.Defs[p.Names[i]]] = args[0]
			}
			args = args[1:]
		}
	}
	return args
}

// walk interprets statements. It runs every branch, and each loop body once or once per known
// element.
func (f *frame) walk(n ast.Node) {
	if n == nil {
		return
	}
	ast.Inspect(n, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.AssignStmt:
			f.derivedRow(n)
			for i, v := range f.evalList(n.Rhs) {
				f.assign(n.Lhs[i], v)
			}
		case *ast.ReturnStmt:
			f.recordReturn(n)
		case *ast.IfStmt:
			f.walk(n.Init)
			f.eval(n.Cond)
			f.branch(f.testsError(n.Cond), n.Body)
			f.branch(false, n.Else)
		case *ast.CaseClause:
			f.runOptional(func() { f.evalList(n.List) })
			f.branch(len(n.List) == 1 && f.testsError(n.List[0]), &ast.BlockStmt{List: n.Body})
		case *ast.RangeStmt:
			f.iterate(n)
		case ast.Expr:
			f.eval(n)
		default:
			return true
		}
		return false
	})
}

func (f *frame) branch(failing bool, body ast.Node) {
	saved := f.inErrorBranch
	f.inErrorBranch = saved || failing
	f.runOptional(func() { f.walk(body) })
	f.inErrorBranch = saved
}

// runOptional runs code that not every successful request reaches.
func (f *frame) runOptional(code func()) {
	saved := f.optional
	f.optional = true
	code()
	f.optional = saved || f.mayHaveReturned
}

func (f *frame) iterate(loop *ast.RangeStmt) {
	elements := f.eval(loop.X).element()
	if elements == nil || loop.Value == nil {
		f.branch(false, loop.Body)
		return
	}
	for _, e := range elements {
		f.assign(loop.Value, value{e})
		f.branch(false, loop.Body)
	}
}

// assign adds v to the possible values of a variable, field or map entry.
func (f *frame) assign(to ast.Expr, v value) {
	var (
		owner value
		names []string
	)
	switch to := to.(type) {
	case *ast.Ident:
		if o := f.info.Defs[to]; o != nil {
			f.vars[o] = v
		} else if o := f.info.Uses[to]; o != nil {
			f.scope(o).vars[o] = f.eval(to).union(v)
		}
	case *ast.SelectorExpr:
		owner, names = f.eval(to.X), []string{to.Sel.Name}
	case *ast.IndexExpr:
		owner, names = f.eval(to.X), f.eval(to.Index).constStrings()
	}
	for _, a := range owner {
		for _, name := range names {
			if a.fields != nil {
				a.fields[name] = a.fields[name].union(v)
			}
		}
	}
}

// derivedRow records r.Path = r.Path+"/ending", followed by r.Do = wrap(r.Do), as the route "* /ending".
func (f *frame) derivedRow(s *ast.AssignStmt) {
	fields := map[string]ast.Expr{}
	for i, from := range s.Rhs {
		if to, ok := s.Lhs[i].(*ast.SelectorExpr); ok && f.info.Types[to.X].IsValue() && nameOf(f.info.TypeOf(to.X)) == "middleware.Route" {
			fields[to.Sel.Name] = from
		}
	}
	if path, ok := fields["Path"].(*ast.BinaryExpr); ok {
		f.pathEnding = path.Y
	}
	if f.pathEnding != nil && fields["Do"] != nil {
		f.rows = append(f.rows, map[string]value{"Method": stringValue("*"), "Path": f.eval(f.pathEnding), "Do": f.eval(fields["Do"])})
		f.pathEnding = nil
	}
}

// scope returns the frame that declares a variable, or f if there is none.
func (f *frame) scope(o types.Object) *frame {
	for s := f; s != nil; s = s.outer {
		if _, ok := s.vars[o]; ok {
			return s
		}
	}
	return f
}

// recordReturn adds a return statement's values to the results, unless it certainly returns an
// error.
func (f *frame) recordReturn(s *ast.ReturnStmt) {
	results := f.evalList(s.Results)
	if n := len(s.Results); f.returnsError && n == len(f.results) {
		if last := s.Results[n-1]; !f.info.Types[last].IsNil() && (f.inErrorBranch || f.makesError(last)) {
			return
		}
	}
	f.mayHaveReturned = f.mayHaveReturned || !f.inErrorBranch
	for i, v := range results {
		f.results[i] = f.results[i].union(v)
	}
}

// testsError recognizes err != nil, errors.Is and service.Is.
func (f *frame) testsError(cond ast.Expr) bool {
	switch e := cond.(type) {
	case *ast.BinaryExpr:
		return e.Op == token.NEQ && isError(f.info.TypeOf(e.X))
	case *ast.CallExpr:
		return len(e.Args) == 2 && isError(f.info.TypeOf(e.Args[0]))
	default:
		return false
	}
}

// makesError reports whether e is certainly a non-nil error: a literal, a sentinel, or a
// constructor call. A constructor is a plain function that is in package service, or has no
// interface or request argument.
func (f *frame) makesError(e ast.Expr) bool {
	if !isError(f.info.TypeOf(e)) {
		return true
	}
	call, ok := e.(*ast.CallExpr)
	if !ok {
		o := f.objectOf(e)
		return o != nil && o.Parent() == o.Pkg().Scope()
	}
	fn, ok := f.objectOf(call.Fun).(*types.Func)
	return ok && fn.Signature().Recv() == nil && (fn.Pkg().Name() == "service" || !slices.ContainsFunc(call.Args, func(arg ast.Expr) bool {
		return types.IsInterface(f.info.TypeOf(arg)) || nameOf(f.info.TypeOf(arg)) == "middleware.Request"
	}))
}
