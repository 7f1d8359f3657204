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

func TestQuery(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 3)
		var add, slow, patient, unknown *peers.Query[addRequest, []int] // of the second node
		for _, i := range []int{0, 2, 1} {
			nodes := c.Nodes[i].Peers
			sum := func(q addRequest) []int { return []int{q.N + i} }
			slowSum := func(q addRequest) []int {
				time.Sleep(time.Duration(i) * time.Second)
				return sum(q)
			}
			add = peers.NewQuery(nodes, "add", sum)
			slow = peers.NewQuery(nodes, "slow", slowSum)
			patient = peers.NewQuery(nodes, "patient", slowSum).WithTimeout(3 * time.Second)
			if i < 2 { // the last node runs an earlier release
				unknown = peers.NewQuery(nodes, "new", sum)
			}
		}
		c.Start()
		last := c.Nodes[2].Address
		check := func(q *peers.Query[addRequest, []int], want []int, lastError string, unresponsive int) {
			t.Helper()
			responses, statuses := q.All(t.Context(), addRequest{10})
			servicetest.Equal(t, "values", peers.Concat(responses), want)
			servicetest.Equal(t, "first node", responses[0].Address, c.Nodes[1].Address)
			servicetest.Equal(t, "statuses", statuses, peers.Statuses{
				{Address: c.Nodes[0].Address, OK: true},
				{Address: c.Nodes[1].Address, OK: true},
				{Address: last, OK: lastError == "", Error: lastError},
			})
			servicetest.Equal(t, "missing", slices.Contains(statuses.Missing(), last), lastError != "")
			servicetest.Equal(t, "unresponsive", statuses.Unresponsive(), unresponsive)
			servicetest.Equal(t, "unavailable", service.Is(statuses.NotFound("the item"), service.Unavailable), lastError != "")
			others, _ := q.Others(t.Context(), addRequest{10})
			servicetest.Equal(t, "values of the others", peers.Concat(others), want[1:])
		}
		check(add, []int{11, 10, 12}, "", 0)
		check(slow, []int{11, 10}, "node did not respond", 1)
		check(patient, []int{11, 10, 12}, "", 0)
		check(unknown, []int{11, 10}, "node did not respond", 1)
		c.Nodes[2].Stop()
		faketime.Pass(30 * time.Second)
		check(add, []int{11, 10}, "node is down", 0)

		servicetest.Equal(t, "rows for page 3", c.Nodes[0].Peers.Need(3, 20), 60)
		servicetest.Equal(t, "rows for a far page", c.Nodes[0].Peers.Need(1000, 500), peers.MaxRows)
	})
}

func TestAlone(t *testing.T) {
	n := peers.Alone("a:1")
	responses, statuses := peers.NewQuery(n, "add", func(q addRequest) int { return q.N + 1 }).All(t.Context(), addRequest{1})
	servicetest.Equal(t, "responses", responses, []peers.Response[int]{{Address: "a:1", Value: 2}})
	servicetest.Equal(t, "statuses", statuses, peers.Statuses{{Address: "a:1", OK: true}})
	servicetest.Equal(t, "rows for a far page", n.Need(1000, 500), 500_000)
}

func TestLocate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 4)
		var holds []*peers.Query[int, bool]
		for i, n := range c.Nodes {
			holds = append(holds, peers.NewQuery(n.Peers, "holds", func(holder int) bool { return holder == i }))
		}
		c.Start()
		locate := func(holder int, want string, wantErr bool) {
			t.Helper()
			got, err := peers.Locate(t.Context(), holds[0], holder, "the item")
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
