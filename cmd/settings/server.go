package settings

import (
	"time"

	"github.com/pharos-registry/pharos/service/config/mask"
)

// Values of Server.Function.
const (
	FunctionAll    = "all"
	FunctionNaming = "naming"
	FunctionConfig = "config"
)

// Offsets of the gRPC and peer ports from Server.Port. The gRPC offset cannot change, because SDKs
// add it themselves.
const (
	grpcOffset = 1000
	peerOffset = -1000
)

// Server holds the listener settings.
type Server struct {
	Bind        string // pharos.server.bind: address to listen on; "" is all addresses
	Port        int    // server.port: HTTP; gRPC is Port+1000, peers Port-1000
	ContextPath string // server.servlet.contextPath: "/nacos"; "" serves at the root
	Function    string // nacos.functionMode: FunctionAll, FunctionNaming or FunctionConfig
	DNSPort     int    // pharos.dns.port: if not 0, enables DNS on this port
}

func defaultServer() Server {
	return Server{Port: 8848, ContextPath: "/nacos", Function: FunctionAll}
}

// GRPCPort returns the port that gRPC SDKs connect to.
func (s Server) GRPCPort() int { return s.Port + grpcOffset }

// PeerPort returns the port for traffic between nodes.
func (s Server) PeerPort() int { return s.Port + peerOffset }

// HasNaming reports whether this process serves service discovery.
func (s Server) HasNaming() bool { return s.Function != FunctionConfig }

// HasConfig reports whether this process serves config management.
func (s Server) HasConfig() bool { return s.Function != FunctionNaming }

func (s *Server) keys() []settingDef {
	return []settingDef{
		{
			name: "server.port", aliases: []string{"nacos.server.main.port"}, env: []string{"NACOS_APPLICATION_PORT"}, flag: "port", usage: "HTTP port; gRPC uses this port plus 1000",
			doc: "HTTP port. The gRPC port is this port plus 1000, and the port for traffic between nodes is this port minus 1000.", value: number(&s.Port, 1001, 64535),
		},
		{name: "pharos.server.bind", aliases: []string{"server.address"}, flag: "bind", usage: "IP address to listen on (default all addresses)", doc: "IP address to listen on. If empty, Pharos listens on all addresses.", value: listenAddress(&s.Bind)},
		{
			name: "server.servlet.contextPath", aliases: []string{"nacos.server.contextPath"}, flag: "context-path", usage: "URL path prefix of all HTTP endpoints",
			doc: "URL path prefix of all HTTP endpoints. Set it to `/` for no prefix.", value: contextPath(&s.ContextPath),
		},
		{
			name: "nacos.functionMode", env: []string{"FUNCTION_MODE"}, flag: "function", short: "f", usage: "features to enable: naming, config or all",
			doc: "Features to enable: `naming` (service discovery only), `config` (config management only) or `all`. `microservice` is the same as `all`.", value: functionMode(&s.Function),
		},
		{name: "pharos.dns.port", doc: "Enable the DNS server on this port. This is shorthand for `nacos.naming.dns.enabled` and `nacos.naming.dns.port`, and overrides them unless it is 0.", value: number(&s.DNSPort, 0, 65535)},
	}
}

// Console holds the web console settings.
type Console struct {
	Port        int    // nacos.console.port: additional listener, as in Nacos 3; 0 disables it
	ContextPath string // nacos.console.contextPath: path prefix on that port
	UI          bool   // nacos.console.ui.enabled
	Dir         string // pharos.console.dir: if set, replaces the built-in front end

	Mask     bool     // pharos.console.mask: mask config secrets for users without the reveal permission
	MaskKeys []string // pharos.console.mask.keys: words that mark a config key as secret
}

func defaultConsole() Console {
	return Console{Port: 8080, UI: true, MaskKeys: mask.DefaultKeys()}
}

func (c *Console) keys() []settingDef {
	return []settingDef{
		{name: "nacos.console.port", doc: "Additional port for the console, as in Nacos 3. 0 disables this port. If the port is in use, Pharos logs a warning and starts without it.", value: number(&c.Port, 0, 65535)},
		{name: "nacos.console.contextPath", doc: "URL path prefix of the console on `nacos.console.port`.", value: contextPath(&c.ContextPath)},
		{name: "nacos.console.ui.enabled", doc: "Serve the web console.", value: boolean(&c.UI)},
		{name: "pharos.console.dir", flag: "console-dir", usage: "directory of a web front end to serve instead of the built-in console", doc: "Directory of a web front end to serve instead of the built-in console.", value: text(&c.Dir)},
		{name: "pharos.console.mask", doc: "Mask secret values in config content in the console and its API, except for users with the `reveal` permission. Client APIs always return unmasked content.", value: boolean(&c.Mask)},
		{name: "pharos.console.mask.keys", doc: "Words that mark a key in a config as secret, in diffs, masked files and the console. Your words are added to the default words, which always apply. A key is secret if its name contains one of these words, ignoring case, `-`, `_` and `.`.", value: secretWords(&c.MaskKeys)},
	}
}

// GRPC holds the settings of the gRPC listener for SDKs.
type GRPC struct {
	MaxMessage       int64         // nacos.remote.server.grpc.sdk.max-inbound-message-size: bytes
	KeepAliveTime    time.Duration // nacos.remote.server.grpc.sdk.keep-alive-time: idle time before the server pings
	KeepAliveTimeout time.Duration // nacos.remote.server.grpc.sdk.keep-alive-timeout: wait for the ping response
	PermitKeepAlive  time.Duration // nacos.remote.server.grpc.sdk.permit-keep-alive-time: minimum client ping interval
	Gzip             bool          // pharos.grpc.gzip
}

func defaultGRPC() GRPC {
	return GRPC{
		Gzip:             true,
		MaxMessage:       10 << 20,
		KeepAliveTime:    2 * time.Hour,
		KeepAliveTimeout: 20 * time.Second,
		// Nacos allows one ping every five minutes, but its own Go SDK pings every minute.
		PermitKeepAlive: 10 * time.Second,
	}
}

func (g *GRPC) keys() []settingDef {
	const prefix = "nacos.remote.server.grpc.sdk."
	return []settingDef{
		{
			name: prefix + "max-inbound-message-size", aliases: []string{"nacos.remote.server.grpc.maxinbound.message.size"},
			doc: "Maximum size of an incoming gRPC message.", value: size(&g.MaxMessage, 64<<10, 256<<20),
		},
		{name: prefix + "keep-alive-time", doc: "How long a gRPC connection can be idle before the server sends a keepalive ping, in milliseconds.", value: millis(&g.KeepAliveTime, time.Second, 24*time.Hour)},
		{name: prefix + "keep-alive-timeout", doc: "Timeout for a gRPC client to respond to a keepalive ping, in milliseconds.", value: millis(&g.KeepAliveTimeout, 100*time.Millisecond, time.Hour)},
		{name: prefix + "permit-keep-alive-time", doc: "Minimum allowed interval between keepalive pings from a gRPC client, in milliseconds.", value: millis(&g.PermitKeepAlive, 0, time.Hour)},
		{name: "pharos.grpc.gzip", doc: "Compress large instance lists for gRPC clients that announce gzip, and for the Java 1.x SDKs that can decode them.", value: boolean(&g.Gzip)},
	}
}
