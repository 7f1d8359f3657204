// Package devguard protects a development server, which requires no login, from web pages in the
// developer's browser.
package devguard

import (
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/middleware/machine"
)

// Each distinct rejection is logged once per logInterval, up to maxLogged of them.
const (
	logInterval = time.Minute
	maxLogged   = 20
)

type guard struct {
	next    http.Handler
	log     *slog.Logger
	machine *machine.Machine

	mu          sync.Mutex
	logged      []string
	loggedSince time.Time
}

// New returns a handler that rejects and logs requests that an outside web page may have sent, and
// passes all others to next. hostsPath is normally [machine.HostsPath].
func New(next http.Handler, hostsPath string, log *slog.Logger) http.Handler {
	return &guard{next: next, log: log, machine: machine.New(hostsPath)}
}

func (g *guard) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := g.machine.CheckPage(r); err != nil {
		host, origin := fmt.Sprintf("%.260s", r.Host), fmt.Sprintf("%.260s", r.Header.Get("Origin"))
		if g.shouldLog(host + " " + origin + " " + err.Error()) { // SDKs hide the response body
			g.log.Warn("request rejected", "host", host, "origin", origin, "client", r.RemoteAddr, "error", err)
		}
		http.Error(w, "the development server rejected this request: "+err.Error(), http.StatusForbidden)
		return
	}
	machine.ForbidEmbedding(w)
	g.next.ServeHTTP(w, r)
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
