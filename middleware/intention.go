package middleware

import (
	"cmp"

	"github.com/pharos-registry/pharos/service/governance/intention"
	"github.com/pharos-registry/pharos/service/naming"
)

// Lookup returns the service that a request looks up. It returns false if the request names no
// service, in which case the handler rejects the request.
type Lookup func(*Request) (naming.Key, bool)

// Intend returns a middleware that enforces intentions: it denies a service lookup if the service's
// intentions do not allow the caller.
func Intend(gate *intention.Gate) Middleware {
	return func(r *Route, next Handler) Handler {
		if r.Lookup == nil {
			return next
		}
		return func(q *Request) (any, error) {
			if !gate.Any() {
				return next(q)
			}
			if k, ok := r.Lookup(q); ok && gate.Covers(k) {
				if err := gate.Admit(k, q.Caller()); err != nil {
					return nil, err
				}
			}
			return next(q)
		}
	}
}

// Caller returns the identity that intentions are evaluated against. It uses the socket address,
// because a client can claim any address in a header or a parameter.
func (q *Request) Caller() naming.Caller {
	return naming.Caller{Address: q.Address(), User: q.User, App: cmp.Or(q.Params.Get("app"), q.Header("App"), q.Header("Client-Appname"))}
}
