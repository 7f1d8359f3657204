package middleware

import (
	"net"
	"net/http"
	"net/netip"
	"strings"
)

// Local reports whether the request came from the loopback interface, was addressed to a loopback
// host, is not cross-origin, and did not pass through a proxy. The server's own outbound requests
// count as proxied; see egress.Client.
func (q *Request) Local() bool {
	r := q.HTTP()
	return isLoopback(q.Address()) && !isProxied(r) && isAddressedToLocalhost(r)
}

// isProxied reports whether r appears to have passed through a proxy. HTTP/1.0 counts as proxied,
// because some proxies use it and add no header.
func isProxied(r *http.Request) bool {
	if !r.ProtoAtLeast(1, 1) {
		return true
	}
	for name := range r.Header {
		switch name {
		case "Forwarded", "Via", "X-Real-Ip", "X-Client-Ip", "Client-Ip", "X-Cluster-Client-Ip", "True-Client-Ip", "Cf-Connecting-Ip",
			"Fastly-Client-Ip", "Fly-Client-Ip", "X-Original-Host", "X-Original-Url", "X-Azure-Clientip":
			return true
		}
		if strings.HasPrefix(name, "X-Forwarded") || strings.HasPrefix(name, "X-Original-Forwarded") || strings.HasPrefix(name, "X-Envoy-") {
			return true
		}
	}
	return false
}

// isAddressedToLocalhost reports whether r is addressed to localhost or a loopback IP, and is not
// cross-origin. This blocks a web page in a local browser, whose requests carry either its own
// origin or, with DNS rebinding, its own host name.
func isAddressedToLocalhost(r *http.Request) bool {
	host := r.Host
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	host = strings.Trim(host, "[]")
	if !strings.EqualFold(host, "localhost") && !isLoopback(host) {
		return false
	}
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" && site != "same-origin" && site != "none" {
		return false
	}
	origin := r.Header.Get("Origin")
	return origin == "" || origin == "http://"+r.Host || origin == "https://"+r.Host
}

func isLoopback(ip string) bool {
	a, err := netip.ParseAddr(ip)
	return err == nil && a.Unmap().IsLoopback()
}
