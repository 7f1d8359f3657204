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
	if n.tls != nil {
		scheme = "https://"
	}
	return scheme + net.JoinHostPort(host, strconv.Itoa(n.set.Server.Port)) + n.set.Server.ContextPath
}

// printBanner prints the server's addresses and next steps to the terminal, if there is one.
func (n *Node) greet() {
	if n.terminal == nil {
		return
	}
	host := n.set.Server.Bind
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "localhost"
	}
	data := n.set.Data.Dir
	if abs, err := filepath.Abs(data); err == nil {
		data = abs
	}
	if n.rows != n.db {
		data += "; configs and users are stored in " + n.rows.Product()
	}
	lines := []string{
		"Pharos " + n.version + " is running.",
		"",
		"  Console   " + n.url(host) + "/",
		"  Clients   " + net.JoinHostPort(host, strconv.Itoa(n.set.Server.Port)),
		"  Data      " + data,
		"",
	}
	switch {
	case n.raft != nil:
		lines = append(lines, "This node will be ready when more than half of the cluster's nodes are running.")
	case n.code != "":
		lines = append(lines, "There is no administrator yet. Create one in the console. From another machine, you also need the code "+n.code+".")
	}
	_, _ = fmt.Fprintf(n.terminal, "\n%s\n\n", strings.Join(append(lines, "Press Ctrl-C to stop."), "\n")) // the log has the same information
}
