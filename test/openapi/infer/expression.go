package infer

import (
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"slices"
)

// evalList evaluates a list of expressions, or a single expression with several results.
func (f *frame) evalList(all []ast.Expr) (values []value) {
	for _, e := range all {
		tuple, ok := f.info.TypeOf(e).(*types.Tuple)
		if !ok {
			values = append(values, f.eval(e))
			continue
		}
		results := make([]value, tuple.Len())
		if call, ok := e.(*ast.CallExpr); ok {
			copy(results, f.call(call))
		} else {
			results[0] = f.untyped(e)
		}
		for i, v := range results {
			values = append(values, v.as(tuple.At(i).Type()))
		}
	}
	return values
}

func (f *frame) eval(e ast.Expr) value {
	switch known := f.info.Types[e]; {
	case known.IsNil():
		return null()
	case known.Value != nil, known.IsType():
		return value{{typ: known.Type, constant: known.Value}}
	default:
		return f.untyped(e).as(f.info.TypeOf(e))
	}
}

func (f *frame) untyped(e ast.Expr) value {
	switch e := ast.Unparen(e).(type) {
	case *ast.Ident:
		return f.object(f.info.Uses[e], nil)
	case *ast.SelectorExpr:
		if f.info.Types[e.X].IsValue() {
			return f.object(f.info.Uses[e.Sel], f.eval(e.X))
		}
		return f.object(f.info.Uses[e.Sel], nil)
	case *ast.FuncLit:
		return value{{function: &function{literal: e, outer: f}}}
	case *ast.CompositeLit:
		return value{f.literal(e)}
	case *ast.CallExpr:
		return append(f.call(e), nil)[0]
	case *ast.UnaryExpr:
		if v := f.eval(e.X); e.Op == token.AND {
			return v
		}
	case *ast.StarExpr:
		return f.eval(e.X)
	case *ast.SliceExpr:
		return f.eval(e.X)
	case *ast.IndexExpr:
		return f.index(e)
	case *ast.BinaryExpr:
		return f.binary(e)
	case *ast.TypeAssertExpr:
		return f.assertion(e)
	}
	return nil
}

func (f *frame) objectOf(e ast.Expr) types.Object {
	if s, ok := e.(*ast.SelectorExpr); ok {
		e = s.Sel
	}
	name, _ := e.(*ast.Ident)
	return f.info.Uses[name]
}

// object returns a variable or a function, or a field or a method of owner.
func (f *frame) object(o types.Object, owner value) value {
	switch fn, ok := o.(*types.Func); {
	case ok && fn.Pkg() != nil:
		prefix := fn.Pkg().Name()
		if recv := fn.Signature().Recv(); recv != nil {
			prefix = nameOf(recv.Type())
		}
		return value{{function: &function{name: prefix + "." + fn.Name(), object: fn, decl: f.funcs[fn.Origin()], receiver: owner}}}
	case owner != nil:
		return owner.field(o.Name())
	case f.globals[o] != nil:
		return f.eval(f.globals[o])
	default:
		return f.scope(o).vars[o]
	}
}

func (f *frame) index(e *ast.IndexExpr) value {
	x, key := f.eval(e.X), f.eval(e.Index)
	if f.info.Types[e.Index].IsType() { // instantiation of a generic function
		return x
	}
	if nameOf(f.info.TypeOf(e.X)) == "http.Header" {
		f.recordHeader(key)
	}
	return x.element()
}

func (f *frame) binary(e *ast.BinaryExpr) value {
	x := f.eval(e.X)
	if e.Op == token.LAND || e.Op == token.LOR {
		f.runOptional(func() { f.eval(e.Y) })
		return nil
	}
	if a, b := x.constStrings(), f.eval(e.Y).constStrings(); e.Op == token.ADD && len(a) == 1 && len(b) == 1 {
		return stringValue(a[0] + b[0])
	}
	return nil
}

// assertion evaluates x.(T). A handler that asserts a response envelope replaces it, so x no longer
// has that type afterward.
func (f *frame) assertion(e *ast.TypeAssertExpr) value {
	x, o := f.eval(e.X), f.objectOf(e.X)
	if e.Type == nil || o == nil || !isEnvelope(f.info.TypeOf(e.Type)) {
		return nil
	}
	matches := func(a *atom) bool { return types.Identical(a.typ, f.info.TypeOf(e.Type)) }
	f.scope(o).vars[o] = slices.DeleteFunc(slices.Clone(x), matches)
	never := value{{fields: map[string]value{"Data": {}}}}
	return never.union(slices.DeleteFunc(slices.Clone(x), func(a *atom) bool { return !matches(a) }))
}

func (f *frame) literal(e *ast.CompositeLit) *atom {
	a := &atom{typ: f.info.TypeOf(e), fields: map[string]value{}}
	if isEnvelope(a.typ) {
		a.fields["Data"] = null()
	}
	s, isStruct := pointee(a.typ).Underlying().(*types.Struct)
	for i, element := range e.Elts {
		switch pair, keyed := element.(*ast.KeyValueExpr); {
		case isStruct && keyed:
			a.fields[types.ExprString(pair.Key)] = f.eval(pair.Value)
		case isStruct:
			a.fields[s.Field(i).Name()] = f.eval(element)
		case keyed:
			v := f.eval(pair.Value)
			for _, key := range f.eval(pair.Key).constStrings() {
				a.fields[key] = v
			}
		default:
			a.elements = append(a.elements, f.eval(element))
		}
	}
	if nameOf(a.typ) == "middleware.Route" {
		f.rows = append(f.rows, maps.Clone(a.fields))
	}
	return a
}

func (f *frame) call(e *ast.CallExpr) []value {
	callee, args := f.info.Types[e.Fun], f.evalList(e.Args)
	if callee.IsType() {
		return args
	}
	sig, ok := callee.Type.Underlying().(*types.Signature)
	if ok && sig.Variadic() && !e.Ellipsis.IsValid() {
		n := sig.Params().Len() - 1
		args = append(args[:n:n], value{{elements: args[n:]}})
	}
	if callee.IsBuiltin() && types.ExprString(e.Fun) == "append" {
		return []value{{{elements: []value{args[0].element(), args[1].element()}}}}
	}
	results := f.apply(f.eval(e.Fun), args)
	if name, ok := e.Fun.(*ast.Ident); ok && results != nil {
		results[0] = results[0].instantiated(f.info.Instances[name].TypeArgs)
	}
	return results
}

// apply calls each function that callee may be.
func (f *frame) apply(callee value, args []value) (results []value) {
	saved := f.optional
	f.optional = saved || len(callee) > 1
	for _, a := range callee {
		if a.function == nil {
			continue
		}
		for i, v := range f.enter(a.function, args) {
			if i == len(results) {
				results = append(results, nil)
			}
			results[i] = results[i].union(v)
		}
	}
	f.optional = saved
	return results
}
