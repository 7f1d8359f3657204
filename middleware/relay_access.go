package middleware

import (
	"context"
	"net/http"

	"github.com/pharos-registry/pharos/consistency/backlog"
	"github.com/pharos-registry/pharos/consistency/readiness"
	"github.com/pharos-registry/pharos/service"
)

// ConfirmAccess returns the middleware that protects the routes that are never relayed. While this node
// is behind, it may not know of a revocation, so a node that is not behind authorizes the request too. The
// middleware must run directly after Authorize. If rl is nil, it does nothing.
func (rl *Relay) ConfirmAccess() Middleware {
	return func(r *Route, next Handler) Handler {
		if rl == nil || !r.OneNode || r.Access.Class == Public {
			return next
		}
		return func(q *Request) (any, error) {
			if reasonOf(q.Context()) == forAccessCheck {
				q.relayed = true // The first node audits the request.
				return Raw{Status: http.StatusNoContent, ContentType: TextPlain}, nil
			}
			if rl.backlog.IsBehind() && rl.isDeniedElsewhere(q) {
				q.relayed = true
				return nil, service.Errorf(service.Forbidden, "the credentials or permissions of this request have been revoked").Because("access_revoked")
			}
			return next(q)
		}
	}
}

// isDeniedElsewhere reports whether a node that is not behind denies q. It returns false if there is none.
func (rl *Relay) isDeniedElsewhere(q *Request) bool {
	ctx, cancel := context.WithTimeout(q.Context(), backlog.Limit)
	defer cancel()
	e := newEnvelope(q, q.guard, forAccessCheck)
	e.needs = readiness.Impaired
	for _, node := range rl.responsivePeers() {
		w := statusRecorder{header: http.Header{}}
		if rl.send(&w, q.cloneWithCredentials().WithContext(ctx), e, node, substituteAcceptTimeout) == nil {
			return w.status == http.StatusUnauthorized || w.status == http.StatusForbidden
		}
	}
	return false
}

// statusRecorder is an http.ResponseWriter that discards all but the status.
type statusRecorder struct {
	header http.Header
	status int
}

func (w *statusRecorder) Header() http.Header       { return w.header }
func (w *statusRecorder) WriteHeader(status int)    { w.status = status }
func (*statusRecorder) Write(p []byte) (int, error) { return len(p), nil }
