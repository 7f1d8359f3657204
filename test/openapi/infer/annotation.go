package infer

import (
	"go/constant"
	"go/types"
	"reflect"
	"strings"
)

// These keywords refine the console's types. The OpenAPI document omits them, so that clients that
// are generated from it accept the values that later releases add.
const (
	enumKeyword     = "x-enum"
	nullableKeyword = "x-nullable"
)

// annotated adds the struct tags enum and nullable to the schema of a field. For a slice or a map,
// enum lists the values of the elements.
func annotated(s schema, tag reflect.StructTag) schema {
	if tag.Get("nullable") == "true" {
		s[nullableKeyword] = true
	}
	if values, ok := tag.Lookup("enum"); ok {
		elementOf(s)[enumKeyword] = strings.Split(values, ",")
	}
	return s
}

// embeddedType returns the type of an embedded field. The tag nullable:"false" states that a
// pointer is never nil, so that its members are always present.
func embeddedType(t types.Type, tag reflect.StructTag) types.Type {
	if tag.Get("nullable") == "false" {
		return pointee(t)
	}
	return t
}

// elementOf returns the schema of the elements of an array or a map, or else s itself.
func elementOf(s schema) schema {
	for _, key := range []string{"items", "additionalProperties"} {
		if element, ok := s[key].(schema); ok {
			return element
		}
	}
	return s
}

// constantsOf returns the values of the exported constants of a named string type.
func constantsOf(t types.Type) (values []string) {
	named, ok := t.(*types.Named)
	if !ok {
		return nil
	}
	scope := named.Obj().Pkg().Scope()
	for _, name := range scope.Names() {
		c, ok := scope.Lookup(name).(*types.Const)
		if ok && c.Exported() && types.Identical(c.Type(), t) && c.Val().Kind() == constant.String {
			values = append(values, constant.StringVal(c.Val()))
		}
	}
	return values
}
