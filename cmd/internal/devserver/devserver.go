// Package devserver runs a throwaway server for "pharos dev" and package pharostest. The server
// listens on loopback by default, requires no login, and stores its data in a temporary directory.
// It reads no settings from files or the environment.
package devserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/cmd/cli"
	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/cmd/node"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/service/base/egress"
)

// drainTimeout limits the wait for clients at shutdown. It is short, because the data is discarded.
const drainTimeout = 250 * time.Millisecond

// Options configures a server. The zero value is valid.
type Options struct {
	Bind    string         // the IP address to listen on; defaults to DefaultBind
	Port    int            // the HTTP port; 0 selects a free pair of HTTP and gRPC ports
	Configs string         // a directory to publish and follow; may be empty
	Log     *slog.Logger   // nil discards the log
	Level   *slog.LevelVar // the level of Log; may be nil
	Version string

	// Namespace is the ID of a namespace to create and to publish Configs to. It defaults to public.
	Namespace string

	// SampleData makes the console label the data as sample data. It also lets the user enable the
	// login by creating an administrator, which approvals and teams require.
	SampleData bool
}

// Server is a running development server.
type Server struct {
	URL      string // such as http://127.0.0.1:8848/nacos
	HTTPAddr string // such as 127.0.0.1:8848
	GRPCAddr string // such as 127.0.0.1:9848
	Host     string // the host of HTTPAddr
	Port     int    // the HTTP port

	done    chan struct{}
	closers []func() error // run in reverse order
	once    sync.Once
	err     error // the result of Close
}

// Start returns a server that is ready and has published Options.Configs. ctx applies only to the
// startup; the caller must call Close. A failed startup leaves nothing behind.
func Start(ctx context.Context, o Options) (*Server, error) {
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	s := &Server{done: make(chan struct{})}
	err := s.startNode(ctx, o)
	if err == nil {
		err = s.prepare(ctx, o)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// Done is closed when the server has stopped. If it has failed, Close returns the cause.
func (s *Server) Done() <-chan struct{} { return s.done }

// Close stops the server and deletes its data. It can be called more than once.
func (s *Server) Close() error {
	s.once.Do(func() {
		for _, closer := range slices.Backward(s.closers) {
			s.err = errors.Join(s.err, closer())
		}
		s.closers = nil
	})
	return s.err
}

func (s *Server) startNode(ctx context.Context, o Options) error {
	bind, err := ParseBind(o.Bind)
	if err != nil {
		return err
	}
	ports, err := listen(ctx, bind, o.Port)
	if err != nil {
		return err
	}
	s.closers = append(s.closers, func() error {
		_, _ = ports.HTTP.Close(), ports.GRPC.Close() // already closed if the node has run
		return nil
	})
	dir, err := os.MkdirTemp("", "pharos-dev-")
	if err != nil {
		return fmt.Errorf("failed to create the temporary data directory: %w", err)
	}
	s.closers = append(s.closers, func() error { return os.RemoveAll(dir) })

	s.Host, s.Port = connectHost(bind), portOf(ports.HTTP)
	s.HTTPAddr, s.GRPCAddr = hostPort(s.Host, s.Port), hostPort(s.Host, portOf(ports.GRPC))
	if !bind.IsLoopback() {
		o.Log.Warn("development server is open to the network without a login; anyone who can connect can read and change all of its data",
			"bind", bind, "http_port", s.Port, "grpc_port", portOf(ports.GRPC))
	}
	set := newSettings(dir, bind, s.Port)
	s.URL = "http://" + s.HTTPAddr + set.Server.ContextPath
	if o.SampleData {
		ports.SampleData = true
		set.Auth.Enabled, set.Auth.Mode = settings.Unsaid, string(settings.AuthObserve)
	}
	n, err := node.New(set, node.Options{Log: o.Log, Level: o.Level, Version: cmp.Or(o.Version, "dev"), Dev: ports}) //nolint:contextcheck // startup is not interruptible
	if err != nil {
		return err
	}
	s.runUntilClose(ctx, func(ctx context.Context) error {
		defer close(s.done)
		return errors.Join(n.Run(ctx), n.Close())
	})
	return nil
}

// prepare waits until the node serves requests, and publishes the configs.
func (s *Server) prepare(ctx context.Context, o Options) error {
	direct := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: client.Timeout}
	c, err := client.New(client.Options{Server: s.URL, HTTP: direct})
	if err != nil {
		return err
	}
	// The port is already open, so this request waits until the node accepts it.
	if _, err := c.Download(ctx, "/v1/console/health/readiness", nil); err != nil {
		return fmt.Errorf("the server did not become ready: %w", err)
	}
	if o.Namespace != "" && o.Namespace != "public" {
		if err := c.CreateNamespace(ctx, client.Namespace{ID: o.Namespace, Name: o.Namespace}); err != nil {
			return fmt.Errorf("failed to create the namespace %q: %w", o.Namespace, err)
		}
	}
	if o.Configs == "" {
		return nil
	}
	follow, err := cli.ApplyDir(ctx, c, o.Namespace, o.Configs, o.Log)
	if err != nil {
		return fmt.Errorf("failed to publish the configs in %s: %w", o.Configs, err)
	}
	s.runUntilClose(ctx, func(ctx context.Context) error {
		follow(ctx)
		return nil
	})
	return nil
}

// runUntilClose calls run in a goroutine, which Close cancels and waits for.
func (s *Server) runUntilClose(ctx context.Context, run func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	result := make(chan error, 1)
	go func() { result <- run(ctx) }()
	s.closers = append(s.closers, func() error {
		cancel()
		return <-result
	})
}

func newSettings(dir string, bind netip.Addr, port int) settings.Settings {
	set := settings.Default()
	set.Data.Dir = dir
	set.Server.Bind, set.Server.Port, set.Console.Port = bind.String(), port, 0
	set.Cluster.Mode, set.Cluster.SelfIP = settings.ModeStandalone, connectHost(bind)
	set.Auth.Enabled = settings.No
	set.Limits.Drain = drainTimeout
	set.Doctor.Skip = []string{"no_admin", "auth_open", "management_open", "single_node", "no_backups", "no_receiver"}

	// Tests register made-up addresses, which health checks must not contact. SDKs register the
	// address of a network interface.
	set.Outbound.Allow = []string{egress.Loopback}
	own, _ := net.InterfaceAddrs() // on failure, only loopback is allowed
	for _, addr := range own {
		if network, ok := addr.(*net.IPNet); ok {
			set.Outbound.Allow = append(set.Outbound.Allow, network.IP.String())
		}
	}
	return set
}
