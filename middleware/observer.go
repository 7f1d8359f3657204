package middleware

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/gin-gonic/gin"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/grpc/metadata"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/slowlog"
	"github.com/pharos-registry/pharos/service/base/tracing"
)

// Observer traces requests and logs slow ones. The only request data that it records is the
// resource name. The zero value does nothing.
type Observer struct {
	Tracer *tracing.Tracer // nil disables tracing
	Slow   *slowlog.Log    // nil disables the slow log
}

// On reports whether tracing or the slow log is enabled.
func (o Observer) On() bool { return o.Tracer != nil || o.Slow != nil }

// Trace wraps h, the handler for path, in a server span.
func (o Observer) Trace(path string, h gin.HandlerFunc) gin.HandlerFunc {
	if o.Tracer == nil {
		return h
	}
	return func(c *gin.Context) {
		r := c.Request
		ctx, span := o.Tracer.Serve(r.Context(), r.Method+" "+path, r.Header.Get)
		o.Tracer.Inject(ctx, r.Header) // Distro forwards these headers, which continues the trace.
		c.Request = r.WithContext(ctx)
		h(c)
		status := c.Writer.Status()
		span.SetAttributes(attribute.String("http.request.method", r.Method), attribute.String("http.route", path), attribute.Int("http.response.status_code", status))
		endSpan(span, status)
	}
}

// Watch is a Middleware that annotates the request's span and logs the request if it is slow.
func (o Observer) Watch(r *Route, next Handler) Handler {
	if !o.On() {
		return next
	}
	return func(q *Request) (any, error) {
		v, err := next(q)
		took := time.Since(q.Arrived)
		if _, streamed := v.(Answered); streamed || q.LongPoll {
			took = 0 // The client controls the duration of these requests.
		}
		if span := trace.SpanFromContext(q.Context()); span.IsRecording() || o.Slow.Slow(took) {
			o.record(span, &requestSummary{q.HTTP().Method + " " + r.Path, q.Asks(), q.Address(), q.User, took, err != nil})
		}
		return v, err
	}
}

// Call starts observing a gRPC request. When the request completes, call end with the user and the
// equivalent HTTP status.
func (o Observer) Call(ctx context.Context, c *Call) (_ context.Context, end func(user string, status int)) {
	began, span := time.Now(), trace.SpanFromContext(ctx)
	if o.Tracer != nil {
		ctx, span = o.Tracer.Serve(ctx, c.Name, func(name string) string {
			return cmp.Or(c.Header(name), strings.Join(metadata.ValueFromIncomingContext(ctx, name), ","))
		})
	}
	return ctx, func(user string, status int) {
		took := time.Since(began)
		if !span.IsRecording() && !o.Slow.Slow(took) {
			return
		}
		s := &requestSummary{request: c.Name, user: user, duration: took, failed: status != http.StatusOK}
		s.client, _, _ = net.SplitHostPort(c.Remote)
		if c.Resource != (auth.Resource{}) {
			s.resource = c.Resource.String()
		}
		o.record(span, s)
		span.SetAttributes(attribute.String("rpc.system.name", "grpc"), attribute.String("rpc.method", c.Name), attribute.Int("pharos.status", status))
		endSpan(span, status)
	}
}

// requestSummary describes a completed HTTP or gRPC request.
type requestSummary struct {
	request, resource, client, user string

	duration time.Duration
	failed   bool
}

func (o Observer) record(span trace.Span, s *requestSummary) {
	const maxResource = 512
	// OTLP rejects a whole batch if one string is not valid UTF-8.
	resource := strings.Clone(strings.ToValidUTF8(s.resource[:min(len(s.resource), maxResource)], "\uFFFD"))
	span.SetAttributes(attribute.String("client.address", s.client))
	if resource != "" {
		span.SetAttributes(attribute.String("pharos.resource", resource))
	}
	if !o.Slow.Slow(s.duration) {
		return
	}
	args := []any{"request", s.request, "ms", s.duration.Milliseconds(), "resource", resource, "client", s.client, "user", s.user, "failed", s.failed}
	if id := span.SpanContext(); id.IsSampled() {
		args = append(args, "trace_id", id.TraceID().String())
	}
	o.Slow.Add(args...)
}

func endSpan(span trace.Span, status int) {
	if status >= http.StatusInternalServerError {
		span.SetAttributes(attribute.String("error.type", strconv.Itoa(status)))
		span.SetStatus(codes.Error, "")
	}
	span.End()
}
