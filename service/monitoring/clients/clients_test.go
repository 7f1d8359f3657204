package clients_test

import (
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/governance/intention"
	"github.com/pharos-registry/pharos/service/governance/usage"
	"github.com/pharos-registry/pharos/service/monitoring/clients"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/operations/nodes"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// startCluster starts two nodes with clients in several states, and returns the first node's
// Service.
func startCluster(t *testing.T) (*st.Cluster, *clients.Service) {
	t.Helper()
	c, log := st.New(t, 2), slog.New(slog.DiscardHandler)
	gate, err := intention.NewGate(t.Context(), records.Store{Store: store.Plain(c.DB), Log: log}, func(naming.Key) {})
	st.Must(t, err)
	var all []*clients.Service
	queries := []*usage.Queries{usage.NewQueries(), usage.NewQueries()}
	for i, n := range c.Nodes {
		used := usage.New(usage.Options{Queries: queries[i], Peers: n.Peers, File: filepath.Join(t.TempDir(), "usage"), Log: log})
		all = append(all, clients.New(clients.Options{
			Naming: n.Naming, Listeners: n.Listeners, Usage: used, Intentions: gate, Peers: n.Peers, Auth: c.Auth, Connections: func() []nodes.Client { return nil },
		}))
	}
	c.Start()
	a, b, cart := c.Nodes[0], c.Nodes[1], st.Config("prod", "cart.yaml")
	a.Publish(cart, "1")
	a.Listen(cart, "10.1.0.1").Client().Account = "shop" // the same client subscribes on the other node
	a.Publish(cart, "2")
	b.Naming.Connect("c1", "10.1.0.1")
	st.Must(t, b.Naming.Follow("c1", naming.Subscriber{Key: st.Service("prod", "stock"), IP: "10.1.0.1", App: "cart", By: naming.Caller{User: "shop"}}))
	b.Listen(st.Config("production", "cart.yaml"), "10.1.0.2")
	b.Listen(cart, "10.1.0.3")
	b.Listen(st.Config("prod", "cart"), "10.1.0.3")
	queries[0].Config(cart, "10.1.0.3", "unknown", "")
	queries[0].Config(cart, "10.1.0.4", "report", "")
	queries[1].Config(cart, "10.1.0.4", "report", "")
	return c, all[0]
}

func TestOneRowForEachApplicationAndAddress(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, s := startCluster(t)
		list := func(namespace, text string, viewer auth.Viewer) string {
			return st.Join(s.List(t.Context(), clients.Filter{Namespace: namespace, Text: text}, math.MaxInt, viewer).Clients, func(c *clients.Client) string { return c.App + "@" + c.IP + " " + c.State })
		}
		st.Equal(t, "all", list("prod", "", auth.Viewer{}), "cart@10.1.0.1 behind, @10.1.0.2 missing, @10.1.0.3 ok, report@10.1.0.4 reads")
		st.Equal(t, "by its name", list("", "CART", auth.Viewer{}), "cart@10.1.0.1 behind")
		st.Equal(t, "another namespace", list("dev", "", auth.Viewer{}), "")
		st.Equal(t, "a member", list("", "", c.User("r", "prod:*:*")), "cart@10.1.0.1 behind, @10.1.0.3 ok, report@10.1.0.4 reads")
		outsideUser := c.User("r", "dev:*:*")
		st.Equal(t, "a stranger", list("", "", outsideUser), "")

		for _, name := range []string{"10.1.0.1", "c1"} {
			one, _, err := s.One(t.Context(), clients.Selector{Name: name}, auth.Viewer{})
			st.Must(t, err)
			st.Equal(t, name, fmt.Sprint(one.App, one.Nodes, one.Listens, one.Detail.Subscriptions), "cart[10.0.0.0:8848 10.0.0.1:8848] 1 [{prod G stock  0 empty}]")
			_, _, err = s.One(t.Context(), clients.Selector{Name: name}, outsideUser)
			st.Refused(t, name, err, service.NotFound)
		}
	})
}

