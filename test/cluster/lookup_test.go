//go:build linux

package cluster

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// Nodes discover each other through an address server, pick up a node that is listed later, and
// continue when the address server is down.
func TestAddressServer(t *testing.T) {
	t.Parallel()
	var list atomic.Pointer[string]
	addresses := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/some/serverlist" {
			http.NotFound(w, r)
			return
		}
		_, _ = fmt.Fprintln(w, *list.Load())
	}))
	defer addresses.Close()
	where, err := url.Parse(addresses.URL)
	if err != nil {
		t.Fatal(err)
	}
	set := map[string]string{
		"nacos.core.member.lookup.type": "address-server", "address.server.domain": where.Hostname(),
		"address.server.port": where.Port(), "address.server.url": "/some/serverlist",
	}
	var nodes []*node
	for range 3 {
		nodes = append(nodes, newDiscoveryNode(t, server.Options{Host: "127.0.0.1"}, set))
	}
	announce := func(n int) {
		var lines []string
		for _, x := range nodes[:n] {
			lines = append(lines, x.Addr())
		}
		text := strings.Join(lines, "\n")
		list.Store(&text)
	}
	growCluster(t, nodes, announce)

	addresses.Close()
	publish(t, nodes[0], "after", 1)
	set["nacos.core.address-server.retry"] = "2"
	late := newDiscoveryNode(t, server.Options{Host: "127.0.0.1"}, set)
	began := time.Now()
	late.Launch()
	wait.Receive(t, "the end of a node that cannot learn who the others are, with two tries", late.Ended())
	if took := time.Since(began); took < time.Second || !strings.Contains(late.Log(), "address server") {
		t.Errorf("it ended after %v:\n%s", took, late.Log())
	}
}

// Nodes discover each other through a DNS name that later gains an address. The name is in a hosts
// file that only the nodes see.
func TestMembersByName(t *testing.T) {
	t.Parallel()
	hosts := newHostsFile(t)
	port := server.FreePort(t)
	subnet := 2*(1+os.Getpid()%120) + 1
	set := map[string]string{"pharos.cluster.dns": "nodes.pharos.test:" + strconv.Itoa(port)}
	var nodes []*node
	for i := range 3 {
		host := fmt.Sprintf("127.1.%d.%d", subnet, i+1)
		own := map[string]string{"nacos.inetutils.ip-address": host}
		maps.Copy(own, set)
		nodes = append(nodes, newDiscoveryNode(t, server.Options{Start: hosts.startAs("localhost"), Host: host, Port: port}, own))
	}
	growCluster(t, nodes, func(n int) {
		var lines []string
		for _, x := range nodes[:n] {
			host, _, _ := strings.Cut(x.Addr(), ":")
			lines = append(lines, host+" nodes.pharos.test")
		}
		hosts.write(lines)
	})
}

// hostsFile replaces /etc/hosts for the processes that it starts.
type hostsFile struct {
	t       testing.TB
	file    *os.File
	unshare string
}

func newHostsFile(tb testing.TB) *hostsFile {
	tb.Helper()
	file, err := os.Create(filepath.Join(tb.TempDir(), "hosts"))
	noError(tb, err)
	tb.Cleanup(func() { _ = file.Close() })
	h := &hostsFile{t: tb, file: file, unshare: need.Program(tb, "unshare")}
	need.Program(tb, "hostname")
	if out, err := exec.CommandContext(tb.Context(), h.unshare, "-mu", "mount", "--bind", file.Name(), "/etc/hosts").CombinedOutput(); err != nil {
		tb.Logf("%v: %s", err, out)
		need.Missing(tb, "root's right to mount a file system")
	}
	return h
}

// write replaces the entries in place, because the file is bind-mounted. It pads the file instead
// of truncating it, so that no reader finds it empty.
func (h *hostsFile) write(lines []string) {
	h.t.Helper()
	_, err := h.file.WriteAt(fmt.Appendf(nil, "127.0.0.1 localhost\n%-2000s\n", strings.Join(lines, "\n")), 0)
	noError(h.t, err)
}

// startAs returns a function that starts a process with this file and its own host name.
func (h *hostsFile) startAs(hostname string) func(*exec.Cmd) error {
	const script = `mount --bind "$1" /etc/hosts && hostname "$2" && shift 2 && exec "$@"`
	return func(cmd *exec.Cmd) error {
		cmd.Path, cmd.Args = h.unshare, append([]string{h.unshare, "-mu", "sh", "-c", script, "sh", h.file.Name(), hostname}, cmd.Args...)
		return cmd.Start()
	}
}

// newDiscoveryNode returns an unstarted node without a static member list.
func newDiscoveryNode(t *testing.T, o server.Options, set map[string]string) *node {
	t.Helper()
	o.Settings = map[string]string{"pharos.mode": "cluster", "pharos.cluster.secret": "of the nodes that are looked up"}
	maps.Copy(o.Settings, set)
	return &node{Server: server.New(t, o), client: &http.Client{}}
}

// growCluster starts two nodes and later a third, and checks that they form one cluster. announce
// makes the discovery source list the first n nodes.
func growCluster(t *testing.T, nodes []*node, announce func(int)) {
	t.Helper()
	announce(2)
	nodes[0].Launch()
	nodes[1].Launch()
	nodes[0].WaitReady(wait.Limit)
	nodes[1].WaitReady(wait.Limit)
	publish(t, nodes[0], "early", 1)
	announce(3)
	nodes[2].Launch()
	nodes[2].WaitReady(wait.Limit)
	t.Logf("ready after %v, %v, %v", nodes[0].Ready, nodes[1].Ready, nodes[2].Ready)
	if r := nodes[2].callPatiently(t.Context(), http.MethodGet, "/v1/cs/configs", values("dataId", "early", "group", "failover")); r.body != "1" {
		t.Errorf("the third node answers %s", r)
	}
	publish(t, nodes[2], "late", 1)
	for _, n := range nodes {
		wait.Equal(t, "members that "+n.Addr()+" sees up", len(nodes), func() int {
			return strings.Count(n.callPatiently(t.Context(), http.MethodGet, "/v1/core/cluster/nodes", nil).body, `"state":"UP"`)
		})
	}
}
