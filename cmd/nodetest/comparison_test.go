package nodetest_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// comparison is the result of an on-demand consistency check.
type comparison struct {
	Items []struct {
		Kind, NamespaceID, GroupName, Name string
		States                             []struct{ Address, Digest string }
	}
	More  bool
	Nodes nodeStatuses
}

func compareNodes(t *testing.T, m *nodetest.Member) (c comparison) {
	t.Helper()
	getConsole(t, m, "/cluster/compared", nil, &c)
	return c
}

// Any node reports a service that one node has not received, and a config row that was modified
// directly in the database. The report includes each node's state, and names unresponsive nodes.
func TestOnDemandConsistencyCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		a, b, c := l.Nodes[0], l.Nodes[1], l.Nodes[2]
		publish(t, a, "c", "right")
		faketime.Pass(2 * time.Second)
		for _, m := range l.Nodes {
			if got := compareNodes(t, m); len(got.Items) != 0 || len(got.Nodes) != 3 || len(got.Nodes.unresponsive()) != 0 {
				t.Errorf("nodes that agree, on %s: %+v", m.Addr(), got)
			}
		}
		tamperWithConfigs(t, c, "wrong", "2bda2998d9b0ee197da142a0447f6725")
		c.Call(http.MethodPost, "/v1/cs/ops/localCache", nil)
		faketime.Pass(1500 * time.Millisecond)
		for _, m := range l.Nodes {
			got := compareNodes(t, m)
			if len(got.Items) != 1 || got.Items[0].Kind != "config" || got.Items[0].Name != "c" || got.Items[0].GroupName != "G" || got.Items[0].NamespaceID != "public" {
				t.Fatalf("a changed row, on %s: %+v", m.Addr(), got)
			}
			digest := map[string]string{}
			for _, s := range got.Items[0].States {
				digest[s.Address] = s.Digest
			}
			if digest[a.Addr()] != digest[b.Addr()] || digest[a.Addr()] == digest[c.Addr()] || digest[c.Addr()] == "" {
				t.Errorf("a changed row, on %s: %v", m.Addr(), digest)
			}
		}
		tamperWithConfigs(t, c, "right", "7c4f29407893c334a6cb7a87bf045c0d")
		l.Eventually(30*time.Second, func() bool { return len(compareNodes(t, c).Items) == 0 })

		partWithoutRelay(l, a, b, c)
		faketime.Pass(15 * time.Second) // until a sees b as down; the partition may also start an election
		// Each write waits for the slow link, so a series of writes would last until the next repair.
		var writes sync.WaitGroup
		for i := range 12 { // a owns some of these, and cannot replicate them to b
			name := instanceForm(fmt.Sprintf("192.0.2.%d", i), "ephemeral", "true")
			name.Set("serviceName", fmt.Sprint("DEFAULT_GROUP@@torn-", i))
			writes.Go(func() {
				if status, body := a.Call(http.MethodPost, "/v1/ns/instance", name); status != http.StatusOK {
					t.Error(status, body)
				}
			})
		}
		writes.Wait()
		faketime.Pass(1100 * time.Millisecond)
		got := compareNodes(t, c)
		torn := 0
		for _, x := range got.Items {
			if x.Kind != "service" || !strings.HasPrefix(x.Name, "torn-") || x.NamespaceID != "public" || x.GroupName != "DEFAULT_GROUP" || len(x.States) != 3 {
				t.Errorf("%+v", x)
			}
			for _, s := range x.States {
				if s.Address == b.Addr() && s.Digest == "" {
					torn++
				}
			}
		}
		if torn == 0 || torn != len(got.Items) {
			t.Errorf("services that one node was not notified of: %+v", got)
		}
		if silent := compareNodes(t, a).Nodes.unresponsive(); len(silent) != 1 || !strings.HasPrefix(silent[0], b.Addr()+": ") {
			t.Errorf("silent for a: %v", silent)
		}
		l.Net.Join(a.PeerAddr(), b.PeerAddr())
		l.Eventually(time.Minute, func() bool {
			got := compareNodes(t, c)
			return len(got.Items) == 0 && len(got.Nodes.unresponsive()) == 0
		})
	})
}

// partWithoutRelay cuts the link between a and b. It slows their links to c, so that they still
// reach c but cannot open a connection through c in time.
func partWithoutRelay(l *nodetest.Lab, a, b, c *nodetest.Member) {
	l.Net.Part(a.PeerAddr(), b.PeerAddr())
	l.Net.Delay(a.PeerAddr(), c.PeerAddr(), 200*time.Millisecond)
	l.Net.Delay(b.PeerAddr(), c.PeerAddr(), 200*time.Millisecond)
}

// The cluster page shows each node's view of its peers. Two partitioned nodes see each other as
// down, while the third node sees both as up.
func TestClusterPageShowsEachNodesView(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		a, b, c := l.Nodes[0], l.Nodes[1], l.Nodes[2]
		views := func(m *nodetest.Member) (out []string) {
			var got struct {
				Nodes []struct {
					Address, Error string
					Sees           []struct{ Address, State string }
				}
			}
			getConsole(t, m, "/cluster", nil, &got)
			for _, n := range got.Nodes {
				if n.Error != "" {
					out = append(out, n.Address[7:8]+" is silent")
				}
				for _, s := range n.Sees {
					if s.State != "UP" {
						out = append(out, n.Address[7:8]+" sees "+s.Address[7:8]+" "+s.State)
					}
				}
			}
			return out
		}
		for _, m := range l.Nodes {
			if got := views(m); got != nil {
				t.Errorf("%s: %v", m.Addr(), got)
			}
		}
		partWithoutRelay(l, a, b, c)
		want := []string{"1 sees 2 DOWN", "2 sees 1 DOWN"}
		l.Until(30*time.Second, func() string {
			if got := views(c); !slices.Equal(got, want) {
				return fmt.Sprint(got)
			}
			return ""
		})
		if got := views(a); !slices.Equal(got, want[:1]) { // a cannot query b
			t.Errorf("asked of a: %v", got)
		}
	})
}
