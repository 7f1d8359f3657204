package service

import (
	"errors"
	"fmt"
)

// Code classifies a failure. Each adapter has one table that maps codes to the statuses and error
// numbers of its API version.
type Code int

// Error codes. Their numeric values are internal, so always refer to them by name.
const (
	// Internal means that the server failed. The error's Msg is still safe to show.
	Internal Code = iota
	// ParamMissing means that a required parameter is missing.
	ParamMissing
	// BadParam means that a parameter is invalid.
	BadParam
	// BadMedia means that the request body has the wrong media type.
	BadMedia
	// NotFound means that the resource does not exist.
	NotFound
	// Conflict means that the precondition of a write failed.
	Conflict
	// Unauthorized means that the caller is not authenticated.
	Unauthorized
	// Forbidden means that the caller is authenticated but lacks permission.
	Forbidden
	// Unavailable means that a dependency is not responding. A retry may succeed.
	Unavailable
	// Unsupported means that this server lacks the requested feature.
	Unsupported
	// TooLarge means that the request exceeds a limit.
	TooLarge
	// TooMany means that the caller has exceeded a rate limit or a quota.
	TooMany

	// BadWeight means that an instance weight is out of range.
	BadWeight
	// BadMetadata means that metadata cannot be parsed.
	BadMetadata
	// BadInstance means that the fields of an instance contradict each other.
	BadInstance
	// BadSelector means that a selector cannot be parsed.
	BadSelector
	// ServiceExists means that the service to create already exists.
	ServiceExists
	// ServiceMissing means that the service does not exist.
	ServiceMissing
	// ServiceNotEmpty means that the service still has instances.
	ServiceNotEmpty
	// WrongKind means that an ephemeral write targets a persistent service or client, or vice
	// versa.
	WrongKind
	// HealthChecked means that an instance's health cannot be set manually, because a health check
	// controls it.
	HealthChecked
	// NamespaceMissing means that the namespace does not exist.
	NamespaceMissing
	// NamespaceInvalid means that the namespace cannot be created as requested.
	NamespaceInvalid
	// BadState means that the name of a node state is unknown.
	BadState

	// Stale means that a compare-and-set failed because the stored MD5 was not the expected one.
	Stale
	// GrayFull means that the config already has the maximum number of canary versions (Nacos:
	// gray).
	GrayFull
	// BadValue means that the database cannot store a value.
	BadValue
	// OverCluster, OverGroup, OverTenant and OverSize mean that a config exceeds the cluster,
	// group, namespace or size quota.
	OverCluster
	OverGroup
	OverTenant
	OverSize
)

// Error is a failure with a message for the caller (Msg) and a separate cause for the log (Err).
// The cause is never sent to a client.
type Error struct {
	Code Code
	Msg  string
	Err  error

	// Key and Params let the console explain the failure in the user's language. If Key is empty,
	// Code selects a generic key. Keyed, Because and At set them. They modify the Error, so call them
	// only on a new one.
	Key    string
	Params map[string]string
}

// Error returns the message, followed by the cause if there is one.
func (e *Error) Error() string {
	if e.Err == nil {
		return e.Msg
	}
	return e.Msg + ": " + e.Err.Error()
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// Errorf returns an Error with the given code and a formatted message for the caller.
func Errorf(code Code, format string, args ...any) *Error {
	return &Error{Code: code, Msg: fmt.Sprintf(format, args...)}
}

// Wrap returns an Error that shows msg to the caller and retains err for the log.
func Wrap(code Code, err error, msg string) *Error {
	return &Error{Code: code, Msg: msg, Err: err}
}

// Keyed attaches a translation key for the console: it sets e.Key, and adds alternating names and
// values to e.Params. It returns e.
func (e *Error) Keyed(key string, pairs ...string) *Error {
	e.Key = key
	for i := 0; i+1 < len(pairs); i += 2 {
		e.setParam(pairs[i], pairs[i+1])
	}
	return e
}

// Because adds the reason that refines the key, and alternating names and values for the reason's
// text. Each reason needs a text in ui/src/i18n/*/reasons.ts. It returns e.
func (e *Error) Because(reason string, pairs ...any) *Error {
	for i := 0; i+1 < len(pairs); i += 2 {
		e.setParam(fmt.Sprint(pairs[i]), fmt.Sprintf("%.300s", fmt.Sprint(pairs[i+1])))
	}
	e.setParam("reason", reason)
	return e
}

// At names the request parameter that caused the failure. It returns e.
func (e *Error) At(field string) *Error {
	e.setParam("field", field)
	return e
}

func (e *Error) setParam(name, value string) {
	if e.Params == nil {
		e.Params = map[string]string{}
	}
	e.Params[name] = value
}

// ParamsOf returns the Params of err, or nil if err does not wrap an Error.
func ParamsOf(err error) map[string]string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Params
	}
	return nil
}

// Text returns a message for err that is safe to show to a caller: the Msg of an Error, or
// "internal error" for any other error.
func Text(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Msg
	}
	return "internal error"
}

// CodeOf returns the Code of err, or Internal if err does not wrap an Error.
func CodeOf(err error) Code {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return Internal
}

// Is reports whether err is non-nil and has the given code.
func Is(err error, code Code) bool { return err != nil && CodeOf(err) == code }

// ErrUnconfirmed is wrapped by the error of a write that may still take effect.
var ErrUnconfirmed = errors.New("the write was not confirmed and may still take effect")
