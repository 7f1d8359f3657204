package node

import (
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"strings"
)

// baseURL returns the URL of the HTTP API at the given host.
func (n *Node) url(host string) string {
	scheme := "http://"
	if n.tls.tls != nil {
		scheme = "https://"
	}
	return scheme + net.JoinHostPort(host, strconv.Itoa(n.env.set.Server.Port)) + n.env.set.Server.ContextPath
}

// printBanner prints the server's addresses and next steps to the terminal, if there is one.
func (n *Node) greet() {
	if n.terminal == nil {
		return
	}
	host := n.env.set.Server.Bind
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "localhost"
	}
	data := n.env.set.Data.Dir
	if abs, err := filepath.Abs(data); err == nil {
		data = abs
	}
	if n.store.rows != n.store.db {
		data += "; configs and users are stored in " + n.store.rows.Product()
	}
	lines := []string{
		"Pharos " + n.env.version + " is running.",
		"",
		"  Console   " + n.url(host) + "/",
		"  Clients   " + net.JoinHostPort(host, strconv.Itoa(n.env.set.Server.Port)),
		"  Data      " + data,
		"",
	}
	switch {
	case n.cluster.raft != nil:
		lines = append(lines, "This node will be ready when more than half of the cluster's nodes are running.")
	case n.auth.code != "":
		lines = append(lines, "There is no administrator yet. Create one in the console. From another machine, you also need the code "+n.auth.code+".")
	}
	_, _ = fmt.Fprintf(n.terminal, "\n%s\n\n", strings.Join(append(lines, "Press Ctrl-C to stop."), "\n")) // the log has the same information
}
