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

	"github.com/pharos-registry/pharos/controller"
	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/middleware"
)

type object = map[string]any

const (
	mediaJSON = "application/json"
	mediaText = "text/plain"
)

// render returns the OpenAPI document as JSON.
func (d Deps) render() ([]byte, error) {
	var known Handlers
	if err := json.Unmarshal(annotations.ReplaceAll(handlersJSON, nil), &known); err != nil {
		return nil, err
	}
	docs, err := parseDescriptions(controller.Descriptions())
	if err != nil {
		return nil, err
	}
	paths := map[string]object{}
	for _, r := range d.Table() {
		if isStub(r.Path) {
			continue
		}
		h, doc := known.Of(r.Method, r.Path), docs.operation(r.Method, r.Path)
		method := strings.ToLower(strings.Replace(r.Method, middleware.Any, http.MethodGet, 1))
		path, variables := pathTemplate(r.Path)
		if paths[path] == nil {
			paths[path] = object{}
		}
		paths[path][method] = operation(method, r, h, cmp.Or(doc, &section{}), variables)
	}
	subjects := make([]object, len(docs.subjects))
	for i, s := range docs.subjects {
		subjects[i] = object{"name": s.title, "description": s.description()}
	}
	return dialect.JSON(object{
		"openapi": "3.1.0",
		"info": object{
			"title": "Pharos", "version": d.Version,
			"description": docs.common.description(),
		},
		"servers":    []object{{"url": cmp.Or(d.ContextPath, "/")}},
		"tags":       subjects,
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
			"description": "The request was rejected or failed.",
			"content":     object{mediaJSON: object{"schema": AnyOf(failure, page)}, mediaText: object{"schema": text}},
		}},
		"securitySchemes": object{
			"bearer":      object{"type": "http", "scheme": "bearer", "bearerFormat": "JWT", "description": "The accessToken from POST /v3/auth/user/login, or a named token."},
			"accessToken": object{"type": "apiKey", "in": "query", "name": "accessToken"},
			"basic":       object{"type": "http", "scheme": "basic"},
		},
	}
}

// pathTemplate converts a Gin path to an OpenAPI path template, and returns the names of its
// variables.
func pathTemplate(path string) (_ string, variables []string) {
	parts := strings.Split(path, "/")
	for i, part := range parts {
		if name, ok := strings.CutPrefix(part, ":"); ok {
			parts[i] = "{" + name + "}"
			variables = append(variables, name)
		}
	}
	return strings.Join(parts, "/"), variables
}

func parameter(doc *section, in, name string, s Schema, required bool) object {
	p := object{"in": in, "name": name, "description": doc.paramText(name), "schema": s}
	if required {
		p["required"] = true
	}
	return p
}

// operation builds the OpenAPI operation for a route. h is nil if handlers.json has no entry for
// the route.
func operation(method string, r *middleware.Route, h *Handler, doc *section, variables []string) object {
	op := object{
		"operationId": method + camelCase(r.Path), "tags": tags(r.Path, doc), "security": securityRequirements(&r.Access),
		"summary": doc.title, "description": strings.TrimSpace(doc.description() + "\n\n" + describeRoutePermissions(r)),
	}
	if h == nil {
		h = &Handler{Raw: map[string][]Schema{"*/*": nil}} // any response
		op["x-undescribed"] = true
	}
	h = h.withExtra(doc)
	var params []object
	for _, name := range variables {
		params = append(params, parameter(doc, "path", name, Typed("string"), true))
	}
	switch {
	case h.Body != nil:
		params = append(params, h.queryParams(doc)...)
		op["requestBody"] = object{"description": doc.paramText(bodyParam), "content": object{mediaJSON: object{"schema": h.Body}}}
	case method == "get", method == "delete":
		params = append(params, h.queryParams(doc)...)
	case len(h.Params)+len(h.Files) > 0:
		op["requestBody"] = object{"content": h.formContent(doc), "required": len(h.Required) > 0}
	}
	for _, name := range h.Headers {
		params = append(params, parameter(doc, "header", name, Typed("string"), false))
	}
	if r.Ours && method != "get" { // see middleware.Console
		params = append(params, parameter(doc, "header", "X-Console", Schema{"type": "string", "enum": []string{"1"}}, true))
	}
	if params != nil {
		op["parameters"] = params
	}
	responses := object{"default": object{"$ref": "#/components/responses/Error"}}
	if content := h.responseContent(usesEnvelope(r.Dialect)); len(content) > 0 {
		responses["200"] = object{"description": "OK", "content": content}
	}
	op["responses"] = responses
	return op
}

