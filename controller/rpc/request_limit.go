package rpc

import (
	"time"

	"github.com/pharos-registry/pharos/service/fleet"
)

// rateCheck is one request's check against the rate limit.
type rateCheck struct {
	arrived  time.Time
	counted  bool
	exceeded bool // the response must be delayed by fleet.OverLimitDelay
}

// apply counts c against its client's limit in l, which may be nil. It never blocks. It is called
// with the result of each authorization, but counts a request only once. It returns denial if that
// is not nil, because a 403 makes SDKs log in again. Otherwise it returns the Nacos error if the
// request is over the limit.
//
// Health checks, server checks and the messages on the stream need no authorization, so they are
// exempt.
func (r *rateCheck) apply(l *fleet.Limiter, c *Call, denial error) error {
	if l != nil && !r.counted {
		r.counted, r.exceeded = true, !l.Allow(r.arrived, c.User, c.Conn.Remote, c.Conn.ClientIP)
	}
	if denial != nil || !r.exceeded {
		return denial
	}
	return &RefusalError{Code: codeOverLimit, Msg: "Tps Flow restricted:" + l.Message(), Fields: c.Type.Failed}
}
