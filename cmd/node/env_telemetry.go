package node

import (
	"context"

	"github.com/pharos-registry/pharos/cmd/internal/telemetry"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/service/base/slowlog"
	"github.com/pharos-registry/pharos/service/base/tracing"
)

// openTelemetry sets up the slow request log and OpenTelemetry, if they are enabled.
func (e *env) openTelemetry(ctx context.Context) {
	e.observer.Slow = slowlog.New(e.settings.Log.Slow, e.log)
	if e.dev != nil {
		return
	}
	sdk := telemetry.Open(ctx, telemetry.Options{
		Version: e.version, Port: e.settings.Server.Port, Metrics: e.metrics, Egress: e.egress, Log: e.log,
	})
	if sdk != nil {
		e.observer.Tracer = sdk.Tracer
		e.loops, e.closers = append(e.loops, sdk.Run), append(e.closers, sdk.Close)
	}
}

// peerTracer converts t to an interface, mapping a nil pointer to a nil interface.
func peerTracer(t *tracing.Tracer) peer.Tracer {
	if t == nil {
		return nil
	}
	return t
}