func TestSharedHostIsNotNamedAfterOneOfItsServices(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, s := startCluster(t)
		c.Nodes[0].Register(st.Service("dev", "orders"), "10.2.0.1")
		c.Nodes[0].Register(st.Service("dev", "orders"), "10.2.0.2")
		c.Nodes[0].Register(st.Service("dev", "stock"), "10.2.0.2")
		listed := s.List(t.Context(), clients.Filter{Namespace: "dev"}, math.MaxInt, auth.Viewer{}).Clients
		st.Equal(t, "names", st.Join(listed, func(c *clients.Client) string { return c.Name + "@" + c.IP }), "orders@10.2.0.1, @10.2.0.2")
	})
}

func TestAccountsOnOneHostArePagedAndSearched(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, s := startCluster(t)
		for i, account := range []string{"ann", "bob", "cid"} {
			c.Nodes[0].Register(st.Service("dev", "s"), fmt.Sprint("10.2.0.", min(i, 1)), func(r *naming.Registration) { r.By, r.Port = account, uint16(80+i) })
		}
		first := s.List(t.Context(), clients.Filter{Namespace: "dev"}, 0, auth.Viewer{})
		st.Equal(t, "total", len(first.Clients)+first.More, 3)
		found := s.List(t.Context(), clients.Filter{Text: "ann"}, 0, auth.Viewer{}).Clients
		st.Equal(t, "found", st.Join(found, func(c *clients.Client) string { return c.Name + "@" + c.IP }), "ann@10.2.0.0")
	})
}

// A restarted application can connect to another node, while its former node remembers its read.
func TestConfigCountsOnceAcrossNodes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, s := startCluster(t)
		cart := st.Config("prod", "cart.yaml")
		for _, n := range c.Nodes {
			n.Listen(cart, "10.1.0.5").Client().Transport = "grpc"
		}
		report := c.Nodes[0].Listen(cart, "10.1.0.4").Client() // both nodes have recorded a read of this client
		report.Transport, report.App = "grpc", "report"
		for _, ip := range []string{"10.1.0.4", "10.1.0.5"} {
			counts := st.Join(s.List(t.Context(), clients.Filter{Text: ip}, math.MaxInt, auth.Viewer{}).Clients, func(c *clients.Client) string { return fmt.Sprint(c.Listens, c.Reads) })
			st.Equal(t, "listened and read configs of "+ip, counts, "1 0")
		}
	})
}

func TestAnonymousSenderHasAllItsServices(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, denials := st.New(t, 1), clients.NewDenials()
		n := c.Nodes[0]
		used := usage.New(usage.Options{Queries: usage.NewQueries(), Peers: n.Peers, File: filepath.Join(t.TempDir(), "usage")})
		s := clients.New(clients.Options{Usage: used, Peers: n.Peers, Auth: c.Auth, Denials: denials, Connections: func() []nodes.Client { return nil }})
		c.Start()
		sender := clients.Sender{Host: "10.0.0.9", IP: "10.1.0.1", App: "unknown", Agent: "sdk"}
		for i := range 20 {
			r := auth.Resource{Group: "G", Kind: auth.Discovery, Name: fmt.Sprint("providers:a.B:", i)}
			for _, action := range []auth.Action{auth.Read, auth.Write} {
				denials.Record(&clients.Attempt{Sender: sender, Resource: r, Action: action, Observed: true, Polls: true}, clients.NoCredentials)
			}
		}
		denials.Record(&clients.Attempt{Sender: sender, User: *c.User("r", "dev:*:*").User, Resource: auth.Resource{Kind: auth.Config}, Action: auth.Read}, clients.MissingPermission)
		got := s.Anonymous(t.Context(), auth.Viewer{})
		st.Equal(t, "senders", st.Join(got.Clients, func(a clients.AnonymousClient) string {
			return fmt.Sprint(a.App, "@", a.IP, " ", len(a.Registers), len(a.Examples), " ", a.Registers[0])
		}), "@10.1.0.1 20 8 :G:discovery/providers:a.B:0")
		st.Equal(t, "dropped", got.Dropped, false)
	})
}

