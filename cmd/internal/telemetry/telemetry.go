// Package telemetry sets up the OpenTelemetry SDK from the standard OTEL_* environment variables.
//
// Platforms set these variables for all applications, so an invalid value is logged and does not
// prevent startup.
package telemetry

import (
	"context"
	"log/slog"
	"net"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"
	"github.com/prometheus/client_golang/prometheus"
	bridge "go.opentelemetry.io/contrib/bridges/prometheus"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/resource"
	"go.opentelemetry.io/otel/sdk/trace"

	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/base/tracing"
	"github.com/pharos-registry/pharos/service/monitoring/bundle"
)

// flushTimeout limits how long a signal's final export may delay shutdown.
const flushTimeout = 2 * time.Second

// Options configures [Open].
type Options struct {
	Version string
	Port    int // distinguishes nodes on the same machine
	Metrics prometheus.Gatherer
	Egress  egress.Rule
	Log     *slog.Logger
}

// SDK exports the traces and metrics of one server.
type SDK struct {
	Tracer *tracing.Tracer // nil if tracing is disabled

	o              Options
	resource       *resource.Resource
	tracerProvider *trace.TracerProvider
	lastWarning    atomic.Int64 // time of the last warning, in Unix seconds
}

// Open starts exporting traces if they are enabled; [SDK.Run] exports metrics. Open returns nil if
// both traces and metrics are disabled.
func Open(ctx context.Context, o Options) *SDK {
	if !traces.isEnabled() && !metrics.isEnabled() {
		return nil
	}
	s := &SDK{o: o}
	otel.SetErrorHandler(otel.ErrorHandlerFunc(s.warn))
	otel.SetLogger(logr.FromSlogHandler(redactingHandler{o.Log.Handler()}))
	host, _ := os.Hostname() // on failure, the ID is only the port
	var err error
	s.resource, err = resource.New(ctx, resource.WithAttributes(
		attribute.String("service.name", "pharos"),
		attribute.String("service.version", o.Version),
		attribute.String("service.instance.id", net.JoinHostPort(host, strconv.Itoa(o.Port))),
	), resource.WithTelemetrySDK(), resource.WithFromEnv())
	s.warn(err)
	if !traces.isEnabled() {
		return s
	}
	if e, err := spanExporter(ctx, o.Egress); s.logExportStatus(traces, err) {
		s.tracerProvider = trace.NewTracerProvider(trace.WithBatcher(e), trace.WithResource(s.resource))
		s.Tracer = tracing.New(s.tracerProvider)
	}
	return s
}

// Run exports metrics until ctx is canceled. It returns immediately if metrics are disabled or
// their exporter cannot be created.
func (s *SDK) Run(ctx context.Context) error {
	if !metrics.isEnabled() {
		return nil
	}
	if e, err := metricExporter(ctx, s.o.Egress); s.logExportStatus(metrics, err) {
		reader := metric.NewPeriodicReader(e, metric.WithProducer(bridge.NewMetricProducer(bridge.WithGatherer(s.o.Metrics))))
		p := metric.NewMeterProvider(metric.WithReader(reader), metric.WithResource(s.resource))
		<-ctx.Done()
		s.flush(context.WithoutCancel(ctx), p.Shutdown)
	}
	return nil
}

// Close exports the remaining spans.
func (s *SDK) Close() error {
	if s.tracerProvider != nil {
		s.flush(context.Background(), s.tracerProvider.Shutdown)
	}
	return nil
}

func (s *SDK) flush(ctx context.Context, shutdown func(context.Context) error) {
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	s.warn(shutdown(ctx))
}

// logExportStatus logs whether a signal is exported, and reports whether err is nil.
func (s *SDK) logExportStatus(sig signal, err error) bool {
	if err != nil {
		s.o.Log.Warn("OpenTelemetry export disabled", "signal", sig, "error", err)
		return false
	}
	s.o.Log.Info("OpenTelemetry export enabled", "signal", sig)
	return true
}

// warn logs at most one error a minute, because every export fails while a collector is down.
func (s *SDK) warn(err error) {
	if now, last := time.Now().Unix(), s.lastWarning.Load(); err != nil && now-last >= 60 && s.lastWarning.CompareAndSwap(last, now) {
		s.o.Log.Warn("OpenTelemetry export failed", "error", bundle.Scrub(err.Error(), nil))
	}
}

// redactingHandler logs the SDK's errors without their attributes, which can quote malformed
// headers that contain credentials.
type redactingHandler struct{ slog.Handler }

// Enabled implements slog.Handler.
func (redactingHandler) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelError }

// Handle implements slog.Handler.
func (h redactingHandler) Handle(ctx context.Context, r slog.Record) error {
	return h.Handler.Handle(ctx, slog.NewRecord(r.Time, slog.LevelWarn, "OpenTelemetry: "+r.Message, r.PC))
}
