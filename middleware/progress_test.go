package middleware_test

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/config"
)

func TestStreamProgress(t *testing.T) {
	const stream = `{"done":0,"of":5,"checked":1}` + "\n" + `{"done":2,"of":5}` + "\n" + `{"status":409}` + "\nresult"
	for _, c := range []struct {
		name   string
		mode   middleware.Streaming
		header string
		pause  time.Duration
		status int
		body   string
	}{
		{"requested", middleware.OnRequest, "1", 1100 * time.Millisecond, http.StatusOK, stream},
		{"unasked", middleware.Unasked, "", 1100 * time.Millisecond, http.StatusOK, stream},
		{"not requested", middleware.OnRequest, "", 1100 * time.Millisecond, http.StatusConflict, "result"},
		{"quick", middleware.OnRequest, "1", 0, http.StatusConflict, "result"},
	} {
		synctest.Test(t, func(t *testing.T) {
			route := &middleware.Route{Progress: c.mode, Dialect: func(q *middleware.Request, _ any, _ error) {
				q.Gin.Writer.WriteHeader(http.StatusConflict)
				_, _ = q.Gin.Writer.WriteString("result")
			}}
			run := func(q *middleware.Request) (any, error) {
				job := config.JobOf(q.Context())
				job.Expect(5)
				job.CountChecked()
				time.Sleep(c.pause)
				job.Advance(2)
				time.Sleep(c.pause)
				return true, nil
			}
			w := httptest.NewRecorder()
			g, _ := gin.CreateTestContext(w)
			g.Request = httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", http.NoBody)
			g.Request.Header.Set("Pharos-Progress", c.header)
			middleware.Serve(route, middleware.StreamProgress(route, run), nil)(g)
			if w.Code != c.status || w.Body.String() != c.body {
				t.Errorf("%s: got %d %q, want %d %q", c.name, w.Code, w.Body, c.status, c.body)
			}
		})
	}
}
