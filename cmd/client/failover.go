package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"time"
)

const (
	readinessPath = "/v1/console/health/readiness"

	// probeTimeout limits the readiness probe of one node, so that an unresponsive node causes
	// only a short delay.
	probeTimeout = 2 * time.Second
)

// cluster holds the node URLs and tracks which node is in use.
type cluster struct {
	nodes      []string     // Options.Server and Options.Fallbacks
	current    atomic.Int64 // index of the node in use
	selectOnce sync.Once    // guards the first choice of a node
}

// Server returns the URL of the node in use. With [Options.Fallbacks], the first call selects
// the first node that is ready or, if none is, the first node that responds.
func (c *Client) Server(ctx context.Context) string {
	if len(c.cluster.nodes) > 1 {
		c.cluster.selectOnce.Do(func() { c.cluster.current.Store(int64(c.probeNodes(ctx))) })
	}
	return c.cluster.nodes[c.cluster.current.Load()]
}

func (c *Client) probeNodes(ctx context.Context) int {
	responding := -1
	for i, node := range c.cluster.nodes {
		limited, cancel := context.WithTimeout(ctx, probeTimeout)
		_, err := c.sendTo(limited, node, &request{method: http.MethodGet, path: readinessPath}, "")
		cancel()
		if err == nil {
			return i
		}
		if _, responded := errors.AsType[*Error](err); responded && responding < 0 {
			responding = i
		}
	}
	return max(responding, 0)
}

// send sends a request to the node in use. If that node is unavailable, later requests go to the
// next node. This request is also retried on the next node, unless it is a write that the failed
// node may have received, or part of its response was already streamed.
func (c *Client) send(ctx context.Context, r *request, token string) ([]byte, error) {
	if len(c.cluster.nodes) == 1 {
		return c.sendTo(ctx, c.cluster.nodes[0], r, token)
	}
	c.Server(ctx)
	var connected atomic.Bool
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		// The transport requests a second connection only if it is safe to repeat the request.
		GetConn: func(string) { connected.Store(false) },
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	})
	var failures []error
	first, n := c.cluster.current.Load(), int64(len(c.cluster.nodes))
	for i := range n {
		at := (first + i) % n
		connected.Store(true) // stays true if a custom transport does not call the trace hooks
		b, err := c.sendTo(traced, c.cluster.nodes[at], r, token)
		_, noResponse := errors.AsType[noResponseError](err)
		if ctx.Err() != nil || r.streamed || (!noResponse && !isNodeUnavailable(err)) {
			return b, err
		}
		c.cluster.current.CompareAndSwap(at, (at+1)%n)
		if r.method != http.MethodGet && !r.idempotent && connected.Load() {
			if noResponse {
				err = fmt.Errorf("%w; the request may have taken effect, so it was not sent to another node", err)
			}
			return nil, err
		}
		failures = append(failures, err)
	}
	return nil, errors.Join(failures...)
}

// isNodeUnavailable reports whether err shows that the node is unavailable, so that another node
// might succeed. A 429 (rate limit) response does not count.
func isNodeUnavailable(err error) bool {
	e, responded := errors.AsType[*Error](err)
	return errors.Is(err, ErrUnavailable) && (!responded || e.Status != http.StatusTooManyRequests)
}
