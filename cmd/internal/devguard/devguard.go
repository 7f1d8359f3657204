// Package devguard protects a development server, which requires no login, from web pages in the
// developer's browser. Such a page sends either a cross-origin request or, with DNS rebinding, a
// request for its own host name.
package devguard

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"
)

// Each distinct rejection is logged once per logInterval, up to maxLogged of them.
const (
	logInterval = time.Minute
	maxLogged   = 20
)

const useLocalName = "use an IP address, a name without dots, or a name under .internal"

var (
	errCrossOrigin = errors.New("the request comes from a web page of another origin")
	errUnknownHost = errors.New("an outside site could own the host name; map it to this machine in the hosts file, or " + useLocalName)
	errBrowser     = errors.New("browsers cannot use a domain from the hosts file; " + useLocalName)
	errUnspecified = errors.New("the request is addressed to no specific host; connect to 127.0.0.1")
	errWritingGet  = errors.New("a web page could have sent this GET request, which moves clients; connect to 127.0.0.1, or use POST under /v3/admin/core/loader")
)

type guard struct {
	next  http.Handler
	log   *slog.Logger
	hosts hostsFile

	mu          sync.Mutex
	logged      []string
	loggedSince time.Time
}

// New returns a handler that rejects and logs requests that an outside web page may have sent, and
// passes all others to next. hostsPath is normally [HostsPath].
func New(next http.Handler, hostsPath string, log *slog.Logger) http.Handler {
	return &guard{next: next, log: log, hosts: hostsFile{path: hostsPath}}
}

func (g *guard) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	err := g.checkHost(r)
	if err == nil && isCrossOrigin(r) {
		err = errCrossOrigin
	}
	if err != nil {
		host, origin := fmt.Sprintf("%.260s", r.Host), fmt.Sprintf("%.260s", r.Header.Get("Origin"))
		if g.shouldLog(host + " " + origin + " " + err.Error()) { // SDKs hide the response body
			g.log.Warn("request rejected", "host", host, "origin", origin, "client", r.RemoteAddr, "error", err)
		}
		http.Error(w, "the development server rejected this request: "+err.Error(), http.StatusForbidden)
		return
	}
	// Over plain HTTP, browsers send Sec-Fetch-Site only to localhost. Under any other name, the
	// browser itself must keep a page from loading a config as a script.
	w.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
	g.next.ServeHTTP(w, r)
}

// checkHost returns an error if the host that r is addressed to does not rule out an outside site.
func (g *guard) checkHost(r *http.Request) error {
	name := strings.ToLower((&url.URL{Host: r.Host}).Hostname())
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
	if err := g.hosts.check(name); err != nil {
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

// isCrossOrigin reports whether a browser marked r as sent by a page of another origin. Links are
// exempt; middleware.Guard.RejectCrossOrigin keeps a marked link from writing.
func isCrossOrigin(r *http.Request) bool {
	if r.Method == http.MethodGet && r.Header.Get("Sec-Fetch-Dest") == "document" {
		return false
	}
	return !slices.Contains([]string{"", "same-origin", "none"}, r.Header.Get("Sec-Fetch-Site")) ||
		!slices.Contains([]string{"", "http://" + r.Host, "https://" + r.Host}, r.Header.Get("Origin"))
}

func (g *guard) shouldLog(rejection string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Since(g.loggedSince) >= logInterval {
		g.logged, g.loggedSince = nil, time.Now()
	}
	if len(g.logged) == maxLogged || slices.Contains(g.logged, rejection) {
		return false
	}
	g.logged = append(g.logged, rejection)
	return true
}
