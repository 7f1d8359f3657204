package middleware_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/monitoring/clients"
)

// limitedRoute returns a function that sends a request to a route with a limit of one request, and
// returns the error and the response time. The deny step stands where Authorize does.
func limitedRoute(t *testing.T, deny error) func(ctx context.Context, forwardedFor ...string) (time.Duration, error) {
	t.Helper()
	proxies, err := egress.Parse([]string{egress.Any})
	if err != nil {
		t.Fatal(err)
	}
	var result error
	r := &middleware.Route{Access: middleware.Access{Class: middleware.Client}, Dialect: func(_ *middleware.Request, _ any, err error) { result = err }}
	delay, reject := middleware.LimitRate(clients.NewLimiter(clients.LimiterOptions{Rate: 1, Burst: 1, Proxies: proxies}))
	h := reject(r, func(*middleware.Request) (any, error) { return "ok", nil })
	if deny != nil {
		h = func(*middleware.Request) (any, error) { return nil, deny }
	}
	serve := middleware.Serve(r, delay(r, h), nil)
	return func(ctx context.Context, forwardedFor ...string) (time.Duration, error) {
		c, _ := gin.CreateTestContext(httptest.NewRecorder())
		c.Request = httptest.NewRequestWithContext(ctx, http.MethodGet, "/", http.NoBody)
		c.Request.Header["X-Forwarded-For"] = forwardedFor
		start := time.Now()
		serve(c)
		return time.Since(start), result
	}
}

func TestOverLimitResponsesAreDelayed(t *testing.T) {
	denied := &middleware.PageError{Status: http.StatusForbidden, Msg: "denied"}
	for want, deny := range map[string]error{"tps over limit :1": nil, "denied": denied} {
		synctest.Test(t, func(t *testing.T) {
			send := limitedRoute(t, deny)
			if took, _ := send(t.Context()); took != 0 {
				t.Errorf("the first request took %v, want no delay", took)
			}
			if took, err := send(t.Context()); took != time.Second || err == nil || err.Error() != want {
				t.Errorf("got %v after %v, want %s after 1s", err, took, want)
			}
		})
	}
}

func TestOverLimitDelayEndsWhenTheClientLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		send := limitedRoute(t, nil)
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		_, _ = send(ctx)
		if took, err := send(ctx); took != time.Millisecond || err == nil {
			t.Errorf("got %v after %v, want an error after 1ms", err, took)
		}
	})
}

func TestRateLimitUsesTheAddressThatTheProxyAdded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		send := limitedRoute(t, nil)
		for _, forwardedFor := range []string{"10.0.0.1", "10.0.0.1, 10.0.0.2"} {
			if _, err := send(t.Context(), forwardedFor); err != nil {
				t.Errorf("first request from %s: %v", forwardedFor, err)
			}
		}
		if _, err := send(t.Context(), "10.0.0.3", "10.0.0.4, 10.0.0.1"); err == nil {
			t.Error("forged addresses evaded the limit")
		}
	})
}
