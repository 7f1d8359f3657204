package middleware

import (
	"log/slog"
	"runtime/debug"

	"github.com/pharos-registry/pharos/service"
)

// Recover returns a middleware that converts a handler's panic to an internal error, and logs it
// with the stack trace.
func Recover(log *slog.Logger) Middleware {
	return func(r *Route, next Handler) Handler {
		return func(q *Request) (v any, err error) {
			defer func() {
				if p := recover(); p != nil {
					log.Error("handler panicked", "route", r.Method+" "+r.Path, "panic", p, "stack", string(debug.Stack()))
					v, err = nil, service.Errorf(service.Internal, "internal error")
				}
			}()
			return next(q)
		}
	}
}
