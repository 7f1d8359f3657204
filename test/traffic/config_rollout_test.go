//go:build linux

// Package traffic_test rolls out a config to listeners of three SDK major versions on three nodes.
// It requires Linux, where clients can bind to any address in 127.0.0.0/8.
package traffic

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const ext = "/v3/console/ext/config"

type fleet struct {
	*server.Cluster

	t       *testing.T
	clients []*client
}

// do sends a request for the test config to a node and returns the response body.
func (f *fleet) do(node int, method, path string, pairs ...string) string {
	f.t.Helper()
	form := url.Values{"groupName": {"G"}, "dataId": {"app"}}
	for pair := range slices.Chunk(pairs, 2) {
		form.Set(pair[0], pair[1])
	}
	body, err := call(f.t.Context(), http.DefaultClient, method, f.Nodes[node].URL(path), form)
	if err != nil {
		f.t.Fatal(err)
	}
	return body
}

// connect distributes the clients over the nodes, where they listen until stop is called. shift
// rotates the assignment.
func (f *fleet) connect(shift int) (stop func()) {
	ctx, cancel := context.WithCancel(f.t.Context())
	var all sync.WaitGroup
	for i, c := range f.clients {
		all.Go(func() {
			if err := c.follow(ctx, f.Nodes[(i/3+shift)%len(f.Nodes)]); ctx.Err() == nil {
				f.t.Errorf("%s: %v", c.ip, err)
			}
		})
	}
	stop = func() { cancel(); all.Wait() }
	f.t.Cleanup(stop)
	return stop
}

// clientsWith returns the sorted addresses of the clients that have the given content.
func (f *fleet) clientsWith(content string) (ips []string) {
	for _, c := range f.clients {
		if c.currentContent() == content {
			ips = append(ips, c.ip)
		}
	}
	slices.Sort(ips)
	return ips
}

// preview waits until all clients are listening, and returns the addresses that the rollout rule
// list would select.
func (f *fleet) preview(list string) (ips []string) {
	f.t.Helper()
	var response struct {
		Data struct {
			Total   int
			Matched []struct{ IP, State string }
		}
	}
	wait.Equal(f.t, "listeners", len(f.clients), func() int {
		response.Data.Matched = nil
		_ = json.Unmarshal([]byte(f.do(2, http.MethodPost, ext+"/gray/preview", "kind", "ip", "betaIps", list)), &response) // an error leaves the total wrong
		return response.Data.Total
	})
	for _, one := range response.Data.Matched {
		ips = append(ips, one.IP)
	}
	slices.Sort(ips)
	return ips
}

// awaitCanaries waits until exactly the clients at ips have the new content, and the rollout list
// reports the same counts.
func (f *fleet) awaitCanaries(ips ...string) {
	f.t.Helper()
	wait.Equal(f.t, "who has it", fmt.Sprint(ips, len(f.clients)-len(ips)), func() string { return fmt.Sprint(f.clientsWith("new"), len(f.clientsWith("old"))) })
	wait.Equal(f.t, "the list", fmt.Sprintf("[{%d %d %d}]", len(f.clients), len(ips), len(ips)), func() string {
		var response struct {
			Data struct {
				Rollouts []struct{ Total, Chosen, Have int }
			}
		}
		_ = json.Unmarshal([]byte(f.do(1, http.MethodGet, ext+"/rollouts")), &response) // an error leaves the list empty
		return fmt.Sprint(response.Data.Rollouts)
	})
}

// checkDryRun waits until the dry run of a write reports this many affected clients, on all nodes.
func (f *fleet) checkDryRun(affected int, path string, pairs ...string) {
	f.t.Helper()
	wait.Equal(f.t, "the affected clients", fmt.Sprintf("[{{%d %d}}]", affected, len(f.clients)), func() string {
		var response struct {
			Data struct {
				Effects []struct{ Clients struct{ Affected, Total int } }
			}
		}
		_ = json.Unmarshal([]byte(f.do(1, http.MethodPost, ext+path+"/dry-run", pairs...)), &response) // an error leaves the list empty
		return fmt.Sprint(response.Data.Effects)
	})
}

