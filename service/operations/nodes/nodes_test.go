package nodes_test

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/operations/admin"
	"github.com/pharos-registry/pharos/service/operations/agreement"
	"github.com/pharos-registry/pharos/service/operations/nodes"
	"github.com/pharos-registry/pharos/service/servicetest"
)

// fakeClients simulates the SDK connections of a node and records their redirects.
type fakeClients struct {
	all        []nodes.Client
	redirected []string
}

func (c *fakeClients) Clients() []nodes.Client    { return c.all }
func (c *fakeClients) Count() int                 { return len(c.all) }
func (c *fakeClients) Redirect(id, target string) { c.redirected = append(c.redirected, id+" "+target) }

func (c *fakeClients) Has(id string) bool {
	return slices.ContainsFunc(c.all, func(x nodes.Client) bool { return x.ID == id })
}

// start starts the cluster and returns the service of its first node.
func start(c *servicetest.Cluster, change func(i int, o *nodes.Options)) (first *nodes.Service) {
	for i, n := range slices.Backward(c.Nodes) {
		o := nodes.Options{Ops: n.Ops, Peers: n.Peers, Naming: n.Naming, Members: func() (all []nodes.State) {
			for _, m := range c.Nodes {
				all = append(all, nodes.State{Address: m.Address, State: admin.Up, Self: m == n})
			}
			return all
		}}
		change(i, &o)
		first = nodes.New(o)
	}
	c.Start()
	return first
}

func TestBalanceAndMove(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 3)
		var sdks [3]fakeClients
		s := start(c, func(i int, o *nodes.Options) {
			for _, id := range []string{"abcd", "efghijk", "l"}[i] {
				sdks[i].all = append(sdks[i].all, nodes.Client{ID: string(id)})
			}
			o.Clients = &sdks[i]
		})
		redirected := func() (all []string) {
			synctest.Wait()
			for i := range sdks {
				all, sdks[i].redirected = append(all, sdks[i].redirected...), nil
			}
			return all
		}
		ctx := t.Context()
		l := s.Loads(ctx)
		servicetest.Equal(t, "loads", []any{l.Total, l.Min, l.Avg, l.Max, l.Completed}, []any{12, 1, 4, 7, true})
		for factor, want := range map[float64][]string{0.25: {"e 10.0.0.2:8848", "f 10.0.0.2:8848"}, 0.75: nil} {
			servicetest.Equal(t, "answered", s.Balance(ctx, factor), true)
			servicetest.Equal(t, fmt.Sprint("factor ", factor), redirected(), want)
		}
		for _, x := range []struct{ id, target, want string }{{"a", "", "10.0.0.2:8848"}, {"l", "", "10.0.0.0:8848"}, {"l", "10.0.0.1:8848", "10.0.0.1:8848"}} {
			_, err := s.Move(ctx, x.id, x.target)
			servicetest.Must(t, err)
			servicetest.Equal(t, "move", redirected(), []string{x.id + " " + x.want})
		}
		c.Nodes[0].Register(servicetest.Service("dev", "orders"), "10.1.0.1")
		_, err := s.Move(ctx, "z", "")
		servicetest.Refused(t, "unknown client", err, service.NotFound)
		c.Nodes[2].Stop()
		for name, x := range map[string]struct {
			id, target string
			code       service.Code
		}{
			"of a lost node":  {"l", "", service.Unavailable},
			"HTTP client":     {"10.1.0.1:80#true", "", service.BadParam},
			"to its own node": {"a", "10.0.0.0:8848", service.BadParam},
			"to a lost node":  {"a", "10.0.0.2:8848", service.BadParam},
		} {
			_, err := s.Move(ctx, x.id, x.target)
			servicetest.Refused(t, name, err, x.code)
		}
		servicetest.Equal(t, "after refusals", redirected(), nil)
		servicetest.Equal(t, "complete without a node", s.Loads(ctx).Completed, false)
	})
}

func TestCluster(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 3)
		leader := c.Nodes[1].Address
		states := []nodes.State{
			{Version: "1", Raft: &nodes.Raft{Term: 2, Voters: 3, Applied: 1000}},
			{Version: "1", Raft: &nodes.Raft{Term: 2, Leader: leader, Voters: 3, Applied: 2000, Last: 2000}},
			{Version: "2", Raft: &nodes.Raft{Term: 1, Leader: "former", Voters: 3, Applied: 999}, Distro: &nodes.Distro{}},
		}
		s := start(c, func(i int, o *nodes.Options) {
			o.Version, o.Self = states[i].Version, func() nodes.State { return states[i] }
		})
		got := s.Cluster(t.Context())
		servicetest.Equal(t, "log", got.Raft, &nodes.Log{Leader: leader, Term: 2, Voters: 3, Up: 3, Tolerates: 1})
		servicetest.Equal(t, "self and leader", servicetest.Join(got.Nodes, func(n nodes.State) string { return fmt.Sprint(n.Self, n.Leader) }), "true false, false true, false false")
		servicetest.Equal(t, "differences", servicetest.Join(got.Divergence, func(d nodes.Difference) string { return d.Kind + " " + d.Address }),
			"raft 10.0.0.2:8848, distro 10.0.0.2:8848, version 10.0.0.2:8848")

		c.Nodes[2].Stop()
		got = s.Cluster(t.Context())
		servicetest.Equal(t, "without a node", []any{got.Answered["ok"], got.Raft.Tolerates, got.Nodes[2].Error}, []any{2, 0, "the node did not respond"})
	})
}

func TestCompare(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 3)
		digests := []map[string]uint64{{"dev@@G@@a": 10, "prod@@G@@b": 1}, {"dev@@G@@a": 10, "prod@@G@@b": 2}, {"prod@@G@@b": 3}}
		s := start(c, func(i int, o *nodes.Options) {
			o.Agreement = agreement.New(agreement.Options{
				Peer: c.Nodes[i].Peer, Members: c.Nodes[i].Members, Log: slog.New(slog.DiscardHandler), Ready: func() bool { return true },
				Sources: []agreement.Source{{Kind: "naming", Each: maps.All(digests[i])}},
			})
		})
		for want, viewer := range map[string]auth.Viewer{"dev(a, a, ), prod(1, 2, 3)": {}, "prod(1, 2, 3)": c.User("r", "prod:*:*")} {
			servicetest.Equal(t, "differences", servicetest.Join(s.Compare(t.Context(), viewer).Items, func(u nodes.Unlike) string {
				return u.Namespace + "(" + servicetest.Join(u.States, func(d nodes.Digest) string { return d.Digest }) + ")"
			}), want)
		}
	})
}