func TestConfigUsersAndNearMisses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, s := startCluster(t)
		got := s.UsersOf(t.Context(), st.Config("prod", "cart.yaml"), auth.Viewer{})
		st.Equal(t, "users", st.Join(got.Items, func(u clients.User) string { return fmt.Sprint(u.App+"@"+u.IP+" ", u.Listens, u.Reads) }),
			"report@10.1.0.4 false 2, @10.1.0.3 true 1, @10.1.0.1 true 0")
		st.Equal(t, "near misses", st.Join(got.Misses, func(r listeners.Row) string { return fmt.Sprint(r.IP, r.Near[0].Differs) }), "10.1.0.2[namespace]")
		st.Equal(t, "for a member", len(s.UsersOf(t.Context(), st.Config("prod", "cart.yaml"), c.User("r", "prod:*:*")).Misses), 0)
	})
}

func TestFirstMatchesPrefixOfFullList(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, s := startCluster(t)
		r, viewers := rand.New(rand.NewPCG(4, 28)), c.Viewers()
		row := func(c *clients.Client) string { return fmt.Sprint(*c) }
		omitted := 0
		for round := range 8 {
			st.Stir(t.Context(), c.Nodes[0].Naming, r, 150, true)
			st.Stir(t.Context(), c.Nodes[1].Naming, r, 10, false)
			time.Sleep(time.Duration(round) * time.Second)
			synctest.Wait()
			namespace := []string{"", "a"}[round%2]
			for name, viewer := range viewers {
				what, all := fmt.Sprint(round, name), s.List(t.Context(), clients.Filter{Namespace: namespace}, math.MaxInt, viewer).Clients
				st.Equal(t, what+": addresses", addressesOf(all), addressesUsing(c, namespace, viewer))
				for _, n := range []int{1, len(all) / 2, len(all) * 3 / 4} {
					first := s.List(t.Context(), clients.Filter{Namespace: namespace}, n, viewer)
					st.Equal(t, what+": total", len(first.Clients)+first.More, len(all))
					st.Equal(t, what, st.Join(first.Clients[:min(n, len(first.Clients))], row), st.Join(all[:min(n, len(all))], row))
					omitted += first.More
				}
				for _, text := range []string{"s1", "10.0"} {
					st.Equal(t, what+text, st.Join(s.List(t.Context(), clients.Filter{Namespace: namespace, Text: text}, 1, viewer).Clients, row), st.Join(s.List(t.Context(), clients.Filter{Namespace: namespace, Text: text}, math.MaxInt, viewer).Clients, row))
				}
			}
		}
		if omitted == 0 {
			t.Error("no client was ever left out")
		}
	})
}

// addressesOf returns the addresses of the clients that register or subscribe.
func addressesOf(all []*clients.Client) map[string]bool {
	out := map[string]bool{}
	for _, c := range all {
		if c.Registers+c.Subscribes > 0 {
			out[c.IP] = true
		}
	}
	return out
}

// addressesUsing computes the expected addresses by scanning every registry.
func addressesUsing(c *st.Cluster, namespace string, viewer auth.Viewer) map[string]bool {
	out := map[string]bool{}
	for _, n := range c.Nodes {
		for _, id := range n.Naming.ClientsHere(func(*naming.ClientInfo) bool { return true }, func(k naming.Key) bool {
			return (namespace == "" || k.Namespace == namespace) && viewer.Sees(k.Resource())
		}) {
			info, _ := n.Naming.Client(id)
			out[info.IP] = true
		}
	}
	return out
}
