package openapi

import (
	"cmp"
	_ "embed"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
)

//go:embed handlers.json
var handlersJSON []byte

// annotations matches the keywords of handlers.json that only the console's types use. Keys are
// sorted, so these keywords never come first in a schema.
var annotations = regexp.MustCompile(`,"x-nullable":true|,"x-enum":\[[^]]*\]`)

// Schema is a JSON Schema.
type Schema = map[string]any

// Handlers is the content of handlers.json.
type Handlers struct {
	Routes  map[string]*Handler `json:"routes"` // keyed by method and path, as declared in the route table
	Schemas map[string]Schema   `json:"schemas"`
}

// Handler describes the inputs and responses of a route's handler.
type Handler struct {
	Params   map[string]Schema `json:"params,omitempty"`
	Required []string          `json:"required,omitempty"`
	Headers  []string          `json:"headers,omitempty"`
	Files    []string          `json:"files,omitempty"`
	Body     Schema            `json:"body,omitzero"` // JSON request body

	Values []Schema            `json:"values,omitempty"` // return values, which the route's dialect encodes
	Data   []Schema            `json:"data,omitempty"`   // data of envelopes that the handler builds itself
	Raw    map[string][]Schema `json:"raw,omitempty"`    // complete responses, by media type
}

// Of returns the handler of a route, or nil if it is unknown. An entry keyed "* /suffix" wraps the
// handler of the path without that suffix: the result has the parameters of both, and the responses
// of the wrapper.
func (hs *Handlers) Of(method, path string) *Handler {
	direct := cmp.Or(hs.Routes[method+" "+path], hs.Routes[method+" "+strings.TrimPrefix(path, dialect.ExtPath)])
	if direct != nil || path == "" { // an empty path ends the recursion
		return direct
	}
	cut := strings.LastIndexByte(path, '/')
	inner := hs.Of(method, path[:cut])
	outer := hs.Routes["* "+path[cut:]]
	if inner == nil || outer == nil {
		return nil
	}
	h := *inner
	h.Values, h.Data, h.Raw = outer.Values, outer.Data, outer.Raw
	h.Params = map[string]Schema{}
	maps.Copy(h.Params, outer.Params)
	maps.Copy(h.Params, inner.Params)
	return &h
}

// AnyOf returns a schema that matches any of the given schemas. Duplicates are removed.
func AnyOf(all ...Schema) Schema {
	var distinct []Schema
	for _, s := range all {
		if !slices.ContainsFunc(distinct, func(d Schema) bool { return reflect.DeepEqual(d, s) }) {
			distinct = append(distinct, s)
		}
	}
	switch len(distinct) {
	case 0:
		return Schema{}
	case 1:
		return distinct[0]
	default:
		return Schema{"anyOf": distinct}
	}
}

// Typed returns the schema of all values of a JSON type.
func Typed(name string) Schema { return Schema{"type": name} }

// Object returns the schema of an object.
func Object(properties map[string]Schema, required ...string) Schema {
	s := Schema{"type": "object", "properties": properties}
	if len(required) > 0 {
		s["required"] = required
	}
	return s
}
