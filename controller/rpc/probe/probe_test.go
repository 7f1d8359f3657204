package probe_test

import (
	"context"
	"io"
	"net"
	"testing"

	"google.golang.org/grpc"
	grpchealth "google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/pharos-registry/pharos/controller/rpc/probe"
	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/naming/health"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/wait"
)

func listen(tb testing.TB) net.Listener {
	tb.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = l.Close() })
	return l
}

func serve(tb testing.TB, register func(*grpc.Server)) string {
	tb.Helper()
	l := listen(tb)
	srv := grpc.NewServer()
	register(srv)
	go func() { _ = srv.Serve(l) }()
	tb.Cleanup(srv.Stop)
	return l.Addr().String()
}

func TestHealthProbe(t *testing.T) {
	need.Unix(t, "to detect a refused connection")
	rule, err := egress.New([]string{egress.Loopback}, nil)
	if err != nil {
		t.Fatal(err)
	}
	check := probe.New(rule)
	state := grpchealth.NewServer()
	state.SetServingStatus("well", grpc_health_v1.HealthCheckResponse_SERVING)
	state.SetServingStatus("ill", grpc_health_v1.HealthCheckResponse_NOT_SERVING)
	healthy := serve(t, func(s *grpc.Server) { grpc_health_v1.RegisterHealthServer(s, state) })
	without := serve(t, func(*grpc.Server) {})

	silent := listen(t)
	go func() {
		for {
			c, err := silent.Accept()
			if err != nil {
				return
			}
			go func() { _, _ = io.Copy(io.Discard, c) }()
		}
	}()
	gone := listen(t)
	_ = gone.Close()

	for _, c := range []struct {
		address, service string
		want             health.Verdict
	}{
		{healthy, "", health.Pass},
		{healthy, "well", health.Pass},
		{healthy, "ill", health.Hard},
		{healthy, "unknown", health.Hard},
		{without, "", health.Hard}, // the server has no health service
		{silent.Addr().String(), "", health.Soft},
		{gone.Addr().String(), "", health.Hard},
	} {
		var r health.Result
		// A check times out after one second, so a busy machine can look like an unresponsive
		// server. Retry soft failures.
		wait.True(t, "an answer of "+c.address, func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), wait.Limit)
			defer cancel()
			r = check(ctx, &health.Target{Address: c.address, Cmd: c.service})
			if ctx.Err() != nil {
				t.Fatalf("the check of %s has no limit of its own", c.address)
			}
			return r.Verdict == c.want || r.Verdict != health.Soft
		})
		if r.Verdict != c.want || (r.Err == nil) != (c.want == health.Pass) {
			t.Errorf("%s %q: verdict %d (%v), want %d", c.address, c.service, r.Verdict, r.Err, c.want)
		}
	}
}
