package peers_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

type addRequest struct {
	N int `json:"n"`
}

func TestAsk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 3)
		for i, n := range c.Nodes {
			peers.Handle(n.Peers, "add", func(q addRequest) int { return q.N + i })
			peers.Handle(n.Peers, "slow", func(q addRequest) int {
				time.Sleep(time.Duration(i) * time.Second)
				return q.N + i
			})
		}
		c.Start()
		ask := func(name string, want []int, lastError string) {
			t.Helper()
			var got []int
			answers := peers.Ask(t.Context(), c.Nodes[1].Peers, name, addRequest{10}, func(n int) { got = append(got, n) })
			servicetest.Equal(t, "values", slices.Sorted(slices.Values(got)), want)
			servicetest.Equal(t, "nodes", answers, []peers.Answer{
				{Address: c.Nodes[0].Address, OK: true},
				{Address: c.Nodes[1].Address, OK: true},
				{Address: c.Nodes[2].Address, OK: lastError == "", Error: lastError},
			})
		}
		ask("add", []int{10, 12}, "")
		ask("slow", []int{10}, "node did not respond")
		c.Nodes[2].Stop()
		faketime.Pass(30 * time.Second)
		ask("add", []int{10}, "node is down")

		servicetest.Equal(t, "rows for page 3", c.Nodes[0].Peers.Need(3, 20), 60)
		servicetest.Equal(t, "rows for a far page", c.Nodes[0].Peers.Need(1000, 500), peers.MaxRows)
	})
}

func TestAlone(t *testing.T) {
	n := peers.Alone("a:1")
	got := peers.Ask(t.Context(), n, "add", addRequest{}, func(int) { t.Error("an answer without other nodes") })
	servicetest.Equal(t, "nodes", got, []peers.Answer{{Address: "a:1", OK: true}})
	servicetest.Equal(t, "rows for a far page", n.Need(1000, 500), 500_000)
}

func TestAnswerUnion(t *testing.T) {
	n := peers.Alone("a:1")
	peers.Handle(n, "add", func(q addRequest) int { return q.N + 1 })
	for body, want := range map[string]string{`{"kind":"add","n":2}`: "3", `{"kind":"add","n":"x"}`: "", `{"kind":"other"}`: "", `{`: ""} {
		if got, err := n.AnswerUnion([]byte(body)); string(got) != want || (err != nil) != (want == "") {
			t.Errorf("%s: %s, %v; want %q", body, got, err, want)
		}
	}
}

func TestLocate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 4)
		for i, n := range c.Nodes {
			peers.Handle(n.Peers, "holds", func(holder int) bool { return holder == i })
		}
		c.Start()
		locate := func(holder int, want string, wantErr bool) {
			t.Helper()
			got, err := peers.Locate(t.Context(), c.Nodes[0].Peers, "holds", holder, "the item")
			servicetest.Equal(t, "holder", got, want)
			servicetest.Equal(t, "unavailable", service.Is(err, service.Unavailable), wantErr)
			if wantErr && !strings.Contains(service.Text(err), "("+c.Nodes[2].Address+")") {
				t.Errorf("the error does not name only the stopped node: %v", err)
			}
		}
		locate(2, c.Nodes[2].Address, false)
		locate(9, "", false)
		c.Nodes[2].Stop()
		for range 2 { // before and after the node counts as down
			locate(1, c.Nodes[1].Address, false)
			locate(2, "", true)
			faketime.Pass(30 * time.Second)
		}
	})
}
