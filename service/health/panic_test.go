package health_test

import (
	"context"
	"net"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/health"
)

func TestPanicOfAProbeIsAFailedCheck(t *testing.T) {
	var probe health.Probe = func(context.Context, *health.Target) health.Result { panic(net.ErrClosed) }
	if r := probe.Run(t.Context(), &health.Target{}); r.Verdict != health.Hard || r.Err == nil || !strings.Contains(r.Err.Error(), net.ErrClosed.Error()) {
		t.Errorf("got %+v", r)
	}
}

// Port 33060 of MySQL 8 sends a greeting that is shorter than the driver expects.
func TestMySQLCheckOnTheXProtocolPort(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_, _ = c.Write([]byte("\x05\x00\x00\x00\x0b\x08\x05\x1a\x00")) // a failure also fails the check
			_ = c.Close()
		}
	}()
	checkVerdict(t, health.Probes(onLoopback(t))[health.MySQL], health.Target{Address: l.Addr().String(), User: "u", Cmd: "select 1"}, health.Hard)
}
