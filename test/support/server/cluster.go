package server

import (
	"fmt"
	"maps"
	"net"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// secret is the cluster secret of test clusters.
const secret = "only the nodes of this test know it"

// Cluster is a set of servers that list each other as members.
type Cluster struct {
	Nodes    []*Server
	Settings map[string]string // the last node's settings, as a template for more nodes
}

// ClusterOptions configures the nodes of a cluster.
type ClusterOptions struct {
	Settings map[string]string // applied to every node
	Env      []string
	Binary   string   // defaults to the result of Binary
	Hosts    []string // each node's listen address; defaults to 127.0.0.1
	Root     string   // see Options
	Known    []string // each node's advertised address, without a port; defaults to Hosts
	Quick    bool     // also run under make test without FULL

	Start func(*exec.Cmd) error // see Options
}

// StartCluster starts n servers with fresh data directories, and waits until all are ready and see
// each other as up. Until then, two nodes may both consider themselves the owner of a service.
func StartCluster(tb testing.TB, n int, o ClusterOptions) *Cluster {
	tb.Helper()
	c := NewCluster(tb, n, o)
	for _, s := range c.Nodes {
		s.Launch()
	}
	for _, s := range c.Nodes {
		s.WaitReady(wait.Limit)
	}
	for _, s := range c.Nodes {
		s.WaitMembers(n)
	}
	return c
}

// WaitMembers waits until the node sees n members as up. Peers notice that a node is ready only
// after a short delay.
func (s *Server) WaitMembers(n int) {
	s.t.Helper()
	s.waitForPage(wait.Limit, "/actuator/prometheus", fmt.Sprintf("pharos_members{state=\"UP\"} %d\n", n))
}

// NewCluster is like StartCluster, but does not start the servers.
func NewCluster(tb testing.TB, n int, o ClusterOptions) *Cluster {
	tb.Helper()
	if !o.Quick {
		need.Full(tb)
	}
	if len(o.Hosts) == 0 {
		o.Hosts = slices.Repeat([]string{"127.0.0.1"}, n)
	}
	if len(o.Known) == 0 {
		o.Known = o.Hosts
	}
	var ports []int
	var members []string
	for i := range n {
		ports = append(ports, FreePort(tb))
		members = append(members, net.JoinHostPort(o.Known[i], strconv.Itoa(ports[i])))
	}
	c := &Cluster{}
	for i := range n {
		set := map[string]string{
			"pharos.mode":                "cluster",
			"nacos.member.list":          strings.Join(members, ","),
			"pharos.cluster.secret":      secret,
			"nacos.inetutils.ip-address": o.Known[i],
		}
		maps.Copy(set, o.Settings)
		c.Settings = set
		c.Nodes = append(c.Nodes, newServer(tb, Options{Binary: o.Binary, Host: o.Hosts[i], Port: ports[i], Settings: set, Env: o.Env, Root: o.Root, Start: o.Start}))
	}
	return c
}

// LaunchWithoutRest launches the first n nodes with a member list that omits the others, so that
// they form a cluster by themselves. Their later starts use the complete list.
func (c *Cluster) LaunchWithoutRest(n int) {
	const key = "nacos.member.list"
	members := strings.Split(c.Settings[key], ",")
	for _, s := range c.Nodes[:n] {
		complete := s.opts.Settings
		s.opts.Settings = maps.Clone(complete)
		s.opts.Settings[key] = strings.Join(members[:n], ",")
		s.Launch()
		s.opts.Settings = complete
	}
}

// Bases returns each node's base URL, in the form http://host:port.
func (c *Cluster) Bases() []string {
	var out []string
	for _, s := range c.Nodes {
		out = append(out, s.Base())
	}
	return out
}
