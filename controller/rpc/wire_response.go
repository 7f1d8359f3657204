package rpc

import (
	"encoding/json"
	"errors"
	"net/http"

	"github.com/pharos-registry/pharos/controller/rpc/internal/wire"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
)

// Nacos response codes. SDKs use them to decide whether to retry, reconnect or give up.
const (
	codeOK             = 200
	codeFail           = 500
	codeStarting       = 300
	codeUnregistered   = 301
	codeNoHandler      = 302
	codeInvalidParam   = 400
	codeForbidden      = 403
	codeNotFound       = 404
	codeConflict       = 409
	codeInternal       = 500
	codeUnimplemented  = 501
	codeInvalidRequest = 502
	codeOverLimit      = 503
	codeDisconnected   = -401
)

// typeError is the generic error response type, which replaces the request's own response type.
const typeError = "ErrorResponse"

// Done is a success response with a message. SDKs ignore the message, but Nacos sends it.
type Done struct {
	Message string
	Fields  any // any value that a handler may return
}

// Raw holds the type-specific fields of a message as encoded JSON. It has no braces, and starts
// with a comma unless it is empty.
type Raw []byte

// rawParts is a Raw split into parts. Large parts are sent without copying and must not be
// modified.
type rawParts [][]byte

// RefusalError is a rejection that is sent in the request's own response type. SDKs report it to
// the application without retrying. Fields holds the remaining fields of the response.
type RefusalError struct {
	Code   int // the response's errorCode; 0 is allowed
	Msg    string
	Fields any

	auditText string // replaces Msg in the audit log
}

// Error implements error.
func (r *RefusalError) Error() string { return r.Msg }

// toRefusal converts a service error to a RefusalError. It returns an Internal service error
// unchanged so that the error is logged, and likewise returns any other kind of error, or nil.
func toRefusal(err error, fields any) error {
	if e, ok := errors.AsType[*service.Error](err); ok && e.Code != service.Internal {
		return &RefusalError{Code: nacosCode(e.Code), Msg: e.Msg, Fields: fields}
	}
	return err
}

// ThrownError is an error that is sent as an ErrorResponse, like an exception thrown by a Nacos
// handler. SDKs retry the request up to three times.
type ThrownError struct {
	Result, Code int // the response's resultCode and errorCode
	Msg          string
}

// Error implements error.
func (t *ThrownError) Error() string { return t.Msg }

func newThrownError(code int, msg string) *ThrownError { return &ThrownError{codeFail, code, msg} }

// Errors with a fixed message.
var (
	errStarting     = newThrownError(codeStarting, "Server is starting,please try later.")
	errNoHandler    = newThrownError(codeNoHandler, "RequestHandler Not Found")
	errUnregistered = newThrownError(codeUnregistered, "Connection is unregistered.")
	errInvalidBody  = newThrownError(codeInvalidRequest, "errCode: 101, errMsg: Nacos deserialize failed.  ")
	errNullBody     = newThrownError(codeInvalidRequest, "Invalid request")
)

// encodeResponse encodes the result of t's handler as a payload.
func (t *Type) encodeResponse(v any, err error) [][]byte {
	if err != nil {
		return t.encodeError(err)
	}
	d, ok := v.(Done)
	if !ok {
		d.Fields = v
	}
	return encodeEnvelope(t.Answer, codeOK, 0, d.Message, d.Fields)
}

// encodeError encodes the response for err. An error that is not meant for callers is reported as
// "internal error".
func (t *Type) encodeError(err error) [][]byte {
	if r, ok := errors.AsType[*RefusalError](err); ok {
		return encodeEnvelope(t.Answer, codeFail, r.Code, r.Msg, r.Fields)
	}
	if x, ok := errors.AsType[*ThrownError](err); ok {
		return encodeEnvelope(typeError, x.Result, x.Code, x.Msg, nil)
	}
	if p, ok := errors.AsType[*middleware.PageError](err); ok {
		return encodeEnvelope(t.Answer, codeFail, p.Status, p.Msg, t.Failed)
	}
	e, ok := errors.AsType[*service.Error](err)
	if !ok {
		return encodeEnvelope(typeError, codeFail, codeInternal, "internal error", nil)
	}
	code := nacosCode(e.Code)
	return encodeEnvelope(typeError, code, code, e.Msg, nil)
}

// nacosCode maps a service error code to the response code that Nacos uses over gRPC.
func nacosCode(c service.Code) int {
	switch c {
	case service.NotFound, service.ServiceMissing, service.NamespaceMissing:
		return codeNotFound
	case service.Forbidden, service.Unauthorized:
		return codeForbidden
	case service.Conflict, service.Stale, service.ServiceExists:
		return codeConflict
	case service.Unsupported:
		return codeUnimplemented
	case service.TooMany:
		return codeOverLimit
	case service.Internal, service.Unavailable:
		return codeInternal
	default:
		return codeInvalidParam
	}
}

// httpStatus maps a handler's error to an HTTP status, for metrics and logs.
func httpStatus(err error) int {
	r, refusal := errors.AsType[*RefusalError](err)
	x, thrown := errors.AsType[*ThrownError](err)
	p, page := errors.AsType[*middleware.PageError](err)
	code := codeOK
	switch {
	case err == nil:
	case refusal:
		code = r.Code
	case thrown:
		code = x.Code
	case page:
		return p.Status
	default:
		code = nacosCode(service.CodeOf(err))
	}
	switch code {
	case codeOK:
		return http.StatusOK
	case codeInvalidParam, codeInvalidRequest, codeNoHandler:
		return http.StatusBadRequest
	case codeForbidden:
		return http.StatusForbidden
	case codeNotFound, codeStarting: // for a config query, 300 means not found
		return http.StatusNotFound
	case codeConflict, codeUnregistered, codeDisconnected:
		return http.StatusConflict
	case codeOverLimit, codeTooManyPatterns, codeTooManyMatches:
		return http.StatusTooManyRequests
	case codeUnimplemented:
		return http.StatusNotImplemented
	default:
		return http.StatusInternalServerError
	}
}

// encodeEnvelope encodes a response payload of the given type: the common result fields, followed
// by fields.
func encodeEnvelope(kind string, result, code int, msg string, fields any) [][]byte {
	parts, ok := fields.(rawParts)
	if !ok {
		encoded, err := encodeFields(fields)
		if err != nil {
			kind, result, code, msg = typeError, codeFail, codeInternal, "internal error"
		}
		parts = rawParts{encoded}
	}
	return wire.EncodeResponse(kind, result, code, msg, parts)
}

// encodeFields encodes fields in the format of Raw.
func encodeFields(fields any) ([]byte, error) {
	switch f := fields.(type) {
	case nil:
		return nil, nil
	case Raw:
		return f, nil
	}
	b, err := json.Marshal(fields)
	if err != nil || len(b) <= len("{}") {
		return nil, err
	}
	b[0] = ','
	return b[:len(b)-1], nil
}
