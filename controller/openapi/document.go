package openapi

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"unicode"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/middleware"
)

type object = map[string]any

const (
	mediaJSON = "application/json"
	mediaText = "text/plain"
)

// render returns the document.
func (d Deps) render() ([]byte, error) {
	var known Handlers
	if err := json.Unmarshal(inferred, &known); err != nil {
		return nil, err
	}
	paths := map[string]object{}
	for _, r := range d.Table() {
		if strings.Contains(r.Path, "*") { // OpenAPI has no wildcards; these refuse what Pharos lacks
			continue
		}
		h := known.Of(r.Method, r.Path)
		method := strings.ToLower(strings.Replace(r.Method, middleware.Any, http.MethodGet, 1))
		path, variables := template(r.Path)
		if paths[path] == nil {
			paths[path] = object{}
		}
		paths[path][method] = operation(method, r, h, variables)
	}
	return dialect.JSON(object{
		"openapi": "3.1.0",
		"info": object{
			"title": "Pharos", "version": d.Version,
			"description": "The HTTP APIs of Nacos 1 to 3, and the additions of Pharos. Every parameter can be in the query or in a form.",
		},
		"servers":    []object{{"url": cmp.Or(d.ContextPath, "/")}},
		"paths":      paths,
		"components": components(known.Schemas),
	})
}

func components(schemas map[string]Schema) object {
	text := Typed("string")
	page := Object(map[string]Schema{"timestamp": text, "status": Typed("integer"), "error": text, "message": text, "path": text}, "status")
	failure := Object(map[string]Schema{
		"code": Typed("integer"), "message": text, "data": {}, "error": Object(map[string]Schema{"key": text, "params": Typed("object")}),
	}, "code", "message")
	return object{
		"schemas": schemas,
		"responses": object{"Error": object{
			"description": "A refusal or a failure.",
			"content":     object{mediaJSON: object{"schema": AnyOf(failure, page)}, mediaText: object{"schema": text}},
		}},
		"securitySchemes": object{
			"bearer":      object{"type": "http", "scheme": "bearer", "bearerFormat": "JWT", "description": "The accessToken of POST /v3/auth/user/login."},
			"accessToken": object{"type": "apiKey", "in": "query", "name": "accessToken"},
			"basic":       object{"type": "http", "scheme": "basic"},
		},
	}
}

// template converts a path of Gin, and returns its variables as parameters.
func template(path string) (_ string, variables []object) {
	parts := strings.Split(path, "/")
	for i, part := range parts {
		if name, ok := strings.CutPrefix(part, ":"); ok {
			parts[i], variables = "{"+name+"}", append(variables, parameter("path", name, Typed("string"), true))
		}
	}
	return strings.Join(parts, "/"), variables
}

func parameter(in, name string, s Schema, required bool) object {
	p := object{"in": in, "name": name, "schema": s}
	if required {
		p["required"] = true
	}
	return p
}

// operation describes a route. h is nil if nothing is known of its handler.
func operation(method string, r *middleware.Route, h *Handler, params []object) object {
	op := object{"operationId": method + camel(r.Path), "tags": []string{tag(r.Path)}, "description": permissions(r), "security": security(&r.Access)}
	if h == nil {
		h, op["x-undescribed"] = &Handler{Raw: map[string][]Schema{"*/*": nil}}, true
	}
	switch {
	case h.Body != nil:
		params = append(params, h.query()...)
		op["requestBody"] = object{"content": object{mediaJSON: object{"schema": h.Body}}}
	case method == "get", method == "delete":
		params = append(params, h.query()...)
	case len(h.Params)+len(h.Files) > 0:
		op["requestBody"] = object{"content": h.forms(), "required": len(h.Required) > 0}
	}
	for _, name := range h.Headers {
		params = append(params, parameter("header", name, Typed("string"), false))
	}
	if r.Ours && method != "get" { // see middleware.Console
		params = append(params, parameter("header", "X-Console", Schema{"type": "string", "enum": []string{"1"}}, true))
	}
	if params != nil {
		op["parameters"] = params
	}
	responses := object{"default": object{"$ref": "#/components/responses/Error"}}
	if content := h.answers(enveloped(r.Dialect)); len(content) > 0 {
		responses["200"] = object{"description": "OK", "content": content}
	}
	op["responses"] = responses
	return op
}

