package health_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/naming/health"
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

// A response that makes the driver panic must not occupy the check's only connection.
func TestMySQLCheckRecoversAfterAPanic(t *testing.T) {
	const (
		greeting = "\x0a8.0\x00\x01\x00\x00\x0012345678\x00\x00\x82\x21\x02\x00\x08\x00\x15\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00123456789012\x00mysql_native_password\x00"
		ok       = "\x00\x00\x00\x02\x00\x00\x00"
	)
	packet := func(sequence rune, payload string) string {
		return fmt.Sprintf("%c\x00\x00%c%s", len(payload), sequence, payload)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	go func() {
		for _, result := range []string{packet(1, "\x01") + packet(2, "\x00"), packet(1, ok)} { // a truncated column, and then success
			c, err := l.Accept()
			if err != nil {
				return
			}
			for _, response := range []string{packet(0, greeting), packet(2, ok), result} {
				_, _ = io.WriteString(c, response) // a failure also fails the check
				_, _ = c.Read(make([]byte, 4096))
			}
			_ = c.Close()
		}
	}()
	probe, target := health.Probes(onLoopback(t))[health.MySQL], &health.Target{Address: l.Addr().String(), User: "u", Cmd: "select 1"}
	if r := probe.Run(t.Context(), target); r.Verdict != health.Hard || !strings.Contains(fmt.Sprint(r.Err), "panic") {
		t.Errorf("the first check got %+v, want a failure after a panic", r)
	}
	if r := probe.Run(t.Context(), target); r.Err != nil {
		t.Errorf("the second check failed: %v", r.Err)
	}
}
