// Package pharostest runs a Pharos server inside a test process, for applications that use a Nacos
// SDK. It is the same server as "pharos dev": it listens on free ports of 127.0.0.1, requires no
// login, and ignores settings files and the environment. Servers share no state, so each parallel
// test can have its own:
//
//	func TestOrders(t *testing.T) {
//		t.Parallel()
//		server := pharostest.Start(t, pharostest.Configs("testdata/configs"))
//		// Connect the application to server.Addr.
//	}
//
// The server's SQLite library registers the database/sql driver "sqlite3". If the application has
// another driver with that name, such as github.com/mattn/go-sqlite3, run its tests with
// -ldflags=-X=github.com/ncruces/go-sqlite3/driver.driverName= to avoid the conflict.
package pharostest

import (
	"context"
	"log/slog"
	"testing"

	"github.com/pharos-registry/pharos/cmd/internal/devserver"
)

// Server is a running server.
type Server struct {
	URL      string // base URL of the HTTP API, such as http://127.0.0.1:41235/nacos
	Addr     string // server address for SDKs, such as 127.0.0.1:41235
	Host     string // the host of Addr
	Port     uint64 // the port of Addr, with the type that the Nacos Go SDK uses
	GRPCAddr string // gRPC address, which SDKs derive from Addr

	server *devserver.Server
}

// Option configures a server.
type Option func(*devserver.Options)

// Configs publishes the files in dir, and follows edits to them. A file's
// path is GROUP/NAME, or NAME for DEFAULT_GROUP. An invalid file makes the startup fail.
func Configs(dir string) Option {
	return func(o *devserver.Options) { o.Configs = dir }
}

// Namespace creates a namespace with the given ID, which [Configs] then uses instead of public.
func Namespace(id string) Option {
	return func(o *devserver.Options) { o.Namespace = id }
}

// Bind listens on the given IP address instead of 127.0.0.1. With "0.0.0.0", containers can connect,
// and [Server] still reports 127.0.0.1. Anyone who can connect can read and change all data.
func Bind(ip string) Option {
	return func(o *devserver.Options) { o.Bind = ip }
}

// Start returns a server that is ready, or fails the test. The server logs its warnings to the
// test's output, and is closed when the test and its subtests have completed.
func Start(tb testing.TB, options ...Option) *Server {
	tb.Helper()
	level := new(slog.LevelVar)
	level.Set(slog.LevelWarn)
	log := slog.New(slog.NewTextHandler(tb.Output(), &slog.HandlerOptions{Level: level}))
	s, err := start(tb.Context(), devserver.Options{Log: log, Level: level}, options)
	if err != nil {
		tb.Fatalf("pharostest: %v", err)
	}
	tb.Cleanup(func() {
		level.Set(slog.LevelError + 1) // an aborted request must not log after the test has completed
		if err := s.Close(); err != nil {
			tb.Errorf("pharostest: %v", err)
		}
	})
	return s
}

// New is like [Start] for code that has no [testing.TB], such as TestMain. It discards the server's
// log. ctx applies only to the startup; the caller must call [Server.Close].
func New(ctx context.Context, options ...Option) (*Server, error) {
	return start(ctx, devserver.Options{}, options)
}

func start(ctx context.Context, o devserver.Options, options []Option) (*Server, error) {
	for _, option := range options {
		option(&o)
	}
	s, err := devserver.Start(ctx, o)
	if err != nil {
		return nil, err
	}
	port := uint64(s.Port) //nolint:gosec // a port is positive
	return &Server{URL: s.URL, Addr: s.HTTPAddr, Host: s.Host, Port: port, GRPCAddr: s.GRPCAddr, server: s}, nil
}

// Close stops the server and deletes its data. It can be called more than once, so a test can call
// it early to simulate an outage.
func (s *Server) Close() error { return s.server.Close() }
