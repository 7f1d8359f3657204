package machine

import (
	"errors"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

const useLocalName = "use an IP address, a name without dots, or a name under .internal"

var (
	errCrossOrigin = errors.New("the request comes from a web page of another origin")
	errUnknownHost = errors.New("an outside site could own the host name; map it to this machine in the hosts file, or " + useLocalName)
	errBrowser     = errors.New("browsers cannot use a domain from the hosts file; " + useLocalName)
	errUnspecified = errors.New("the request is addressed to no specific host; connect to 127.0.0.1")
	errWritingGet  = errors.New("a web page could have sent this GET request, which moves clients; connect to 127.0.0.1, or use POST under /v3/admin/core/loader")
)

// CheckPage returns an error if a web page of an outside site may have sent r. Such a page sends
// either a cross-origin request or, with DNS rebinding, a request for its own host name. If the
// result is nil, call [ForbidEmbedding] before responding.
func (m *Machine) CheckPage(r *http.Request) error {
	if err := m.checkHost(r); err != nil {
		return err
	}
	// Links are exempt; middleware.Guard.RejectCrossOrigin keeps a marked link from writing.
	isLink := r.Method == http.MethodGet && r.Header.Get("Sec-Fetch-Dest") == "document"
	if !isLink && hasForeignOrigin(r) {
		return errCrossOrigin
	}
	return nil
}

// ForbidEmbedding tells browsers that other sites must not load the response, such as a config, as a
// script. The server cannot always recognize such a request: over plain HTTP, browsers send
// Sec-Fetch-Site only to localhost.
func ForbidEmbedding(w http.ResponseWriter) {
	w.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
}

// checkHost returns an error if the host that r is addressed to does not rule out an outside site.
func (m *Machine) checkHost(r *http.Request) error {
	name := strings.ToLower(hostOf(r.Host))
	ip, _ := netip.ParseAddr(name) // invalid for a host name
	if name == "" || ip.Unmap().IsUnspecified() {
		return errUnspecified
	}
	// Browsers mark a cross-origin GET only if it is addressed to one of these hosts.
	isMarked := name == "localhost" || (ip.IsLoopback() && !ip.Is4In6())
	if !isMarked && writesOnGet(r.URL.Path) {
		return errWritingGet
	}
	if ip.IsValid() || isPrivateName(name) {
		return nil
	}
	if err := m.hosts.check(name); err != nil {
		return err
	}
	// The entry may exist to block an outside site, which a browser can still reach through a proxy
	// or its own resolver. A page cannot remove Origin from a POST, PUT or DELETE.
	for _, header := range []string{"Origin", "Referer", "Sec-Fetch-Site", "Upgrade-Insecure-Requests"} {
		if r.Header.Get(header) != "" {
			return errBrowser
		}
	}
	return nil
}

// writesOnGet reports whether path is one of the Nacos endpoints that write on a GET request. They can
// redirect the connected SDKs to any server.
func writesOnGet(path string) bool {
	return strings.Contains(path, "/v2/core/loader/reload") || strings.Contains(path, "/v2/core/loader/smartReload")
}

// isPrivateName reports whether a lowercase name cannot be registered in public DNS. A single label
// with a trailing dot is a top-level domain.
func isPrivateName(name string) bool {
	domain := strings.TrimSuffix(name, ".")
	return !strings.Contains(name, ".") || strings.HasSuffix(domain, ".internal") || strings.HasSuffix(domain, ".localhost")
}

// hasForeignOrigin reports whether a browser marked r as sent by a page of another origin.
func hasForeignOrigin(r *http.Request) bool {
	if !slices.Contains([]string{"", "same-origin", "none"}, r.Header.Get("Sec-Fetch-Site")) {
		return true
	}
	origin := r.Header.Get("Origin")
	return origin != "" && origin != "http://"+r.Host && origin != "https://"+r.Host
}
