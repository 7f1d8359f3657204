package drain_test

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/consistency/readiness"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/operations/drain"
	"github.com/pharos-registry/pharos/service/operations/nodes"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// fakeClients simulates connections that stay open until the test replaces them.
type fakeClients struct {
	mu        sync.Mutex // guards the following fields
	all       []nodes.Client
	redirects map[string]int
}

// connect replaces all connections with n new ones.
func (c *fakeClients) connect(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all, c.redirects = nil, map[string]int{}
	for i := range n {
		c.all = append(c.all, nodes.Client{ID: strconv.Itoa(i)})
	}
}

func (c *fakeClients) Clients() []nodes.Client {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.all)
}

func (c *fakeClients) Count() int { return len(c.Clients()) }

func (c *fakeClients) Has(id string) bool {
	return slices.ContainsFunc(c.Clients(), func(x nodes.Client) bool { return x.ID == id })
}

func (c *fakeClients) Redirect(id, to string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.redirects[id+to]++
}

// redirectHistogram maps each redirect count to the number of clients redirected that often without
// a target.
func (c *fakeClients) redirectHistogram() map[int]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	counts := map[int]int{}
	for _, x := range c.all {
		counts[c.redirects[x.ID]]++
	}
	return counts
}

// node is a server that can be drained.
type node struct {
	*drain.Service

	address string
	clients fakeClients
	unready atomic.Bool
	log     *raftlog.Node
	stop    func()
}

func (n *node) options() drain.Options {
	return drain.Options{Self: n.address, Peers: peers.Alone(n.address), Readiness: readiness.New(readiness.Options{}), Clients: &n.clients, Logger: slog.New(slog.DiscardHandler), Ready: func() error {
		if n.unready.Load() {
			return errors.New("not ready")
		}
		return nil
	}}
}

func TestClientsLeaveInSteps(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, ctx := &node{address: "alone:8848"}, t.Context()
		n.Service = drain.New(n.options())
		n.clients.connect(300)
		st.Go(t, n.Run)
		after := func(d time.Duration, what string, want map[int]int) {
			t.Helper()
			faketime.Pass(d)
			st.Equal(t, what, n.clients.redirectHistogram(), want)
		}
		_, err := n.Start(ctx, "", false)
		st.Refused(t, "the only server", err, service.Conflict)
		_, err = n.Start(ctx, "other:8848", true)
		st.Refused(t, "another server", err, service.NotFound)
		after(time.Minute, "without a drain", map[int]int{0: 300})

		status, err := n.Start(ctx, "", true)
		st.Must(t, err)
		st.Equal(t, "forced", status, drain.Status{Node: n.address, Draining: true, Ready: true, Current: true, Connections: 300})
		after(0, "the first step", map[int]int{0: 175, 1: 125})
		after(250*time.Millisecond, "the second step", map[int]int{0: 50, 1: 250})
		after(9500*time.Millisecond, "while they have time to leave", map[int]int{1: 300})
		after(time.Second, "those that have stayed", map[int]int{2: 300})

		n.clients.connect(0)
		status, err = n.Status(ctx, n.address)
		st.Must(t, err)
		st.Equal(t, "done", status.Done, true)
		status, err = n.Undo(ctx, "")
		st.Must(t, err)
		st.Equal(t, "undone", status, drain.Status{Node: n.address, Ready: true, Current: true})
		synctest.Wait()
		n.clients.connect(1)
		after(time.Minute, "after the drain", map[int]int{0: 1})
	})
}

// noopApplier is an empty state machine for a Raft log that is used only for elections.
type noopApplier struct{}

func (noopApplier) Apply(c []raftlog.Command) ([]raftlog.Answer, error) {
	return make([]raftlog.Answer, len(c)), nil
}
func (noopApplier) Applied() (uint64, error)         { return 0, nil }
func (noopApplier) Snapshot() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader("")), nil }
func (noopApplier) Restore(io.Reader) error          { return nil }

