package peer

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"unicode/utf8"
)

// Code classifies a failed call. Codes are part of the wire protocol, so they are never renumbered
// or reused.
type Code uint16

// Error codes of this package. Other packages define their own, starting at FirstFree.
const (
	// Unreachable means that the request was not sent. It is safe to retry on another node.
	Unreachable Code = 1
	// Interrupted means that the connection broke after the request was sent. The peer may have
	// executed it.
	Interrupted Code = 2
	// Timeout means that the deadline passed or the call was canceled. The peer may have executed
	// the request.
	Timeout Code = 3
	// NoHandler means that the peer does not support the call, possibly because it runs the previous
	// release.
	NoHandler Code = 4
	// TooLarge means that the request or the response exceeds the frame limit.
	TooLarge Code = 5
	// Busy means that the peer rejected the request without executing it.
	Busy Code = 6
	// BadRequest means that the request body is malformed.
	BadRequest Code = 7
	// Internal means that the handler returned an error without a code.
	Internal Code = 8
	// Unauthenticated means that the nodes' secrets or certificates do not match.
	Unauthenticated Code = 9
	// Incompatible means that the nodes have no protocol version in common, or that their releases are
	// too far apart.
	Incompatible Code = 10
	// FirstFree is the first code that other packages may define.
	FirstFree Code = 1000
)

// Sentinel errors for errors.Is, which compares only the codes.
var (
	ErrUnreachable     = &Error{Code: Unreachable, Msg: "peer unreachable"}
	ErrInterrupted     = &Error{Code: Interrupted, Msg: "connection to peer was lost"}
	ErrTimeout         = &Error{Code: Timeout, Msg: "peer did not respond in time"}
	ErrNoHandler       = &Error{Code: NoHandler, Msg: "peer does not support this call"}
	ErrTooLarge        = &Error{Code: TooLarge, Msg: "message exceeds the frame size limit"}
	ErrBusy            = &Error{Code: Busy, Msg: "peer is busy"}
	ErrUnauthenticated = &Error{Code: Unauthenticated, Msg: "peer authentication failed (cluster secret or certificate mismatch)"}
	ErrIncompatible    = &Error{Code: Incompatible, Msg: "peer uses an incompatible protocol version"}
)

// maxErrorBytes limits the length of an error message on the wire.
const maxErrorBytes = 1024

// Error describes a failed call. It can originate on this node or on the peer.
type Error struct {
	Code Code
	Msg  string // human-readable; ignored by Is
	Err  error  // the local cause; only its text is sent to the peer
}

// Errorf returns an Error with the given code. If a handler returns it, the caller receives the
// same code.
func Errorf(c Code, format string, args ...any) *Error {
	return &Error{Code: c, Msg: fmt.Sprintf(format, args...)}
}

// Error implements error.
func (e *Error) Error() string {
	if e.Err == nil {
		return e.Msg
	}
	return e.Msg + ": " + e.Err.Error()
}

// Unwrap returns the local cause.
func (e *Error) Unwrap() error { return e.Err }

// Is reports whether target is an Error of the same code.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && t.Code == e.Code
}

// CodeOf returns the code of the first Error in err's chain, or Internal if there is no such Error.
func CodeOf(err error) Code {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return Internal
}

// NotSent reports whether err guarantees that the peer did not execute the request, so that a retry
// is safe.
func NotSent(err error) bool {
	switch CodeOf(err) {
	case Unreachable, NoHandler, Busy, BadRequest, Unauthenticated, Incompatible:
		return true
	default:
		return false
	}
}

func wrap(sentinel *Error, cause error) *Error {
	return &Error{Code: sentinel.Code, Msg: sentinel.Msg, Err: cause}
}

// encodeError encodes err as [code:2][text], truncating the text to maxErrorBytes.
func encodeError(err error) []byte {
	msg := err.Error()
	if len(msg) > maxErrorBytes {
		msg = msg[:maxErrorBytes]
		for !utf8.ValidString(msg) && len(msg) > maxErrorBytes-utf8.UTFMax {
			msg = msg[:len(msg)-1]
		}
	}
	b := binary.BigEndian.AppendUint16(make([]byte, 0, 2+len(msg)), uint16(CodeOf(err)))
	return append(b, msg...)
}

// decodeError parses the payload of an error frame, [code:2][text], into an *Error.
func decodeError(b []byte) error {
	if len(b) < 2 {
		return Errorf(Internal, "peer sent a malformed error response")
	}
	e := &Error{Code: Code(binary.BigEndian.Uint16(b)), Msg: string(b[2:])}
	if e.Code == Timeout { // The peer enforces the caller's deadline too, and may reach it first.
		e.Err = context.DeadlineExceeded
	}
	return e
}
