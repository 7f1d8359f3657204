package middleware

import (
	"encoding/json"
	"maps"
	"net/http"
	"sync"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/pharos-registry/pharos/service/config"
)

// Streaming says when a route sends progress lines ahead of its response body.
type Streaming uint8

// Streaming modes. With the zero value, a route never sends progress lines.
const (
	_ Streaming = iota
	// OnRequest sends progress lines if the request has the header "Pharos-Progress: 1".
	OnRequest
	// Unasked sends progress lines to every caller.
	Unasked
)

const (
	progressHeader       = "Pharos-Progress"
	progressInterval     = time.Second
	progressWriteTimeout = 10 * time.Second // for one line
)

// StreamProgress is the middleware that sends a [config.Progress] line every second while a long job runs, so that
// neither the client nor a proxy times out. A job that ends within a second gets an ordinary response. Otherwise,
// the HTTP status is 200, and the body ends with a line that has the real status, and a line with the result. The
// middleware must run on the node that executes the request.
func StreamProgress(r *Route, next Handler) Handler {
	if r.Progress == 0 {
		return next
	}
	return func(q *Request) (any, error) {
		if r.Progress == OnRequest && q.Header(progressHeader) != "1" {
			return next(q)
		}
		request, writer := q.Gin.Request, q.Gin.Writer
		ctx, job := config.WithJob(request.Context())
		s := &progressStream{ResponseWriter: writer, header: writer.Header().Clone()}
		q.Gin.Request, q.Gin.Writer = request.WithContext(ctx), s
		var ticking sync.WaitGroup
		stop := make(chan struct{})
		ticking.Go(func() { s.tick(job, stop) })
		defer func() { // also if the handler panics
			close(stop)
			ticking.Wait()
			q.Gin.Request = request
			if !writer.Written() {
				maps.Copy(writer.Header(), s.header)
				q.Gin.Writer = writer
			}
		}()
		return next(q)
	}
}

// progressStream is the response writer of a long job. It keeps the handler and the dialect away from the
// real header, which the first progress line sends.
type progressStream struct {
	gin.ResponseWriter

	header http.Header
	status int // of the result; 0 until the dialect sets it
}

// Header implements http.ResponseWriter.
func (s *progressStream) Header() http.Header { return s.header }

// WriteHeader sends the status of the result as a line.
func (s *progressStream) WriteHeader(status int) {
	s.status = status
	s.writeLine(map[string]int{"status": status})
}

// Status returns the status of the result, for the metrics and the access log.
func (s *progressStream) Status() int { return max(s.status, http.StatusOK) }

// Unwrap lets http.ResponseController set deadlines.
func (s *progressStream) Unwrap() http.ResponseWriter { return s.ResponseWriter }

func (s *progressStream) tick(job *config.Job, stop <-chan struct{}) {
	ticker := time.NewTicker(progressInterval)
	defer ticker.Stop()
	for {
		select {
		case <-stop:
			return
		case <-ticker.C:
			s.writeLine(job.Progress())
		}
	}
}

// writeLine ignores write errors, because the job decides whether it continues without its client.
func (s *progressStream) writeLine(v any) {
	b, err := json.Marshal(v)
	if err != nil {
		return
	}
	w := s.ResponseWriter
	if h := w.Header(); !w.Written() {
		h.Set("Content-Type", "application/x-ndjson")
		h.Set("Cache-Control", "no-store")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("X-Accel-Buffering", "no") // nginx would hold back the lines
	}
	control := http.NewResponseController(w)
	_ = control.SetWriteDeadline(time.Now().Add(progressWriteTimeout)) // test writers do not support deadlines
	_, _ = w.Write(append(b, '\n'))
	_ = control.Flush()
	_ = control.SetWriteDeadline(time.Time{})
}
