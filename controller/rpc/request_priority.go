package rpc

import (
	"context"
	"time"

	"github.com/pharos-registry/pharos/middleware"
)

const (
	// restorePeriod is how long a connection that arrived in a storm has a low priority. The Java and
	// Rust SDKs begin to restore their state within 3 s.
	restorePeriod = 5 * time.Second
	// sdkTimeout is how long the Java SDK waits for a response by default. It sends no deadline, and
	// repeats a request without canceling it.
	sdkTimeout = 3 * time.Second
	// largeReadBytes is the request size above which a connection's reads run one at a time. If the
	// retries of a slow listen request ran concurrently, all would time out.
	largeReadBytes = 64 << 10
)

var errAbandoned = newThrownError(codeInternal, "the request timed out while the server was busy; try again")

// awaitTurn waits until the request may be decoded and handled. The caller must then call done. It
// returns errAbandoned for a read whose caller has given up. Writes and subscriptions are never
// dropped, because the Go SDK does not repeat them after a timeout.
func (c *Call) awaitTurn(ctx context.Context) (done func(), err error) {
	t := c.Type
	if c.transport.inStorm && t.Access.Class != middleware.Public && c.rate.arrived.Sub(c.Conn.Created) < restorePeriod {
		c.Conn.server.admission.Lane.Yield() // blocks the reader, so that further requests stay in the socket
	}
	if !t.inMemory {
		c.stream.Detach()
	}
	if t.Access.Action == middleware.Read && t.Name != typeSubscribe {
		if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) <= 0 {
			return nil, errAbandoned
		}
		if len(c.payload.Body) > largeReadBytes {
			if !c.Conn.largeReads.Enter(ctx, sdkTimeout) {
				return nil, errAbandoned
			}
			return c.Conn.largeReads.Leave, nil
		}
	}
	return func() {}, nil
}
