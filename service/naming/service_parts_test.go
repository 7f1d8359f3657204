package naming

import (
	"path"
	"reflect"
	"slices"
	"testing"
)

// reachableTypes adds typ and the types in its fields, elements and signatures to found, each with
// the route that leads to it.
func reachableTypes(found map[reflect.Type]string, typ reflect.Type, route string) {
	if _, seen := found[typ]; seen {
		return
	}
	found[typ] = route
	switch typ.Kind() {
	case reflect.Struct:
		for f := range typ.Fields() {
			reachableTypes(found, f.Type, route+"."+f.Name)
		}
	case reflect.Interface:
		for m := range typ.Methods() {
			reachableTypes(found, m.Type, route+"."+m.Name)
		}
	case reflect.Func:
		for _, param := range slices.AppendSeq(slices.Collect(typ.Ins()), typ.Outs()) {
			reachableTypes(found, param, route+"()")
		}
	case reflect.Map:
		reachableTypes(found, typ.Key(), route)
		fallthrough
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Chan:
		reachableTypes(found, typ.Elem(), route)
	default:
	}
}

func TestServicePartsAreSeparate(t *testing.T) {
	forbidden := map[string][]string{ // types and packages, by field of Service
		"ephemeral":  {"persistence", "raftlog", "records", "sql"},
		"persistent": {"persistence.DB", "naming.ephemeralService", "naming.overrideService"},
		"overrides":  {"persistence.DB", "naming.ephemeralService", "naming.persistentService"},
	}
	for part := range reflect.TypeFor[Service]().Fields() {
		names := slices.Concat(forbidden[part.Name], []string{"naming.Service", "naming.Options"})
		delete(forbidden, part.Name)
		found := map[reflect.Type]string{}
		reachableTypes(found, part.Type, part.Name)
		for typ, route := range found {
			if slices.Contains(names, typ.String()) || slices.Contains(names, path.Base(typ.PkgPath())) {
				t.Errorf("%s must not reach %s", route, typ)
			}
		}
	}
	for name := range forbidden {
		t.Errorf("Service has no field %s", name)
	}
}
