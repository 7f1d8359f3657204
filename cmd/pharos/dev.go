package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/pharos-registry/pharos/cmd/cli"
	"github.com/pharos-registry/pharos/cmd/internal/demo"
	"github.com/pharos-registry/pharos/cmd/internal/devserver"
	"github.com/pharos-registry/pharos/cmd/internal/logging"
	"github.com/pharos-registry/pharos/cmd/internal/parent"
	"github.com/pharos-registry/pharos/cmd/settings"
)

func devCommand() *cli.Command {
	return &cli.Command{
		Name: "dev", Summary: "Start a throwaway server on 127.0.0.1, with temporary data and no login", Local: true, Run: runDev,
		Flags: func(f *flag.FlagSet) {
			f.String("bind", devserver.DefaultBind, "IP `address` to listen on, such as 0.0.0.0 for containers; anyone who can connect has full access")
			f.Bool("exit-with-parent", false, "exit and delete the data when the parent process exits")
			f.Int("port", settings.Default().Server.Port, "HTTP `port`; gRPC uses this port plus 1000; 0 selects a free pair")
			f.String("configs", "", "publish the files in this `directory` as configs, and follow edits to them")
			f.String("configs-namespace", "", "create the namespace with this `id`, and publish --configs there instead of in public")
			f.Bool("demo", false, "run a sample fleet whose clients register, subscribe and listen")
		},
		Example: "pharos dev\npharos dev --demo\npharos dev --port 0 --exit-with-parent --configs testdata/configs",
	}
}

// runDev runs a development server until ctx is canceled, the terminal closes or, if requested,
// the parent process exits.
func runDev(ctx context.Context, c *cli.Call) error {
	const minPort, maxPort = 1001, 64535 // as for server.port
	port := cli.Flag[int](c, "port")
	if port != 0 && (port < minPort || port > maxPort) {
		return cli.Usagef("--port must be 0, or from %d to %d", minPort, maxPort)
	}
	bind, err := devserver.ParseBind(cli.Flag[string](c, "bind"))
	if err != nil {
		return cli.Usagef("%v", err)
	}
	if cli.Flag[bool](c, "demo") && !bind.IsLoopback() && !bind.IsUnspecified() {
		return cli.Usagef("--demo is set up over loopback; omit --bind, or use --bind 0.0.0.0")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if cli.Flag[bool](c, "exit-with-parent") {
		if err := parent.Watch(ctx, cancel); err != nil {
			return fmt.Errorf("failed to watch the parent process for --exit-with-parent: %w", err)
		}
	}
	// By default, these two signals would kill the process before it deletes its data.
	signal.Ignore(syscall.SIGPIPE)
	if !signal.Ignored(syscall.SIGHUP) { // respect nohup
		var stop context.CancelFunc
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP)
		defer stop()
	}
	log, err := logging.Open(settings.Log{Format: settings.LogText}, os.Stderr)
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }() // standard error may be closed by now
	err = serveDev(ctx, c, devserver.Options{
		Bind: bind.String(), Port: port, Configs: cli.Flag[string](c, "configs"), Log: log.Logger, Level: log.Level, Version: currentVersion(),
		SampleData: cli.Flag[bool](c, "demo"), Namespace: cli.Flag[string](c, "configs-namespace"),
	})
	if ctx.Err() != nil && (errors.Is(err, ctx.Err()) || errors.Is(err, context.Cause(ctx))) {
		err = nil // a signal or the parent's exit interrupted the startup
	}
	return err
}

// serveDev starts the server, prints its URL, and waits until it must stop.
func serveDev(ctx context.Context, c *cli.Call, o devserver.Options) (err error) {
	s, err := devserver.Start(ctx, o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	if o.SampleData {
		stop, err := demo.Start(ctx, s.URL, s.GRPCAddr, o.Log)
		if err != nil {
			return cmp.Or(ctx.Err(), err) // gRPC errors do not wrap a cancellation
		}
		defer stop()
	}
	if err := c.Printf("%s\n", s.URL); err != nil {
		return err
	}
	o.Log.Info("development server is ready; its data is deleted on exit", "console", s.URL+"/", "server_addr", s.HTTPAddr)
	if o.SampleData {
		o.Log.Info("to break a sample service, open the console and set pool to 0 in the config orders.yaml")
	}
	select {
	case <-ctx.Done():
	case <-s.Done():
	}
	return nil
}
