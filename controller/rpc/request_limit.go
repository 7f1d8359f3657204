package rpc

import (
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service/monitoring/clients"
)

// rateCheck is one request's check against the rate limit.
type rateCheck struct {
	arrived  time.Time
	counted  bool
	exceeded bool // the response must be delayed by clients.OverLimitDelay
}

// apply counts c against its client's limit in l, which may be nil. It never blocks. It is called
// with the result of each authorization, but counts a request only once. It returns denial if that
// is not nil, because a 403 makes SDKs log in again. Otherwise it returns the Nacos error if the
// request is over the limit.
//
// Health checks, server checks and the messages on the stream need no authorization, so they are
// exempt.
func (r *rateCheck) apply(l *clients.Limiter, c *Call, denial error) error {
	if l != nil && !r.counted {
		// The Java SDK's redo task can duplicate a request, and the Rust SDK reads a config again to add a listener.
		state := clients.StateRequest{Connection: &c.Conn.allowance, Twice: true}
		if l.Limited() && denial == nil {
			state.Key = c.stateKey()
		}
		r.counted = true
		r.exceeded = !l.Allow(r.arrived, c.User, c.Conn.Remote, c.Conn.ClientIP, state)
	}
	if denial != nil || !r.exceeded {
		return denial
	}
	return &RefusalError{Code: codeOverLimit, Msg: "Tps Flow restricted:" + l.Message(), Fields: c.Type.Failed}
}

// stateKey returns the key of a request with which an SDK builds its connection's state, or "" for
// any other request. A config request is not a repeat if the server has sent a notification since.
func (c *Call) stateKey() string {
	var detail string
	switch r := c.request.(type) {
	case *instanceRequest:
		if !c.Type.inMemory { // a persistent instance outlives the connection
			return ""
		}
		detail = strconv.FormatBool(r.Type == registerInstance)
	case *batchRequest:
		detail = strconv.Itoa(len(r.Instances))
	case *subscribeRequest:
		detail = strconv.FormatBool(bool(r.Subscribe)) + derefText(r.Clusters)
	case *queryRequest:
		detail = string(r.Cluster)
	case *configQueryRequest:
		detail = strconv.Itoa(int(c.Conn.notifications.Load()))
	case *listenRequest:
		detail = fmt.Sprint(c.Conn.notifications.Load(), r.checksum())
	case *fuzzyRequest: // the resource is enough to identify it
	default:
		return ""
	}
	name := c.request.resource()
	return strings.Join([]string{c.Conn.ID, c.Type.Name, name.Namespace, name.Group, name.Name, detail}, "\n")
}

// checksum identifies the configs and versions in r.
func (r *listenRequest) checksum() (sum uint32) {
	var b []byte
	for _, x := range r.Contexts {
		b = append(append(append(b[:0], x.Group...), x.DataID...), x.MD5...)
		sum = crc32.Update(sum, crc32.IEEETable, b)
	}
	return sum
}
