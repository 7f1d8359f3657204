package middleware_test

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/slowlog"
)

func TestSlowLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		o := middleware.Observer{Slow: slowlog.New(time.Second, slog.New(slog.NewTextHandler(&log, nil)))}
		serve := func(took time.Duration, poll bool, v any) {
			q := &middleware.Request{Gin: &gin.Context{Request: httptest.NewRequest(http.MethodGet, "/a?password=x", nil)}, Arrived: time.Now().Add(-took), LongPoll: poll}
			_, _ = o.Watch(&middleware.Route{Path: "/a"}, func(*middleware.Request) (any, error) { return v, nil })(q)
		}
		expect := func(lines int, want string) {
			t.Helper()
			if got := log.String(); strings.Count(got, "\n") != lines || !strings.Contains(got, want) {
				t.Errorf("got %q, want %d lines with %q", got, lines, want)
			}
			log.Reset()
		}

		serve(time.Second-1, false, nil)
		serve(time.Minute, true, nil)
		serve(time.Minute, false, middleware.Answered{})
		expect(0, "")

		for range 25 {
			serve(time.Second, false, nil)
		}
		expect(10, `request="GET /a" ms=1000`)

		_, end := o.Call(t.Context(), &middleware.Call{
			Name: "ConfigQueryRequest", Remote: "10.0.0.7:1", Resource: auth.Resource{Namespace: "dev", Group: "G", Kind: auth.Config, Name: "app"},
		})
		time.Sleep(2 * time.Second)
		end("ann", http.StatusNotFound)
		expect(1, "request=ConfigQueryRequest ms=2000 resource=dev:G:config/app client=10.0.0.7 user=ann failed=true skipped=15")
	})
}