// startCluster starts three voters and waits for a leader.
func startCluster(t *testing.T) (leader, second, third *node) {
	t.Helper()
	c := st.New(t, 3)
	var all []*node
	for _, x := range c.Nodes {
		n := &node{address: x.Address}
		o := n.options()
		var err error
		n.log, err = raftlog.New(raftlog.Options{
			Dir: t.TempDir(), Peer: x.Peer, Members: x.Members, Logger: o.Logger, NoSync: true,
			Appliers: map[raftlog.Kind]raftlog.Applier{raftlog.KindDB: noopApplier{}}, Fatal: func(err error) { t.Error(err) },
		})
		st.Must(t, err)
		o.Peers, o.Members, o.Peer, o.Log = x.Peers, x.Members, x.Peer, n.log
		n.Service = drain.New(o)
		all = append(all, n)
	}
	c.Start()
	for i, n := range all {
		stopLog := st.Go(t, n.log.Run)
		st.Go(t, n.Run)
		n.stop = func() { stopLog(); c.Nodes[i].Stop() }
	}
	faketime.Pass(30 * time.Second)
	i := slices.IndexFunc(all, func(n *node) bool { return n.log.Leads() })
	if i < 0 {
		t.Fatal("there is no leader")
	}
	return all[i], all[(i+1)%3], all[(i+2)%3]
}

func TestLeadershipMovesToUndrainedNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, b, c := startCluster(t)
		_, err := c.Start(t.Context(), b.address, false)
		st.Must(t, err)
		_, err = c.Start(t.Context(), a.address, true)
		st.Must(t, err)
		faketime.Pass(5 * time.Second)
		for _, want := range []drain.Status{
			{Node: a.address, Draining: true, Ready: true, Current: true, Done: true},
			{Node: b.address, Draining: true, Ready: true, Current: true, Done: true},
			{Node: c.address, Ready: true, Current: true, Leader: true},
		} {
			got, err := b.Status(t.Context(), want.Node)
			st.Must(t, err)
			st.Equal(t, "the status", got, want)
		}
	})
}

func TestQuorumMustRemain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, b, c := startCluster(t)
		ctx := t.Context()
		refused := func(when string) {
			t.Helper()
			_, err := a.Start(ctx, b.address, false)
			if !service.Is(err, service.Conflict) || !strings.Contains(fmt.Sprint(err), "1 of 3 voting nodes") {
				t.Errorf("while another node is %s: %v", when, err)
			}
		}
		_, err := a.Start(ctx, c.address, false)
		st.Must(t, err)
		refused("drained")
		_, err = a.Undo(ctx, c.address)
		st.Must(t, err)
		c.unready.Store(true)
		refused("not ready")
		c.unready.Store(false)
		c.stop()
		refused("down")
		status, err := a.Status(ctx, b.address)
		st.Must(t, err)
		st.Equal(t, "after the refusals", status.Draining, false)
		_, err = a.Start(ctx, c.address, true)
		st.Refused(t, "a node that is down", err, service.Unavailable)
		_, err = a.Start(ctx, "stranger:8848", true)
		st.Refused(t, "no member", err, service.NotFound)
	})
}

func TestEvacuationNeedsAPeerThatStaysHealthier(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name            string
		healthy         func(peer, second int) bool
		fullDisks, want bool
	}{
		{"one peer stays healthy", func(peer, _ int) bool { return peer == 1 }, false, true},
		{"the peers take turns", func(peer, second int) bool { return second/4%2 == peer-1 }, false, false},
		{"the peers have not noticed their full disks", func(int, int) bool { return true }, true, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, start := st.New(t, 3), time.Now()
				state := readiness.New(readiness.Options{})
				var all []*drain.Service
				for i, x := range c.Nodes {
					o := (&node{address: x.Address}).options()
					o.Peers, o.Members, o.Peer, o.Readiness, o.ReleasePolls = x.Peers, x.Members, x.Peer, state, func() {}
					o.Unwritable = func() bool { return tt.fullDisks }
					o.Stale = func() error {
						if i > 0 && tt.healthy(i, int(time.Since(start).Seconds())) {
							return nil
						}
						return errors.New("stale")
					}
					all = append(all, drain.New(o))
				}
				c.Start()
				st.Go(t, all[0].Run)
				faketime.Pass(10 * time.Second)
				for range 20 {
					faketime.Pass(time.Second)
					st.Equal(t, "evacuating", state.IsEvacuating(), tt.want)
				}
			})
		})
	}
}
