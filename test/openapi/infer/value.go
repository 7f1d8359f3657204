package infer

import (
	"go/ast"
	"go/constant"
	"go/types"
	"slices"
)

// value is all that an expression may be. nil is unknown; an empty one is the result of a
// call that always fails.
type value []*atom

// atom is one thing that an expression may be. A pointer is not told from what it points to.
type atom struct {
	typ      types.Type
	constant constant.Value
	function *function
	fields   map[string]value // of a literal struct or map
	elements []value          // of a literal slice
	encoded  value            // of bytes: what they are the JSON of
}

// function is something to call.
type function struct {
	name     string // package.Func or package.Type.Method
	object   *types.Func
	decl     *ast.FuncDecl
	receiver value
	literal  *ast.FuncLit
	outer    *frame   // of a literal
	bases    []string // of a result of middleware.Below
}

func null() value { return value{{typ: types.Typ[types.UntypedNil]}} }

func text(s string) value {
	return value{{typ: types.Typ[types.String], constant: constant.MakeString(s)}}
}

func stringSlice(all []string, suffix string) value {
	slice := &atom{}
	for _, s := range all {
		slice.elements = append(slice.elements, text(s+suffix))
	}
	return value{slice}
}

// instantiated replaces Page[T] in the result of a generic function by what T is in a call.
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

func (v value) or(w value) value {
	all := append(value{}, v...)
	for _, a := range w {
		if !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	return all
}

// as returns v as the value of an expression of type t. Only an interface keeps dynamic types.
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

// texts returns the constant strings among v.
func (v value) texts() (all []string) {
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
		all = all.or(a.fields[name])
	}
	return all
}

// element returns the known elements of a slice as one value.
func (v value) element() (all value) {
	for _, a := range v {
		for _, e := range a.elements {
			all = all.or(e)
		}
	}
	return all
}

func isEnvelope(t types.Type) bool {
	return nameOf(t) == "dialect.Result" || nameOf(t) == "dialect.RestResult"
}

func isError(t types.Type) bool { return t == types.Universe.Lookup("error").Type() }
