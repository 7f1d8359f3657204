package machine

import (
	"net"
	"net/http"
	"net/netip"
	"strings"
)

// isProxied reports whether r appears to have passed through a proxy. HTTP/1.0 counts as proxied,
// because some proxies use it and add no header. So do the server's own outbound requests; see
// egress.Client.
func isProxied(r *http.Request) bool {
	if !r.ProtoAtLeast(1, 1) {
		return true
	}
	for name := range r.Header {
		if IsProxyHeader(name) {
			return true
		}
	}
	return false
}

// IsProxyHeader reports whether proxies add the header with the given canonical name.
func IsProxyHeader(name string) bool {
	switch name {
	case "Forwarded", "Via", "X-Real-Ip", "X-Client-Ip", "Client-Ip", "X-Cluster-Client-Ip", "True-Client-Ip", "Cf-Connecting-Ip",
		"Fastly-Client-Ip", "Fly-Client-Ip", "X-Original-Host", "X-Original-Url", "X-Azure-Clientip":
		return true
	}
	return strings.HasPrefix(name, "X-Forwarded") || strings.HasPrefix(name, "X-Original-Forwarded") || strings.HasPrefix(name, "X-Envoy-")
}

// hasProxyHost reports whether the Host header of r reveals a proxy that adds no header. It then
// has the address of another machine, or it lacks a port, as the name of an nginx upstream does.
func (m *Machine) hasProxyHost(r *http.Request) bool {
	if IsLocalhost(r.Host) {
		return false
	}
	name, _, err := net.SplitHostPort(r.Host)
	if err != nil {
		return true
	}
	ip, err := netip.ParseAddr(name)
	return err == nil && !ip.IsUnspecified() && !m.hasIP(ip)
}