func (f *fleet) increase(list string) {
	f.t.Helper()
	f.do(1, http.MethodPost, ext+"/gray/widen", "betaIps", list)
}

// checkNoFlapping fails the test if any client has changed its content other than once from old to
// new.
func (f *fleet) checkNoFlapping() {
	f.t.Helper()
	for _, c := range f.clients {
		if got := c.changes.Load(); got != map[string]int64{"old": 1, "new": 2}[c.currentContent()] {
			f.t.Errorf("%s has %q after %d contents", c.ip, c.currentContent(), got)
		}
	}
}

func TestRollout(t *testing.T) {
	machines := filepath.Join(t.TempDir(), "machines.json")
	inventory := func(text string) {
		if err := os.WriteFile(machines, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	inventory(`{"127.1.0.7":{"zone":"a"}}`)
	set := map[string]string{"pharos.naming.cmdb.file": machines}
	f := &fleet{t: t, Cluster: server.StartCluster(t, 3, server.ClusterOptions{Settings: set})}
	for i := range 200 {
		f.clients = append(f.clients, &client{ip: fmt.Sprintf("127.1.0.%d", i+1), generation: 1 + i%3})
	}
	f.do(0, http.MethodPost, ext+"/publish", "content", "old", "expect", "absent")
	for _, s := range f.Nodes {
		wait.Eventually(t, func() error {
			_, err := call(t.Context(), http.DefaultClient, http.MethodGet, s.URL("/v1/cs/configs"), url.Values{"dataId": {"app"}, "group": {"G"}})
			return err
		})
	}
	stop := f.connect(0)
	wait.Equal(t, "clients with the config", len(f.clients), func() int { return len(f.clientsWith("old")) })

	first, half := f.preview("share:10"), f.preview("share:50")
	generations := map[int]int{}
	for _, c := range f.clients {
		if slices.Contains(first, c.ip) {
			generations[c.generation]++
		}
	}
	t.Logf("10 %%: %d, by generation %v; 50 %%: %d", len(first), generations, len(half))
	if len(first) < 12 || len(first) > 28 || len(generations) != 3 || len(half) < 85 || len(half) > 115 {
		t.Error("the shares are uneven")
	}
	f.checkDryRun(len(f.clients), "/publish", "content", "new", "expect", "any")
	f.checkDryRun(3, "/publish", "content", "new", "expect", "absent", "betaIps", "count:3")
	f.checkDryRun(len(first), "/publish", "content", "new", "expect", "absent", "betaIps", "share:10")
	f.do(0, http.MethodPost, ext+"/publish", "content", "new", "expect", "absent", "betaIps", "share:10")
	f.awaitCanaries(first...)
	stop()
	f.connect(1)
	f.awaitCanaries(first...)
	f.checkDryRun(len(half)-len(first), "/gray/widen", "betaIps", "share:50")
	f.increase("share:50")
	f.awaitCanaries(half...)
	f.checkNoFlapping()

	third := f.preview("label:generation=3")
	if len(third) != 66 {
		t.Errorf("%d connections have the label", len(third))
	}
	f.increase("label:generation=3")
	f.awaitCanaries(third...)
	f.increase("zone:a,label:version=2")
	f.awaitCanaries("127.1.0.7")
	f.do(0, http.MethodPost, "/v1/ns/instance", "serviceName", "s", "ip", "127.1.0.4", "port", "80", "metadata", "version=2", "namespaceId", "other")
	f.do(0, http.MethodPost, "/v1/ns/instance", "serviceName", "s", "ip", "127.1.0.1", "port", "80", "metadata", "version=2")
	f.do(0, http.MethodPost, "/v1/ns/instance", "serviceName", "s", "ip", "127.1.0.5", "port", "80", "clusterName", "a")
	inventory(`{"127.1.0.99":{"zone":"a"}}`)
	f.awaitCanaries("127.1.0.1", "127.1.0.5", "127.1.0.99")

	f.do(2, http.MethodPost, ext+"/gray/promote", "name", "beta", "expect", "any")
	wait.Equal(t, "clients after the promotion", len(f.clients), func() int { return len(f.clientsWith("new")) })
}