// withExtra returns a copy of h, extended with the parameters that doc declares and h lacks.
func (h *Handler) withExtra(doc *section) *Handler {
	all := *h
	all.Params = map[string]Schema{}
	for _, p := range doc.params {
		for _, name := range p.extra {
			all.Params[name] = Typed("string")
		}
	}
	maps.Copy(all.Params, h.Params)
	return &all
}

func (h *Handler) queryParams(doc *section) (params []object) {
	for _, name := range slices.Sorted(maps.Keys(h.Params)) {
		params = append(params, parameter(doc, "query", name, h.Params[name], slices.Contains(h.Required, name)))
	}
	return params
}

func (h *Handler) formContent(doc *section) object {
	content, fields := object{}, map[string]Schema{}
	for name, s := range h.Params {
		fields[name] = Schema{"description": doc.paramText(name)}
		maps.Copy(fields[name], s)
	}
	if len(h.Params) > 0 {
		content["application/x-www-form-urlencoded"] = object{"schema": Object(fields, h.Required...)}
	}
	if len(h.Files) > 0 {
		parts := maps.Clone(fields)
		for _, name := range h.Files {
			parts[name] = Schema{"type": "string", "format": "binary", "contentMediaType": "application/octet-stream", "description": doc.paramText(name)}
		}
		content["multipart/form-data"] = object{"schema": Object(parts, h.Required...)}
	}
	return content
}

// responseContent returns the schemas of a successful response, by media type. wrapped is true if the
// route's dialect puts the handler's return values in an envelope.
func (h *Handler) responseContent(wrapped bool) object {
	byMedia := map[string][]Schema{}
	values := h.Values // sent without an envelope
	data := h.Data     // sent in an envelope
	if wrapped {
		data = slices.Concat(values, data)
		values = nil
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

// usesEnvelope reports whether a dialect writes values inside a dialect.Result.
func usesEnvelope(d middleware.Dialect) bool {
	return slices.ContainsFunc([]middleware.Dialect{dialect.V2, dialect.V2cs, dialect.V2Catalog, dialect.V3, dialect.V3Auth, dialect.V3Client},
		func(e middleware.Dialect) bool { return reflect.ValueOf(e).Pointer() == reflect.ValueOf(d).Pointer() })
}

func securityRequirements(a *middleware.Access) []map[string][]string {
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

func describeRoutePermissions(r *middleware.Route) string {
	lines := []string{"Requires " + describePermission(&r.Access) + "."}
	for _, v := range r.Variants {
		lines = append(lines, "With `"+v.Param+"="+v.Value+"`, it requires "+describePermission(&v.Access)+".")
	}
	return strings.Join(lines, "\n\n")
}

func describePermission(a *middleware.Access) string {
	text := "permission to read `" + a.Resource + "`"
	if a.Action == middleware.Write {
		text = "permission to write `" + a.Resource + "`"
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
	case a.Owners:
		text += ", or ownership of the namespace"
	}
	if a.Class == middleware.Client {
		return text + ", unless the client mode is `observe` or `off`"
	}
	return text + ", once an administrator exists"
}

// tags returns the OpenAPI tags of an operation: the group of its path, followed by its subject if
// it has one. Generated clients name their classes after the first tag.
func tags(path string, doc *section) []string {
	if doc.parent == nil {
		return []string{pathGroup(path)}
	}
	return []string{pathGroup(path), doc.parent.title}
}

// pathGroup returns the group of a path, such as v1/ns or v3/admin/cs.
func pathGroup(path string) string {
	switch parts := strings.Split(path[1:], "/"); parts[0] {
	case "v1", "v2":
		return strings.Join(parts[:min(2, len(parts))], "/")
	case "v3":
		return strings.Join(parts[:min(3, len(parts))], "/")
	default:
		return "server"
	}
}

func camelCase(path string) string {
	var b strings.Builder
	for word := range strings.FieldsFuncSeq(strings.ReplaceAll(path, ":", "by/"), unicode.IsPunct) {
		b.WriteString(strings.ToUpper(word[:1]) + word[1:])
	}
	return b.String()
}

// isStub reports whether a route only rejects the requests for unsupported features.
func isStub(path string) bool {
	return strings.Contains(path, "*") || strings.HasSuffix(path, "/ai/:kind")
}
