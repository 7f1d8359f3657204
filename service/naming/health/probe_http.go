package health

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service/base/egress"
)

// maxHeaders limits the number of custom headers in an HTTP check.
const maxHeaders = 64

// HTTPProbe returns a probe that passes if a GET returns status 200. Status 302 or 503 is a soft
// failure, and any other is a hard failure. Like Nacos, it ignores the configured
// expectedResponseCode. timeout applies separately to connecting and to the response.
func HTTPProbe(rule egress.Rule, timeout time.Duration) Probe {
	c := rule.Client(egress.ClientOptions{Connect: timeout, Answer: timeout, Timeout: 2 * timeout})
	return func(ctx context.Context, t *Target) Result {
		path := t.Path
		if !strings.HasPrefix(path, "/") {
			path = "/" + path
		}
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+t.Address+path, http.NoBody)
		if err != nil {
			return softFailure(err)
		}
		req.Header.Set("User-Agent", "pharos-health")
		setHeaders(req, t.Headers)
		resp, err := c.Do(req)
		if err != nil {
			return Unreachable(err)
		}
		_ = resp.Body.Close() // the body is not needed
		switch resp.StatusCode {
		case http.StatusOK:
			return pass()
		case http.StatusServiceUnavailable, http.StatusFound:
			return softFailure(statusError(resp.StatusCode))
		default:
			return hardFailure(statusError(resp.StatusCode))
		}
	}
}

func statusError(code int) error { return fmt.Errorf("returned status %d", code) }

// setHeaders sets up to maxHeaders request headers from a list of the form Name:Value|Name2:Value2.
// Like Nacos, it ignores items that do not have exactly one colon.
func setHeaders(req *http.Request, list string) {
	n := 0
	for piece := range strings.SplitSeq(list, "|") {
		name, value, ok := strings.Cut(piece, ":")
		if !ok || name == "" || strings.Contains(value, ":") {
			continue
		}
		n++
		if n > maxHeaders {
			return
		}
		if strings.EqualFold(name, "Host") {
			req.Host = value
			continue
		}
		req.Header.Set(name, value)
	}
}
