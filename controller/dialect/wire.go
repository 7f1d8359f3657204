// Package dialect writes handler results as HTTP responses. A dialect is the response format of one
// Nacos API version and family, such as [V1] or [V3Auth].
package dialect

import (
	"cmp"
	"errors"
	"net/http"

	"github.com/pharos-registry/pharos/service"
)

// Wire is the wire form of an error.
type Wire struct {
	Status int    // HTTP status
	Code   int    // Nacos error code in the envelope
	Text   string // message in the envelope
}

// wireByCode maps each service error code to its wire form. The numbers come from the Nacos
// ErrorCode enum.
//
//nolint:gochecknoglobals // read-only
var wireByCode = map[service.Code]Wire{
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

// WireOf returns the wire form of code. An unknown code counts as an internal error.
func WireOf(code service.Code) Wire {
	w, ok := wireByCode[code]
	if !ok {
		return wireByCode[service.Internal]
	}
	return w
}

// Failure returns the wire form of err and the message for the caller.
func Failure(err error) (Wire, string) { return WireOf(service.CodeOf(err)), service.Text(err) }

// Result is the response envelope of the v2 and v3 APIs.
type Result struct {
	Code    int    `json:"code"`
	Message string `json:"message"`
	Data    any    `json:"data"`
}

// Verdict implements middleware.Verdict. Code 0 maps to 200. Any other code is returned unchanged,
// and counts as a failure because it is larger than any success status.
func (r Result) Verdict() (status int, msg string) { return cmp.Or(r.Code, http.StatusOK), r.Message }

// Success wraps v in a successful Result.
func Success(v any) Result { return Result{0, "success", v} }

// Failed returns the Result for a v3 failure that is sent with HTTP status 200.
func Failed(msg string) Result { return Result{WireOf(service.Internal).Code, msg, nil} }

// RestResult is the response envelope of some v1 routes.
type RestResult struct {
	Code    int     `json:"code"`
	Message *string `json:"message"`
	Data    any     `json:"data"`
}

// Verdict implements middleware.Verdict. Import error codes are larger than any HTTP status, so
// they also count as failures.
func (r RestResult) Verdict() (status int, msg string) {
	switch {
	case r.Message != nil:
		msg = *r.Message
	case r.Data != nil:
		msg, _ = r.Data.(string)
	}
	return r.Code, msg
}

// NewResult returns a Result with the given code and message.
func NewResult(code int, msg string, data any) Result { return Result{code, msg, data} }

// NewRest returns a RestResult with the given code and message.
func NewRest(code int, msg string, data any) RestResult { return RestResult{code, &msg, data} }

// RestOK wraps v in a successful RestResult.
func RestOK(v any) RestResult { return RestResult{Code: http.StatusOK, Data: v} }

// RestFail returns the RestResult for a failure that is sent with HTTP status 200.
func RestFail(code int, msg string) RestResult { return RestResult{Code: code, Message: &msg} }

// RestError returns an error that V1cs writes as r with the given HTTP status.
func RestError(status int, r RestResult) error { return &restError{status, r} }

type restError struct {
	status int
	body   RestResult
}

// Error returns the result's message.
func (r *restError) Error() string { return *r.body.Message }

// Verdict implements middleware.Verdict.
func (r *restError) Verdict() (status int, msg string) { return r.body.Verdict() }

// codedError is an error whose wire form does not correspond to any service.Code.
type codedError struct {
	Wire
	msg    string
	params map[string]string // see service.Error
}

// Error returns the message for the caller.
func (c *codedError) Error() string { return c.msg }

// Verdict implements middleware.Verdict.
func (c *codedError) Verdict() (status int, msg string) { return c.Status, c.msg }

// Recoded returns an error with the message and the reason of err, which V3 writes with the custom
// wire form w.
func Recoded(w Wire, err error) error {
	return &codedError{w, service.Text(err), service.ParamsOf(err)}
}

// NotFoundV3 returns the v3 error for a missing service or cluster.
func NotFoundV3(msg string) error {
	w := WireOf(service.Internal)
	w.Status = http.StatusNotFound
	return Recoded(w, service.Errorf(service.NotFound, "%s", msg).Because("missing"))
}

// as is shorthand for errors.AsType.
func as[E error](err error) (E, bool) { return errors.AsType[E](err) }
