package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"strings"
	"syscall"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/cmd/internal/devguard"
	"github.com/pharos-registry/pharos/cmd/node/internal/httpstop"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/middleware/conn"
	"github.com/pharos-registry/pharos/middleware/machine"
)

// listenHTTP opens the HTTP port.
func (n *Node) listenHTTP(ctx context.Context) (*httpstop.Port, error) {
	socket, err := n.env.listen(ctx, "HTTP", n.env.settings.Server.Port)
	if err != nil {
		return nil, err
	}
	l, open := n.connBudget.Limit(socket, conn.TooMany)
	n.httpConnCount.Store(&open)
	n.env.metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "pharos_http_connections", Help: "Number of open connections on the HTTP port.",
	}, func() float64 { return float64(open()) }))
	return &httpstop.Port{Listener: n.tls.wrapListener(l), Socket: socket, Open: open}, nil
}

// listen opens a port at the bind address. The error names its use.
func (e *env) listen(ctx context.Context, use string, port int) (net.Listener, error) {
	switch {
	case e.dev != nil && port == e.settings.Server.Port:
		return e.dev.HTTP, nil
	case e.dev != nil && port == e.settings.Server.GRPCPort():
		return e.dev.GRPC, nil
	}
	l, err := e.network.Listen(ctx, net.JoinHostPort(e.settings.Server.Bind, strconv.Itoa(port)))
	if err == nil {
		return l, nil
	}
	if offset, ok := map[string]string{"gRPC": "+ 1000", "peer": "- 1000"}[use]; ok {
		err = fmt.Errorf("failed to open the %s port (HTTP port %s): %w", use, offset, err)
	}
	return nil, fmt.Errorf("%w; %s", err, listenErrorHint(err))
}

// listenErrorHint suggests a fix for a failure to open a port.
func listenErrorHint(err error) string {
	switch {
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return "set --bind to an address of this machine"
	case errors.Is(err, syscall.EACCES):
		return "choose a port above 1023 with --port"
	default:
		return "stop the process that is using the port or choose another port with --port"
	}
}

// maxConnections returns the limit on open connections across all client ports. Unless a limit is
// configured, it is the open file limit minus a reserve for databases, logs and peers, but at least
// 64.
func maxConnections(l settings.Limits) int {
	const reserve, minimum = 512, 64
	if l.MaxConnections > 0 {
		return l.MaxConnections
	}
	return max(maxOpenFiles()-reserve, minimum)
}

// startHTTPServer sets the server of port, and adds goroutines to g that serve h until the port is closed.
// For short, see park.Lot.KeepAlive.
func (n *Node) startHTTPServer(g *errgroup.Group, port *httpstop.Port, h http.Handler, short ...string) {
	if n.env.dev != nil {
		h = devguard.New(n.acceptAnyLogin(h), machine.HostsPath(), n.env.log)
	}
	limits := n.env.settings.Limits
	h = announceKeepAlive(port.Wrap(h), limits.IdleTimeout, n.cluster.readiness.IsDrained)
	srv := &http.Server{
		Handler:           n.withAccessLog(h),
		ReadHeaderTimeout: limits.HeaderTimeout,
		ReadTimeout:       limits.HeaderTimeout + limits.BodyTimeout, // for a body that no route reads
		IdleTimeout:       limits.IdleTimeout,
		MaxHeaderBytes:    limits.Header,
		HTTP2:             conn.HTTP2(),
		ConnContext:       conn.WithConn,
		ConnState: func(c net.Conn, s http.ConnState) {
			n.env.memory.TrackHeaders(c, s)
			if s == http.StateClosed {
				n.config.service.Lags().Closed(c.RemoteAddr().String())
			}
		},
		ErrorLog: slog.NewLogLogger(n.env.log.Handler(), slog.LevelDebug),
	}
	port.Server, port.Linger = srv, n.cluster.peer != nil
	l, parked := n.config.longPolls.KeepAlive(srv, port.Listener, short...), n.config.longPolls.Listener(srv)
	g.Go(func() error { return port.Serve(l) })
	g.Go(func() error { return port.ServeReturned(parked) })
}

