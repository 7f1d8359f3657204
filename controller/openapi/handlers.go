package openapi

import (
	"cmp"
	_ "embed"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
)

//go:embed handlers.json
var inferred []byte

// Schema is a JSON Schema.
type Schema = map[string]any

// Handlers is the content of handlers.json.
type Handlers struct {
	Routes  map[string]*Handler `json:"routes"` // by method and path, as their row has them
	Schemas map[string]Schema   `json:"schemas"`
}

// Handler is what the handler of a route reads and returns.
type Handler struct {
	Params   map[string]Schema `json:"params,omitempty"`
	Required []string          `json:"required,omitempty"`
	Headers  []string          `json:"headers,omitempty"`
	Files    []string          `json:"files,omitempty"`
	Body     Schema            `json:"body,omitzero"` // in JSON

	Values []Schema            `json:"values,omitempty"` // which the dialect writes
	Data   []Schema            `json:"data,omitempty"`   // of an envelope that the handler makes itself
	Raw    map[string][]Schema `json:"raw,omitempty"`    // whole answers, by media type
}

// Of returns the handler of a route, nil if it is unknown. One under "* /ending" wraps the
// handler of the path without that ending: it reads what both read, and has its own answers.
func (all *Handlers) Of(method, path string) *Handler {
	if h := cmp.Or(all.Routes[method+" "+path], all.Routes[method+" "+strings.TrimPrefix(path, dialect.ExtPath)]); h != nil || path == "" {
		return h
	}
	cut := strings.LastIndexByte(path, '/')
	inner, outer := all.Of(method, path[:cut]), all.Routes["* "+path[cut:]]
	if inner == nil || outer == nil {
		return nil
	}
	h := *inner
	h.Params, h.Values, h.Data, h.Raw = map[string]Schema{}, outer.Values, outer.Data, outer.Raw
	maps.Copy(h.Params, outer.Params)
	maps.Copy(h.Params, inner.Params)
	return &h
}

// AnyOf returns the schema of values that match one of these.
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
