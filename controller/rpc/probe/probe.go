// Package probe checks the health of gRPC instances. It is separate from service/naming/health because
// services must not import gRPC.
package probe

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/naming/health"
)

// These limits match the HTTP health check.
const (
	connectTimeout   = 500 * time.Millisecond
	checkTimeout     = time.Second
	maxResponseBytes = 4 << 10
)

// errNotServing means that the service reported a status other than SERVING.
var errNotServing = errors.New("the service did not report SERVING")

// New returns the health check of type GRPC. It calls grpc.health.v1 without TLS for the service
// named by the target's Cmd, or for the whole server if Cmd is empty. It connects only to addresses
// that rule allows.
//
// SERVING passes. A timeout or an unavailable server is a soft failure. Any other serving status,
// an unknown service or a refused connection is a hard failure.
func New(rule egress.Rule) health.Probe {
	d := rule.Dialer(connectTimeout)
	return func(ctx context.Context, t *health.Target) health.Result { return probeHealth(ctx, d, t) }
}

func probeHealth(ctx context.Context, d *net.Dialer, t *health.Target) health.Result {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	var dialErr atomic.Pointer[error]
	dial := func(ctx context.Context, _ string) (net.Conn, error) {
		c, err := d.DialContext(ctx, "tcp", t.Address)
		if err != nil {
			dialErr.Store(&err)
		}
		return c, err
	}
	conn, err := grpc.NewClient("passthrough:///"+t.Address,
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(dial),
		grpc.WithNoProxy(),
		grpc.WithDisableServiceConfig(),
		grpc.WithDisableRetry(),
		grpc.WithUserAgent("pharos-health"),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxResponseBytes)),
	)
	if err != nil {
		return health.Result{Verdict: health.Soft, Err: err}
	}
	defer func() { _ = conn.Close() }()
	reply, err := grpc_health_v1.NewHealthClient(conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{Service: t.Cmd})
	switch {
	case err == nil && reply.GetStatus() == grpc_health_v1.HealthCheckResponse_SERVING:
		return health.Result{Verdict: health.Pass}
	case err == nil:
		return health.Result{Verdict: health.Hard, Err: errNotServing}
	}
	if cause := dialErr.Load(); cause != nil {
		return health.Unreachable(*cause)
	}
	code := status.Code(err)
	err = fmt.Errorf("returned status %v", code)
	switch code {
	case codes.DeadlineExceeded:
		return health.Result{Verdict: health.Soft, Err: context.DeadlineExceeded}
	case codes.Unavailable, codes.Canceled, codes.ResourceExhausted:
		return health.Result{Verdict: health.Soft, Err: err}
	default:
		return health.Result{Verdict: health.Hard, Err: err}
	}
}
