package devserver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"

	"github.com/pharos-registry/pharos/cmd/node"
	"github.com/pharos-registry/pharos/cmd/settings"
)

// Host is the only address that a development server listens on.
const Host = "127.0.0.1"

// maxPortAttempts limits the search for a free pair of ports. macOS and Windows assign ports in
// sequence, so the search must be able to pass the last 1,000 ports, which have no gRPC port.
const maxPortAttempts = 2000

// listen opens the HTTP and gRPC ports. If port is 0, it searches for a free pair. The ports stay
// open from then on, so that no other process can take them.
func listen(ctx context.Context, port int) (ports *node.Dev, err error) {
	for range maxPortAttempts {
		if ports, err = listenPair(ctx, port); err == nil {
			return ports, nil
		}
		if port != 0 {
			return nil, fmt.Errorf("%w; use --port 0 to select free ports", err)
		}
	}
	return nil, fmt.Errorf("found no free pair of ports: %w", err)
}

func listenPair(ctx context.Context, port int) (*node.Dev, error) {
	open := func(port int) (net.Listener, error) {
		return new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort(Host, strconv.Itoa(port)))
	}
	web, err := open(port)
	if err != nil {
		return nil, fmt.Errorf("failed to open the HTTP port: %w", err)
	}
	rpc, err := open(settings.Server{Port: portOf(web)}.GRPCPort())
	if err != nil {
		return nil, errors.Join(fmt.Errorf("failed to open the gRPC port (HTTP port + 1000): %w", err), web.Close())
	}
	return &node.Dev{HTTP: web, GRPC: rpc}, nil
}

func portOf(l net.Listener) int { return l.Addr().(*net.TCPAddr).Port }
