package infer

import (
	"cmp"
	"go/types"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/controller/openapi"
)

type schema = openapi.Schema

// schemas returns a schema for each possibility of v. Literals give more precise schemas than their
// types.
func (p *program) schemas(v value) (all []schema) {
	for _, a := range v {
		t := pointee(a.typ)
		m, isMap := t.Underlying().(*types.Map)
		switch {
		case a.fields == nil:
			add(&all, p.schema(a.typ))
		case isEnvelope(t):
			s, _ := t.Underlying().(*types.Struct)
			properties, required := p.members(s)
			properties["data"] = openapi.AnyOf(p.schemas(a.fields["Data"])...)
			add(&all, openapi.Object(properties, required...))
		case isMap && len(a.fields) > 0:
			properties := map[string]schema{}
			for _, key := range slices.Sorted(maps.Keys(a.fields)) {
				properties[key] = openapi.AnyOf(p.schemas(a.fields[key].as(m.Elem()))...)
			}
			add(&all, openapi.Object(properties))
		case a.typ == t: // not the address of a literal, which is never nil
			add(&all, p.schema(t))
		default:
			add(&all, p.nonNullSchema(t))
		}
	}
	return all
}

// schema describes what encoding/json writes for a type.
func (p *program) schema(t types.Type) schema {
	s := p.nonNullSchema(t)
	switch t.Underlying().(type) {
	case *types.Pointer, *types.Slice, *types.Map:
		if name, ok := s["type"].(string); ok {
			s["type"] = []string{name, "null"}
		} else if len(s) > 0 {
			return openapi.AnyOf(s, openapi.Typed("null"))
		}
	}
	return s
}

// nonNullSchema is like schema, for values that are not nil.
func (p *program) nonNullSchema(t types.Type) schema {
	t = types.Unalias(pointee(t))
	switch name := nameOf(t); {
	case p.declared.Types[name] != nil && p.named[name] == nil:
		return reference(name)
	case name == "jsontext.Value" && p.rendered != nil: // json.RawMessage
		return maps.Clone(p.rendered)
	case hasMethod(t, "MarshalJSON"):
		return schema{}
	case hasMethod(t, "MarshalText"), name == "[]byte":
		return openapi.Typed("string")
	}
	switch u := t.Underlying().(type) {
	case *types.Basic:
		s := basic(u)
		if values := constantsOf(t); len(values) > 0 {
			s[enumKeyword] = values
		}
		return s
	case *types.Map:
		return schema{"type": "object", "additionalProperties": p.schema(u.Elem())}
	case interface{ Elem() types.Type }:
		return schema{"type": "array", "items": p.schema(u.Elem())}
	case *types.Struct:
		return p.object(t, u)
	default:
		return schema{}
	}
}

// object describes a struct. A package-level type with a unique name is described once and then
// referenced.
func (p *program) object(t types.Type, s *types.Struct) schema {
	name := nameOf(t)
	if n, ok := t.(*types.Named); !ok || n.TypeArgs() != nil || n.Obj().Parent() != n.Obj().Pkg().Scope() || cmp.Or(p.named[name], t) != t {
		properties, required := p.members(s)
		return openapi.Object(properties, required...)
	}
	if p.named[name] == nil {
		p.named[name] = t
		properties, required := p.members(s)
		p.found.Schemas[name] = openapi.Object(properties, required...)
	}
	return reference(name)
}

// inputSchema describes the JSON that encoding/json accepts for a type. No member is required.
func (p *program) inputSchema(t types.Type) schema {
	switch u := t.Underlying().(type) {
	case *types.Struct:
		properties, _ := p.members(u)
		return openapi.Object(properties)
	case *types.Slice:
		return schema{"type": "array", "items": p.inputSchema(u.Elem())}
	default:
		return p.nonNullSchema(t)
	}
}

func (p *program) members(s *types.Struct) (properties map[string]schema, required []string) {
	properties = map[string]schema{}
	var embedded []types.Type
	for i := range s.NumFields() {
		f := s.Field(i)
		tag := reflect.StructTag(s.Tag(i))
		tagged, options, _ := strings.Cut(tag.Get("json"), ",")
		_, isStruct := pointee(f.Type()).Underlying().(*types.Struct)
		switch name := cmp.Or(tagged, f.Name()); {
		case f.Embedded() && isStruct && tagged == "":
			embedded = append(embedded, embeddedType(f.Type(), tag))
		case !f.Exported(), name == "-":
		case strings.Contains(options, "string"):
			properties[name] = openapi.Typed("string")
		case strings.Contains(options, "omit"):
			properties[name] = annotated(p.nonNullSchema(f.Type()), tag)
		default:
			properties[name], required = annotated(p.schema(f.Type()), tag), append(required, name)
		}
	}
	for _, t := range embedded {
		inner, _ := pointee(t).Underlying().(*types.Struct)
		promoted, always := p.members(inner)
		required = append(required, slices.DeleteFunc(always, func(name string) bool { return pointee(t) != t || properties[name] != nil })...)
		maps.Copy(promoted, properties)
		properties = promoted
	}
	return properties, required
}

func basic(b *types.Basic) schema {
	switch info := b.Info(); {
	case b.Kind() == types.Int64, b.Kind() == types.Uint64:
		return schema{"type": "integer", "format": "int64"}
	case info&types.IsInteger != 0:
		return openapi.Typed("integer")
	case info&types.IsFloat != 0:
		return openapi.Typed("number")
	case info&types.IsBoolean != 0:
		return openapi.Typed("boolean")
	case info&types.IsString != 0:
		return openapi.Typed("string")
	default:
		return openapi.Typed("null")
	}
}

func reference(name string) schema { return schema{"$ref": "#/components/schemas/" + name} }

func hasMethod(t types.Type, name string) bool {
	m, _, _ := types.LookupFieldOrMethod(t, true, nil, name)
	return m != nil
}

func pointee(t types.Type) types.Type {
	if p, ok := t.(*types.Pointer); ok {
		return p.Elem()
	}
	return t
}
