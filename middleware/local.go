package middleware

import (
	"net"
	"net/http"
	"net/netip"
	"strings"
)

// Local reports whether the request was made on this machine, for this machine, and
// without a proxy in between. The server's own requests count as proxied: see egress.Client.
func (q *Request) Local() bool {
	r := q.HTTP()
	return isLoopback(q.Address()) && !forwarded(r) && addressedHere(r)
}

// forwarded reports whether a request came through a proxy, which shows in a header, or
// in HTTP/1.0, as some proxies send no header.
func forwarded(r *http.Request) bool {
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

// addressedHere reports whether a request addresses this machine by a name that cannot be
// made to resolve to it from outside. A page that a browser on this machine shows can
// send requests here, but only with its own origin, or under its own host name.
func addressedHere(r *http.Request) bool {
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
