package message

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strings"
)

// Defaulter is implemented by structs that have defaults for omitted fields. Their UnmarshalJSON
// must only call SetDefaults and decode the fields, because the fast path bypasses it.
type Defaulter interface{ SetDefaults() }

// Decoder returns a function that decodes the JSON value at the start of body into a zero T. Like
// Jackson, it ignores trailing data.
//
// A fast path decodes typical SDK objects in one pass, in half the time of encoding/json. Unusual
// and invalid input falls back to encoding/json, so the result is always the same.
func Decoder[T any]() func(body []byte, v *T) error {
	info := newTypeInfo(reflect.TypeFor[T](), 0)
	return func(body []byte, v *T) error {
		if s := (scanner{body}); s.peek() == '{' && s.read(info, reflect.ValueOf(v).Elem()) {
			return nil
		}
		*v = *new(T)
		err := json.Unmarshal(body, v)
		if _, ok := errors.AsType[*json.SyntaxError](err); ok { // may be trailing data; a Decoder allows that, but copies the body
			err = json.NewDecoder(bytes.NewReader(body)).Decode(v)
		}
		return err
	}
}

// Limits of the fast path.
const (
	maxDepth  = 16
	maxFields = 64 // per struct; readStruct tracks fields in a uint64
)

// typeInfo describes how the fast path decodes a type.
type typeInfo struct {
	kind        reflect.Kind // Interface means use UnmarshalJSON; Invalid means fall back
	elem        *typeInfo    // the element type of a pointer, map or slice
	fields      []fieldInfo  // set for a struct
	hasDefaults bool
}

type fieldInfo struct {
	name  []byte
	index []int
	info  *typeInfo
}

func newTypeInfo(t reflect.Type, depth int) *typeInfo {
	kind := t.Kind()
	hasDefaults := reflect.PointerTo(t).Implements(reflect.TypeFor[Defaulter]())
	switch {
	case depth > maxDepth: // too deep for the fast path
	case !hasDefaults && reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()):
		return &typeInfo{kind: reflect.Interface}
	case kind == reflect.Pointer, kind == reflect.Slice, kind == reflect.Map && t.Key() == reflect.TypeFor[string]():
		return &typeInfo{kind: kind, elem: newTypeInfo(t.Elem(), depth+1)}
	case kind == reflect.Struct:
		if fields, ok := structFields(t, depth); ok {
			return &typeInfo{kind: kind, fields: fields, hasDefaults: hasDefaults}
		}
	}
	return &typeInfo{} // the kind Invalid, which makes read fall back
}

// structFields returns the fields of struct type t. ok is false if the fast path cannot decode t,
// because a field lacks a unique JSON name without options, or there are too many fields.
func structFields(t reflect.Type, depth int) (fields []fieldInfo, ok bool) {
	for _, f := range reflect.VisibleFields(t) {
		name := f.Tag.Get("json")
		switch {
		case f.Anonymous && name == "" && f.Type.Kind() == reflect.Struct: // its promoted fields come next
		case !f.IsExported(), name == "", strings.ContainsAny(name, ",-"), findField(fields, []byte(name)) >= 0:
			return nil, false
		default:
			fields = append(fields, fieldInfo{[]byte(name), f.Index, newTypeInfo(f.Type, depth+1)})
		}
	}
	return fields, len(fields) <= maxFields
}

// findField returns the index of the field with the given ASCII name, ignoring case, or -1.
func findField(fields []fieldInfo, name []byte) int {
	return slices.IndexFunc(fields, func(m fieldInfo) bool { return len(m.name) == len(name) && bytes.EqualFold(m.name, name) })
}

// read decodes the next value into v, which must be zero. It returns false if the caller must fall
// back to encoding/json.
func (s *scanner) read(info *typeInfo, v reflect.Value) bool {
	if info.kind == reflect.Interface {
		u, ok := reflect.TypeAssert[json.Unmarshaler](v.Addr())
		text := s.scanValue(0)
		return ok && text != nil && u.UnmarshalJSON(text) == nil
	}
	if info.hasDefaults {
		d, _ := reflect.TypeAssert[Defaulter](v.Addr())
		d.SetDefaults()
	}
	if s.peek() == 'n' { // null leaves v as it is
		return info.kind != reflect.Invalid && s.scanValue(0) != nil
	}
	switch info.kind {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return s.read(info.elem, v.Elem())
	case reflect.Struct:
		return s.readStruct(info.fields, v)
	case reflect.Map:
		return s.readMap(info.elem, v)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 0, 0))
		return s.scanList('[', ']', func() bool {
			v.Grow(1)
			v.SetLen(v.Len() + 1)
			return s.read(info.elem, v.Index(v.Len()-1))
		})
	default:
		return false
	}
}

func (s *scanner) readStruct(fields []fieldInfo, v reflect.Value) bool {
	var seen uint64 // bit i is set once fields[i] has been read
	return s.scanList('{', '}', func() bool {
		name, ok := s.scanKey()
		i := findField(fields, name)
		switch {
		case !ok:
			return false
		case i < 0: // skip an unknown field
			return s.scanValue(0) != nil
		case seen&(1<<i) != 0: // duplicate key; encoding/json merges the values
			return false
		}
		seen |= 1 << i
		return s.read(fields[i].info, v.FieldByIndex(fields[i].index))
	})
}

func (s *scanner) readMap(info *typeInfo, v reflect.Value) bool {
	v.Set(reflect.MakeMap(v.Type()))
	var key, value reflect.Value
	return s.scanList('{', '}', func() bool {
		if !key.IsValid() {
			key, value = reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		}
		value.SetZero()
		name, ok := s.scanKey()
		if !ok || !s.read(info, value) {
			return false
		}
		key.SetString(string(name))
		v.SetMapIndex(key, value)
		return true
	})
}
