package dialect

import (
	"maps"
	"net/http"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
)

// KeyedError is an error with a machine-readable key, which the Pharos console uses to decide how
// to handle it.
type KeyedError struct {
	Wire
	Key    string            // machine-readable cause, such as "conflict"
	Params map[string]string // details that accompany Key
	Data   any               // Data, if not nil, is sent instead of the message in the "data" field

	msg   string
	cause error
}

// Error returns the message for the caller.
func (e *KeyedError) Error() string { return e.msg }

// Unwrap returns the underlying service.Error, which the audit log uses to recognize a rejected
// request.
func (e *KeyedError) Unwrap() error { return e.cause }

// Refuse returns the error that rejects a request: a KeyedError with an explicit HTTP status.
func Refuse(status int, code service.Code, key, msg string) *KeyedError {
	w := WireOf(code)
	w.Status = status
	return &KeyedError{Wire: w, Key: key, msg: msg, cause: service.Errorf(code, "%s", msg)}
}

// Because adds a reason, like [service.Error.Because]. It returns e.
func (e *KeyedError) Because(reason string, pairs ...any) *KeyedError {
	e.Params = (&service.Error{Params: e.Params}).Because(reason, pairs...).Params
	return e
}

// At names the request parameter that caused the failure. It returns e.
func (e *KeyedError) At(field string) *KeyedError {
	e.Params = (&service.Error{Params: e.Params}).At(field).Params
	return e
}

// fieldAliases lists the other names under which endpoints accept the value of a field.
//
//nolint:gochecknoglobals // read-only
var fieldAliases = map[string][]string{
	"password": {"newPassword", "new"}, "namespaceId": {"customNamespaceId"}, "conditions": {"condition"},
	"configTags": {"tags", "setTags", "addTags"}, "desc": {"setDesc"}, "weight": {"value"},
}

// requestField returns the name that field has in the request q.
func requestField(q *middleware.Request, field string) string {
	for _, name := range append([]string{field}, fieldAliases[field]...) {
		if _, ok := q.Params.Lookup(name); ok {
			return name
		}
	}
	return field
}

// defaultKeys holds the keys for errors that do not set their own.
//
//nolint:gochecknoglobals // read-only
var defaultKeys = map[service.Code]string{
	service.ParamMissing: "missing", service.BadParam: "invalid", service.BadValue: "invalid", service.BadWeight: "invalid",
	service.BadMetadata: "invalid", service.BadInstance: "invalid", service.BadSelector: "invalid", service.BadState: "invalid",
	service.NamespaceInvalid: "invalid", service.WrongKind: "invalid", service.HealthChecked: "invalid",
	service.NotFound: "not_found", service.NamespaceMissing: "not_found", service.ServiceMissing: "not_found",
	service.Conflict: "conflict", service.Stale: "conflict",
	service.Unauthorized: "login", service.Forbidden: "forbidden",
	service.Unavailable: "unavailable", service.Unsupported: "unsupported", service.TooLarge: "too_large", service.TooMany: "throttled",
	service.ServiceExists: "exists", service.ServiceNotEmpty: "not_empty", service.GrayFull: "too_large",
	service.OverCluster: "too_large", service.OverGroup: "too_large", service.OverTenant: "too_large", service.OverSize: "too_large",
}

// consoleStatuses overrides imprecise Nacos HTTP statuses for the Pharos console.
//
//nolint:gochecknoglobals // read-only
var consoleStatuses = map[service.Code]int{
	service.Unauthorized: http.StatusUnauthorized, service.Conflict: http.StatusConflict, service.Stale: http.StatusConflict,
	service.ServiceMissing: http.StatusNotFound, service.BadValue: http.StatusBadRequest,
}

// errorDetail is the machine-readable cause of a failure.
type errorDetail struct {
	Key    string            `json:"key"`
	Params map[string]string `json:"params"`
}

// keyedResult is the response envelope with an added errorDetail.
type keyedResult struct {
	Result
	Error errorDetail `json:"error"`
}

// writeKeyedError writes err in the format of the Pharos console.
func writeKeyedError(q *middleware.Request, err error) {
	k := toKeyedError(q, err)
	data := k.Data
	if data == nil {
		data = k.msg
	}
	params := map[string]string{}
	maps.Copy(params, k.Params) // the error may be shared
	if field := params["field"]; field != "" {
		params["field"] = requestField(q, field)
	}
	writeJSON(q, k.Status, keyedResult{Result{k.Code, k.Text, data}, errorDetail{k.Key, params}})
}

func toKeyedError(q *middleware.Request, err error) *KeyedError {
	if own, ok := as[*KeyedError](err); ok {
		return own
	}
	if nacos, ok := as[*codedError](err); ok {
		return &KeyedError{Wire: nacos.Wire, Key: keyForStatus(nacos.Status, nacos.Code), Params: nacos.params, msg: nacos.msg}
	}
	if page, ok := as[*middleware.PageError](err); ok {
		return pageToKeyedError(q, page)
	}
	if bare, ok := as[*middleware.BareError](err); ok {
		k := Refuse(bare.Status, service.BadParam, "invalid", bare.Msg)
		k.Params = bare.Params
		return k
	}
	if conversion, ok := as[*form.ConversionError](err); ok {
		return Refuse(http.StatusBadRequest, service.BadParam, "invalid", "invalid parameter value: "+conversion.Value).
			Because(conversion.Reason()).At(conversion.Name)
	}
	w, msg := Failure(err)
	k := &KeyedError{Wire: w, Key: "internal", msg: msg}
	if e, ok := as[*service.Error](err); ok {
		if s := consoleStatuses[e.Code]; s != 0 {
			k.Status = s
		}
		if key := defaultKeys[e.Code]; key != "" {
			k.Key = key
		}
		if e.Key != "" {
			k.Key = e.Key
		}
		k.Params = e.Params
	}
	return k
}

func pageToKeyedError(q *middleware.Request, page *middleware.PageError) *KeyedError {
	if page.Code == service.Unauthorized {
		return Refuse(http.StatusUnauthorized, service.Unauthorized, "login", page.Msg)
	}
	k := Refuse(page.Status, service.Forbidden, keyForStatus(page.Status, 0), page.Detail())
	if page.Status == http.StatusForbidden {
		k.Params = map[string]string{"resource": q.Asks(), "action": q.Wants()}
	}
	if d := page.Denial; d.Resource != "" {
		k.Params["missingResource"], k.Params["missingAction"] = d.Resource, d.Action
	}
	if page.NeedsAdmin {
		return k.Because("needs_admin")
	}
	return k
}

// codeNamespaceExists is the Nacos error code for a duplicate namespace.
const codeNamespaceExists = 22002

// keyForStatus derives an error key from an HTTP status and a Nacos error code.
func keyForStatus(status, code int) string {
	switch {
	case code == codeNamespaceExists:
		return "exists"
	case status == http.StatusNotFound:
		return "not_found"
	case status == http.StatusForbidden:
		return "forbidden"
	case status == http.StatusUnauthorized:
		return "login"
	case status == http.StatusConflict:
		return "conflict"
	case status >= http.StatusInternalServerError:
		return "internal"
	default:
		return "invalid"
	}
}
