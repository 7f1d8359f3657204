package server

import (
	"context"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/pharos-registry/pharos/test/support/roundrobin"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// ProxyEnabled reports whether PHAROS_TEST_PROXY is set. Start then starts three nodes behind a
// proxy that sends each request to another node, unless the test has called OneNode.
func ProxyEnabled() bool { return os.Getenv("PHAROS_TEST_PROXY") != "" }

// ProxyNodes is the number of nodes behind the proxy.
const ProxyNodes = 3

// optedOut contains the names of the running tests that have called OneNode.
//
//nolint:gochecknoglobals // helpers start servers without knowing whether their test has opted out
var optedOut sync.Map

// OneNode makes a test and its subtests use standalone servers even if the proxy is enabled. Call it
// only if the test controls a process or asks about one node. The reason completes the sentence
// "The test …".
func OneNode(tb testing.TB, reason string) {
	tb.Helper()
	if reason == "" {
		tb.Fatal("server.OneNode requires a reason")
	}
	if ProxyEnabled() {
		optedOut.Store(tb.Name(), reason)
		tb.Cleanup(func() { optedOut.Delete(tb.Name()) })
	}
}

// usesProxy reports whether the test's servers must run behind the proxy. It logs the decision for
// test/support/summary.
func usesProxy(tb testing.TB) bool {
	tb.Helper()
	if !ProxyEnabled() {
		return false
	}
	for name := tb.Name(); name != ""; name = name[:max(0, strings.LastIndex(name, "/"))] {
		if reason, ok := optedOut.Load(name); ok {
			logOptOut(tb, reason)
			return false
		}
	}
	tb.Log("proxy: used")
	return true
}

func logOptOut(tb testing.TB, reason any) {
	tb.Helper()
	tb.Logf("proxy: opted out: %s", reason)
}

// WaitOnAllNodes waits until holds returns true. Behind the proxy, it must do so once for each node
// in a row, so holds must send exactly one request. Use it for the effect of a background job, but
// never for the effect of an HTTP write.
func (s *Server) WaitOnAllNodes(what string, holds func() bool) {
	s.t.Helper()
	wait.True(s.t, what, func() bool {
		for i := 1; s.behindProxy && i < ProxyNodes; i++ {
			if !holds() {
				return false
			}
		}
		return holds()
	})
}

const optOutHint = "a test that controls a server process must first call server.OneNode"

// requireProcess fails the test if s is a proxy instead of a process.
func (s *Server) requireProcess() {
	s.t.Helper()
	if s.behindProxy {
		s.t.Fatal(optOutHint)
	}
}

// startBehindProxy starts three nodes and a proxy. The result has the proxy's address and the output
// of all nodes.
func startBehindProxy(tb testing.TB, o Options) *Server {
	tb.Helper()
	if o.Binary != "" || o.Dir != "" || o.Root != "" || o.Group != 0 || o.Start != nil {
		tb.Fatal(optOutHint)
	}
	front := newServer(tb, o)
	front.behindProxy = true
	front.Dir = os.DevNull // each node has its own directory
	bind := front.opts.Host
	if i := slices.Index(o.Args, "--bind"); i >= 0 { // clients connect to the proxy, so the flag applies to it
		bind = o.Args[i+1]
		o.Args = slices.Concat(o.Args[:i], o.Args[i+2:])
	}

	// The default election timeout of Nacos tolerates a leader that stalls on a busy machine.
	settings := map[string]string{"nacos.core.protocol.raft.data.election_timeout_ms": "5000"}
	if o.DefaultAuth { // a cluster has no default; this mode equals it once an administrator exists
		settings["nacos.core.auth.enabled"] = "true"
	}
	maps.Copy(settings, o.Settings)
	// Separate addresses let all nodes open the same DNS port. The first node receives the queries.
	hosts := [ProxyNodes]string{"127.0.0.1", "127.0.200.2", "127.0.200.3"}
	cluster := NewCluster(tb, ProxyNodes, ClusterOptions{Settings: settings, Env: o.Env, Hosts: hosts[:], Quick: true})
	consolePort, _ := strconv.Atoi(settings["nacos.console.port"])
	var httpNodes, grpcNodes, consoleNodes []netip.AddrPort
	for i, node := range cluster.Nodes {
		at := func(port int) netip.AddrPort {
			return netip.AddrPortFrom(netip.MustParseAddr(node.opts.Host), uint16(port))
		}
		httpNodes = append(httpNodes, at(node.Port))
		grpcNodes = append(grpcNodes, at(node.Port+1000))
		if consolePort != 0 {
			port := FreePort(tb)
			node.opts.Settings["nacos.console.port"] = strconv.Itoa(port)
			consoleNodes = append(consoleNodes, at(port))
		}
		if i > 0 {
			node.opts.Settings["nacos.naming.dns.bind-address"] = node.opts.Host
		}
		node.opts.Args = o.Args
		node.opts.Context = front.opts.Context
		node.log.shared = front.log
		node.launch()
		tb.Cleanup(node.Kill) // a graceful shutdown would first hand over to the remaining nodes
	}
	for _, node := range cluster.Nodes {
		node.WaitReady(wait.Limit)
	}
	for _, node := range cluster.Nodes {
		node.WaitMembers(ProxyNodes)
	}
	front.balance(roundrobin.HTTP, bind, front.Port, httpNodes)
	front.balance(roundrobin.TCP, bind, front.Port+1000, grpcNodes)
	if consolePort != 0 {
		front.balance(roundrobin.HTTP, bind, consolePort, consoleNodes)
	}
	return front
}

// balance relays a port to the nodes until the test's servers are stopped.
func (s *Server) balance(protocol roundrobin.Protocol, host string, port int, nodes []netip.AddrPort) {
	s.t.Helper()
	// The proxy must outlive the test's context, which is canceled before cleanups run.
	ctx, cancel := context.WithCancel(context.WithoutCancel(s.t.Context()))
	proxy, err := roundrobin.Start(ctx, protocol, net.JoinHostPort(host, strconv.Itoa(port)), nodes)
	if err != nil {
		cancel()
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() {
		cancel()
		proxy.Wait()
	})
}
