// Package dns tests the DNS server and the agent in the pharos binary with real clients.
package dns

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// dnsNode is a test server with DNS enabled.
type dnsNode struct {
	*server.Server

	t   *testing.T
	dns string // host:port
}

// freeAddress returns an address that is free for UDP and TCP. It uses 127.0.0.2 because
// server.FreePort holds the UDP port on 127.0.0.1.
func freeAddress(t *testing.T) string {
	t.Helper()
	return "127.0.0.2:" + strconv.Itoa(server.FreePort(t))
}

func launchWithDNS(t *testing.T, s *server.Server, address string, settings ...string) *dnsNode {
	t.Helper()
	host, port, _ := net.SplitHostPort(address)
	s.Change(func(o *server.Options) {
		for _, set := range append([]string{"pharos.dns.port=" + port, "nacos.naming.dns.bind-address=" + host}, settings...) {
			o.Args = append(o.Args, "--set", set)
		}
	})
	s.Launch()
	return &dnsNode{s, t, address}
}

func start(t *testing.T, address string, settings ...string) *dnsNode {
	t.Helper()
	host, port, _ := net.SplitHostPort(address)
	all := map[string]string{"pharos.dns.port": port, "nacos.naming.dns.bind-address": host}
	for _, set := range settings {
		key, value, _ := strings.Cut(set, "=")
		all[key] = value
	}
	return &dnsNode{server.Start(t, server.Options{Settings: all}), t, address}
}

func (n *dnsNode) try(method, target string) (int, string) {
	req, _ := http.NewRequestWithContext(n.t.Context(), method, n.URL(target), http.NoBody)
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer func() { _ = res.Body.Close() }()
	b, _ := io.ReadAll(res.Body)
	return res.StatusCode, string(b)
}

func (n *dnsNode) call(method, target string) string {
	n.t.Helper()
	status, body := n.try(method, target)
	if status != http.StatusOK {
		n.t.Fatalf("%s %s: %d %s", method, target, status, body)
	}
	return body
}

// register registers an instance that needs no heartbeats for an hour.
func (n *dnsNode) register(service, ip string, more ...string) {
	n.t.Helper()
	n.call("POST", "/v1/ns/instance?port=80&metadata=preserved.heart.beat.timeout=3600000,preserved.ip.delete.timeout=3600000&serviceName="+
		service+"&ip="+ip+"&"+strings.Join(more, "&"))
}

// exchange sends a DNS query from the source IP address from, or from any address if from is empty.
func exchange(network, from, to string, m *dns.Msg) (*dns.Msg, error) {
	c := dns.Client{Net: network, Timeout: wait.Limit}
	if from != "" {
		c.Dialer = &net.Dialer{LocalAddr: &net.UDPAddr{IP: net.ParseIP(from)}}
	}
	r, _, err := c.Exchange(m, to)
	return r, err
}

func newQuery(name string) *dns.Msg { return new(dns.Msg).SetQuestion(dns.Fqdn(name), dns.TypeA) }

// summarize returns the sorted record values of a reply, or the response code if the reply has no
// records.
func summarize(m *dns.Msg, err error) string {
	if err != nil {
		return err.Error()
	}
	if len(m.Answer) == 0 {
		return dns.RcodeToString[m.Rcode]
	}
	var values []string
	for _, rr := range m.Answer {
		values = append(values, strings.TrimPrefix(rr.String(), rr.Header().String()))
	}
	return strings.Join(slices.Sorted(slices.Values(values)), " ")
}

func lookup(addr, name string) string { return summarize(exchange("udp", "", addr, newQuery(name))) }

// awaitAnswer waits until name resolves to want.
func awaitAnswer(t *testing.T, addr, name, want string) {
	t.Helper()
	wait.Equal(t, name+" at "+addr, want, func() string { return lookup(addr, name) })
}

// checkAnswer checks that name resolves to want on the first query.
func checkAnswer(t *testing.T, addr, name, want string) {
	t.Helper()
	checkEqual(t, name+" at "+addr, lookup(addr, name), want)
}

func checkEqual[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: %v, want %v", what, got, want)
	}
}

func checkContains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, p := range parts {
		if !strings.Contains(text, p) {
			t.Errorf("%q is not in %.2000s", p, text)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func writeFile(t *testing.T, dir, name, text string) string {
	t.Helper()
	must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	return filepath.Join(dir, name)
}

func readFile(dir, name string) string {
	b, _ := os.ReadFile(filepath.Join(dir, name))
	return string(b)
}

// runShell returns the output of a command line, followed by the error if the command failed.
func runShell(t *testing.T, dir, line string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", "-c", line)
	cmd.Dir, cmd.Env = dir, server.Environ()
	out, err := cmd.CombinedOutput()
	if err != nil {
		out = fmt.Append(out, err)
	}
	return strings.TrimSpace(string(out))
}

// enterNamespaces reruns the test in new network and mount namespaces, where the default ports are
// free and /etc/resolv.conf points to 127.0.0.1. It returns true in the child process and false in
// the parent.
func enterNamespaces(t *testing.T, programs ...string) bool {
	t.Helper()
	const inside = "DNS_TEST_ISOLATED"
	if os.Getenv(inside) != "" {
		return true
	}
	t.Parallel()
	for _, p := range append(programs, "unshare", "ip", "mount") {
		need.Program(t, p)
	}
	dir := t.TempDir()
	setUp := "ip link set lo up && ip address add 192.0.2.1/32 dev lo && mount --bind " + writeFile(t, dir, "resolv.conf", "nameserver 127.0.0.1\noptions timeout:30\n") + " /etc/resolv.conf"
	if out := runShell(t, "", "unshare -rnm sh -c '"+setUp+"'"); out != "" {
		t.Log(out)
		need.Missing(t, "the right to make network and mount namespaces (unshare -rnm)")
	}
	must(t, os.Symlink(server.Binary(t), filepath.Join(dir, "pharos")))
	cmd := exec.CommandContext(t.Context(), "unshare", "-rnm", "sh", "-c", setUp+` && exec "$@"`, "sh", os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), inside+"=1", "PHAROS_TEST_BINARY="+server.Binary(t), "PATH="+dir+":"+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	must(t, err)
	return false
}
