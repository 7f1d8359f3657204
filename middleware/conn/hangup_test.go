package conn_test

import (
	"context"
	"crypto/tls"
	"net"
	"testing"

	"github.com/pharos-registry/pharos/middleware/conn"
)

// A write must not be dropped only because its socket cannot be queried.
func TestHungUpWithoutSocket(t *testing.T) {
	limited, pipe, _ := acceptPipe(t)
	for name, c := range map[string]net.Conn{
		"no connection": nil, "pipe": pipe, "limited pipe": limited, "TLS over a pipe": tls.Server(pipe, &tls.Config{}),
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithCancel(conn.WithConn(t.Context(), c))
			if conn.HungUp(ctx) {
				t.Error("a waiting client is reported as disconnected")
			}
			cancel()
			if !conn.HungUp(ctx) {
				t.Error("a canceled request is reported as connected")
			}
		})
	}
}
