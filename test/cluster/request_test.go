//go:build linux

package cluster

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/test/support/wait"
)

// reply is the result of an HTTP request. If there was no response, status is 0, and sent reports
// whether the node may have received the request.
type reply struct {
	status int
	body   string
	sent   bool
	err    error

	relayed bool // another node has served the request; reported only with the header traceRelay
}

const traceRelay = "Pharos-Trace-Relay"

func (r reply) ok() bool { return r.status == http.StatusOK }

func (r reply) String() string {
	if r.status == 0 {
		return fmt.Sprintf("no answer (%v)", r.err)
	}
	return fmt.Sprintf("%d %.200q", r.status, r.body)
}

// callPatiently sends a request whose response the test checks, so it waits up to wait.Limit.
func (n *node) callPatiently(ctx context.Context, method, path string, form url.Values, header ...string) reply {
	return n.callWithTimeout(ctx, wait.Limit, method, path, form, header...)
}

// call sends a request as a workload client, with requestTimeout.
func (n *node) call(ctx context.Context, method, path string, form url.Values, header ...string) reply {
	return n.callWithTimeout(ctx, requestTimeout, method, path, form, header...)
}

func (n *node) callWithTimeout(ctx context.Context, limit time.Duration, method, path string, form url.Values, header ...string) reply {
	if method == http.MethodPost {
		header = append(header, "Content-Type", "application/x-www-form-urlencoded")
		return n.send(ctx, limit, method, path, strings.NewReader(form.Encode()), header...)
	}
	if len(form) > 0 {
		path += "?" + form.Encode()
	}
	return n.send(ctx, limit, method, path, http.NoBody, header...)
}

func (n *node) send(ctx context.Context, limit time.Duration, method, path string, body io.Reader, header ...string) reply {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, n.URL(path), body)
	if err != nil {
		return reply{err: err}
	}
	for i := 0; i+1 < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	res, err := n.client.Do(req)
	if err != nil {
		return reply{err: err, sent: !strings.Contains(err.Error(), "connection refused")}
	}
	defer func() { _ = res.Body.Close() }()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		return reply{err: err, sent: true}
	}
	return reply{status: res.StatusCode, body: string(b), sent: true, relayed: res.Header.Get("Pharos-Served-By") == "peer"}
}
