package devserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"syscall"

	"github.com/pharos-registry/pharos/cmd/node"
	"github.com/pharos-registry/pharos/cmd/settings"
)

// DefaultBind is the address that a development server listens on by default.
const DefaultBind = "127.0.0.1"

const bindHint = "use an IP address of this machine, or 0.0.0.0 for all addresses"

// maxPortAttempts limits the search for a free pair of ports. macOS and Windows assign ports in
// sequence, so the search must be able to pass the last 1,000 ports, which have no gRPC port.
const maxPortAttempts = 2000

// ParseBind validates [Options.Bind].
func ParseBind(bind string) (netip.Addr, error) {
	ip, err := netip.ParseAddr(cmp.Or(bind, DefaultBind))
	if err != nil || ip.IsMulticast() || ip.Zone() != "" {
		return netip.Addr{}, fmt.Errorf("invalid bind address %q; %s", bind, bindHint)
	}
	return ip.Unmap(), nil
}

// connectHost returns the address at which local clients reach a server that listens on bind.
func connectHost(bind netip.Addr) string {
	if bind.IsUnspecified() {
		return DefaultBind
	}
	return bind.String()
}

// listen opens the HTTP and gRPC ports. If port is 0, it searches for a free pair. The ports stay
// open from then on, so that no other process can take them.
func listen(ctx context.Context, bind netip.Addr, port int) (ports *node.Dev, err error) {
	for range maxPortAttempts {
		ports, err = listenPair(ctx, connectHost(bind), port)
		if err == nil && bind.IsUnspecified() {
			// Loopback is tried first, because macOS and Windows let a wildcard share its port with
			// another server on loopback. That server would receive the configs.
			_, _ = ports.HTTP.Close(), ports.GRPC.Close()
			ports, err = listenPair(ctx, bind.String(), portOf(ports.HTTP))
		}
		switch {
		case err == nil:
			return ports, nil
		case errors.Is(err, syscall.EADDRNOTAVAIL):
			return nil, fmt.Errorf("%w; %s", err, bindHint)
		case port != 0:
			return nil, fmt.Errorf("%w; use --port 0 to select free ports", err)
		}
	}
	return nil, fmt.Errorf("found no free pair of ports: %w", err)
}

func listenPair(ctx context.Context, host string, port int) (*node.Dev, error) {
	open := func(port int) (net.Listener, error) {
		return new(net.ListenConfig).Listen(ctx, "tcp", hostPort(host, port))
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

func hostPort(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

func portOf(l net.Listener) int { return l.Addr().(*net.TCPAddr).Port }