// withAccessLog wraps h with the access log, if it is enabled.
func (n *Node) withAccessLog(h http.Handler) http.Handler {
	if n.accessLog == nil {
		return h
	}
	return n.accessLog.Wrap(h, n.api.SafeParams)
}

// listenConsole opens the separate console port. It returns nil if the port is disabled, equals the
// HTTP port, or cannot be opened. A failure is only logged, because the console port is not derived
// from the HTTP port, so servers on the same machine often compete for it.
func (n *Node) listenConsole(ctx context.Context) *httpstop.Port {
	port := n.env.settings.Console.Port
	if port == 0 || port == n.env.settings.Server.Port {
		return nil
	}
	socket, err := n.env.network.Listen(ctx, net.JoinHostPort(n.env.settings.Server.Bind, strconv.Itoa(port)))
	if err != nil {
		n.env.log.Warn("failed to open additional console port", "port", port, "error", err,
			"hint", "set nacos.console.port to a free port, or to 0 to disable it")
		return nil
	}
	l, open := n.connBudget.Limit(socket, conn.TooMany)
	return &httpstop.Port{Listener: n.tls.wrapListener(l), Socket: socket, Open: open}
}

// consolePortHandler rewrites the path of a request on the console port to the matching API path,
// because Nacos 3 serves that port without the API's context path. For these requests, management
// endpoints use the console's authentication mode, and secrets are masked.
func (n *Node) consolePortHandler(h http.Handler) http.Handler {
	consolePath, apiPath := n.env.settings.Console.ContextPath, n.env.settings.Server.ContextPath
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p := r.URL.Path; apiPath == "" || !hasPathPrefix(p, apiPath) {
			if consolePath != "" && hasPathPrefix(p, consolePath) {
				p = strings.TrimPrefix(p, consolePath)
			}
			r.URL.Path, r.URL.RawPath = apiPath+p, ""
		}
		h.ServeHTTP(w, middleware.AtConsolePort(r))
	})
}

// hasPathPrefix reports whether path equals prefix or is under it.
func hasPathPrefix(path, prefix string) bool {
	rest, found := strings.CutPrefix(path, prefix)
	return found && (rest == "" || rest[0] == '/')
}

// disabledModule returns the module that nacos.functionMode disables, or middleware.Core if all
// modules are enabled.
func disabledModule(s settings.Server) middleware.Module {
	switch {
	case !s.HasNaming():
		return middleware.Naming
	case !s.HasConfig():
		return middleware.Config
	default:
		return middleware.Core
	}
}

// logStarted logs the server's addresses and modes in one line.
func (n *Node) logStarted(hasConsolePort bool) {
	s := n.env.settings
	attrs := []any{
		"url", n.baseURL(cmp.Or(s.Server.Bind, "localhost")),
		"bind", "all addresses", "function", s.Server.Function, "mode", n.env.mode(),
		"data", s.Data.Dir, "storage", cmp.Or(s.Storage.Platform, "embedded"), "auth", s.Auth.Client(),
		"auth_admin_api", s.Auth.AdminAPI(), "auth_console", s.Auth.ConsoleAPI(),
	}
	if s.Server.Bind != "" {
		attrs[3] = s.Server.Bind
	}
	if hasConsolePort {
		attrs = append(attrs, "console_port", s.Console.Port)
	}
	n.env.log.Info("server started", attrs...)
}

// listenRPC opens the gRPC port.
func (n *Node) listenRPC(ctx context.Context) (net.Listener, error) {
	l, err := n.env.listen(ctx, "gRPC", n.env.settings.Server.GRPCPort())
	if err != nil {
		return nil, err
	}
	l, _ = n.connBudget.Limit(l, "") // close excess connections silently; gRPC clients try the next server
	return l, nil
}
