package dns

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/manual"
	"github.com/pharos-registry/pharos/test/support/server"
)

// writePageFiles writes the files that the DNS page shows to dir. The first line of each file is a
// comment with its name.
func writePageFiles(t *testing.T, dir string) {
	t.Helper()
	for _, block := range append(manual.Blocks(t, "dns.md", ""), manual.Blocks(t, "dns.md", "yaml")...) {
		if rest, ok := strings.CutPrefix(block, "# "); ok {
			file, text, _ := strings.Cut(rest, "\n")
			writeFile(t, dir, file, text)
		}
	}
}

// The page restarts the quick start's server with DNS enabled, so the login must survive a restart.
func TestDNSPage(t *testing.T) {
	server.OneNode(t, "stops the server")
	if enterNamespaces(t, "dig", "curl", "python3") {
		sh := afterQuickStart(t)
		sh.Server.Stop()
		must(t, os.Symlink(sh.Server.Dir, filepath.Join(sh.Home, "data")))
		writePageFiles(t, sh.Home)
		sh.Await(manual.Code(t, "dns.md", "console"))
	}
}

// largeServiceSize is an instance count whose records do not fit in one UDP datagram.
const largeServiceSize = 120

func seed(n *dnsNode) {
	n.register("orders", "10.0.0.7")
	n.register("orders", "fd00::7")
	n.register("Pay_Service", "10.0.0.8", "namespaceId=prod")
	n.register("named", "orders.nacos")
	for i := range largeServiceSize {
		n.register("large", fmt.Sprint("10.1.0.", i))
	}
	awaitAnswer(n.t, n.dns, "10-1-0-119.large.nacos", "10.1.0.119")
}

// Applications resolve services through resolv.conf and their language's standard resolver.
func TestSystemResolvers(t *testing.T) {
	server.OneNode(t, "opens port 53 on all addresses, which only one node can do")
	if !enterNamespaces(t, "dig", "getent", "java", "python3") {
		return
	}
	seed(start(t, "127.0.0.1:53", "nacos.naming.dns.bind-address=0.0.0.0"))
	for line, want := range map[string]string{
		"getent ahostsv4 orders.nacos | awk '/STREAM/ {print $1}'":    "10.0.0.7",
		"getent ahostsv4 named.nacos | awk '/STREAM/ {print $1, $3}'": "10.0.0.7 named.nacos",
		"getent ahostsv4 large.nacos | grep -c STREAM":                "120",
		"getent hosts 10.0.0.8 | awk '{print $2}'":                    "10-0-0-8.pay-service.default-group.prod.nacos",
		"getent hosts none.nacos":                                     "exit status 2",
		"dig +short orders.nacos AAAA @::1":                           "fd00::7",
		"dig +short orders.nacos @::1 +tcp":                           "10.0.0.7",
		"dig +short orders.nacos @127.0.0.9":                          "10.0.0.7", // the reply must come from the queried address
		"dig orders.nacos | grep -c 'COOKIE.*good'":                   "1",
		"dig orders.nacos @192.0.2.1 | grep -c REFUSED":               "1", // a local address that is not private
		"python3 testdata/lookup.py":                                  "['10.0.0.7', 'fd00::7'] 120",
		"java -XX:TieredStopAtLevel=1 testdata/Lookup.java":           "10.0.0.8 120 0 1 80 orders.nacos.",
	} {
		checkEqual(t, line, runShell(t, "", line), want)
	}
	own := &net.Resolver{PreferGo: true}
	_, all, err := own.LookupSRV(t.Context(), "http", "tcp", "large.nacos")
	must(t, err)
	checkEqual(t, "SRV records in Go", len(all), largeServiceSize)
	hosts, err := own.LookupHost(t.Context(), all[0].Target)
	must(t, err)
	checkEqual(t, "the target", strings.ReplaceAll(hosts[0], ".", "-")+".large.nacos.", all[0].Target)
}

// Forwarding resolvers must work with the configuration shown in the manual.
func TestForwardingResolvers(t *testing.T) {
	t.Parallel()
	for program, args := range map[string][]string{
		"coredns": nil,
		"dnsmasq": {"--no-daemon", "--no-resolv", "--conf-file=dnsmasq.conf"},
		"unbound": {"-d", "-c", "unbound.conf"},
	} {
		t.Run(program, func(t *testing.T) {
			if enterNamespaces(t, "dig", program) {
				checkForwarding(t, program, args)
			}
		})
	}
}

func checkForwarding(t *testing.T, program string, args []string) {
	t.Helper()
	n := start(t, "127.0.0.1:5353")
	n.register("db", "localhost")
	n.register("mixed", "localhost")
	n.register("mixed", "10.0.0.9")
	seed(n)
	dir := t.TempDir()
	writePageFiles(t, dir)
	writeFile(t, dir, "unbound.conf", readFile(dir, "unbound.conf")+`server:
    username: ""
    chroot: ""
    directory: ""
    pidfile: ""
    use-syslog: no
    use-caps-for-id: yes
    qname-minimisation-strict: yes
remote-control:
    control-enable: no
`)
	server.Spawn(t, dir, program, args...)
	const addr = "127.0.0.1:53"
	awaitAnswer(t, addr, "orders.nacos", "10.0.0.7")
	awaitAnswer(t, addr, "pay-service.default-group.prod.nacos", "10.0.0.8")
	awaitAnswer(t, addr, "none.nacos", "NXDOMAIN")
	checkEqual(t, "a host name among addresses", runShell(t, "", "dig +short mixed.nacos AAAA"), "")
	checkAnswer(t, addr, "mixed.nacos", "10.0.0.9 127.0.0.1")
	checkAnswer(t, addr, "db.nacos", "127.0.0.1")
	checkEqual(t, "SRV after A", runShell(t, "", "dig +short db.nacos SRV"), "0 1 80 localhost.")
	checkEqual(t, "over TCP", runShell(t, "", "dig +short _http._tcp.large.nacos SRV | grep -c '^0 1 80 '"), "120")
}
