// Package servicetest assembles real services for tests. Its nodes share one database and an
// in-memory network, and run in fake time. Ephemeral instances are not replicated between them; to
// test whole servers, use cmd/nodetest.
package servicetest

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/peer/peertest"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/operations/admin"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// Cluster is a set of nodes and the services that they share.
type Cluster struct {
	Nodes      []*Node
	DB         *persistence.DB
	Auth       *auth.Service
	Namespaces *namespace.Service
	Masker     *mask.Masker

	t     *testing.T
	users int
}

// Node holds the services of one node.
type Node struct {
	Address   string
	Peer      *peer.Node
	Members   *cluster.Membership
	Peers     *peers.Nodes
	Ops       *admin.Service
	Config    *config.Service
	Naming    *naming.Service
	Listeners *listeners.Service

	// Stop stops the node. It is set by Cluster.Start.
	Stop func()

	t *testing.T
}

// New returns a cluster that is not started yet. Call it inside synctest.Test.
func New(t *testing.T, size int) *Cluster {
	t.Helper()
	db, err := persistence.Open(filepath.Join(t.TempDir(), "pharos.db"))
	Must(t, err)
	t.Cleanup(func() { Must(t, db.Close()) })
	c := &Cluster{DB: db, t: t}
	c.Auth, err = auth.New(t.Context(), auth.Options{Store: store.Plain(db), Log: slog.New(slog.DiscardHandler)})
	Must(t, err)
	t.Cleanup(func() { Must(t, c.Auth.Close()) })
	c.Masker, err = mask.New([]string{"password"})
	Must(t, err)
	c.Namespaces = namespace.New(namespace.Options{Store: store.Plain(db), CountServices: func(id string) int {
		return len(c.Nodes[0].Naming.Shown(func(k naming.Key) bool { return k.Namespace == id }))
	}})
	network, list := peertest.NewNetwork(), cluster.Static{}
	for i := range size {
		list = append(list, fmt.Sprintf("10.0.0.%d:8848", i))
	}
	for i := range size {
		c.Nodes = append(c.Nodes, c.newNode(fmt.Sprintf("10.0.0.%d", i), network, list))
	}
	return c
}

func (c *Cluster) newNode(ip string, network *peertest.Network, list cluster.Static) *Node {
	t, log := c.t, slog.New(slog.DiscardHandler)
	n := &Node{Address: ip + ":8848", t: t}
	secret, err := peer.SharedSecret("a secret of the test")
	Must(t, err)
	n.Peer, err = peer.New(peer.Options{
		Self: peer.Ident{ID: ip, Member: n.Address}, Listen: ip + ":7848", Credentials: secret, Transport: network.Host(ip + ":7848"), Logger: log,
	})
	Must(t, err)
	n.Members, err = cluster.New(cluster.Options{ID: ip, Self: n.Address, Peer: n.Peer, Source: list, Meta: func() cluster.Meta { return cluster.Meta{} }, Logger: log})
	Must(t, err)
	Must(t, n.Members.Load(t.Context()))
	n.Peers = peers.New(n.Address, n.Members, n.Peer)
	n.Ops = admin.New(admin.Self{IP: ip, Port: 8848}, func() error { return nil }, new(slog.LevelVar), nil)
	n.Config = config.New(config.Options{
		Store: store.Plain(c.DB), Log: log, MaxContent: 1 << 20, MaxGray: 10, SearchQueue: 4, SearchThreads: 2, SearchWait: time.Second,
	})
	Must(t, n.Config.Load(t.Context()))
	n.Naming, err = naming.New(naming.Options{Store: store.Plain(c.DB)})
	Must(t, err)
	n.Listeners = listeners.New(n.Config, n.Peers, c.Auth, nil)
	return n
}

// Start runs the nodes until the test ends, and returns once they have discovered each other.
// Create any additional services that handle peer requests before calling it.
func (c *Cluster) Start() {
	var members []*cluster.Membership
	for _, n := range c.Nodes {
		ctx, cancel := context.WithCancel(c.t.Context())
		var loops sync.WaitGroup
		n.Stop = func() { cancel(); loops.Wait() }
		c.t.Cleanup(n.Stop)
		n.Members.SetState(cluster.Up)
		for _, run := range []func(context.Context) error{n.Peer.Run, n.Members.Run, n.Naming.Run} {
			loops.Go(func() { _ = run(ctx) })
		}
		members = append(members, n.Members)
	}
	faketime.Meet(c.t, members...)
}

