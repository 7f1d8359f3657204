package infer

import (
	"go/ast"
	"go/constant"
	"go/types"
	"reflect"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/controller/openapi"
	"github.com/pharos-registry/pharos/service/governance/catalog"
	"github.com/pharos-registry/pharos/service/governance/intention"
)

const mediaJSON = "application/json"

// analysis is the state for analyzing one handler, or the route tables.
type analysis struct {
	*program

	active   map[*ast.BlockStmt]bool // the call stack
	optional bool                    // a request can succeed without reaching the current code
	rows     []map[string]value

	handler openapi.Handler
	set     map[string]bool // parameters that the handler sets itself, and whether it always does
}

func (p *program) newAnalysis() *analysis {
	return &analysis{
		program: p, active: map[*ast.BlockStmt]bool{}, set: map[string]bool{},
		handler: openapi.Handler{Params: map[string]schema{}, Raw: map[string][]schema{}},
	}
}

// describe analyzes a handler. It returns nil if do is not a known function.
func (p *program) describe(do value) *openapi.Handler {
	p.rendered = nil
	r := p.newAnalysis()
	results := (&frame{analysis: r}).apply(do, []value{nil})
	if results == nil {
		return nil
	}
	h := &r.handler
	for _, name := range h.Required {
		delete(h.Params[name], "default")
	}
	for _, a := range results[0] {
		switch nameOf(a.typ) {
		case "middleware.Answered":
			h.Raw["*/*"] = []schema{}
		case "middleware.Raw":
			r.recordRaw(a)
		case "dialect.Result":
			add(&h.Data, r.schemas(a.fields["Data"].as(types.NewInterfaceType(nil, nil)))...)
		default:
			add(&h.Values, r.schemas(value{a})...)
		}
	}
	if len(h.Raw)+len(h.Values)+len(h.Data) > 1 { // the handler streams or defers the same responses
		delete(h.Raw, "*/*")
	}
	return h
}

// recordRaw records a middleware.Raw response.
func (r *analysis) recordRaw(a *atom) {
	if s := a.fields["Status"]; len(s) == 1 && s[0].constant != nil && s[0].constant.String() != "200" {
		return
	}
	all := a.fields["ContentType"].element().constStrings()
	if all == nil {
		all = []string{"*/*"}
	}
	for _, media := range all {
		media, _, _ = strings.Cut(media, ";")
		schemas := append([]schema{}, r.handler.Raw[media]...)
		switch body := a.fields["Body"]; {
		case len(body) == 1 && body[0].encoded != nil:
			add(&schemas, r.schemas(body[0].encoded)...)
		case media == mediaJSON && r.rendered != nil:
			add(&schemas, r.rendered)
		case media == mediaJSON:
			add(&schemas, schema{})
		case strings.HasPrefix(media, "text/"):
			add(&schemas, openapi.Typed("string"))
		}
		r.handler.Raw[media] = schemas
	}
}

// enter interprets a call. Functions with known semantics are modeled instead of interpreted.
func (f *frame) enter(fn *function, args []value) []value {
	if s := f.declared.Functions[fn.name]; s != nil {
		f.rendered = s
	}
	switch {
	case f.recordRead(fn, args):
		return nil
	case fn.name == "middleware.Request.Reply":
		return args
	case fn.name == "dialect.JSON", fn.name == "json.Marshal":
		return []value{{{encoded: args[0]}}}
	case fn.name == "middleware.Below":
		return []value{{{function: &function{bases: args[0].element().constStrings()}}}}
	case fn.name == "catalog.Fields":
		return []value{stringSlice(catalog.Fields(), "")}
	case fn.name == "intention.Fields":
		return []value{stringSlice(intention.Fields(), "")}
	case fn.bases != nil:
		return []value{stringSlice(fn.bases, strings.Join(args[0].constStrings(), ""))}
	case fn.decl == nil && fn.literal == nil:
		for _, callback := range args {
			f.runOptional(func() { f.callBack(callback) })
		}
	}
	return f.invoke(fn, args)
}

// callBack runs a function literal that is passed to unknown code.
func (r *analysis) callBack(v value) {
	for _, a := range v {
		if a.function != nil && a.function.literal != nil {
			r.invoke(a.function, nil)
		}
	}
}

