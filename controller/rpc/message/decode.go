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
	of := shapeOf(reflect.TypeFor[T](), 0)
	return func(body []byte, v *T) error {
		if s := (scanner{body}); s.peek() == '{' && s.read(of, reflect.ValueOf(v).Elem()) {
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
	maxDepth   = 16
	maxMembers = 64 // per struct; readStruct tracks fields in a uint64
)

// typeInfo describes how the fast path decodes a type.
type shape struct {
	kind     reflect.Kind // Interface means use UnmarshalJSON; Invalid means fall back
	of       *shape       // the element type of a pointer, map or slice
	members  []member     // set for a struct
	defaults bool
}

type member struct {
	name  []byte
	index []int
	of    *shape
}

func shapeOf(t reflect.Type, depth int) *shape {
	kind, defaults := t.Kind(), reflect.PointerTo(t).Implements(reflect.TypeFor[Defaulter]())
	switch {
	case depth > maxDepth:
	case !defaults && reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()):
		return &shape{kind: reflect.Interface}
	case kind == reflect.Pointer, kind == reflect.Slice, kind == reflect.Map && t.Key() == reflect.TypeFor[string]():
		return &shape{kind: kind, of: shapeOf(t.Elem(), depth+1)}
	case kind == reflect.Struct:
		if members, ok := membersOf(t, depth); ok {
			return &shape{kind: kind, members: members, defaults: defaults}
		}
	}
	return &shape{}
}

// structFields returns the fields of struct type t. ok is false if the fast path cannot decode t,
// because a field lacks a unique JSON name without options, or there are too many fields.
func membersOf(t reflect.Type, depth int) (all []member, ok bool) {
	for _, f := range reflect.VisibleFields(t) {
		name := f.Tag.Get("json")
		switch {
		case f.Anonymous && name == "" && f.Type.Kind() == reflect.Struct: // its promoted fields come next
		case !f.IsExported(), name == "", strings.ContainsAny(name, ",-"), find(all, []byte(name)) >= 0:
			return nil, false
		default:
			all = append(all, member{[]byte(name), f.Index, shapeOf(f.Type, depth+1)})
		}
	}
	return all, len(all) <= maxMembers
}

// findField returns the index of the field with the given ASCII name, ignoring case, or -1.
func find(all []member, name []byte) int {
	return slices.IndexFunc(all, func(m member) bool { return len(m.name) == len(name) && bytes.EqualFold(m.name, name) })
}

// read decodes the next value into v, which must be zero. It returns false if the caller must fall
// back to encoding/json.
func (s *scanner) read(of *shape, v reflect.Value) bool {
	if of.kind == reflect.Interface {
		u, ok := reflect.TypeAssert[json.Unmarshaler](v.Addr())
		text := s.value(0)
		return ok && text != nil && u.UnmarshalJSON(text) == nil
	}
	if of.defaults {
		d, _ := reflect.TypeAssert[Defaulter](v.Addr())
		d.SetDefaults()
	}
	if s.peek() == 'n' {
		return of.kind != reflect.Invalid && s.value(0) != nil
	}
	switch of.kind {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return s.read(of.of, v.Elem())
	case reflect.Struct:
		return s.readStruct(of.members, v)
	case reflect.Map:
		return s.readMap(of.of, v)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 0, 0))
		return s.list('[', ']', func() bool {
			v.Grow(1)
			v.SetLen(v.Len() + 1)
			return s.read(of.of, v.Index(v.Len()-1))
		})
	default:
		return false
	}
}

func (s *scanner) readStruct(members []member, v reflect.Value) bool {
	var seen uint64
	return s.list('{', '}', func() bool {
		name, ok := s.name()
		i := find(members, name)
		switch {
		case !ok:
			return false
		case i < 0:
			return s.value(0) != nil
		case seen&(1<<i) != 0: // duplicate key; encoding/json merges the values
			return false
		}
		seen |= 1 << i
		return s.read(members[i].of, v.FieldByIndex(members[i].index))
	})
}

func (s *scanner) readMap(of *shape, v reflect.Value) bool {
	v.Set(reflect.MakeMap(v.Type()))
	var key, value reflect.Value
	return s.list('{', '}', func() bool {
		if !key.IsValid() {
			key, value = reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		}
		value.SetZero()
		name, ok := s.name()
		if !ok || !s.read(of, value) {
			return false
		}
		key.SetString(string(name))
		v.SetMapIndex(key, value)
		return true
	})
}
