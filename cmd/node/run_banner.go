package node

import (
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"strings"
)

// baseURL returns the URL of the HTTP API at the given host.
func (n *Node) baseURL(host string) string {
	scheme := "http://"
	if n.tls.httpConfig != nil {
		scheme = "https://"
	}
	return scheme + net.JoinHostPort(host, strconv.Itoa(n.env.settings.Server.Port)) + n.env.settings.Server.ContextPath
}

// printBanner prints the server's addresses and next steps to the terminal, if there is one.
func (n *Node) printBanner() {
	if n.terminal == nil {
		return
	}
	host := n.env.settings.Server.Bind
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "localhost"
	}
	data := n.env.settings.Data.Dir
	if abs, err := filepath.Abs(data); err == nil {
		data = abs
	}
	if n.store.mainDB != n.store.embeddedDB {
		data += "; configs and users are stored in " + n.store.mainDB.Product()
	}
	lines := []string{
		"Pharos " + n.env.version + " is running.",
		"",
		"  Console   " + n.baseURL(host) + "/",
		"  Clients   " + net.JoinHostPort(host, strconv.Itoa(n.env.settings.Server.Port)),
		"  Data      " + data,
		"",
	}
	switch {
	case n.cluster.raft != nil:
		lines = append(lines, "This node will be ready when more than half of the cluster's nodes are running.")
	case n.auth.setupCode != "":
		lines = append(lines, "There is no administrator yet. Create one in the console. From another machine, you also need the code "+n.auth.setupCode+".")
		if n.auth.guard.MayEnforceClients() && !n.auth.guard.EnforcesClients() {
			lines = append(lines, "Until then, only this machine can use the server. Afterward, every caller logs in.")
		}
	}
	_, _ = fmt.Fprintf(n.terminal, "\n%s\n\n", strings.Join(append(lines, "Press Ctrl-C to stop."), "\n")) // the log has the same information
}
