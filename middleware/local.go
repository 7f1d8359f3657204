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
	if !isLocalhost(r.Host) {
		return false
	}
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" && site != "same-origin" && site != "none" {
		return false
	}
	origin := r.Header.Get("Origin")
	return origin == "" || origin == "http://"+r.Host || origin == "https://"+r.Host
}

// LocalOnly protects a server without authentication from web pages in a local browser. It rejects
// requests that are cross-origin or not addressed to localhost. Another site can still link to the
// server; [Guard.RejectCrossOrigin] keeps such a link from writing.
//
// Deprecated: the development server, which also accepts host aliases, no longer uses it.
func LocalOnly(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		isLink := r.Method == http.MethodGet && r.Header.Get("Sec-Fetch-Dest") == "document"
		if isAddressedToLocalhost(r) || (isLink && isLocalhost(r.Host)) {
			next.ServeHTTP(w, r)
			return
		}
		http.Error(w, "a development server rejects other host names and cross-origin requests; connect to 127.0.0.1 or localhost directly", http.StatusForbidden)
	})
}

// isLocalhost reports whether a Host header names localhost or a loopback IP.
func isLocalhost(host string) bool {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	host = strings.Trim(host, "[]")
	return strings.EqualFold(host, "localhost") || isLoopback(host)
}

func isLoopback(ip string) bool {
	a, err := netip.ParseAddr(ip)
	return err == nil && a.Unmap().IsLoopback()
}