// User creates a user with permission for an action (r, w or rw) on resources such as "dev:*:*".
func (c *Cluster) User(action string, resources ...string) auth.Viewer {
	c.t.Helper()
	c.users++
	name, ctx := "user"+strconv.Itoa(c.users), c.t.Context()
	_, err := c.DB.Apply(ctx, persistence.CreateUser{Name: name, Password: "none"}) // hashing a password would dominate the test's run time
	Must(c.t, err)
	Must(c.t, c.Auth.Reload(ctx))
	Must(c.t, c.Auth.AddRole(ctx, name, name))
	for _, r := range resources {
		Must(c.t, c.Auth.AddPermission(ctx, name, r, action))
	}
	return c.Auth.Viewer(&name)
}

// Config returns the key of a config in the group G.
func Config(tenant, name string) config.Key {
	return config.Key{Tenant: tenant, Group: "G", DataID: name}
}

// Service returns the key of a service in the group G.
func Service(ns, name string) naming.Key { return naming.Key{Namespace: ns, Group: "G", Service: name} }

// Publish publishes a config.
func (n *Node) Publish(k config.Key, content string) {
	n.t.Helper()
	Must(n.t, n.Config.Publish(n.t.Context(), config.Publish{Key: k, Content: content}))
}

// Register registers an ephemeral instance on port 80. The instance is healthy and enabled, unless
// one of changes modifies it.
func (n *Node) Register(k naming.Key, ip string, changes ...func(*naming.Registration)) {
	n.t.Helper()
	r := &naming.Registration{Key: k, IP: ip, Port: 80, Cluster: naming.DefaultCluster, Weight: 1, Healthy: true, Enabled: true, Ephemeral: true}
	for _, change := range changes {
		change(r)
	}
	Must(n.t, n.Naming.Register(n.t.Context(), r))
}

// Unhealthy is an option for Register that marks the instance as unhealthy.
func Unhealthy(r *naming.Registration) { r.Healthy = false }

// Disabled is an option for Register that disables the instance.
func Disabled(r *naming.Registration) { r.Enabled = false }

// Listener is a client that listens to a config and never fetches it.
type Listener struct {
	Notified int

	client config.Client
}

// Listen makes a client at ip:1000 listen to a config.
func (n *Node) Listen(k config.Key, ip string) *Listener {
	l := &Listener{client: config.Client{Address: ip + ":1000", IP: ip}}
	n.Config.Cache().WatchAny(new(config.Waiter), k, l)
	return l
}

// Changed implements config.Listener.
func (l *Listener) Changed(*config.Key) { l.Notified++ }

// Viewer implements config.Listener.
func (l *Listener) Viewer() config.Viewer { return config.Viewer{IP: l.client.IP} }

// Client implements config.Follower.
func (l *Listener) Client() *config.Client { return &l.client }

// RunFor runs loop for the duration d of fake time, including work that is due exactly at d.
func RunFor(t *testing.T, d time.Duration, loop func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d+time.Millisecond)
	defer cancel()
	Must(t, loop(ctx))
}

// Go runs loop in a goroutine until the test ends or stop is called.
func Go(t *testing.T, loop func(context.Context) error) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := loop(ctx); err != nil {
			t.Error(err)
		}
	})
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return stop
}

// Must fails the test immediately if err is not nil.
func Must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Equal fails the test if two values differ.
func Equal[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

// Refused fails the test unless err has the given code.
func Refused(t *testing.T, what string, err error, code service.Code) {
	t.Helper()
	if !service.Is(err, code) {
		t.Errorf("%s: %v, want an error with code %d", what, err, code)
	}
}

// Join formats each row with text, and joins the results with commas.
func Join[T any](rows []T, text func(T) string) string {
	texts := make([]string, len(rows))
	for i, row := range rows {
		texts[i] = text(row)
	}
	return strings.Join(texts, ", ")
}
