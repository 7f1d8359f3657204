package doctor

// connectionChecks has the checks of the connection from the machine that runs the command. They
// precede the other checks.
//
//nolint:gochecknoglobals // read-only table
var connectionChecks = [...]Check{
	{
		"server_name", Bad, "The host name {host} cannot be resolved from this machine.",
		"Correct --server, or add the host name to DNS or /etc/hosts.",
		"The server's host name does not resolve.",
	},
	{
		"server_down", Bad, "The server is unreachable: {error}.",
		"Start the server, or pass another node to --server. If the server does not start, run `pharos preflight` on its machine with the same flags. If it is running, check its --bind address and the firewall.",
		"The connection fails or times out, or a proxy reports that the server is unavailable.",
	},
	{
		"wrong_port", Bad, "The port is open, but it does not serve HTTP.",
		"Use the HTTP port, which is 8848 by default. The gRPC port is 1000 above it, and the peer port is 1000 below.",
		"The address points to a port that does not serve HTTP, such as the gRPC port.",
	},
	{
		"wrong_scheme", Bad, "The port does not accept {scheme} connections.",
		"Start the server address with {other}://.",
		"The address uses `http://` for a TLS port, or `https://` for a plain HTTP port.",
	},
	{
		"wrong_path", Bad, "No Pharos API was found under {path} (HTTP status {status}).",
		"End the server address with the context path, which is /nacos by default. If you use a proxy, check its routes and backends.",
		"An HTTP server responds, but the Pharos API is not under the given path.",
	},
	{
		"tls_refused", Bad, "The TLS handshake failed: {error}.",
		"Use a host name that the certificate lists, renew an expired certificate, or trust its certificate authority (CA) with --ca. If the server sets pharos.tls.client-cert, present a client certificate.",
		"The server's certificate cannot be verified, or the server rejects the handshake.",
	},
	{
		"connections_refused", Bad, "The server has reached its connection limit and rejects new connections.",
		"Raise pharos.limits.connections and the open file limit, or add a node.",
		"The server rejects the connection with HTTP status 429.",
	},
	{
		"not_examined", Warn, "Only the connection was checked, because the server did not return its own report: {error}.",
		"Log in as an administrator with `pharos login`. A node that is not ready may reject logins, so resolve that first. If you have the cluster secret, `pharos cluster status` shows the state of the nodes.",
		"The server is reachable but does not return its report, usually because the command is not logged in.",
	},
	{
		"grpc_unreachable", Warn, "The gRPC port {port} is unreachable from this machine. Nacos SDKs 2.0 and later require it.",
		"If SDKs use this address, also forward TCP port {port}. SDKs connect to the HTTP port plus 1000, even behind a proxy or a port mapping.",
		"The HTTP port is reachable, but the gRPC port is not. This is checked only if the address includes a port.",
	},
	{
		"client_clock", Warn, "This machine's clock differs from the server's clock by {offset}.",
		"Synchronize both clocks with NTP: `timedatectl set-ntp true`.",
		"The clocks of the command's machine and the server differ by more than 30 seconds.",
	},
}
