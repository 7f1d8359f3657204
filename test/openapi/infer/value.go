package infer

import (
	"go/ast"
	"go/constant"
	"go/types"
	"slices"
)

// value is the set of possible values of an expression. nil means unknown. An empty set is the
// result of a call that always fails.
type value []*atom

// atom is one possible value of an expression. Pointers are not distinguished from their targets.
type atom struct {
	typ      types.Type
	constant constant.Value
	function *function
	fields   map[string]value // set for a struct or map literal
	elements []value          // set for a slice literal
	encoded  value            // for JSON bytes, the value that they encode
}

// function is a callable value.
type function struct {
	name     string // package.Func or package.Type.Method
	object   *types.Func
	decl     *ast.FuncDecl
	receiver value
	literal  *ast.FuncLit
	outer    *frame   // the enclosing frame of a function literal
	bases    []string // path prefixes, for a result of middleware.Below
}

func null() value { return value{{typ: types.Typ[types.UntypedNil]}} }

func stringValue(s string) value {
	return value{{typ: types.Typ[types.String], constant: constant.MakeString(s)}}
}

func stringSlice(all []string, suffix string) value {
	slice := &atom{}
	for _, s := range all {
		slice.elements = append(slice.elements, stringValue(s+suffix))
	}
	return value{slice}
}

// instantiated substitutes a call's type arguments in a generic result such as Page[T].
func (v value) instantiated(args *types.TypeList) value {
	v = slices.Clone(v)
	for i, a := range v {
		if n, ok := a.typ.(*types.Named); ok && n.TypeArgs().Len() == 1 {
			if p, ok := n.TypeArgs().At(0).(*types.TypeParam); ok && p.Index() < args.Len() {
				t, _ := types.Instantiate(nil, n.Origin(), []types.Type{args.At(p.Index())}, false) // fails only if it validates
				v[i] = &atom{typ: t}
			}
		}
	}
	return v
}

func (v value) union(w value) value {
	all := append(value{}, v...)
	for _, a := range w {
		if !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	return all
}

// as converts v to the static type t. Only an interface type preserves the dynamic types.
func (v value) as(t types.Type) value {
	switch {
	case t == nil, v != nil && types.IsInterface(t):
		return v
	case len(v) == 0:
		return value{{typ: t}}
	}
	v = slices.Clone(v)
	for i, a := range v {
		if a.typ != t {
			v[i] = new(*a)
			v[i].typ = t
		}
	}
	return v
}

// constStrings returns the constant strings in v.
func (v value) constStrings() (all []string) {
	for _, a := range v {
		if a.constant != nil && a.constant.Kind() == constant.String {
			all = append(all, constant.StringVal(a.constant))
		}
	}
	return all
}

func (v value) field(name string) value {
	all := value{}
	for _, a := range v {
		if a.fields[name] == nil {
			return nil
		}
		all = all.union(a.fields[name])
	}
	return all
}

// element returns the known elements of a slice as one value.
func (v value) element() (all value) {
	for _, a := range v {
		for _, e := range a.elements {
			all = all.union(e)
		}
	}
	return all
}

func isEnvelope(t types.Type) bool {
	return nameOf(t) == "dialect.Result" || nameOf(t) == "dialect.RestResult"
}

func isError(t types.Type) bool { return t == types.Universe.Lookup("error").Type() }
