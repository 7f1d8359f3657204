package node

import (
	"context"
	"reflect"

	"github.com/pharos-registry/pharos/cmd/telemetry"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/slowlog"
	"github.com/pharos-registry/pharos/service/tracing"
)

// openTelemetry sets up the slow request log and OpenTelemetry, if they are enabled.
func (n *env) openTelemetry(ctx context.Context) {
	n.observer.Slow = slowlog.New(n.set.Log.Slow, n.log)
	sdk := telemetry.Open(ctx, telemetry.Options{Version: n.version, Port: n.set.Server.Port, Metrics: n.reg, Egress: n.egress, Log: n.log})
	if sdk != nil {
		n.observer.Tracer = sdk.Tracer
		n.loops, n.closers = append(n.loops, sdk.Run), append(n.closers, sdk.Close)
	}
}

// peerTracer converts t to an interface, mapping a nil pointer to a nil interface.
func peerTracer(t *tracing.Tracer) peer.Tracer {
	if t == nil {
		return nil
	}
	return t
}

type opWriter = func(context.Context, persistence.Op) (persistence.Result, error)

// tracedWriter wraps write in a trace span that is named after the op's type.
func tracedWriter(t *tracing.Tracer, write opWriter) opWriter {
	if t == nil {
		return write
	}
	return func(ctx context.Context, op persistence.Op) (persistence.Result, error) {
		ctx, end := t.Step(ctx, "write "+reflect.Indirect(reflect.ValueOf(op)).Type().Name())
		r, err := write(ctx, op)
		end(err)
		return r, err
	}
}
