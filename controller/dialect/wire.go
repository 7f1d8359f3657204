// Package dialect writes answers in the form of each API version and family, from the
// values and errors of the handlers.
package dialect

import (
	"cmp"
	"errors"
	"net/http"

	"github.com/pharos-registry/pharos/service"
)

// Wire is how an error is answered: the status, and the number and text of the envelope.
type Wire struct {
	Status int
	Code   int
	Text   string
}

// wires is the one table from errors to the wire. The numbers are Nacos's ErrorCode.
//
//nolint:gochecknoglobals // a table
var wires = map[service.Code]Wire{
	service.Internal:         {http.StatusInternalServerError, 30000, "server error"},
	service.ParamMissing:     {http.StatusBadRequest, 10000, "parameter missing"},
	service.BadParam:         {http.StatusBadRequest, 20002, "parameter validate error"},
	service.BadMedia:         {http.StatusBadRequest, 20003, "MediaType Error"},
	service.NotFound:         {http.StatusNotFound, 20004, "resource not found"},
	service.Conflict:         {http.StatusBadRequest, 20005, "resource conflict"},
	service.Unauthorized:     {http.StatusForbidden, 10001, "access denied"},
	service.Forbidden:        {http.StatusForbidden, 10001, "access denied"},
	service.Unavailable:      {http.StatusServiceUnavailable, 30000, "server error"},
	service.Unsupported:      {http.StatusNotImplemented, 40001, "API function disabled."},
	service.TooLarge:         {http.StatusRequestEntityTooLarge, 20002, "parameter validate error"},
	service.TooMany:          {http.StatusTooManyRequests, 30000, "server error"},
	service.BadWeight:        {http.StatusBadRequest, 21001, "weight error"},
	service.BadMetadata:      {http.StatusBadRequest, 21002, "instance metadata error"},
	service.BadInstance:      {http.StatusBadRequest, 21004, "instance error"},
	service.BadSelector:      {http.StatusBadRequest, 21006, "selector error"},
	service.ServiceExists:    {http.StatusBadRequest, 21007, "service already exist"},
	service.ServiceMissing:   {http.StatusBadRequest, 21008, "service not exist"},
	service.ServiceNotEmpty:  {http.StatusBadRequest, 21009, "service delete failure"},
	service.WrongKind:        {http.StatusBadRequest, 30000, "server error"},
	service.HealthChecked:    {http.StatusBadRequest, 30000, "server error"},
	service.NamespaceMissing: {http.StatusNotFound, 22001, "namespace not exist"},
	service.NamespaceInvalid: {http.StatusBadRequest, 22000, "illegal namespace"},
	service.BadState:         {http.StatusBadRequest, 23000, "illegal state"},
	service.Stale:            {http.StatusInternalServerError, 20005, "resource conflict"},
	service.GrayFull:         {http.StatusBadRequest, 20010, "config gray version version over max count"},
	service.BadValue:         {http.StatusInternalServerError, 10002, "data access error"},
	service.OverCluster:      {http.StatusTooManyRequests, 5031, "cluster capacity reach quota"},
	service.OverGroup:        {http.StatusTooManyRequests, 5032, "group capacity reach quota"},
	service.OverTenant:       {http.StatusTooManyRequests, 5033, "tenant capacity reach quota"},
	service.OverSize:         {http.StatusTooManyRequests, 5034, "config content size is over limit"},
}

// WireOf returns how an error of the code is answered.
func WireOf(code service.Code) Wire {
	w, ok := wires[code]
	if !ok {
		return wires[service.Internal]
	}
	return w
}

// Failure returns how err is answered, and the text for the caller.
func Failure(err error) (Wire, string) { return WireOf(service.CodeOf(err)), service.Text(err) }

// Result is the envelope of v2 and v3.
type Result struct {
	Code    int    `json:"code"`
	Message string `json:"message"`
	Data    any    `json:"data"`
}

// Verdict implements middleware.Verdict: every code but 0 is above the statuses of success.
func (r Result) Verdict() (status int, msg string) { return cmp.Or(r.Code, http.StatusOK), r.Message }

// Success returns the envelope of v2 and v3 around a value.
func Success(v any) Result { return Result{0, "success", v} }

// Failed returns the envelope of v3 for a failure that is answered with status 200.
func Failed(msg string) Result { return Result{WireOf(service.Internal).Code, msg, nil} }

// RestResult is the envelope that some routes of v1 use.
type RestResult struct {
	Code    int     `json:"code"`
	Message *string `json:"message"`
	Data    any     `json:"data"`
}

// Verdict implements middleware.Verdict. The codes of imports, which are above all
// statuses, are failures too.
func (r RestResult) Verdict() (status int, msg string) {
	switch {
	case r.Message != nil:
		msg = *r.Message
	case r.Data != nil:
		msg, _ = r.Data.(string)
	}
	return r.Code, msg
}

// NewResult returns the envelope of v2 and v3 with its own code and text.
func NewResult(code int, msg string, data any) Result { return Result{code, msg, data} }

// NewRest returns the envelope of v1 with its own code and text.
func NewRest(code int, msg string, data any) RestResult { return RestResult{code, &msg, data} }

// RestOK returns the envelope of v1 around a value.
func RestOK(v any) RestResult { return RestResult{Code: http.StatusOK, Data: v} }

// RestFail returns the envelope of v1 around a failure, which is answered with status 200.
func RestFail(code int, msg string) RestResult { return RestResult{Code: code, Message: &msg} }

// RestError returns a RestResult that is answered with its own status.
func RestError(status int, r RestResult) error { return &restError{status, r} }

type restError struct {
	status int
	body   RestResult
}

// Error returns the text of the result.
func (r *restError) Error() string { return *r.body.Message }

// codedError is an error with a Wire that no service.Code has.
type codedError struct {
	Wire
	msg string
}

// Error returns the text for the caller.
func (c *codedError) Error() string { return c.msg }

// Coded returns an error that v3 answers in a way that no service.Code has.
func Coded(w Wire, msg string) error { return &codedError{w, msg} }

// NotFoundV3 returns the error of v3 for a service or a cluster that does not exist.
func NotFoundV3(msg string) error {
	w := WireOf(service.Internal)
	w.Status = http.StatusNotFound
	return Coded(w, msg)
}

// as returns the error of type E in the chain of err.
func as[E error](err error) (E, bool) { return errors.AsType[E](err) }