func (h *Handler) query() (params []object) {
	for _, name := range slices.Sorted(maps.Keys(h.Params)) {
		params = append(params, parameter("query", name, h.Params[name], slices.Contains(h.Required, name)))
	}
	return params
}

func (h *Handler) forms() object {
	content := object{}
	if len(h.Params) > 0 {
		content["application/x-www-form-urlencoded"] = object{"schema": Object(h.Params, h.Required...)}
	}
	if len(h.Files) > 0 {
		parts := map[string]Schema{}
		maps.Copy(parts, h.Params)
		for _, name := range h.Files {
			parts[name] = Schema{"type": "string", "format": "binary", "contentMediaType": "application/octet-stream"}
		}
		content["multipart/form-data"] = object{"schema": Object(parts, h.Required...)}
	}
	return content
}

func (h *Handler) answers(wrapped bool) object {
	byMedia, values, data := map[string][]Schema{}, h.Values, h.Data
	if wrapped {
		values, data = nil, slices.Concat(values, data)
	}
	if len(data) > 0 {
		byMedia[mediaJSON] = []Schema{envelope(AnyOf(data...))}
	}
	for _, s := range values {
		media := mediaJSON
		if s["type"] == "string" {
			media = mediaText
		}
		byMedia[media] = append(byMedia[media], s)
	}
	for media, all := range h.Raw {
		byMedia[media] = append(byMedia[media], all...)
	}
	content := object{}
	for media, all := range byMedia {
		content[media] = object{"schema": AnyOf(all...)}
	}
	return content
}

// envelope returns the schema of a dialect.Result around data.
func envelope(data Schema) Schema {
	return Object(map[string]Schema{"code": Typed("integer"), "message": Typed("string"), "data": data}, "code", "message", "data")
}

// enveloped reports whether a dialect writes values inside a dialect.Result.
func enveloped(d middleware.Dialect) bool {
	return slices.ContainsFunc([]middleware.Dialect{dialect.V2, dialect.V2cs, dialect.V2Catalog, dialect.V3, dialect.V3Auth, dialect.V3Client},
		func(e middleware.Dialect) bool { return reflect.ValueOf(e).Pointer() == reflect.ValueOf(d).Pointer() })
}

func security(a *middleware.Access) []map[string][]string {
	all := []map[string][]string{{"bearer": {}}, {"accessToken": {}}}
	switch {
	case a.Class == middleware.Public:
		return all[:0]
	case a.Basic:
		return append(all, map[string][]string{"basic": {}})
	default:
		return all
	}
}

func permissions(r *middleware.Route) string {
	lines := []string{"Needs " + permission(&r.Access) + "."}
	for _, v := range r.Variants {
		lines = append(lines, "With `"+v.Param+"="+v.Value+"` it is another operation, which needs "+permission(&v.Access)+".")
	}
	return strings.Join(lines, "\n\n")
}

func permission(a *middleware.Access) string {
	text := "the permission to read `" + a.Resource + "`"
	if a.Action == middleware.Write {
		text = "the permission to write `" + a.Resource + "`"
	}
	if a.Discovery {
		text += " or `discovery`"
	}
	switch {
	case a.Class == middleware.Public:
		return "no login"
	case a.Self:
		text = "a login"
	case a.Each:
		text += " for each item"
	}
	if a.Class == middleware.Client {
		return text + ", if `nacos.core.auth.enabled` is set"
	}
	return text + ", once there is an administrator"
}

// tag returns the group of a path, such as v1/ns or v3/admin/cs.
func tag(path string) string {
	switch parts := strings.Split(path[1:], "/"); parts[0] {
	case "v1", "v2":
		return strings.Join(parts[:min(2, len(parts))], "/")
	case "v3":
		return strings.Join(parts[:min(3, len(parts))], "/")
	default:
		return "server"
	}
}

func camel(path string) string {
	var b strings.Builder
	for word := range strings.FieldsFuncSeq(strings.ReplaceAll(path, ":", "by/"), unicode.IsPunct) {
		b.WriteString(strings.ToUpper(word[:1]) + word[1:])
	}
	return b.String()
}