// recordRead reports whether a call reads a part of the request, and records that part if so.
func (r *analysis) recordRead(fn *function, args []value) bool {
	switch fn.name {
	case "middleware.Params.Get", "middleware.Params.Lookup", "middleware.Params.Joined", "middleware.Params.Fold", "middleware.Params.Both":
		r.recordParam(args[0], openapi.Typed("string"), false)
	case "middleware.Params.File":
		add(&r.handler.Files, args[0].constStrings()...)
	case "middleware.Params.Set":
		for _, name := range args[0].constStrings() {
			r.set[name] = r.set[name] || !r.optional
		}
	case "middleware.Request.Header", "http.Header.Get":
		r.recordHeader(args[0])
	case "form.ReadJSON":
		r.handler.Body = r.inputSchema(pointee(args[1][0].typ))
	case "form.Values.Port":
		r.recordParam(stringValue("port"), schema{"type": "integer", "minimum": 0, "maximum": 65535}, true)
	default:
		if !strings.HasPrefix(fn.name, "form.Values.") {
			return false
		}
		r.recordFormRead(fn.object, args)
	}
	return true
}

func (r *analysis) recordHeader(names value) {
	add(&r.handler.Headers, slices.DeleteFunc(names.constStrings(), isStandardHeader)...)
}

// isStandardHeader reports whether clients and proxies send a header automatically.
func isStandardHeader(name string) bool {
	return strings.HasPrefix(name, "Accept") || strings.HasPrefix(name, "X-Forwarded") ||
		slices.Contains([]string{"Connection", "Keep-Alive", "Forwarded", "Via", "Content-Length", "Content-Encoding", "Date"}, name) ||
		slices.Contains([]string{"Authorization", "Accesstoken", "Content-Type", "User-Agent", "Client-Version", "X-Real-Ip", "X-Console"}, name)
}

// recordFormRead records a call to a method of form.Values. It depends on the names of the method's
// parameters: name, alias, kind and def.
func (r *analysis) recordFormRead(fn *types.Func, args []value) {
	sig, named := fn.Signature(), map[string]value{}
	for i, v := range args[len(args)-sig.Params().Len():] {
		named[sig.Params().At(i).Name()] = v
	}
	if named["name"] == nil {
		return
	}
	s, result := openapi.Typed("string"), pointee(sig.Results().At(0).Type())
	if b, ok := result.(*types.Basic); ok {
		s = basic(b)
	} else if nameOf(result) == "time.Time" {
		s = basic(types.Typ[types.Int64])
	}
	if slices.Contains(named["kind"].constStrings(), "int") {
		s["type"] = "integer"
	}
	if def := named["def"]; len(def) == 1 && def[0].constant != nil && def[0].constant.String() != `""` {
		s["default"] = constant.Val(def[0].constant)
		if def[0].constant.Kind() == constant.Float {
			s["default"], _ = constant.Float64Val(def[0].constant)
		}
	}
	required := []string{"Required", "Declared", "Present", "Field", "FullText", "DeclaredInt", "PrimitiveInt", "Long", "IDs"}
	r.recordParam(named["name"], s, slices.Contains(required, fn.Name()))
	r.recordParam(named["alias"], openapi.Typed("string"), false)
}

// recordParam records a parameter. If a handler reads it several times, the most precise type wins.
func (r *analysis) recordParam(names value, s schema, required bool) {
	for _, name := range names.constStrings() {
		always, set := r.set[name]
		if always || name == "" {
			continue
		}
		old := r.handler.Params[name]
		if old != nil && r.optional { // a conditional read, so omitting the parameter has no effect
			delete(s, "default")
		}
		if old == nil || (old["type"] == "string" && (len(old) == 1 || s["type"] != "string")) {
			r.handler.Params[name] = s
		}
		if required && !set && !r.optional && len(names) == 1 {
			add(&r.handler.Required, name)
		}
	}
}

// add appends the items that a list does not have yet.
func add[T any](list *[]T, items ...T) {
	for _, item := range items {
		if !slices.ContainsFunc(*list, func(x T) bool { return reflect.DeepEqual(x, item) }) {
			*list = append(*list, item)
		}
	}
}
