package egress

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"
)

// LimitStalls returns a transport whose requests fail when they make no progress for limit: while
// sending the body, waiting for the response, or reading its body. The total time is unlimited.
func LimitStalls(next http.RoundTripper, limit time.Duration) http.RoundTripper {
	return stallLimiter{next, limit}
}

type stallLimiter struct {
	next  http.RoundTripper
	limit time.Duration
}

// stallError reports that a transfer made no progress for this duration. It is a net.Error, like
// the error of any other timeout.
type stallError time.Duration

func (e stallError) Error() string {
	return fmt.Sprintf("the transfer made no progress for %s", time.Duration(e))
}
func (stallError) Timeout() bool   { return true }
func (stallError) Temporary() bool { return true }

func (l stallLimiter) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(req.Context())
	stalled := func() { cancel(stallError(l.limit)) }
	sent, responded := make(chan struct{}, 1), make(chan struct{})
	defer close(responded)
	go func() {
		for {
			select {
			case <-sent:
			case <-responded:
				return
			case <-time.After(l.limit):
				stalled()
				return
			}
		}
	}()
	req = req.WithContext(ctx)
	if req.Body != nil && req.Body != http.NoBody {
		req.Body = requestBody{req.Body, sent}
	}
	resp, err := l.next.RoundTrip(req)
	if err != nil {
		cancel(err)
		return nil, context.Cause(ctx)
	}
	resp.Body = responseBody{resp.Body, l.limit, stalled, func() { cancel(nil) }}
	return resp, nil
}

// requestBody signals progress on each read, because the transport reads more only after it has
// sent the previous part.
type requestBody struct {
	io.ReadCloser

	sent chan<- struct{}
}

func (b requestBody) Read(p []byte) (int, error) {
	select {
	case b.sent <- struct{}{}:
	default:
	}
	return b.ReadCloser.Read(p)
}

// responseBody applies the stall timeout to each read, so the time that the caller spends between
// reads does not count.
type responseBody struct {
	io.ReadCloser

	limit            time.Duration
	onStall, release func()
}

func (b responseBody) Read(p []byte) (int, error) {
	timer := time.AfterFunc(b.limit, b.onStall)
	n, err := b.ReadCloser.Read(p)
	if !timer.Stop() && err != nil && err != io.EOF { //nolint:errorlint // readers return io.EOF unwrapped
		err = stallError(b.limit)
	}
	return n, err
}

func (b responseBody) Close() error {
	defer b.release()
	return b.ReadCloser.Close()
}
