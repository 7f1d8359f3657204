package middleware

import (
	"net/http"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service/monitoring/clients"
)

// rateVerdict is the result of checking a request against the rate limit.
type rateVerdict uint8

const (
	rateUnchecked rateVerdict = iota
	rateAllowed
	rateExceeded
)

// isRateLimited reports whether the rate limit applies to r. Public routes, which include the
// health probes, are exempt. So are the console's routes, so that an operator can always find the
// loud client.
func isRateLimited(r *Route) bool { return r.Access.Class != Public && r.Session == Ignored }

// LimitRate returns two middlewares that together limit each client's request rate. If l is nil,
// they do nothing.
//
// reject must run after Authorize, which identifies the account. It stops a request that is over
// the limit.
//
// delay must run before Parse, so that a delayed request holds none of the body budget. It counts
// the requests that failed before they reached reject, such as denied ones. It then delays the
// response to any request that is over the limit, and keeps that response out of the latency
// metrics. A denied request retains its own error, because a 403 makes SDKs log in again.
func LimitRate(l *clients.Limiter) (delay, reject Middleware) {
	reject = func(r *Route, next Handler) Handler {
		if l == nil || !isRateLimited(r) {
			return next
		}
		return func(q *Request) (any, error) {
			if q.exceedsRate(l, q.stateRequest(l)) {
				return nil, &BareError{Status: http.StatusServiceUnavailable, Msg: l.Message(), Params: map[string]string{"reason": "rate_limited"}}
			}
			return next(q)
		}
	}
	delay = func(r *Route, next Handler) Handler {
		if l == nil || !isRateLimited(r) {
			return next
		}
		return func(q *Request) (any, error) {
			v, err := next(q)
			if err == nil || !q.exceedsRate(l, clients.StateRequest{}) {
				return v, err
			}
			q.ReleaseBody()
			timer := time.NewTimer(clients.OverLimitDelay)
			defer timer.Stop()
			select {
			case <-timer.C:
			case <-q.Context().Done():
			}
			r.Dialect(q, nil, err)
			return Answered{}, nil
		}
	}
	return delay, reject
}

// exceedsRate reports whether the request is over its client's limit. Only the first call counts
// the request. A forwarded request was counted by the node that received it.
func (q *Request) exceedsRate(l *clients.Limiter, state clients.StateRequest) bool {
	if q.rate == rateUnchecked {
		q.rate = rateAllowed
		exempt := q.FromPeer || (q.Route.Heartbeat != nil && q.Route.Heartbeat(q))
		if !exempt && !l.Allow(q.Arrived, q.User, q.HTTP().RemoteAddr, q.lastForwardedFor(), state) {
			q.rate = rateExceeded
		}
	}
	return q.rate == rateExceeded
}

// stateRequest describes q if it is a client's read of one config or service. It returns the zero value for any
// other request, and if l.Limited is false. These reads are special because the Java 1.x SDK mistakes their
// rejection for a missing config or an empty list. The 1.x SDKs retry or report all other rejected requests.
func (q *Request) stateRequest(l *clients.Limiter) (r clients.StateRequest) {
	a := q.access
	readsOneResource := a != nil && a.Class == Client && a.Action == Read && !a.Each && !a.Wide
	if !l.Limited() || !readsOneResource {
		return r
	}
	r.Key = q.Asks()
	// For an SDK, the key includes the connection, because several applications at one IP address read the same
	// names, each on its own connections. For other tools it does not, because they may open a connection per
	// request.
	if strings.HasPrefix(q.Header("User-Agent"), "Nacos-") || q.Header("Client-Requestts") != "" {
		r.Key += " " + q.HTTP().RemoteAddr
	}
	return r
}

// lastForwardedFor returns the last address in X-Forwarded-For, which the nearest proxy added. A
// client can forge the earlier ones.
func (q *Request) lastForwardedFor() string {
	values := q.HTTP().Header["X-Forwarded-For"]
	if len(values) == 0 {
		return ""
	}
	last := values[len(values)-1]
	return strings.TrimSpace(last[strings.LastIndexByte(last, ',')+1:])
}
