// Package agent implements a sidecar for applications that have no Nacos SDK. It registers them
// while their health checks pass, syncs their configs to files, and serves DNS for service lookups.
// It can also register the endpoints of Kubernetes Services.
package agent

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/controller/dns"
	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/dns/forward"
	"github.com/pharos-registry/pharos/service/dns/resolve"
)

// Options holds the settings for Run that do not come from the configuration file.
type Options struct {
	Password string // the user's password; ignored if the file sets passwordFile
	Log      *slog.Logger
	Dial     func(ctx context.Context, network, address string) (net.Conn, error) // dials the servers; nil means TCP
}

// retryDelay is the wait after a failed server request.
const retryDelay = time.Second

// Run runs the agent until ctx is canceled, then deregisters the instances of f.Services. It starts
// even if no server is reachable.
func Run(ctx context.Context, f *File, o Options) error {
	servers, err := newServerPool(ctx, f, o)
	if err != nil {
		return err
	}
	defer servers.http.CloseIdleConnections()
	for _, warning := range f.warnings {
		o.Log.Warn("problem in agent configuration file; starting anyway", "fault", warning.Error())
	}
	if f.hasState() {
		if err := os.MkdirAll(f.StateDir, 0o700); err != nil {
			return fmt.Errorf("%w; set stateDir to a directory that the agent can write to", err)
		}
	}
	var work sync.WaitGroup
	defer work.Wait()
	if f.DNS != nil {
		names := newServiceCache(f, servers, o.Log)
		server := newDNSServer(f.DNS, names, o.Log)
		sockets, err := server.Listen(ctx, f.DNS.Listen)
		if err != nil {
			return fmt.Errorf("dns: %w", err)
		}
		o.Log.Info("DNS server started", "address", sockets.Addr(), "suffix", f.DNS.Suffix)
		work.Go(func() { names.run(ctx) })
		work.Go(func() { _ = server.Serve(ctx, sockets) }) // only closing can fail
	}
	for i := range f.Services {
		if s := &f.Services[i]; s.invalidIP {
			o.Log.Error("skipping service registration: ip is not a valid address", "service", s.Name)
		} else {
			work.Go(func() { newRegistrar(f, s, servers, o.Log).run(ctx) })
		}
	}
	if len(f.Configs) > 0 {
		files := newFileSyncer(f, o.Log)
		work.Go(func() { files.run(ctx) })
		work.Go(func() { newConfigWatcher(f, servers, o.Log).run(ctx, files) })
	}
	if f.Kubernetes != nil {
		work.Go(func() { syncKubernetes(ctx, f, servers, o) })
	}
	o.Log.Info("agent started", "services", len(f.Services), "configs", len(f.Configs))
	return nil
}

func (f *File) hasState() bool { return f.DNS != nil || len(f.Configs) > 0 }

// newDNSServer returns a DNS server that resolves services from the names cache. It uses a Pharos
// server's default rate limit, forwarding timeout and forwarding cache size.
func newDNSServer(d *DNS, names *serviceCache, log *slog.Logger) *dns.Server {
	def := settings.Default().DNS
	unlimited, _ := egress.Parse(def.Unlimited) // defaults are valid
	return dns.New(dns.Options{
		Resolver: resolve.New(resolve.Options{Directory: names.directory, Source: names, TTL: *d.TTL, Answers: d.Answers, TXT: d.TXT}),
		Forward:  forward.Options{Rules: d.rules, Timeout: def.ForwardTimeout, Cache: def.ForwardCache},
		Allow:    d.allow, ForwardAllow: d.allow, RateLimit: def.RateLimit, Unlimited: unlimited, Log: log,
	})
}

// failureLogger logs a recurring task's first failure, further failures at most once a minute, and
// its recovery.
type failureLogger struct {
	log         *slog.Logger
	lastWarning time.Time // time of the last warning; zero while the task succeeds
}

func newFailureLogger(log *slog.Logger, task string) *failureLogger {
	return &failureLogger{log: log.With("task", task)}
}

// record logs a failure, at most once a minute, or the first success after a failure. It logs
// nothing once ctx is canceled. It reports whether err is nil.
func (l *failureLogger) record(ctx context.Context, err error) bool {
	switch {
	case ctx.Err() != nil:
	case err != nil && time.Since(l.lastWarning) >= time.Minute:
		l.lastWarning = time.Now()
		l.log.Warn("task failed; will retry", "error", err)
	case err == nil && !l.lastWarning.IsZero():
		l.lastWarning = time.Time{}
		l.log.Info("task recovered")
	}
	return err == nil
}
